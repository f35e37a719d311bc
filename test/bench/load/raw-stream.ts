/**
 * One bidirectional gRPC stream on a connection of its own, over HTTP/2 written by hand. Ten
 * thousand of them leave most of the machine to the servers. It is meant for small messages that
 * each wait for an answer, so it does not track the server's window.
 */

import { connect } from "node:net";
import tls from "node:tls";
import { tlsFilesOf, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { firstHeaderBlock, statusIn } from "./raw-headers.ts";
import {
  FLAG,
  FRAME,
  frame,
  FRAME_HEADER_BYTES,
  MESSAGE_HEADER_BYTES,
  opening,
} from "./raw-pipe.ts";

const UNAVAILABLE = 14;
const FRAME_BYTES_MAX = 16 * 1024;
const NOTHING: Buffer = Buffer.alloc(0);

export function openRawStream(
  authority: string,
  path: string,
  events: { onMessage(bytes: Buffer): void; onEnd(status: number): void },
  files?: TlsOptions,
) {
  const { hostname: host, port } = new URL(`http://${authority}`);
  const plain = connect({ host, port: Number(port), noDelay: true });
  const secure = files && { ...tlsFilesOf(files).current.options, ALPNProtocols: ["h2"] };
  const socket = secure ? tls.connect({ ...secure, host, socket: plain }) : plain;
  const headers = firstHeaderBlock({ authority, path, timeout: "1H" });
  socket.write(Buffer.concat([opening(), frame(FRAME.headers, FLAG.endHeaders, 1, headers)]));
  let [received, body] = [NOTHING, NOTHING];
  const onFrame = (type: number, flags: number, payload: Buffer): void => {
    if (type === FRAME.data) body = Buffer.concat([body, payload]);
    else if (type === FRAME.goAway || type === FRAME.rstStream) socket.destroy();
    else if (type === FRAME.headers && flags & FLAG.endStream)
      events.onEnd(statusIn(payload) ?? UNAVAILABLE);
    else if ((type === FRAME.settings || type === FRAME.ping) && !(flags & FLAG.ack))
      socket.write(frame(type, FLAG.ack, 0, type === FRAME.ping ? payload : NOTHING));
    while (body.length >= MESSAGE_HEADER_BYTES) {
      const end = MESSAGE_HEADER_BYTES + body.readUInt32BE(1);
      if (end > body.length) break;
      events.onMessage(body.subarray(MESSAGE_HEADER_BYTES, end));
      body = body.subarray(end);
    }
  };
  socket.on("data", (chunk: Buffer) => {
    received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
    while (received.length >= FRAME_HEADER_BYTES) {
      const end = FRAME_HEADER_BYTES + received.readUIntBE(0, 3);
      if (end > received.length) break;
      onFrame(received[3] ?? 0, received[4] ?? 0, received.subarray(FRAME_HEADER_BYTES, end));
      received = received.subarray(end);
    }
  });
  socket.on("error", () => {}).on("close", () => events.onEnd(UNAVAILABLE));
  return {
    send: (request: Buffer): void => {
      const message = Buffer.concat([Buffer.alloc(MESSAGE_HEADER_BYTES), request]);
      message.writeUInt32BE(request.length, 1);
      for (let at = 0; at < message.length; at += FRAME_BYTES_MAX)
        socket.write(frame(FRAME.data, 0, 1, message.subarray(at, at + FRAME_BYTES_MAX)));
    },
    close: (): void => void socket.destroy(),
  };
}
