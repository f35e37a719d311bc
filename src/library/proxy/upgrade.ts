/**
 * HTTP upgrades. Only WebSockets are tunnelled: inside any other protocol, such as h2c, a caller
 * could send further requests whose keys the proxy never sees.
 */

import { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { hasBody } from "./headers.ts";

const IS_OFFERED = Symbol("isOffered");

/** The server option `IncomingMessage` with which other upgrades are ordinary requests. */
export class ProxyRequest extends IncomingMessage {
  /** Node's parser sets this, and reads it again to decide whether to give up the connection. */
  get upgrade(): boolean {
    return (
      Reflect.get(this, IS_OFFERED) === true && (this.method === "CONNECT" || isWebSocket(this))
    );
  }

  set upgrade(isOffered: boolean) {
    (this as { [IS_OFFERED]?: boolean })[IS_OFFERED] = isOffered;
  }
}

export function isWebSocket(request: IncomingMessage): boolean {
  return (
    request.method === "GET" &&
    request.headers.upgrade?.toLowerCase() === "websocket" &&
    !hasBody(request)
  );
}

/** A response on a connection that Node's server has given up. undefined: it had to be closed. */
export function responseOn(
  request: IncomingMessage,
  socket: Socket,
  head: Buffer,
): ServerResponse | undefined {
  const response = new ServerResponse(request);
  const close = (): void => void socket.end(() => socket.destroy());
  socket.on("error", () => {});
  try {
    response.assignSocket(socket);
  } catch {
    // The handshake was pipelined behind a request that is still being answered.
    socket.destroy();
    return undefined;
  }
  if (head.length > 0) socket.unshift(head);
  response.shouldKeepAlive = false;
  socket.on("drain", () => response.emit("drain")).once("end", close);
  return response.once("finish", close);
}
