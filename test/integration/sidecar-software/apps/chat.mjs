// A Socket.IO chat without an adapter, so a message reaches only the clients of this process.
import { createServer } from "node:http";
import { Server } from "socket.io";

const server = createServer();
const io = new Server(server);

io.on("connection", (socket) => {
  const { room } = socket.handshake.query;
  void socket.join(room);
  socket.on("say", (text) => io.to(room).emit("said", text));
});

server.listen(Number(process.env.PORT), process.env.HOST);
