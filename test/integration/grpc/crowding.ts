// Clients that take more than their share: silent sockets, and many raw streams on one connection.
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { createConnection, type Socket } from "node:net";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { onCleanup } from "./harness.ts";

/** Resolves when it is connected. It reads, so that it notices when the server closes it. */
export function silentSocket(address: string): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(splitAddress(address), () => resolve(socket));
    socket.on("error", reject).resume();
    onCleanup(() => void socket.destroy());
  });
}

export function rawSession(address: string, windowBytes = 65_535): ClientHttp2Session {
  const settings = { initialWindowSize: windowBytes };
  const session = connect(`http://${address}`, { settings, maxSessionMemory: 4_096 });
  onCleanup(() => session.destroy());
  return session.on("error", () => {});
}

export interface RawStream {
  readonly stream: ClientHttp2Stream;
  /** grpc-status and grpc-message, when the server has sent them. */
  status?: number;
  message?: string;
}

export function rawStream(
  session: ClientHttp2Session,
  path: string,
  headers: Readonly<Record<string, string>> = {},
): RawStream {
  const grpc = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  const raw: RawStream = { stream: session.request({ ...grpc, ...headers }) };
  const onHeaders = (said: Readonly<Record<string, unknown>>): void => {
    if (said["grpc-status"] === undefined) return;
    raw.status = Number(said["grpc-status"]);
    raw.message = decodeURI(String(said["grpc-message"]));
  };
  raw.stream.on("response", onHeaders).on("trailers", onHeaders);
  raw.stream.on("error", () => {}).resume();
  return raw;
}

export function framed(message: Buffer, flags = 0): Buffer {
  const prefix = Buffer.of(flags, 0, 0, 0, 0);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** A message of a million bytes without its last byte. */
export const UNFINISHED_UPLOAD: Buffer = framed(Buffer.alloc(1_000_000)).subarray(0, -1);
