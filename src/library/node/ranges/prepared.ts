/**
 * The results of `incoming` listeners, as `range.prepared` shows them (law 54). They are kept
 * beside the ranges, because few of a node's 500,000 ranges have one.
 */

import type { OwnedRange } from "../../fence/participant.ts";

interface Prepared {
  readonly value: unknown;
  /** Aborts the signal that the listener was given. */
  readonly abort: (why: string) => void;
}

const PREPARED = new WeakMap<OwnedRange, Prepared>();

export function setPrepared(range: OwnedRange, prepared: Prepared): void {
  PREPARED.set(range, prepared);
}

export function preparedOf(range: OwnedRange): unknown {
  return PREPARED.get(range)?.value;
}

/** A call that has failed may have left the result half updated, so the next one starts afresh. */
export function discardPrepared(range: OwnedRange): void {
  PREPARED.get(range)?.abort("the range was not acquired with what had been prepared");
  PREPARED.delete(range);
}
