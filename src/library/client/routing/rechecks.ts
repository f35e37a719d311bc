/**
 * When the directory may be asked about a route that has failed. It is kept for all operations of
 * a cache: they do not each ask, and those that are too short to wait still get somewhere together.
 *
 * A range is asked about less and less often while the directory knows no better. A silent node is
 * asked about once after a third of its lease, for all its ranges, and if it still owns them, next
 * when that lease must be over. A node that refuses connections is also asked about at once. Beside
 * a watch, a node is asked about only when the watch is overdue with the end of that lease
 * (decision 0028). A node that outlives it may only be slow, so one range again stands for all
 * (decision 0051).
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { GRACE_MS } from "../../../common/base/time/lease-timing.ts";
import { Recent } from "../../../common/base/collections/recent.ts";
import type { Descriptor } from "../../../common/wire/api.ts";
import { DELAYS, Retry } from "../retry.ts";
import type { Knowledge } from "./knowledge.ts";
import type { CachedRoute } from "./map/packed-route.ts";
import type { Silence } from "./map/targets.ts";
import type { Refresher } from "./refresher.ts";
import type { Destination } from "./types.ts";

const RECHECKS_KEPT = 4_096;
/** After the end of a lease: time for the next grant, and for many clients to come one by one. */
const REGRANT_MS = { min: 400, max: 900 };
const RECHECK_MS_MIN = 250;
/** Under a long lease the node may come back elsewhere, or an operator may step in. */
const SILENT_PAUSE_MS_MAX = 10_000;
/** For a watch to bring what has happened at the directory. */
export const WATCH_LAG_MS = 1_000;

/** When to look up one descriptor again, after requests that were sent by it have failed. */
interface Recheck {
  /** Of the first failure since the directory was last asked. */
  sinceMs: number;
  /** undefined: nothing has called for the directory yet. */
  askAtMs: number | undefined;
  readonly retry: Retry;
  /** When a silent stream has last had it looked up. */
  streamAskedAtMs?: number;
}

export interface Question {
  readonly position: Bytes;
  readonly route: CachedRoute;
  readonly recheck: Recheck;
  /** What a storage node has named; 0: nothing. */
  readonly floor: Revision;
  /** Set if the directory is asked because the range's owner does not answer. */
  readonly silence: Silence | undefined;
}

export class Rechecks {
  readonly #known: Knowledge;
  readonly #refresher: Refresher;
  readonly #rechecks = new Recent<string, Recheck>(RECHECKS_KEPT);

  constructor(known: Knowledge, refresher: Refresher) {
    this.#known = known;
    this.#refresher = refresher;
  }

  about({ descriptorRevision, rangeId }: Descriptor): Recheck {
    const { world } = this.#known;
    const name = `${rangeId} ${descriptorRevision}`;
    let recheck = this.#rechecks.get(name);
    if (recheck === undefined) {
      const retry = new Retry(DELAYS.directory, world);
      recheck = { sinceMs: world.clock.nowMs(), askAtMs: undefined, retry };
      this.#rechecks.set(name, recheck);
    }
    return recheck;
  }

  /** The descriptor has served after all. */
  cancel(recheck: Recheck): void {
    recheck.sinceMs = Number.POSITIVE_INFINITY;
    recheck.askAtMs = undefined;
    recheck.retry.reset();
  }

