/**
 * From the records of the machines to those of the API: names instead of numbers, addresses beside
 * owners.
 */

import { Recent } from "../../../common/base/collections/recent.ts";
import type { Epoch, Revision } from "../../../common/base/brands.ts";
import {
  headerOf,
  addressesOf,
  type ClusterGroups,
  type ShardGroup,
} from "../groups/cluster-groups.ts";
import { compareStrings } from "../../../common/base/collections/ordered-map.ts";
import type { Label } from "../../machine/root/types.ts";
import { termsOf } from "../../machine/shard/keyspaces/deletion.ts";
import { overlapMs } from "../../machine/shard/grants/overlaps.ts";
import { keyBytesOf } from "../../machine/shard/ranges/store/range-list.ts";
import { opened } from "../../machine/shard/ranges/store/range-rows.ts";
import {
  type RangeRecord as MachineRange,
  withoutWish,
  type RangeSlot,
} from "../../machine/shard/types.ts";
import type { ShardState } from "../../machine/shard/state.ts";
import { untrustedNodeId } from "../../machine/shard/grants/untrusted-marks.ts";
import type { Descriptor, Header, RangeRecord, Route } from "../../../common/wire/api.ts";
import type { RangeReplica } from "../../../common/wire/rpcs/records.ts";
import { copyBytes, type CopyLists } from "../../fanout/copy-bytes.ts";

/** What a range's record takes beside its keys, about. */
const RECORD_OVERHEAD_BYTES = 200;

/** What a range's record takes in an answer, about. */
export function recordBytes(record: Pick<MachineRange, "startKey" | "endKey"> & CopyLists): number {
  const { startKey, endKey } = record;
  return RECORD_OVERHEAD_BYTES + startKey.length + (endKey?.length ?? 0) + copyBytes(record);
}

/** As {@link recordBytes}, without making the record. */
export function slotBytes(slot: RangeSlot): number {
  const { row, rows } = opened(slot);
  const keyBytes = keyBytesOf(rows.keys, row, rows.ends[row] as number);
  return RECORD_OVERHEAD_BYTES + keyBytes + copyBytes(slot.status);
}

export function toDescriptor(state: ShardState, range: MachineRange): Descriptor {
  const { keyspaceId } = range;
  return {
    rangeId: range.rangeId,
    keyspace: termsOf(state, keyspaceId)?.name ?? `deleted-${keyspaceId}`,
    span: { startKey: range.startKey, endKey: range.endKey },
    epoch: range.epoch,
    owner: withoutWish(range.owner),
    replicas: range.replicas.length === 0 ? range.replicas : range.replicas.map(toReplica),
    descriptorRevision: range.descriptorRevision,
    group: state.group,
  };
}

function toReplica({ copyId, inSync, nodeId }: RangeReplica): RangeReplica {
  return { nodeId, inSync, copyId };
}

export function toRangeRecord(state: ShardState, range: MachineRange): RangeRecord {
  return {
    descriptor: toDescriptor(state, range),
    successor: range.successor,
    intendedNodeId: range.intendedNodeId,
    intendedReplicas: range.intendedReplicas,
    acceptedEpoch: range.acceptedEpoch,
    handOverRevision: range.handOverRevision,
    overlapMs: overlapMs(state, range),
    mustHoldEpoch: mustHoldEpoch(state, range),
    untrustedNodeId: untrustedNodeId(state, range),
    wish: range.owner?.wish,
    epochFloor: state.keyspaces.get(range.keyspaceId)?.epochFloor || undefined,
  };
}

/** Where owners keep the data, the next one must have them as of the last accepted epoch. */
export function mustHoldEpoch(
  state: ShardState,
  { acceptedEpoch, keyspaceId }: MachineRange,
): Epoch {
  const isLocal = termsOf(state, keyspaceId)?.dataKind === "local";
  return isLocal ? acceptedEpoch : (0 as Epoch);
}

/** Ranges whose routes are kept, about twice as many at most: some MB. */
export const ROUTES_KEPT = 8_192;

/**
 * Routes to ranges. The same range has the same object while nothing about its route has changed,
 * so that its bytes are made once, too (wire/rpcs/lookups.ts).
 */
export class RouteMemo {
  readonly #kept = new Recent<MachineRange, Route>(ROUTES_KEPT);

  to(state: ShardState, range: MachineRange): Route {
    const addresses = addressesOf(state, range.owner);
    const kept = this.#kept.get(range);
    if (kept?.addresses === addresses) return kept;
    const { intendedNodeId, intendedReplicas } = range;
    const route = {
      descriptor: toDescriptor(state, range),
      addresses,
      intendedNodeId,
      intendedReplicas,
    };
    this.#kept.set(range, route);
    return route;
  }
}

export function toLabels(labels: Readonly<Record<string, string>>): readonly Label[] {
  return Object.entries(labels)
    .map(([name, value]) => ({ name, value }))
    .toSorted((a, b) => compareStrings(a.name, b.name));
}

export function fromLabels(labels: readonly Label[]): Readonly<Record<string, string>> {
  return Object.fromEntries(labels.map(({ name, value }) => [name, value]));
}

/** The header of a shard's answer, at the revision that decided it. */
export function shardHeader(groups: ClusterGroups, shard: ShardGroup, at?: Revision): Header {
  return headerOf(groups, shard.access.group, at);
}
