/** The machine of a node that copies with its store's own tool: its disk and its health. */

import type { Beat } from "../../../../src/common/wire/streams/heartbeat.ts";
import type { CopyMessage } from "../../../kit/copying/node.ts";
import { CopyingStore, type Place } from "../../../kit/copying/store.ts";

/** A store that remembers what was asked of it, so that a fault can ask again. */
export class RecordingStore extends CopyingStore {
  /** Every message that was sent to it, whether that arrived or not. */
  readonly sent: CopyMessage[] = [];
  readonly #drops: (() => void)[] = [];

  override drop(place: Place, stamp: number): void {
    this.#drops.push(() => super.drop(place, stamp));
    super.drop(place, stamp);
  }

  /** Returns how many there were. */
  repeatDrops(): number {
    for (const drop of this.#drops) drop();
    return this.#drops.length;
  }
}

/** What outlives a node's processes. */
export interface ToolMachine {
  readonly nodeId: string;
  readonly sendsActivity: boolean;
  store: RecordingStore;
  /** Each step of the store takes up to this much longer. */
  slowMs: number;
  isUnready: boolean;
  isFull: boolean;
  /** The last beat that has listed the stored spans. */
  listingBeat?: Beat | undefined;
}
