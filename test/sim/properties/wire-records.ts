/**
 * Machine records in the API's form and back, written down a second time for the checkers: names
 * instead of numbers, and nothing else. What depends on the keyspace is left out.
 */

import type { Epoch, Revision, GroupId } from "../../../src/common/base/brands.ts";
import {
  type RangeRecord as MachineRange,
  withoutWish,
} from "../../../src/directory/machine/shard/types.ts";
import type { RangeRecord } from "../../../src/common/wire/api.ts";

export function wireRecordOf(range: MachineRange, keyspace: string, group: GroupId): RangeRecord {
  return {
    descriptor: {
      rangeId: range.rangeId,
      keyspace,
      span: { startKey: range.startKey, endKey: range.endKey },
      epoch: range.epoch,
      owner: withoutWish(range.owner),
      replicas: range.replicas,
      descriptorRevision: range.descriptorRevision,
      group,
    },
    successor: range.successor,
    intendedNodeId: range.intendedNodeId,
    acceptedEpoch: range.acceptedEpoch,
    handOverRevision: range.handOverRevision,
    overlapMs: 0,
    mustHoldEpoch: 0 as Epoch,
    untrustedNodeId: undefined,
    wish: range.owner?.wish,
  };
}

/** As it was recorded: what else it tells changes with the time. */
export function asRecorded(range: RangeRecord): RangeRecord {
  const { epochFloor: _, ...rest } = range;
  return { ...rest, overlapMs: 0, mustHoldEpoch: 0 as Epoch, untrustedNodeId: undefined };
}

export function machineRecordOf(range: RangeRecord, keyspaceId: number): MachineRange {
  const { descriptor, ...told } = range;
  const { mustHoldEpoch: _, overlapMs: _overlap, untrustedNodeId: _node, wish, ...rest } = told;
  const { rangeId, span, epoch, descriptorRevision } = descriptor;
  // The wire does not carry the epoch of a copy.
  const replicas = descriptor.replicas.map(({ copyId, inSync, nodeId }) => {
    return { nodeId, inSync, copyId: copyId ?? (0 as Revision), syncedEpoch: 0 as Epoch };
  });
  const owner = descriptor.owner && (wish ? { ...descriptor.owner, wish } : descriptor.owner);
  return { rangeId, keyspaceId, ...span, epoch, owner, replicas, descriptorRevision, ...rest };
}
