/**
 * The age of an operation: the time since its first attempt that may have run. A repeat states it,
 * so that a node whose receipts do not reach back so far can refuse to run it again (law 42).
 */

import { reasonRow } from "../../../../common/wire/errors.ts";
import type { Clock } from "../../ports.ts";
import type { OperationId, RouteAttempt } from "../types.ts";

/** By the id's object, so that a retry with a RouteError's `operationId` goes on counting. */
const firstAttempts = new WeakMap<
  OperationId,
  { readonly clock: Clock; readonly sentMs: number }
>();

export function mayHaveRun({ nodeId, reason }: RouteAttempt): boolean {
  return nodeId !== undefined && reasonRow(reason).outcome === "unknown";
}

/** Records an attempt that may have run. */
export function noteUncertain(id: OperationId, clock: Clock, sentMs: number): void {
  // A program in JavaScript may have passed a string.
  if (typeof id !== "object") return;
  if (clock.nowMs() - sentMs >= ageOf(id)) firstAttempts.set(id, { clock, sentMs });
}

/** The owner has said that none of the attempts has run. */
export function forgetUncertain(id: OperationId): void {
  firstAttempts.delete(id);
}

/** 0: no attempt of this process can have run. */
export function ageOf(id: OperationId): number {
  const first = firstAttempts.get(id);
  return first === undefined ? 0 : Math.max(1, Math.ceil(first.clock.nowMs() - first.sentMs));
}
