/**
 * Moves that the leader has started, and that have not produced a copy yet. A failed move retires
 * its copy, which in the shard's state looks like a copy that was lost just now. Without this
 * record every failure would restart the repair delay.
 */

import { copyOf } from "../../machine/shard/moves/copies.ts";
import type { ShardState } from "../../machine/shard/state.ts";

export class Attempts {
  /** By range id and node id: `lostAtMs` as it was before the first attempt. */
  readonly #lostAtMs = new Map<string, Map<string, number>>();

  /** The log time at which the node lost its copy of the range; -Infinity: it had none. */
  lostAtMs({ moves }: ShardState, rangeId: string, nodeId: string): number {
    const retired = moves.retired.get(rangeId)?.find((one) => one.nodeId === nodeId);
    return this.#lostAtMs.get(rangeId)?.get(nodeId) ?? retired?.keepUntilMs ?? -Infinity;
  }

  /** Must be called before the move starts. */
  note(shard: ShardState, rangeId: string, nodeId: string): void {
    const byNode = this.#lostAtMs.get(rangeId) ?? new Map<string, number>();
    this.#lostAtMs.set(rangeId, byNode.set(nodeId, this.lostAtMs(shard, rangeId, nodeId)));
  }

  /** Forgets the attempts that have succeeded, or whose data is gone. */
  prune({ moves, rangesById }: ShardState): void {
    for (const [rangeId, byNode] of this.#lostAtMs) {
      for (const nodeId of byNode.keys()) {
        if (moves.retired.get(rangeId)?.some((one) => one.nodeId === nodeId) === true) continue;
        const record = rangesById.get(rangeId)?.record;
        if (record === undefined || copyOf(record, nodeId)?.inSync !== false) byNode.delete(nodeId);
      }
      if (byNode.size === 0) this.#lostAtMs.delete(rangeId);
    }
  }
}
