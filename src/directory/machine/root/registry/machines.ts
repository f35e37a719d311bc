/**
 * The machines that storage nodes have reported in their latest registrations (decision 0158). From
 * cluster version 9.
 */

import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import { text } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table } from "../../common/snapshot/table.ts";
import type { RootState } from "../state.ts";

/** By node id. A node that has reported none has no entry. */
export const machinesOf: (state: RootState) => OrderedMap<string, string> = perState(() =>
  stringMap<string>(),
);

export const machinesTable: Table<RootState> = mapTable({
  tag: 75,
  version: FLEET_AWARE_VERSION,
  position: 335,
  map: machinesOf,
  key: text,
  value: text,
  loaded: ({ nodes }, nodeId) => (nodes.has(nodeId) ? undefined : "a node is missing"),
});

/** Call it after the node has registered, or with undefined after it was removed. */
export function putMachine(state: RootState, nodeId: string, machine: string | undefined): void {
  if (machine === undefined) machinesOf(state).delete(nodeId);
  else machinesOf(state).set(nodeId, machine);
}
