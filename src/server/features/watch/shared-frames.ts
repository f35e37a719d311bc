/**
 * Frames that several watches are to get: those with the same filter that stand at the same place.
 * Each is made once, and so are its bytes, which go by the frame itself (law 22).
 */

import { Recent } from "../../../base/recent.ts";
import type { WatchFrame } from "../../../wire/api.ts";

/** About twice so many are kept, most of them small, each with some hundred KiB at most. */
const FRAMES_KEPT = 32;

export class SharedFrames {
  readonly #kept = new Recent<string, WatchFrame>(FRAMES_KEPT);

  /** `place` names the filter, too: whoever stands there is to get this frame and no other. */
  find(place: string): WatchFrame | undefined {
    return this.#kept.get(place);
  }

  keep(place: string, frame: WatchFrame): void {
    this.#kept.set(place, frame);
  }
}
