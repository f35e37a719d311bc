/**
 * Backpressure for a lasting flood of unary calls (decision 0064). A refusal costs a good part of a
 * served call, so refusing a flood leaves little time to serve any of it. The busiest connections
 * therefore take turns with a stream limit of one, and their calls wait in the clients for free.
 *
 * A connection that has carried lease traffic is never limited, because a renewal would wait in the
 * same queue (law 36).
 */

import type { CallClass } from "./admission.ts";

/** How often {@link review} is called. The counts below are for that long. */
export const REVIEW_MS = 250;
/** Fewer refusals take only a few percent of the thread. */
const FLOOD_REFUSALS = 250;
/** A connection with fewer calls is no part of a flood. */
const BUSY_CALLS = 25;
/** Longer than the default renewal interval, so a connection has shown whether it renews. */
export const BUSY_MS_MIN = 4_000;
/** Only calls that expire in the client are saved, so a turn must outlast several deadlines. */
export const LIMITED_MS_MAX = 5_000;
/** One review holds back about this share of the calls, and the next one sees what that did. */
const STEP_SHARE = 0.25;
/** A connection is modest if it sends less than this share of what the busiest one sends. */
const MODEST_SHARE = 0.125;

/** The calls of one connection since the last review. */
export class Flow {
  readonly setLimited: (isLimited: boolean) => void;
  calls = 0;
  refused = 0;
  keepsRanges = false;
  busySinceMs: number | undefined;
  limitedSinceMs: number | undefined;

  constructor(setLimited: (isLimited: boolean) => void) {
    this.setLimited = setLimited;
  }

  note(kind: CallClass, wasRefused: boolean): void {
    this.calls++;
    if (wasRefused) this.refused++;
    if (kind !== "keepsRanges") return;
    this.keepsRanges = true;
    this.release();
  }

  release(): void {
    if (this.limitedSinceMs === undefined) return;
    this.limitedSinceMs = this.busySinceMs = undefined;
    this.setLimited(false);
  }
}

/** Limits and releases connections by their calls since the last review. */
export function review(flows: readonly Flow[], nowMs: number): void {
  let [calls, callsMax, refused] = [0, 0, 0];
  const limited: Flow[] = [];
  const candidates: Flow[] = [];
  for (const flow of flows) {
    if (flow.limitedSinceMs !== undefined) {
      limited.push(flow);
      continue;
    }
    calls += flow.calls;
    callsMax = Math.max(callsMax, flow.calls);
    refused += flow.refused;
    flow.busySinceMs = flow.calls < BUSY_CALLS ? undefined : (flow.busySinceMs ?? nowMs);
    const isLasting = nowMs - (flow.busySinceMs ?? nowMs) >= BUSY_MS_MIN;
    if (isLasting && flow.refused > 0 && !flow.keepsRanges) candidates.push(flow);
  }
  releaseSome(limited, refused === 0, nowMs);
  if (refused >= FLOOD_REFUSALS) limitSome(candidates, { calls, callsMax, refused }, nowMs);
  for (const flow of flows) flow.calls = flow.refused = 0;
}

/** While the server has room, those that have waited longest come back early. */
function releaseSome(limited: readonly Flow[], hasRoom: boolean, nowMs: number): void {
  const waitedMs = (flow: Flow): number => nowMs - (flow.limitedSinceMs ?? nowMs);
  const earlyCount = hasRoom ? Math.max(1, Math.floor(limited.length * STEP_SHARE)) : 0;
  for (const [at, flow] of limited.toSorted((a, b) => waitedMs(b) - waitedMs(a)).entries()) {
    if (at < earlyCount || waitedMs(flow) >= LIMITED_MS_MAX) flow.release();
  }
}

function limitSome(
  candidates: readonly Flow[],
  total: Readonly<Record<"calls" | "callsMax" | "refused", number>>,
  nowMs: number,
): void {
  let heldBack = 0;
  for (const flow of candidates.toSorted((a, b) => b.calls - a.calls)) {
    // A modest caller does not wait for a far larger one that cannot be limited.
    if (flow.calls < total.callsMax * MODEST_SHARE) return;
    // The others must still keep the server busy.
    if (heldBack >= total.calls * STEP_SHARE || heldBack + flow.calls >= total.refused) return;
    heldBack += flow.calls;
    flow.limitedSinceMs = nowMs;
    flow.setLimited(true);
  }
}
