/**
 * The gate of the client port. Every call is an HTTP/2 stream, and passes here before anything else
 * sees it: its caller is authenticated and needs the method's role, whatever the request holds. A
 * stream that was opened with a token is reset when the token stops being valid. Connections with
 * such a certificate are closed by tls/trust.ts.
 */

import type { OutgoingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import { status } from "@grpc/grpc-js";
import { identityText } from "../../../tls/identity.ts";
import type { Presented } from "../../../tls/presented.ts";
import type { Accept } from "../../../tls/trust.ts";
import { refusal } from "../../../wire/refusal.ts";
import { refusalToHeaders } from "../grpc/early-refusal.ts";
import type { RequestHeaders } from "../http2/header-decoder.ts";
import { CODE } from "../http2/protocol.ts";
import type { StreamListener } from "../http2/session.ts";
import type { Stream } from "../http2/stream.ts";
import { deniedRefusal, methodDenial } from "./policy.ts";
import type { PathRule } from "./rpc-roles.ts";
import type { Security } from "./security.ts";

const UNIMPLEMENTED = { "content-type": "application/grpc", "grpc-status": status.UNIMPLEMENTED };

interface Arrival {
  readonly stream: Stream;
  readonly headers: RequestHeaders;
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
    this.handshake = security.trust.acceptor("h2");
    security.onRefresh(() => {
      for (const arrival of this.#tokenStreams) void this.#checkAgain(arrival);
    });
  }

  /** Returns the listener for a connection's streams. `onPassed` gets those that have passed. */
  guard(socket: Socket, connection: Presented, onPassed: StreamListener): StreamListener {
    const remote = `${socket.remoteAddress}:${socket.remotePort}`;
    return (stream, headers) => {
      const admit = (caller: Presented): void => {
        if (this.#admits({ stream, headers, connection, remote }, caller))
          onPassed(stream, headers);
      };
      const caller = this.#security.authenticate(connection, headers["authorization"]);
      if (caller instanceof Promise) void caller.then(admit);
      else admit(caller);
    };
  }

  #admits(arrival: Arrival, caller: Presented): boolean {
    const { stream, headers, remote } = arrival;
    if (stream.closed) return false;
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
    stream.caller = { identity, remote };
    if (rule.kind !== "unary" && headers["authorization"] !== undefined) {
      this.#tokenStreams.add(arrival);
      stream.once("close", () => this.#tokenStreams.delete(arrival));
    }
    return true;
  }

  async #checkAgain({ stream, headers, connection }: Arrival): Promise<void> {
    const caller = await this.#security.authenticate(connection, headers["authorization"]);
    if (!("cause" in caller) || caller.cause === "busy" || stream.closed) return;
    // Clients see UNAVAILABLE, and resume with the token that they have by then.
    stream.close(CODE.refusedStream);
  }
}

function answer(stream: Stream, response: OutgoingHttpHeaders): false {
  stream.respond(response, { endStream: true });
  return false;
}
