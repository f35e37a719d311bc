/**
 * Ranges by a node that they name, so that what concerns one node costs what it is, however large
 * the maps are that it lies in. For look-ups; whoever acts on several ranges sorts them, because a
 * set's order is that of insertion.
 */

import { assert } from "../../../base/assert.ts";
import type { RangeSlot } from "../types.ts";

/** A node without any has no entry. */
export type RangesByNode = Map<string, Set<RangeSlot>>;

export function addRange(ranges: RangesByNode, nodeId: string, slot: RangeSlot): void {
  const known = ranges.get(nodeId);
  if (known === undefined) ranges.set(nodeId, new Set([slot]));
  else known.add(slot);
}

export function removeRange(ranges: RangesByNode, nodeId: string, slot: RangeSlot): void {
  const known = ranges.get(nodeId);
  assert(known?.delete(slot) === true, "a range is found by the node that it names");
  if (known.size === 0) ranges.delete(nodeId);
}

/** Of a draft that is published: the sets themselves where a node has none yet. */
export function moveRanges(from: RangesByNode, into: RangesByNode): void {
  for (const [nodeId, slots] of from) {
    const known = into.get(nodeId);
    if (known === undefined) into.set(nodeId, slots);
    else for (const slot of slots) known.add(slot);
  }
  from.clear();
}
