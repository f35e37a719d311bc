/**
 * What a server measures of itself: how long its synced writes take, how long a majority of the
 * servers needs to answer it, and how long its event loop stands still. Pure: time is an input.
 */

/** A sync below this is never held against a server, however fast its peers are. */
export const SLOW_MS = 150;
/** The same for a round trip, of which a follower's read takes three. */
export const SLOW_LINK_MS = 100;
/** Shorter delays change no timeout, and are not kept. This also bounds the lists. */
const NOTABLE_MS = 20;
/** How long a delay is remembered. Several renewals of an otherwise idle cluster fall into it. */
const MEMORY_MS = 15_000;
/** The delays that describe the present. */
const RECENT_MS = 5_000;

interface Delay {
  readonly endedMs: number;
  readonly tookMs: number;
}

export class Delays {
  last: Delay | undefined;
  #notable: Delay[] = [];

  add(endedMs: number, tookMs: number): void {
    this.last = { endedMs, tookMs };
    if (tookMs >= NOTABLE_MS) this.#notable = [...this.#within(endedMs, MEMORY_MS), this.last];
  }

  /** The worst of the recent ones, or the last one, however old. */
  presentMs(nowMs: number): number {
    return Math.max(this.last?.tookMs ?? 0, this.worstMs(nowMs, RECENT_MS));
  }

  worstMs(nowMs: number, withinMs: number = MEMORY_MS): number {
    return this.#within(nowMs, withinMs).reduce((worst, { tookMs }) => Math.max(worst, tookMs), 0);
  }

  /** The number and the sum of the remembered delays of at least `floorMs`. */
  total(nowMs: number, floorMs = 0): { readonly count: number; readonly ms: number } {
    const counted = this.#within(nowMs, MEMORY_MS).filter(({ tookMs }) => tookMs >= floorMs);
    return { count: counted.length, ms: counted.reduce((sum, { tookMs }) => sum + tookMs, 0) };
  }

  #within(nowMs: number, withinMs: number): Delay[] {
    return this.#notable.filter(({ endedMs }) => nowMs - endedMs <= withinMs);
  }
}

/** So much waiting for slow syncs is no hiccup any more. It is a quarter of what a lease allows. */
const DISK_LOST_MS = 1_500;

/** Times one write at a time, so that the cost does not grow with the load. */
export class DiskDelays {
  readonly done: Delays = new Delays();
  /** When the write that is being timed was submitted. */
  pendingSinceMs: number | undefined;

  /** A write that hangs counts with its age. */
  presentMs(nowMs: number): number {
    return Math.max(this.done.presentMs(nowMs), nowMs - (this.pendingSinceMs ?? nowMs));
  }

  /** If the disk is slow and has been for a while: when its latest slow write was submitted. */
  slowWriteAtMs(nowMs: number, floorMs: number): number | undefined {
    const pendingMs = nowMs - (this.pendingSinceMs ?? nowMs);
    const { endedMs = 0, tookMs = 0 } = this.done.last ?? {};
    if (Math.max(pendingMs, tookMs) < floorMs) return undefined;
    if (this.done.total(nowMs, floorMs).ms + pendingMs < DISK_LOST_MS) return undefined;
    return pendingMs >= floorMs ? this.pendingSinceMs : endedMs - tookMs;
  }
}

/** The links are as slow as half of so many rounds show. */
const ROUNDS_JUDGED = 6;
const ROUNDS_KEPT = 24;

/** One question to every peer. It ends when a majority has answered, and otherwise never. */
export interface Round {
  readonly beganMs: number;
  tookMs?: number;
}

export class LinkDelays {
  /** Only rounds that a majority has answered: silence must not lengthen a timeout. */
  readonly done: Delays = new Delays();
  #rounds: Round[] = [];

  begin(nowMs: number): Round {
    const round = { beganMs: nowMs };
    this.#rounds = [...this.#rounds.slice(1 - ROUNDS_KEPT), round];
    return round;
  }

  end(round: Round, nowMs: number): void {
    round.tookMs = nowMs - round.beganMs;
    this.done.add(nowMs, round.tookMs);
  }

  /** An open round counts with its age, so that lost messages count as slow ones. */
  latestMs(nowMs: number): readonly number[] {
    return this.#rounds
      .filter(({ beganMs, tookMs }) => tookMs !== undefined || nowMs - beganMs >= SLOW_LINK_MS)
      .slice(-ROUNDS_JUDGED)
      .map(({ beganMs, tookMs }) => tookMs ?? nowMs - beganMs);
  }

  typicalMs(nowMs: number): number {
    return this.latestMs(nowMs).toSorted((a, b) => b - a)[ROUNDS_JUDGED / 2 - 1] ?? 0;
  }

  worstMs(nowMs: number): number {
    const open = this.#rounds.find(({ tookMs }) => tookMs === undefined);
    return Math.max(this.done.worstMs(nowMs), nowMs - (open?.beganMs ?? nowMs));
  }
}
