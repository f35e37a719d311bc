/**
 * HTTP without ports. Node's own client and server talk over pairs of in-memory streams, so
 * handlers get real requests and clients see real connection failures.
 */

import {
  type Agent,
  type ClientRequestArgs,
  createServer,
  type RequestListener,
  type Server,
} from "node:http";
import { Duplex } from "node:stream";
import { withoutScheme } from "../../library/http/address.ts";
import { NodeAgent } from "../../library/http/node-agent.ts";

export class MemoryHttp {
  readonly #servers = new Map<string, Server>();

  /** Replaces whatever was serving at this `host:port`. An address with TLS is served without. */
  serve(address: string, listener: RequestListener | Server): void {
    const { hostname, port } = new URL(`http://${withoutScheme(address)}`);
    this.#servers.set(
      `${hostname.replace(/^\[|\]$/g, "")}:${port || 80}`,
      typeof listener === "function" ? createServer(listener) : listener,
    );
  }

  /** An agent whose connections reach these servers and nothing else. */
  agent(): Agent {
    return Object.assign(new NodeAgent(), {
      createConnection: (
        { host, port }: ClientRequestArgs,
        done: (error: Error) => void,
      ): Duplex | undefined => {
        const server = this.#servers.get(`${host}:${port}`);
        if (server === undefined) {
          done(new Error("no handler at this address"));
          return undefined;
        }
        const [near, far] = streamPair();
        server.emit("connection", far);
        return near;
      },
    });
  }
}

function streamPair(): readonly [Duplex, Duplex] {
  const endOf = (other: () => Duplex): Duplex =>
    new Duplex({
      read: () => {},
      write: (chunk, _encoding, done) => {
        queueMicrotask(() => {
          other().push(chunk);
          done();
        });
      },
      final: (done) => {
        other().push(null);
        done();
      },
      destroy(error, done) {
        if (!this.writableFinished) other().destroy();
        done(error);
      },
    });
  const near: Duplex = endOf(() => far);
  const far: Duplex = endOf(() => near);
  return [near, far];
}
