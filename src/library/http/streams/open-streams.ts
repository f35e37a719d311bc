/**
 * The streamed responses that one `routes` is receiving. Their deadline has ended with their
 * headers. A node breaks its streams when it loses their range, but a frozen one cannot, so a
 * stream that is silent is also ended when the map shows that its node has lost the range.
 */

import { localRefusal } from "../../client/errors.ts";
import type { Timers } from "../../client/ports.ts";
import { RouteError } from "../../client/routing/route-error.ts";
import type { Destination } from "../../client/routing/types.ts";
import { onAbort } from "../../client/wait.ts";
import { isReadMethod } from "../answer.ts";
import type { ResponseHead } from "../../http-client/response-head.ts";
import { decodePieces } from "../decode.ts";
import { toWebResponse } from "../received.ts";
import { type BodySource, IncomingBody } from "./incoming-body.ts";

const LOOK_MS = 500;
/** The rest of a complete response may arrive after the news of a hand-over. */
const DEPOSED_MS = 1_000;

/** Whether the node has lost the range by which the request was sent. */
export type DeposedCheck = (to: Destination, quietMs: number) => boolean;

/** Takes over a response at its headers. Throws if it cannot be presented. */
export type StreamOpener<Value> = (
  head: ResponseHead,
  source: BodySource,
) => { readonly value: Value; readonly body: IncomingBody };

interface Entry {
  readonly to: Destination;
  /** For how long the node has been both silent and deposed. */
  deposedMs: number;
}

export class OpenStreams {
  readonly #timers: Timers;
  readonly #isDeposed: DeposedCheck;
  readonly #entries = new Map<IncomingBody, Entry>();
  #cancelLook: (() => void) | undefined;

  constructor(timers: Timers, isDeposed: DeposedCheck) {
    this.#timers = timers;
    this.#isDeposed = isDeposed;
  }

  /** For one attempt of a request. */
  opener(to: Destination, method: string, signal: AbortSignal | undefined): StreamOpener<Response> {
    return (head, source) => {
      let forgetSignal: (() => void) | undefined;
      const body: IncomingBody = new IncomingBody(source, {
        errorOf: (why, bytes) => brokenError(to, isReadMethod(method), why, bytes),
        onOver: () => {
          forgetSignal?.();
          this.#forget(body);
        },
      });
      const encoding = head.headers["content-encoding"];
      const plain = encoding === undefined ? undefined : decodePieces(body.pieces(), encoding);
      const stream = body.toWebStream(plain ?? body.pieces());
      const value = toWebResponse(head, stream, plain !== undefined);
      this.#entries.set(body, { to, deposedMs: 0 });
      this.#cancelLook ??= this.#lookLater();
      if (signal?.aborted === true) body.abort(signal.reason);
      else if (signal !== undefined)
        forgetSignal = onAbort(signal, () => body.abort(signal.reason));
      return { value, body };
    };
  }

  close(): void {
    for (const body of this.#entries.keys()) body.breakOff("the routes were closed");
  }

  #forget(body: IncomingBody): void {
    this.#entries.delete(body);
    if (this.#entries.size > 0) return;
    this.#cancelLook?.();
    this.#cancelLook = undefined;
  }

  /** Silence is counted in looks, so a stall of this process ends no stream. */
  #lookLater(): () => void {
    return this.#timers.after(LOOK_MS, () => {
      this.#cancelLook = this.#lookLater();
      for (const [body, entry] of this.#entries) {
        const isSuspect = body.quietMs > 0 && this.#isDeposed(entry.to, body.quietMs);
        body.quietMs = body.isHeldBack ? 0 : body.quietMs + LOOK_MS;
        entry.deposedMs = isSuspect ? entry.deposedMs + LOOK_MS : 0;
        if (entry.deposedMs > DEPOSED_MS) body.breakOff("the node fell silent and lost the range");
      }
    });
  }
}

/** A write has run, and its repeat cannot get the response again. */
function brokenError(to: Destination, isRead: boolean, why: string, bytes: number): RouteError {
  const { address, epoch, nodeId, operationId } = to;
  const reason = isRead ? "TRANSIENT" : "UNCERTAIN";
  const last = localRefusal(reason, why, { metadata: { address, cause: "stream" } });
  return new RouteError({
    what: `its response broke off after ${bytes} bytes`,
    last,
    advice: isRead ? "retry" : "check",
    attempts: [{ address, epoch, nodeId, reason, message: why, elapsedMs: 0 }],
    operationId,
  });
}
