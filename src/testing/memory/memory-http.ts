/**
 * HTTP without ports. The library's client and Node's server talk over pairs of in-memory streams,
 * so handlers get real requests and clients see real connection failures.
 */

import { createServer, type RequestListener, type Server } from "node:http";
import { Duplex } from "node:stream";
import { defer } from "../../library/client/grpc/event-loop.ts";
import { withoutScheme } from "../../library/request/address.ts";
import { NodeAgent } from "../../library/http-client/node-agent.ts";
import type { Dial } from "../../library/http-client/types.ts";

/** A writer waits when its reader is so far behind, as it would with TCP. */
const WINDOW_BYTES = 1024 * 1024;

export class MemoryHttp {
  readonly #servers = new Map<string, { server: Server; connections: Set<Duplex> }>();

  /** Replaces whatever was serving at this `host:port`. An address with TLS is served without. */
  serve(address: string, listener: RequestListener | Server): void {
    const server = typeof listener === "function" ? createServer(listener) : listener;
    this.#servers.set(keyOf(address), { server, connections: new Set() });
  }

  /** Stops serving at the address and breaks its connections, as the end of a process does. */
  close(address: string): void {
    for (const one of this.#servers.get(keyOf(address))?.connections ?? []) one.destroy();
    this.#servers.delete(keyOf(address));
  }

  /** An agent whose connections reach these servers and nothing else. */
  agent(): NodeAgent {
    return Object.assign(new NodeAgent(), {
      dial: ({ endpoint: { host, port }, onError, onSocket }: Dial): void => {
        const served = this.#servers.get(`${host}:${port}`);
        if (served === undefined) return onError(new Error("no handler at this address"));
        const [near, far] = streamPair();
        served.connections.add(far.once("close", () => served.connections.delete(far)));
        served.server.emit("connection", far);
        onSocket(near);
      },
    });
  }
}

function keyOf(address: string): string {
  const { hostname, port } = new URL(`http://${withoutScheme(address)}`);
  return `${hostname.replace(/^\[|\]$/g, "")}:${port || 80}`;
}

function streamPair(): readonly [Duplex, Duplex] {
  /** The write that waits until this end has room. */
  const held = new Map<Duplex, () => void>();
  const endOf = (other: () => Duplex): Duplex =>
    new Duplex({
      readableHighWaterMark: WINDOW_BYTES,
      read() {
        const done = held.get(this);
        held.delete(this);
        done?.();
      },
      write: (chunk, _encoding, done) => {
        defer(() => {
          if (other().push(chunk) || other().destroyed) done();
          else held.set(other(), done);
        });
      },
      final: (done) => {
        other().push(null);
        done();
      },
      destroy(error, done) {
        if (!this.writableFinished || held.has(this)) other().destroy();
        done(error);
      },
    });
  const near: Duplex = endOf(() => far);
  const far: Duplex = endOf(() => near);
  return [near, far];
}
