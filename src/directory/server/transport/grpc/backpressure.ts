/**
 * Backpressure for a lasting flood of unary calls (decision 0064). A refusal costs a good part of a
 * served call, so refusing a flood leaves little time to serve any of it. Flooding connections
 * therefore get a lower stream limit, and their calls wait in the clients for free. All of them are
 * paced, which keeps turns of the event loop short, and they are suspended in rotation.
 *
 * A connection that has carried lease traffic is never limited, because a renewal would wait in the
 * same queue (law 36).
 */

import type { CallClass } from "./admission.ts";

/** How often {@link review} is called. The counts below are for that long. */
export const REVIEW_MS = 250;
/** Fewer refusals take only a few percent of the thread. */
export const FLOOD_REFUSALS = 250;
/** A connection with fewer calls is no part of a flood. */
const BUSY_CALLS = 25;
/** A shorter burst is only paced. Much later, the clients' queues would be full of old calls. */
export const BUSY_MS_MIN = 500;
/** Only calls that expire in the client are saved, so a turn must outlast several deadlines. */
export const LIMITED_MS_MAX = 5_000;
/** A released connection first sends its queue. The refusals that this causes are no new flood. */
const CATCH_UP_MS = 900;
/** One review holds back about this share of the calls, and the next one sees what that did. */
const STEP_SHARE = 0.25;
/** A connection is modest if it sends less than this share of what the busiest one sends. */
const MODEST_SHARE = 0.125;
/** The calls that paced connections may have open together, and the fewest for one of them. */
export const PACED_CALLS = 256;
const PACED_CALLS_MIN = 16;
/** A connection stays paced for this long after a flood, or after its turn. */
export const PACED_MS = 2_000;

/** The calls of one connection since the last review. */
export class Flow {
  calls = 0;
  refused = 0;
  /** Open watches and other streaming calls, which come on top of any limit. */
  streams = 0;
  keepsRanges = false;
  busySinceMs: number | undefined;
  limitedSinceMs: number | undefined;
  refusedAtMs: number = -Infinity;
  releasedAtMs: number = -Infinity;
  pacedUntilMs: number = -Infinity;
  readonly #announce: () => void;
  #streamsMax = Infinity;

  constructor(announce: () => void) {
    this.#announce = announce;
  }

  get streamsMax(): number {
    return this.#streamsMax;
  }

  note(kind: CallClass, wasRefused: boolean): void {
    this.calls++;
    if (wasRefused) this.refused++;
    if (kind !== "keepsRanges") return;
    this.keepsRanges = true;
    this.limitedSinceMs = undefined;
    this.allow(Infinity);
  }

  allow(callsMax: number): void {
    const streamsMax = this.keepsRanges ? Infinity : this.streams + callsMax;
    if (streamsMax === this.#streamsMax) return;
    this.#streamsMax = streamsMax;
    this.#announce();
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
    if (flow.refused > 0) flow.refusedAtMs = nowMs;
    const isFlooding = flow.streamsMax < Infinity && nowMs - flow.refusedAtMs < LIMITED_MS_MAX;
    if (isLasting && isFlooding && !flow.keepsRanges) candidates.push(flow);
  }
  // A modest caller does not wait for a far larger one that cannot be limited.
  const next = candidates
    .filter((flow) => flow.calls >= callsMax * MODEST_SHARE)
    .toSorted((a, b) => (a.busySinceMs ?? 0) - (b.busySinceMs ?? 0) || b.calls - a.calls);
  const endedCount = releaseSome(limited, refused === 0, nowMs);
  const isFlood = refused >= FLOOD_REFUSALS;
  // Only a flood passes a turn on, or a trickle of refusals would keep the turns going for ever.
  if (isFlood) for (const flow of next.splice(0, endedCount)) flow.limitedSinceMs = nowMs;
  const isCatchingUp = flows.some(({ releasedAtMs }) => nowMs - releasedAtMs < CATCH_UP_MS);
  if (isFlood && !isCatchingUp) limitSome(next, { calls, refused }, nowMs);
  pace(flows, isFlood, nowMs);
  for (const flow of flows) flow.calls = flow.refused = 0;
}

/**
 * Announces each connection's limit. Also call it as soon as a flood shows: the turn in which it
 * begins can be long, and the next one must not be.
 */
export function pace(flows: readonly Flow[], isFlood: boolean, nowMs: number): void {
  const hasLimited = flows.some(({ limitedSinceMs }) => limitedSinceMs !== undefined);
  let pacedCount = 0;
  for (const flow of flows) {
    if ((isFlood || hasLimited) && flow.calls >= BUSY_CALLS && !flow.keepsRanges)
      flow.pacedUntilMs = nowMs + PACED_MS;
    if (flow.limitedSinceMs === undefined && flow.pacedUntilMs > nowMs) pacedCount++;
  }
  const share = Math.max(PACED_CALLS_MIN, Math.floor(PACED_CALLS / pacedCount));
  for (const flow of flows) {
    if (flow.limitedSinceMs !== undefined) flow.allow(0);
    else flow.allow(flow.pacedUntilMs > nowMs ? share : Infinity);
  }
}

/**
 * Returns how many turns have ended, which others take over in a flood. While the server has room,
 * those that have waited longest come back early, and nobody takes their place.
 */
function releaseSome(limited: readonly Flow[], hasRoom: boolean, nowMs: number): number {
  const waitedMs = (flow: Flow): number => nowMs - (flow.limitedSinceMs ?? nowMs);
  const earlyCount = hasRoom ? Math.max(1, Math.floor(limited.length * STEP_SHARE)) : 0;
  const released = limited
    .toSorted((a, b) => waitedMs(b) - waitedMs(a))
    .filter((flow, at) => at < earlyCount || waitedMs(flow) >= LIMITED_MS_MAX);
  for (const flow of released) {
    flow.limitedSinceMs = flow.busySinceMs = undefined;
    flow.releasedAtMs = nowMs;
    // Its whole queue must not arrive in one turn of the event loop.
    flow.pacedUntilMs = nowMs + PACED_MS;
  }
  return Math.max(0, released.length - earlyCount);
}

function limitSome(
  next: readonly Flow[],
  total: Pick<Flow, "calls" | "refused">,
  nowMs: number,
): void {
  let heldBack = 0;
  for (const flow of next) {
    // The others must still keep the server busy.
    if (heldBack >= total.calls * STEP_SHARE || heldBack + flow.calls >= total.refused) return;
    heldBack += flow.calls;
    flow.limitedSinceMs = nowMs;
  }
}
