/**
 * The invariants of the ownership history. They are run by shard.ts.
 */

import { assert } from "../../../src/common/base/assert.ts";
import { spansEqual } from "../../../src/common/base/span.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";
import { type RangeRecord, sameOwner } from "../../../src/directory/machine/shard/types.ts";
import { LEDGER_BYTES_MAX } from "../../../src/directory/machine/shard/ledger/ledger.ts";
import {
  type LedgerRecord,
  type PastRange,
  readRows,
  recordsIn,
} from "../../../src/directory/machine/shard/ledger/records.ts";

/** This is where the ledger ended before an entry. */
export interface LedgerEnd {
  readonly floor: number;
  readonly block: number;
  readonly offset: number;
}

interface Before {
  readonly ledger: LedgerEnd | undefined;
  readonly ranges: ReadonlyMap<string, { readonly record: RangeRecord }>;
}

export function ledgerEnd({ ledger }: ShardState): LedgerEnd | undefined {
  if (ledger === undefined) return undefined;
  const offset = ledger.page(1).blocks[0]?.length ?? 0;
  return { floor: ledger.floor.revision, block: ledger.page(0).next ?? 0, offset };
}

export function checkLedgerDelta(before: Before, state: ShardState): void {
  const { ledger, revision } = state;
  assert(ledger !== undefined || before.ledger === undefined, "MS40: a ledger is never dropped");
  if (ledger === undefined) return;
  const { block = 0, floor = 0, offset = 0 } = before.ledger ?? {};
  const blocks = ledger.page(Infinity).blocks.toReversed();
  const bytes = blocks.reduce((sum, { length }) => sum + length, 0);
  assert(bytes <= LEDGER_BYTES_MAX, "MS40: the ledger is within its limit");
  const isInOrder = floor <= ledger.floor.revision && ledger.floor.revision <= revision;
  assert(isInOrder, "MS40: the floor never goes back, and never passes the present");
  // One entry can fill the whole ledger, and so push its own first records out.
  if (block < ledger.droppedCount) return;
  const added = blocks
    .slice(block - ledger.droppedCount)
    .flatMap((one, at) => recordsIn(at === 0 ? one.subarray(offset) : one));
  assert(
    added.every(({ at }) => at.revision === revision),
    "MS40: new records are of this entry",
  );
  checkUndo(before, state, added);
}

function checkUndo(before: Before, state: ShardState, added: readonly LedgerRecord[]): void {
  const undone = new Map<string, PastRange>();
  const rangeOf = (rangeId: string): PastRange | undefined =>
    undone.get(rangeId) ?? state.rangesById.get(rangeId)?.record;
  const replaced = new Set<number>();
  for (const record of added.toReversed()) {
    if (record.kind === "map") replaced.add(record.at.keyspaceId);
    if (record.kind === "bounds") for (const one of record.before) undone.set(one.rangeId, one);
    if (record.kind !== "rows") continue;
    if (record.at.cause === "ownerRequested" || record.at.cause === "boundsRequested") continue;
    readRows(record.rows, ({ ordinal, prefix }, owner, epoch) => {
      const range = rangeOf(`${prefix}${ordinal}`);
      if (range) undone.set(range.rangeId, { ...range, owner, epoch: epoch ?? range.epoch });
    });
  }
  for (const [rangeId, { record }] of before.ranges) {
    if (!state.keyspaces.has(record.keyspaceId)) continue;
    const past = rangeOf(rangeId);
    const isRight = replaced.has(record.keyspaceId)
      ? record.owner === undefined
      : past?.epoch === record.epoch &&
        sameOwner(past.owner, record.owner) &&
        spansEqual(past, record);
    assert(isRight, "MS41: undoing an entry's records gives the ranges before it");
  }
}
