/**
 * Frames that several watches are to get: those with the same filter that stand at the same place.
 * Each is made once, and so are its bytes, which go by the frame itself (law 22).
 *
 * The records of a full frame take several MB. So nothing is kept for a watch that is alone with
 * its filter, as a storage node's is, and everything is dropped once no more frames are shared.
 */

import { Recent } from "../../../../common/base/collections/recent.ts";
import type { Timers } from "../../../replica/ports.ts";
import type { WatchFrame } from "../../../../common/wire/api.ts";

/** About twice so many are kept, most of them small. */
const FRAMES_KEPT = 32;
/** Frames are dropped after a whole period of this length in which none was kept or found. */
const IDLE_MS = 1_000;

export class SharedFrames {
  readonly #timers: Pick<Timers, "after">;
  readonly #watchCounts = new Map<string, number>();
  #kept: Recent<string, WatchFrame> | undefined;
  #wasUsed = false;

  constructor(timers: Pick<Timers, "after">) {
    this.#timers = timers;
  }

  /** Counts a watch until the returned function is called. `watcher` names its filter. */
  join(watcher: string): () => void {
    const add = (step: number): void => {
      const count = (this.#watchCounts.get(watcher) ?? 0) + step;
      if (count === 0) this.#watchCounts.delete(watcher);
      else this.#watchCounts.set(watcher, count);
    };
    add(1);
    return () => add(-1);
  }

  /** `place` names the filter, too: whoever stands there is to get this frame and no other. */
  find(place: string): WatchFrame | undefined {
    const frame = this.#kept?.get(place);
    if (frame !== undefined) this.#wasUsed = true;
    return frame;
  }

  keep(watcher: string, place: string, frame: WatchFrame): void {
    if (this.#watchCounts.get(watcher) === 1) return;
    if (this.#kept === undefined) this.#dropWhenIdle();
    (this.#kept ??= new Recent(FRAMES_KEPT)).set(place, frame);
    this.#wasUsed = true;
  }

  #dropWhenIdle(): void {
    this.#wasUsed = false;
    this.#timers.after(IDLE_MS, () => {
      if (this.#wasUsed) this.#dropWhenIdle();
      else this.#kept = undefined;
    });
  }
}
