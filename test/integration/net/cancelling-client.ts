/**
 * A client that cancels calls when it hears from its server, with a write still queued. It is a
 * process of its own, because the fault that it looks for freezes or aborts Node. Its server writes
 * HTTP/2 frames by hand, so that they arrive between that write and its flush.
 */

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Client, status } from "@grpc/grpc-js";
import { defined } from "../../../src/common/base/assert.ts";
import { openChannel } from "../../../src/common/channel/channel.ts";

const [RST_STREAM, SETTINGS, GOAWAY] = [3, 4, 7];
const [NO_ERROR, REFUSED_STREAM, CANCEL] = [0, 7, 8];
const [BYSTANDER, WRITER] = [1, 3];
const MESSAGE = Buffer.from("message");

const FAULTS: Record<string, Buffer> = {
  resets: frame(RST_STREAM, WRITER, CANCEL),
  refuses: frame(RST_STREAM, WRITER, REFUSED_STREAM),
  leaves: frame(GOAWAY, 0, BYSTANDER, NO_ERROR),
};

function frame(type: number, streamId: number, ...words: number[]): Buffer {
  const bytes = Buffer.alloc(9 + 4 * words.length);
  bytes.writeUIntBE(4 * words.length, 0, 3);
  bytes.writeUInt8(type, 3);
  bytes.writeUInt32BE(streamId, 5);
  words.forEach((word, at) => bytes.writeUInt32BE(word, 9 + 4 * at));
  return bytes;
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}

function ignore(): void {}

const BYSTANDERS = {
  unary: (client: Client) => client.makeUnaryRequest("/a/b", asIs, asIs, MESSAGE, ignore),
  watch: (client: Client) => client.makeServerStreamRequest("/a/b", asIs, asIs, MESSAGE),
  duplex: (client: Client) => client.makeBidiStreamRequest("/a/b", asIs, asIs),
};

const fault = defined(FAULTS[process.argv[2] ?? ""], "the argument names a fault");
for (const [kind, startCall] of Object.entries(BYSTANDERS)) {
  const server = createServer({ noDelay: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const channel = openChannel(Client, { address, credentials: undefined, options: {} });
  const bystander = startCall(channel.client).on("error", ignore);
  const writer = BYSTANDERS.duplex(channel.client).on("error", () => bystander.cancel());
  const [socket] = (await once(server, "connection")) as [Socket];
  let heard = Buffer.alloc(0);
  socket.on("data", (bytes: Buffer) => (heard = Buffer.concat([heard, bytes])));
  socket.on("error", ignore).write(frame(SETTINGS, 0));
  await new Promise((resolve) => writer.write(MESSAGE, resolve));
  // After its timers, Node reads the sockets before it flushes HTTP/2 writes.
  setTimeout(() => {
    socket.write(fault);
    writer.write(MESSAGE);
  }, 20);
  const code = await new Promise<status>((end) => bystander.on("status", (one) => end(one.code)));
  while (!heard.includes(frame(RST_STREAM, BYSTANDER, CANCEL))) await once(socket, "data");
  process.stdout.write(`${kind} ${status[code]}\n`);
  channel.cut();
  server.close();
}
