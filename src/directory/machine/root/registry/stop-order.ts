/**
 * The order in which storage nodes have begun to stop, which is that of their turns to go (decision
 * 0162). From cluster version 9.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION as version } from "../../../../common/base/cluster-version.ts";
import { brandedUint, text } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table } from "../../common/snapshot/table.ts";
import type { RootState } from "../state.ts";

/** By node id: the revision at which its newest process said that it is leaving. */
export const stopRevisionsOf: (state: RootState) => OrderedMap<string, Revision> = perState(() =>
  stringMap<Revision>(),
);

export const stopRevisionsTable: Table<RootState> = mapTable({
  tag: 69,
  version,
  position: 339,
  map: stopRevisionsOf,
  key: text,
  value: brandedUint<Revision>(),
  loaded: ({ nodes }, nodeId) => (nodes.has(nodeId) ? undefined : "a node is missing"),
});

/** A repeat keeps the node's place. */
export function noteStop(state: RootState, nodeId: string, isLeaving: boolean): void {
  const revisions = stopRevisionsOf(state);
  if (!isLeaving) revisions.delete(nodeId);
  else if (state.version >= version && !revisions.has(nodeId))
    revisions.set(nodeId, state.revision);
}
