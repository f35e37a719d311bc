/**
 * The time that a service has for a call.
 */

import type { Deadline } from "@grpc/grpc-js";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { DEADLINE_MS_DEFAULT, DEADLINE_MS_MAX } from "../../../../common/wire/limits.ts";

/** The client's deadline as time left, else the default; capped. May be negative. */
export function timeLeftMs(deadline: Deadline, nowMs: number): number {
  const endMs = Number(deadline);
  return Number.isFinite(endMs) ? Math.min(endMs - nowMs, DEADLINE_MS_MAX) : DEADLINE_MS_DEFAULT;
}

/** The context of a call that has waited. It asks for the signal only if the service does. */
export class DelayedContext implements CallContext {
  readonly timeoutMs: number;
  readonly caller: CallContext["caller"];
  readonly isAbandoned: CallContext["isAbandoned"];
  readonly #arrived: CallContext;

  constructor(arrived: CallContext, waitedMs: number) {
    this.timeoutMs = arrived.timeoutMs - waitedMs;
    this.caller = arrived.caller;
    this.isAbandoned = arrived.isAbandoned;
    this.#arrived = arrived;
  }

  get signal(): AbortSignal | undefined {
    return this.#arrived.signal;
  }
}
