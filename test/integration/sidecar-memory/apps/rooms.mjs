// Rooms that exist only in this process. A client sends the lines that it has written, and all
// clients of the room are then sent the room's lines. GET reads them too.
import { createServer } from "node:http";
import { WebSocketServer } from "ws";

const rooms = new Map();

function roomOf({ headers }) {
  const key = headers["cadastre-key"];
  if (!rooms.has(key)) rooms.set(key, { lines: new Set(), sockets: new Set() });
  return rooms.get(key);
}

const server = createServer((request, response) => {
  response.end(JSON.stringify([...roomOf(request).lines]));
});

new WebSocketServer({ server }).on("connection", (socket, request) => {
  const { lines, sockets } = roomOf(request);
  sockets.add(socket);
  socket.on("error", () => socket.terminate()).on("close", () => sockets.delete(socket));
  socket.on("message", (message) => {
    for (const line of JSON.parse(message)) lines.add(line);
    for (const one of sockets) one.send(JSON.stringify([...lines]));
  });
});

server.listen(Number(process.env.PORT), process.env.HOST);
