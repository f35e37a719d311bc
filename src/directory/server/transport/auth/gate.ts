/**
 * The gate of the client port. Every call is an HTTP/2 stream, and passes here before anything else
 * sees it: its caller is authenticated and needs the method's role, whatever the request holds. A
 * stream that was opened with a token is reset when the token stops being valid. Connections with
 * such a certificate are closed by tls/trust.ts.
 */

import {
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import { status } from "@grpc/grpc-js";
import { identityText } from "../../../../common/tls/identity.ts";
import type { Presented } from "../../../../common/tls/presented.ts";
import type { Accept } from "../../../../common/tls/trust.ts";
import type { Caller } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { refusalToHeaders } from "../grpc/early-refusal.ts";
import { deniedRefusal, methodDenial } from "./policy.ts";
import type { PathRule } from "./rpc-roles.ts";
import type { Security } from "./security.ts";

const UNIMPLEMENTED = { "content-type": "application/grpc", "grpc-status": status.UNIMPLEMENTED };

const callers = new WeakMap<ServerHttp2Stream, Caller>();

/** Undefined on a server without a certificate. */
export function callerOf(stream: ServerHttp2Stream): Caller | undefined {
  return callers.get(stream);
}

interface Arrival {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
  readonly connection: Presented;
  readonly remote: string;
}

export class Gate {
  /** Takes a new socket through the TLS handshake. */
  readonly handshake: Accept;
  readonly #security: Security;
  readonly #rules: ReadonlyMap<unknown, PathRule>;
  readonly #tokenStreams = new Set<Arrival>();

  constructor(security: Security, rules: ReadonlyMap<unknown, PathRule>) {
    this.#security = security;
    this.#rules = rules;
    this.handshake = security.trust.acceptor("h2", "grpc");
    security.onRefresh(() => {
      for (const arrival of this.#tokenStreams) void this.#checkAgain(arrival);
    });
  }

  /** From now on, the session's listeners get only the streams that have passed. */
  guard(session: ServerHttp2Session, connection: Presented): void {
    const remote = `${session.socket.remoteAddress}:${session.socket.remotePort}`;
    const emit: (...event: [string, ...unknown[]]) => boolean = session.emit.bind(session);
    session.emit = (event: string, ...args: unknown[]): boolean => {
      if (event !== "stream") return emit(event, ...args);
      const [stream, headers] = args as [ServerHttp2Stream, IncomingHttpHeaders];
      const arrival = { stream, headers, connection, remote };
      const admit = (caller: Presented): boolean =>
        this.#admits(arrival, caller) && emit(event, ...args);
      stream.on("error", ignore);
      const caller = this.#security.authenticate(connection, headers.authorization);
      if (!(caller instanceof Promise)) return admit(caller);
      void caller.then(admit);
      return true;
    };
  }

  #admits(arrival: Arrival, caller: Presented): boolean {
    const { stream, headers, remote } = arrival;
    if (stream.closed || stream.destroyed) return false;
    const rule = this.#rules.get(headers[":path"]);
    if (rule === undefined) return answer(stream, UNIMPLEMENTED);
    const identity = "cause" in caller ? undefined : caller.identity;
    const denied = methodDenial(caller, rule);
    if (denied?.cause === "busy") {
      return answer(stream, refusalToHeaders(refusal("OVERLOADED", denied.message)));
    }
    if (denied !== undefined) {
      const who = identity && identityText(identity);
      this.#security.recordDenial({ identity: who, method: rule.path, ...denied, remote });
      return answer(stream, refusalToHeaders(deniedRefusal(denied)));
    }
    if (identity === undefined) return true;
    callers.set(stream, { identity, remote });
    if (rule.kind !== "unary" && headers.authorization !== undefined) {
      this.#tokenStreams.add(arrival);
      stream.once("close", () => this.#tokenStreams.delete(arrival));
    }
    return true;
  }

  async #checkAgain({ stream, headers, connection }: Arrival): Promise<void> {
    const caller = await this.#security.authenticate(connection, headers.authorization);
    if (!("cause" in caller) || caller.cause === "busy" || stream.destroyed) return;
    // Clients see UNAVAILABLE, and resume with the token that they have by then.
    stream.close(constants.NGHTTP2_REFUSED_STREAM);
  }
}

/**
 * Node closes the stream once the response has left. Resetting it from here, while nghttp2 is still
 * reading its frames, would free memory that nghttp2 goes on to use.
 */
function answer(stream: ServerHttp2Stream, response: OutgoingHttpHeaders): false {
  stream.respond(response, { endStream: true });
  return false;
}

function ignore(): void {}
