/**
 * The shard's state for moves and range replicas. A range's copies are in its own record.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import {
  numberMap,
  type OrderedMap,
  stringMap,
} from "../../../../common/base/collections/ordered-map.ts";
import type { Owner, RangeRecord } from "../types.ts";
import type { Deletion, Purge, RetiredCopy } from "./old-copies.ts";
import type { DataCheck, Minimum, Mover, MoveRecord, NodeCheck, Stall } from "./records.ts";

export class MoveTables {
  /** By range id: moves up to their cutover. Every entry reviews them, so they are limited. */
  readonly active: OrderedMap<string, MoveRecord> = stringMap();
  /** By range id: moves that only wait for the old copy to be deleted. */
  readonly settling: OrderedMap<string, MoveRecord> = stringMap();
  /** By range id: the ids of those active moves that copy an empty range. */
  readonly emptyMoves: OrderedMap<string, Revision> = stringMap();
  /** By node id: the ranges that it last reported as empty. It may no longer own them. */
  readonly emptyRanges: OrderedMap<string, readonly string[]> = stringMap();
  /** By node id: the store that it last reported in place of its own. */
  readonly newStores: OrderedMap<string, Readonly<{ storeId: string; isAccepted: boolean }>> =
    stringMap();
  /** By move id: the latest few. */
  readonly finished: OrderedMap<Revision, MoveRecord> = numberMap();
  /** By node id. Kept until the node is removed, because its zone still counts while it is down. */
  readonly movers: OrderedMap<string, Mover> = stringMap();
  /** By range id. */
  readonly retired: OrderedMap<string, readonly RetiredCopy[]> = stringMap();
  /** By node id. */
  readonly deletions: OrderedMap<string, readonly Deletion[]> = stringMap();
  /** By node id. */
  readonly checks: OrderedMap<string, NodeCheck> = stringMap();
  /** By the id of the node that reports. */
  readonly dataChecks: OrderedMap<string, DataCheck> = stringMap();
  /** By node id. */
  readonly purges: OrderedMap<string, readonly Purge[]> = stringMap();
  /** By keyspace id. Read it through `minInSyncOf`. */
  readonly minimums: OrderedMap<number, Minimum> = numberMap();
  /** By range id. Some may have expired, so read it through `isStalled`. */
  readonly stalls: OrderedMap<string, readonly Stall[]> = stringMap();
  /** By range id: members that reported it as untrusted since an owner last accepted it. */
  readonly lost: OrderedMap<string, readonly Owner[]> = stringMap();
  /** The tables whose rows mark listed copies, and end with them. */
  readonly marks: readonly OrderedMap<string, readonly { readonly nodeId: string }[]>[] = [
    this.stalls,
    this.lost,
  ];
  /** By node id: the log time at which it last stepped down. */
  readonly stepDowns: OrderedMap<string, number> = stringMap();
  /** Derived, and unordered: the ids of the ranges that list a copy, by keyspace id and node id. */
  readonly copies: Map<number, Map<string, Set<string>>> = new Map();
  /** For metrics, and not replicated: the moves that ended since this state was loaded. */
  readonly endings: Record<string, number> = { done: 0, aborted: 0, reversed: 0 };

  /** The range's unfinished move. */
  of(rangeId: string): MoveRecord | undefined {
    return this.active.get(rangeId) ?? this.settling.get(rangeId);
  }

  find(moveId: Revision): MoveRecord | undefined {
    return this.unfinished().find((move) => move.moveId === moveId) ?? this.finished.get(moveId);
  }

  /** The active moves that count against the limits of the shard and its nodes. */
  limited(): MoveRecord[] {
    return this.active.toValues().filter(({ rangeId }) => !this.emptyMoves.has(rangeId));
  }

  unfinished(): MoveRecord[] {
    return [...this.active.values(), ...this.settling.values()];
  }

  /** Must be told of every change of a range's replicas. */
  index(before: RangeRecord | undefined, after: RangeRecord | undefined): void {
    for (const { nodeId } of before?.replicas ?? []) {
      const byNode = before && this.copies.get(before.keyspaceId);
      const rangeIds = byNode?.get(nodeId);
      if (before !== undefined) rangeIds?.delete(before.rangeId);
      if (rangeIds?.size === 0) byNode?.delete(nodeId);
    }
    if (after === undefined || after.replicas.length === 0) return;
    const byNode = this.copies.get(after.keyspaceId) ?? new Map<string, Set<string>>();
    this.copies.set(after.keyspaceId, byNode);
    for (const { nodeId } of after.replicas) {
      byNode.set(nodeId, (byNode.get(nodeId) ?? new Set<string>()).add(after.rangeId));
    }
  }
}

/** Stores a list, or deletes the row if the list is empty. */
export function setList<T>(
  table: OrderedMap<string, readonly T[]>,
  key: string,
  values: readonly T[],
): void {
  if (values.length === 0) table.delete(key);
  else table.set(key, values);
}

/** Keeps only these values of a row's list. */
export function filterList<T>(
  table: OrderedMap<string, readonly T[]>,
  key: string,
  keeps: (value: T) => boolean,
): void {
  const values = table.get(key);
  if (values?.every(keeps) === false) setList(table, key, values.filter(keeps));
}

/** Adds values to a row's list, each in place of an earlier one of the same node. */
export function putByNode<T extends { readonly nodeId: string }>(
  table: OrderedMap<string, readonly T[]>,
  key: string,
  values: readonly T[],
): void {
  const all = [...(table.get(key) ?? []), ...values];
  setList(table, key, [...new Map(all.map((one) => [one.nodeId, one])).values()]);
}
