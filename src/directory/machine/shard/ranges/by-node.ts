/**
 * Ranges by a node that they name, so that what concerns one node costs what it is, however large
 * the maps are that it lies in.
 */

import { assert } from "../../../../common/base/assert.ts";
import { numberMap, type OrderedMap } from "../../../../common/base/collections/ordered-map.ts";
import type { RangeSlot } from "../types.ts";
import { opened } from "./store/range-rows.ts";
import { RangeSet } from "./store/range-set.ts";

/** Iterates by keyspace and key. */
export class NodeRanges {
  /** By keyspace id. No set is empty. */
  readonly sets: OrderedMap<number, RangeSet> = numberMap();

  get size(): number {
    return this.sets.toValues().reduce((sum, { size }) => sum + size, 0);
  }

  has(slot: RangeSlot): boolean {
    return this.sets.get(slot.keyspaceId)?.has(slot) === true;
  }

  *[Symbol.iterator](): Generator<RangeSlot> {
    for (const set of this.sets.values()) yield* set.values();
  }
}

/** A node without any has no entry. */
export type RangesByNode = Map<string, NodeRanges>;

export function addRange(ranges: RangesByNode, nodeId: string, slot: RangeSlot): void {
  const { sets } = rangesOf(ranges, nodeId);
  let set = sets.get(slot.keyspaceId);
  if (set === undefined) sets.set(slot.keyspaceId, (set = new RangeSet(opened(slot).rows)));
  set.add(slot);
}

/** Takes the set over: the caller must not use it any more. */
export function addRanges(ranges: RangesByNode, nodeId: string, added: RangeSet): void {
  if (added.size === 0) return;
  const { sets } = rangesOf(ranges, nodeId);
  const { keyspaceId } = added.rows;
  sets.set(keyspaceId, sets.get(keyspaceId)?.union(added) ?? added);
}

export function removeRange(ranges: RangesByNode, nodeId: string, slot: RangeSlot): void {
  const set = ranges.get(nodeId)?.sets.get(slot.keyspaceId);
  assert(set?.delete(slot) === true, "a range is found by the node that it names");
  if (set.size === 0) removeRanges(ranges, nodeId, slot.keyspaceId);
}

/** Removes a node's ranges in one keyspace. */
export function removeRanges(ranges: RangesByNode, nodeId: string, keyspaceId: number): void {
  const sets = ranges.get(nodeId)?.sets;
  if (sets?.delete(keyspaceId) === true && sets.size === 0) ranges.delete(nodeId);
}

function rangesOf(ranges: RangesByNode, nodeId: string): NodeRanges {
  let known = ranges.get(nodeId);
  if (known === undefined) ranges.set(nodeId, (known = new NodeRanges()));
  return known;
}
