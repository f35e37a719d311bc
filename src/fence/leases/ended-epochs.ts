/**
 * Epochs that were seen to end by something newer than the watch's view: never held again, whatever
 * the view still shows. Forgotten when the view has come that far.
 */

import type { Epoch, Revision } from "../../base/brands.ts";
import type { HoldChange, RangeRecord } from "../../wire/api.ts";
import type { WatchView } from "./watch-view.ts";

export class EndedEpochs {
  readonly #byRange = new Map<string, { readonly epoch: Epoch; readonly seenAt: number }>();

  note(rangeId: string, epoch: Epoch, seenAt: number): void {
    this.#byRange.set(rangeId, { epoch, seenAt });
  }

  /** An id that a merge has retired stays so, whatever becomes of the merged range (law 24). */
  noteRetired(changes: readonly HoldChange[]): void {
    for (const { kind, range, revision } of changes) {
      if (kind === "retired") this.note(range.descriptor.rangeId, range.descriptor.epoch, revision);
    }
  }

  has({ descriptor: { epoch, rangeId } }: RangeRecord): boolean {
    const ended = this.#byRange.get(rangeId);
    return ended !== undefined && epoch <= ended.epoch;
  }

  delete(rangeId: string): void {
    this.#byRange.delete(rangeId);
  }

  /** What the view no longer shows, and never will again, needs no memory. */
  forget(view: WatchView, asOf: Revision): void {
    for (const [rangeId, { epoch, seenAt }] of this.#byRange) {
      const shown = view.get(rangeId)?.descriptor.epoch;
      const isOver = asOf >= seenAt && (shown === undefined || shown > epoch);
      if (isOver) this.#byRange.delete(rangeId);
    }
  }
}
