/**
 * When the directory may be asked about a route that has failed. It is kept for all operations of
 * a cache: they do not each ask, and those that are too short to wait still get somewhere together.
 *
 * A range is asked about less and less often while the directory knows no better. A silent node is
 * asked about once after a third of its lease, for all its ranges, and if it still owns them, next
 * when that lease must be over (decision 0028).
 */

import type { Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { Recent } from "../../base/recent.ts";
import type { Descriptor } from "../../wire/api.ts";
import { Backoff } from "../backoff.ts";
import type { Knowledge } from "./knowledge.ts";
import type { CachedRoute } from "./map/packed-route.ts";
import type { Silence } from "./map/targets.ts";
import type { Refresher } from "./refresher.ts";

const DOUBTS_KEPT = 4_096;
/** After the end of a lease: time for the next grant, and for many clients to come one by one. */
const REGRANT_MS = { min: 400, max: 900 };
/** Under a long lease the node may come back elsewhere, or an operator may step in. */
const SILENT_PAUSE_MS_MAX = 10_000;

/** About one descriptor. */
export interface Doubt {
  /** Of the first failure since the directory was last asked. */
  sinceMs: number;
  /** undefined: nothing has called for the directory yet. */
  askAtMs: number | undefined;
  readonly backoff: Backoff;
}

export interface Question {
  readonly position: Bytes;
  readonly route: CachedRoute;
  readonly doubt: Doubt;
  /** What a storage node has named; 0: nothing. */
  readonly floor: Revision;
  /** The owner's, if that is why it is asked. */
  readonly silence: Silence | undefined;
}

export class Doubts {
  readonly #known: Knowledge;
  readonly #refresher: Refresher;
  readonly #doubts = new Recent<string, Doubt>(DOUBTS_KEPT);

  constructor(known: Knowledge, refresher: Refresher) {
    this.#known = known;
    this.#refresher = refresher;
  }

  about({ descriptorRevision, rangeId }: Descriptor): Doubt {
    const { clock, prng } = this.#known.world;
    const name = `${rangeId} ${descriptorRevision}`;
    let doubt = this.#doubts.get(name);
    if (doubt === undefined) {
      doubt = { sinceMs: clock.nowMs(), askAtMs: undefined, backoff: new Backoff(prng) };
      this.#doubts.set(name, doubt);
    }
    return doubt;
  }

  /** The descriptor has served after all. */
  lift(doubt: Doubt): void {
    doubt.sinceMs = Number.POSITIVE_INFINITY;
    doubt.askAtMs = undefined;
    doubt.backoff.reset();
  }

  /** Until the question may be asked, in ms. Infinity: the watch will tell, or has told. */
  waitMs({ doubt, floor, position, silence }: Question): number {
    const { heard, world } = this.#known;
    if (this.#known.isWatched(position) && floor <= (heard?.revision ?? 0)) return Infinity;
    return Math.max(doubt.askAtMs ?? 0, silence?.askAtMs ?? 0) - world.clock.nowMs();
  }

  /** Resolves when the directory has answered, or has failed to. */
  async ask({ doubt, floor, position, route, silence }: Question): Promise<void> {
    const { clock, prng } = this.#known.world;
    if (silence?.hasLostRanges === false) {
      const leaseEndMs = silence.sinceMs + this.#known.terms.leaseDurationMs;
      const regrantedMs = leaseEndMs + prng.nextInteger(REGRANT_MS.min, REGRANT_MS.max);
      const nowMs = clock.nowMs();
      if (nowMs < leaseEndMs) silence.askAtMs = Math.min(regrantedMs, nowMs + SILENT_PAUSE_MS_MAX);
    }
    const refusal = await this.#refresher.refresh(position, floor);
    // Without the directory even a hint that has failed is better than what it was laid over.
    if (refusal === undefined) this.#known.map.dropHint(route.descriptor);
    const isChanged = !isSameRoute(this.#known.map.find(position), route);
    if (silence !== undefined && (isChanged || refusal !== undefined)) {
      silence.askAtMs = 0;
      silence.hasLostRanges ||= isChanged;
    }
    const nowMs = clock.nowMs();
    if (refusal === undefined) doubt.sinceMs = nowMs;
    // Of many who have waited for one answer, the first sets the time of the next.
    if (!isChanged && (doubt.askAtMs ?? 0) <= nowMs) doubt.askAtMs = nowMs + doubt.backoff.nextMs();
  }
}

/** Whether a request would be the same by both. */
export function isSameRoute(a: CachedRoute | undefined, b: CachedRoute | undefined): boolean {
  return a?.epoch === b?.epoch && a?.nodeId === b?.nodeId && a?.addresses === b?.addresses;
}
