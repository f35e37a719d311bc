/**
 * How a node shares its time between live requests and the copies that the planner has started.
 * It measures for what part of the time it has a request under way. The larger that part, the less
 * time the copies get, down to a floor, and repairs get most of what there is.
 */

import type { Clock } from "../client/ports.ts";
import {
  type CopyNeed,
  type Reply,
  type Request,
  SHARE_UNITS,
  type ShareQuestion,
} from "./messages.ts";

/** The measure of live work forgets the past at this pace. */
const MEMORY_MS = 1_000;
/** A copy competes for this long after it was last heard of. */
const COMPETES_MS = 4_000;
/** At this part of live work, all copies together may take as much time as one at full speed. */
const LIVE_FOR_ONE = 0.1;
const FLOOR = 1 / 4;
const FLOOR_WITH_REPAIR = 1 / 2;
const REPAIR_WEIGHT = 8;
const COPIES_MAX = 1_000;
const ID_CHARS_MAX = 64;

export class CopyPace {
  readonly #clock: Clock;
  /** The copies that this node sends or receives, by range id, with the latest one last. */
  readonly #copies = new Map<string, { readonly isRepair: boolean; readonly atMs: number }>();
  #liveCount = 0;
  #livePart = 0;
  #measuredAtMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#measuredAtMs = clock.nowMs();
  }

  /** Live work begins. Each call needs one of `endLive`. */
  beginLive(): void {
    if (this.#liveCount === 0) this.#measure();
    this.#liveCount++;
  }

  endLive(): void {
    if (this.#liveCount === 1) this.#measure();
    this.#liveCount--;
  }

  /** Serves another node's request. The writes of a live copy count as live work. */
  async serve(request: Request, answer: () => Reply | Promise<Reply>): Promise<Reply> {
    const isLive = request.kind === "bundle" || (request.kind === "batch" && !request.catchUp);
    if (isLive) this.beginLive();
    try {
      return await answer();
    } finally {
      if (isLive) this.endLive();
    }
  }

  answer({ need, rangeId }: ShareQuestion): Reply {
    const share = this.shareOf(rangeId.slice(0, ID_CHARS_MAX), need);
    return { kind: "share", units: Math.ceil(share * SHARE_UNITS) };
  }

  /** The part of the time for which this copy may work, above 0 and at most 1. */
  shareOf(rangeId: string, need: CopyNeed): number {
    this.#measure();
    const atMs = this.#measuredAtMs;
    this.#copies.delete(rangeId);
    if (need === "none") return 1;
    const isRepair = need === "repair";
    for (const [other, heard] of this.#copies) {
      if (heard.atMs > atMs - COMPETES_MS && this.#copies.size < COPIES_MAX) break;
      this.#copies.delete(other);
    }
    this.#copies.set(rangeId, { isRepair, atMs });
    const repairCount = [...this.#copies.values()].filter((one) => one.isRepair).length;
    const weights = this.#copies.size + (REPAIR_WEIGHT - 1) * repairCount;
    const room = Math.max(
      repairCount > 0 ? FLOOR_WITH_REPAIR : FLOOR,
      LIVE_FOR_ONE / this.#livePart,
    );
    if (isRepair) return Math.min(1, (room * REPAIR_WEIGHT) / weights);
    // Even an idle node has only one disk, on which repairs go first.
    return Math.min(1, (repairCount > 0 ? Math.min(1, room) : room) / weights);
  }

  #measure(): void {
    const nowMs = this.#clock.nowMs();
    const kept = Math.exp(Math.min(0, this.#measuredAtMs - nowMs) / MEMORY_MS);
    this.#livePart = this.#livePart * kept + (this.#liveCount > 0 ? 1 - kept : 0);
    this.#measuredAtMs = nowMs;
  }
}
