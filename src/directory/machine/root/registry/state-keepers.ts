/**
 * The storage nodes whose stores can serve a keyspace with state, as they have stated in
 * their registrations.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import { DURABILITY_VERSION } from "../../common/versions.ts";
import { brandedUint, text } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table } from "../../common/snapshot/table.ts";
import type { RootState } from "../state.ts";

/** By node id: the incarnation since which every process of the node has stated it. */
export const stateKeepersOf: (state: RootState) => OrderedMap<string, Incarnation> = perState(() =>
  stringMap<Incarnation>(),
);

export const stateKeepersTable: Table<RootState> = mapTable({
  tag: 174,
  version: DURABILITY_VERSION,
  position: 321,
  map: stateKeepersOf,
  key: text,
  value: brandedUint<Incarnation>(),
  loaded: ({ nodes }, nodeId) => (nodes.has(nodeId) ? undefined : "a node is missing"),
});

/** A grant goes to the process that has the session, which may be older than the newest one. */
export function keepsState(state: RootState, nodeId: string, inSession?: Incarnation): boolean {
  const since = stateKeepersOf(state).get(nodeId);
  return since !== undefined && since <= (inSession ?? since);
}
