// Chat rooms over WebSockets. A member may connect to any instance, and all members of a room end
// up in the instance that owns it, so there is no message broker.
//
//   node websocket-rooms.mjs 8011
//
// Then open http://127.0.0.1:8011/#lobby, or connect to ws://127.0.0.1:8011/rooms/lobby.
import http from "node:http";
import { connect } from "cadastre";
import { WebSocketServer } from "ws";

// When a room moves, its sockets are closed with code 1012, and the page connects again.
const PAGE = `<!doctype html><title>Rooms</title>
<input aria-label="Message" onchange="socket.send(this.value); this.value = ''"><pre id="log"></pre>
<script>
  let socket;
  (function enter() {
    socket = new WebSocket("ws://" + location.host + "/rooms/" + (location.hash.slice(1) || "lobby"));
    socket.onmessage = ({ data }) => log.append(data + "\\n");
    socket.onclose = ({ code }) => setTimeout(enter, code === 1012 ? 0 : 1000);
  })();
</script>`;

const port = Number(process.argv[2] ?? 8011);
const [id, address] = [`rooms-${port}`, `127.0.0.1:${port}`];

const cadastre = connect(process.env.CADASTRE_ENDPOINTS || "127.0.0.1:7400");
await cadastre.ensureKeyspace("rooms", { partitions: 16, data: "none" });
const node = await cadastre.join({ id, address, keyspaces: ["rooms"], wait: true });

const sharding = node.middleware({ keyspace: "rooms", key: "/rooms/:key", memory: "keep" });
const server = http.createServer((request, response) => {
  sharding(request, response, () => response.setHeader("content-type", "text/html").end(PAGE));
});
sharding.attach(server); // From here on, only a room's owner sees its WebSockets.

const rooms = new Map();
new WebSocketServer({ server, maxPayload: 4096 }).on("connection", (socket, request) => {
  socket.on("error", (error) => console.error(error.message));
  const room = request.cadastre?.key;
  if (room === undefined) return socket.close(1008, "connect to /rooms/NAME");
  const members = rooms.get(room) ?? new Set();
  rooms.set(room, members.add(socket));
  socket.send(`welcome to ${room} on ${id}`);
  socket.on("message", (text) => members.forEach((member) => member.send(String(text))));
  socket.on("close", () => {
    members.delete(socket);
    if (members.size === 0) rooms.delete(room);
  });
});
server.listen(port, "127.0.0.1", () => console.log(`${id} is ready at http://${address}`));

async function stop() {
  await node.leave();
  await sharding.drain();
  server.close(() => cadastre.close());
}
process.once("SIGINT", stop).once("SIGTERM", stop);
