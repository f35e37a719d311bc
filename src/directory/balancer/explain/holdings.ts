/**
 * Compares what a storage node says it holds with what the map says it should hold.
 */

import type { Epoch } from "../../../common/base/brands.ts";
import { type Bytes, compareBytes } from "../../../common/base/bytes.ts";
import { compareEndKeys, type Span, spansOverlap } from "../../../common/base/span.ts";
import { copyOf } from "../../machine/shard/moves/copies.ts";
import type { Finding } from "../../machine/shard/moves/records.ts";
import type { Keyspace, ShardState } from "../../machine/shard/state.ts";
import type { RangeSlot } from "../../machine/shard/types.ts";

interface Holding {
  readonly keyspace: string;
  readonly span: Span;
  readonly epoch: Epoch;
}

/** Copies that are being built, or that wait for their deletion, are no difference either way. */
export function* compareHoldings(
  shard: ShardState,
  nodeId: string,
  holdings: readonly Holding[],
): Generator<Finding> {
  const byName = new Map<string, Holding[]>();
  for (const one of holdings.toSorted((a, b) => compareBytes(a.span.startKey, b.span.startKey))) {
    const known = byName.get(one.keyspace);
    if (known === undefined) byName.set(one.keyspace, [one]);
    else known.push(one);
  }
  for (const keyspace of shard.keyspaces.values()) {
    const { dataKind, name } = keyspace.terms;
    if (dataKind === "local")
      yield* compareKeyspace(shard, keyspace, nodeId, byName.get(name) ?? []);
    byName.delete(name);
  }
  for (const { epoch: nodeEpoch, keyspace, span } of [...byName.values()].flat()) {
    const unknown = { keyspace, rangeId: undefined, mapEpoch: 0 as Epoch };
    yield { kind: "dataWithoutRight", ...unknown, ...span, nodeEpoch };
  }
}

function* compareKeyspace(
  shard: ShardState,
  keyspace: Keyspace,
  nodeId: string,
  holdings: readonly Holding[],
): Generator<Finding> {
  const { keyspaceId, name } = keyspace.terms;
  const finding = (
    kind: Finding["kind"],
    { record }: RangeSlot,
    span: Span,
    epoch = 0,
  ): Finding => {
    const { epoch: mapEpoch, rangeId } = record;
    return {
      kind,
      keyspace: name,
      rangeId,
      ...clip(span, record),
      mapEpoch,
      nodeEpoch: epoch as Epoch,
    };
  };
  /** By range id: up to which key the holdings cover it without a gap; null: all of it. */
  const covered = new Map<string, Bytes | null>();
  for (const { epoch, span } of holdings) {
    for (const slot of overlapping(keyspace, span)) {
      const { record } = slot;
      const reached = covered.has(record.rangeId) ? covered.get(record.rangeId) : record.startKey;
      if (reached && compareBytes(span.startKey, reached) <= 0) {
        const isWhole = compareEndKeys(span.endKey, record.endKey) >= 0;
        covered.set(record.rangeId, isWhole ? null : (span.endKey ?? null));
      }
      const lowest = lowestEpoch(slot, nodeId);
      if (lowest === undefined) {
        const isExpected = isInTransit(shard, slot, span, nodeId);
        if (!isExpected) yield finding("dataWithoutRight", slot, span, epoch);
      } else if (epoch < lowest || epoch > record.epoch) {
        yield finding("epochDiffers", slot, span, epoch);
      }
    }
  }
  const owned = [...(shard.sessions.get(nodeId)?.held.get(keyspaceId)?.values() ?? [])];
  const listed = shard.moves.copies.get(keyspaceId)?.get(nodeId) ?? [];
  for (const rangeId of new Set([...owned.map(({ record }) => record.rangeId), ...listed])) {
    const slot = shard.rangesById.get(rangeId);
    const reached = covered.get(rangeId);
    if (slot === undefined || reached === null || (lowestEpoch(slot, nodeId) ?? 0) === 0) continue;
    const { endKey, startKey } = slot.record;
    yield finding("rightWithoutData", slot, { startKey: reached ?? startKey, endKey });
  }
}

/** The epoch that the node's data must have at least; undefined: it has no right to the range. */
function lowestEpoch({ holder, record }: RangeSlot, nodeId: string): Epoch | undefined {
  const copy = copyOf(record, nodeId);
  if (copy?.inSync === false) return undefined;
  if (holder?.nodeId === nodeId) return record.acceptedEpoch;
  const isNamed = record.owner?.nodeId === nodeId || record.intendedNodeId === nodeId;
  return copy?.syncedEpoch ?? (isNamed ? record.acceptedEpoch : undefined);
}

function isInTransit(
  { moves }: ShardState,
  { record }: RangeSlot,
  span: Span,
  nodeId: string,
): boolean {
  const { keyspaceId, rangeId } = record;
  const part = clip(span, record);
  return (
    copyOf(record, nodeId) !== undefined ||
    (moves.retired.get(rangeId) ?? []).some((one) => one.nodeId === nodeId) ||
    (moves.deletions.get(nodeId) ?? []).some(
      (one) => one.keyspaceId === keyspaceId && spansOverlap(one, part),
    )
  );
}

function* overlapping({ ranges }: Keyspace, span: Span): Generator<RangeSlot> {
  const first = ranges.floor(span.startKey)?.[0] ?? span.startKey;
  for (const [, slot] of ranges.entriesFrom(first)) {
    if (!spansOverlap(slot.record, span)) return;
    yield slot;
  }
}

function clip(a: Span, b: Span): Span {
  return {
    startKey: compareBytes(a.startKey, b.startKey) > 0 ? a.startKey : b.startKey,
    endKey: compareEndKeys(a.endKey, b.endKey) < 0 ? a.endKey : b.endKey,
  };
}
