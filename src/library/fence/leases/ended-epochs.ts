/**
 * Ranges that ended here, or by an answer, before the watch showed it. They are never held again
 * under that epoch, whatever the view still shows, and are forgotten when the view has caught up.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import type { RangeRecord } from "../../../common/wire/api.ts";
import type { WatchView } from "./watch-view.ts";

interface Ended {
  readonly epoch: Epoch;
  /** A view as of this revision, or a later one, shows the range or what has become of it. */
  readonly seenAt: number;
}

export class EndedEpochs<Note extends Ended = Ended> {
  protected readonly byRange: Map<string, Note> = new Map();
  /** The notes that the next frame may make obsolete. */
  readonly #unchecked = new Set<string>();

  note(rangeId: string, note: Note): void {
    this.byRange.set(rangeId, note);
    this.#unchecked.add(rangeId);
  }

  has({ descriptor: { epoch, rangeId } }: RangeRecord): boolean {
    return epoch <= (this.byRange.get(rangeId)?.epoch ?? -1);
  }

  delete(rangeId: string): void {
    this.byRange.delete(rangeId);
  }

  /** The view's record of the range has changed. */
  recheck(rangeId: string): void {
    if (this.byRange.has(rangeId)) this.#unchecked.add(rangeId);
  }

  /** Drops what the view no longer shows, and never will again. Yields after each range. */
  *forget(view: WatchView): Generator<void> {
    for (const rangeId of this.#unchecked) {
      yield;
      const note = this.byRange.get(rangeId);
      if (note !== undefined && (view.asOf ?? -1) < note.seenAt) continue;
      this.#unchecked.delete(rangeId);
      const shown = view.get(rangeId)?.epoch ?? Infinity;
      if (shown > (note?.epoch ?? 0)) this.byRange.delete(rangeId);
    }
  }
}
