/**
 * The operations that a proxy has passed to its service (docs/operation-ids.md). It keeps no
 * responses, so it can only decide whether a repeat may pass: never beside an earlier attempt, and
 * never with another caller's credentials.
 *
 * `routes.fetch` sends a repeat beside any attempt that is slow, and expects the node to run the
 * operation once. So its repeats are also turned away for a while after that attempt has ended.
 */

import { Recent } from "../../../base/recent.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import { localRefusal } from "../../../client/errors.ts";
import type { Clock } from "../../../client/ports.ts";
import { STILL_RUNNING } from "../../../client/routing/attempts/attempt.ts";
import type { Refusal } from "../../../wire/api.ts";
import { type CheckedClaim, keyToHeader } from "../../claim.ts";
import { isReadMethod } from "../../http/answer.ts";
import { isDenial } from "../../http/caller.ts";
import { digestOf, isSameCaller, otherCaller, routeOf } from "../../operation.ts";
import type { Call } from "../caller/call.ts";
import { type RunState, UNATTENDED_MS } from "../leg.ts";

/** This outlasts a repeat that was sent just before the first attempt was answered. */
const SPENT_MS = 10_000;
const CALLER_KEPT_MS = 300_000;
const WRITES_KEPT = 100_000;
const RETRY_MS = 20;

/** One attempt of an operation at the service. */
export interface ServiceRun extends RunState {
  readonly name: string;
  readonly caller: string | undefined;
  /** When its leg ended. */
  endedAtMs: number;
  /** The service has had a write of `routes.fetch`. */
  isSpent: boolean;
}

export class ServiceRuns {
  readonly #clock: Clock;
  #running = new Map<string, ServiceRun>();
  readonly #ended = new Recent<string, ServiceRun>(WRITES_KEPT);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** undefined: the call has no id that another could repeat. */
  begin(call: Call, { key, operationId }: CheckedClaim): Result<ServiceRun | undefined, Refusal> {
    if (operationId === undefined || !call.isOperation) return ok(undefined);
    const { caller } = call;
    const name = digestOf(`${operationId} ${routeOf(call)} ${keyToHeader(key)}`);
    const earlier = this.#running.get(name) ?? this.#ended.get(name);
    const refusal = earlier && this.#objection(call, earlier);
    if (refusal !== undefined) return failed(refusal);
    const run = {
      name,
      caller,
      endedAtMs: Infinity,
      isSpent: false,
      isAnswered: false,
      handler: undefined,
    };
    this.#running.set(name, run);
    return ok(run);
  }

  end(call: Call, run: ServiceRun): void {
    if (this.#running.get(run.name) !== run) return;
    run.endedAtMs = this.#clock.nowMs();
    this.#running.delete(run.name);
    // V8 would keep replacing the table of an old Map in the old generation.
    if (this.#running.size === 0) this.#running = new Map();
    const { from, isIdChosen, isIdempotent, mayHaveRun, method, reply } = call;
    if (isReadMethod(method) || (run.isAnswered && isDenial(reply.response.statusCode))) return;
    run.isSpent = from === "routes" && (run.isAnswered || (mayHaveRun && !isIdempotent));
    if (run.handler === "running" || (isIdChosen && (run.isAnswered || mayHaveRun)))
      this.#ended.set(run.name, run);
  }

  #objection(call: Call, earlier: ServiceRun): Refusal | undefined {
    const agoMs = this.#clock.nowMs() - earlier.endedAtMs;
    if (agoMs >= CALLER_KEPT_MS) return undefined;
    if (!isSameCaller(earlier.caller, call.caller)) return otherCaller();
    if (call.from === "routes" && earlier.isSpent && agoMs < SPENT_MS) {
      const message = "the service has had this operation, and a proxy keeps no responses";
      return localRefusal("EXPIRED_ID", message);
    }
    if (agoMs >= (earlier.handler === "running" ? UNATTENDED_MS : 0)) return undefined;
    const message = "the operation is still running; repeat it later";
    if (call.from === "routes") return localRefusal("UNCERTAIN", message);
    if (earlier.handler === "ended") return undefined;
    // The proxy that took the request sends it again, as it does while a range is handed over.
    const metadata = { cause: STILL_RUNNING };
    return localRefusal("TRANSIENT", message, { metadata, retryAfterMs: RETRY_MS });
  }
}
