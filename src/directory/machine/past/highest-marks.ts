/**
 * How a shard that was restored before cluster version 4 takes the reports of its nodes. It keeps
 * no claims. The node with a key's highest mark becomes the holder, and that mark becomes the epoch
 * that a grantee must hold (law 17).
 */

import { type Epoch, generationOf } from "../../../common/base/brands.ts";
import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import type { Span } from "../../../common/base/span.ts";
import { carryOutSplit } from "../shard/ranges/bounds.ts";
import { changeSlot } from "../shard/ranges/slots.ts";
import type { EntryScope, Keyspace, ShardState } from "../shard/state.ts";
import { type Holder, knownHolder, type RangeSlot, sameHolder } from "../shard/types.ts";
import { UNKNOWN_HOLDER } from "../shard/types.ts";
import type { RestorePoint } from "../shard/restore/gate.ts";
import { slotAt } from "../shard/restore/holders.ts";

export interface Mark extends Span {
  readonly keyspaceId: number;
  readonly epoch: Epoch;
  /** The node did not own the span under that epoch, or has dropped the data since. */
  readonly isCopy: boolean;
}

/** The marks of one node, applied to the ranges by one entry. */
export class HighestMarks {
  readonly #state: ShardState;
  readonly #scope: EntryScope;
  readonly #point: RestorePoint;
  readonly #node: Holder;
  #splitCount = 0;

  constructor(state: ShardState, scope: EntryScope, point: RestorePoint, node: Holder) {
    this.#state = state;
    this.#scope = scope;
    this.#point = point;
    this.#node = node;
  }

  add(mark: Mark): void {
    const keyspace = this.#state.keyspaces.get(mark.keyspaceId);
    if (keyspace?.terms.dataKind !== "local" || mark.keyspaceId > this.#point.lastKeyspaceId)
      return;
    if (mark.epoch <= keyspace.epochFloor || !this.#isOld(mark.epoch)) return;
    const { span } = keyspace.ranges;
    let key: Bytes | undefined = isBefore(mark.startKey, span.startKey)
      ? span.startKey
      : mark.startKey;
    while (key && isBefore(key, mark.endKey) && isBefore(key, span.endKey)) {
      const holder = this.#holderAfter(slotAt(keyspace, key), mark);
      if (holder !== "same") {
        this.#splitAt(keyspace, key);
        const { endKey } = slotAt(keyspace, key).record;
        if (mark.endKey && isBefore(mark.endKey, endKey)) this.#splitAt(keyspace, mark.endKey);
        this.#claim(slotAt(keyspace, key), holder, mark.epoch);
        keyspace.everGranted = true;
      }
      key = slotAt(keyspace, key).record.endKey;
    }
  }

  /** Who holds the range's data, given a mark of this node; "same": the mark changes nothing. */
  #holderAfter(
    { holder, record }: RangeSlot,
    { epoch, isCopy }: Mark,
  ): Holder | undefined | "same" {
    if (!this.#isOld(record.epoch) || epoch < record.acceptedEpoch) return "same";
    // A copy may have fallen behind its owner. It only shows that older marks are out of date.
    if (epoch > record.acceptedEpoch) return isCopy ? undefined : this.#node;
    if (isCopy || sameHolder(holder, this.#node)) return "same";
    const isKnown = knownHolder(holder) !== undefined;
    if (epoch <= this.#point.fromRevision) return isKnown ? "same" : this.#node;
    if (holder === undefined) return this.#node;
    // Two nodes claim an epoch that the backup does not know, so one has a copy and cannot tell.
    return isKnown ? UNKNOWN_HOLDER : "same";
  }

  #claim(slot: RangeSlot, holder: Holder | undefined, epoch: Epoch): void {
    const before = slot.record;
    const after = {
      ...before,
      epoch: Math.max(before.epoch, epoch) as Epoch,
      acceptedEpoch: epoch,
      descriptorRevision: this.#scope.revision,
    };
    changeSlot(this.#state, slot, { record: after, holder });
    this.#scope.emit("accepted", before.keyspaceId, [{ before, after }]);
  }

  #splitAt(keyspace: Keyspace, key: Bytes): void {
    const slot = slotAt(keyspace, key);
    if (compareBytes(slot.record.startKey, key) === 0) return;
    carryOutSplit(this.#state, this.#scope, slot, key, this.#splitCount++);
  }

  #isOld(epoch: Epoch): boolean {
    return generationOf(epoch as number as ShardState["revision"]) < this.#state.generation;
  }
}

function isBefore(key: Bytes, endKey: Bytes | undefined): boolean {
  return endKey === undefined || compareBytes(key, endKey) < 0;
}