  /**
   * Whether the node that is sending a stream has lost its range. Without a watch, a range whose
   * stream is silent is looked up twice in a lease, because its node may be frozen.
   */
  isDeposed({ epoch, nodeId, position }: Destination, quietMs: number): boolean {
    const { map, terms, world } = this.#known;
    const route = map.find(position);
    if (route === undefined) return false;
    // A merge raises the epoch without a change of owner, but the owner ends the stream then too.
    if (route.epoch > epoch || (route.epoch === epoch && route.nodeId !== nodeId)) return true;
    const pauseMs = terms.leaseDurationMs / 2;
    if (quietMs < pauseMs || this.#known.isWatched(position)) return false;
    const recheck = this.about(route.descriptor);
    const nowMs = world.clock.nowMs();
    if (nowMs - (recheck.streamAskedAtMs ?? -Infinity) < pauseMs) return false;
    recheck.streamAskedAtMs = nowMs;
    void this.#refresher.refresh(position);
    return false;
  }

  /** Whether the watch should tell the answer, or has told it; not if it is behind the route. */
  isLeftToWatch({ floor, position, route }: Question): boolean {
    const { descriptorRevision, group } = route.descriptor;
    const revision = Math.max(floor, descriptorRevision);
    return this.#known.isWatched(position) && revision <= (this.#known.watchedTo.get(group) ?? 0);
  }

  /** Until the question may be asked, in ms. Infinity: never, as long as the watch is heard. */
  waitMs(question: Question): number {
    const { recheck, silence } = question;
    const earliestMs = this.isLeftToWatch(question) ? this.#overdueMs(silence) : 0;
    const atMs = Math.max(earliestMs, recheck.askAtMs ?? 0, silence?.askAtMs ?? 0);
    return atMs - this.#known.world.clock.nowMs();
  }

  /** Resolves with whether the directory has answered. */
  async ask(question: Question): Promise<boolean> {
    const { recheck, floor, position, route, silence } = question;
    const { clock } = this.#known.world;
    const askedMs = clock.nowMs();
    if (silence !== undefined) this.#putOffNext(question, silence);
    const refusal = await this.#refresher.refresh(position, floor);
    // Without the directory even a hint that has failed is better than what it was laid over.
    if (refusal === undefined) this.#known.map.dropHint(route.descriptor);
    const isChanged = !isSameRoute(this.#known.map.find(position), route);
    if (silence !== undefined && (isChanged || refusal !== undefined)) {
      silence.askAtMs = 0;
      silence.watchedAskAtMs = 0;
      if (isChanged) silence.lostRangeAtMs = clock.nowMs();
    }
    const nowMs = clock.nowMs();
    if (refusal === undefined) recheck.sinceMs = nowMs;
    if (silence !== undefined && refusal === undefined && !isChanged) {
      silence.hasOutlivedLease ||= askedMs >= this.#leaseEndMs(silence);
      // The node's timer sets the pace. A backoff for each range would only delay the failover.
      recheck.askAtMs = askedMs + RECHECK_MS_MIN;
    } else if (!isChanged && (recheck.askAtMs ?? 0) <= nowMs) {
      // Of many who have waited for one answer, the first sets the time of the next.
      recheck.askAtMs = nowMs + recheck.retry.nextMs();
    }
    return refusal === undefined;
  }

  /** The answer about one range of a silent node will do for all, unless that one has changed. */
  #putOffNext(question: Question, silence: Silence): void {
    const { clock, prng } = this.#known.world;
    const [nowMs, leaseEndMs] = [clock.nowMs(), this.#leaseEndMs(silence)];
    const thirdMs = this.#known.terms.leaseDurationMs / 3;
    if (nowMs - silence.lostRangeAtMs < thirdMs) return;
    if (this.isLeftToWatch(question)) {
      silence.watchedAskAtMs = nowMs + SILENT_PAUSE_MS_MAX;
    } else if (nowMs < silence.sinceMs + thirdMs) {
      silence.askAtMs = silence.sinceMs + thirdMs;
    } else if (nowMs < leaseEndMs) {
      const regrantedMs = leaseEndMs + prng.nextInteger(REGRANT_MS.min, REGRANT_MS.max);
      silence.askAtMs = Math.min(regrantedMs, nowMs + SILENT_PAUSE_MS_MAX);
    } else if (silence.hasOutlivedLease) {
      // Once a new leader's grace cannot explain that either, the node is probably only slow.
      const pauseMs = Math.min((nowMs - leaseEndMs - GRACE_MS) / 2, thirdMs, SILENT_PAUSE_MS_MAX);
      silence.askAtMs = nowMs + this.#known.jittered(Math.max(RECHECK_MS_MIN, pauseMs));
    }
  }

  /** When a watch should have told of a silent node's end. */
  #overdueMs(silence: Silence | undefined): number {
    if (silence === undefined) return Infinity;
    return Math.max(this.#leaseEndMs(silence) + WATCH_LAG_MS, silence.watchedAskAtMs);
  }

  /** At the latest, if the node died when it fell silent. */
  #leaseEndMs({ sinceMs }: Silence): number {
    return sinceMs + this.#known.terms.leaseDurationMs;
  }
}

/** Whether a request would be the same by both. */
export function isSameRoute(a: CachedRoute | undefined, b: CachedRoute | undefined): boolean {
  return a?.epoch === b?.epoch && a?.nodeId === b?.nodeId && a?.addresses === b?.addresses;
}
