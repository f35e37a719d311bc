/**
 * The ids of the nodes that the cluster has forgotten by itself. A clean-up job may come to remove
 * such a node later, and must be able to tell it from a misspelt id. From cluster version 6.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { brandedUint, text } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { mapTable, perState, type Table } from "../../common/snapshot/table.ts";
import type { RootState } from "../state.ts";
import { hadNoForgottenIds } from "../../past/rules.ts";
import { NODE_NAMES_VERSION } from "../../common/versions.ts";

/** The registry holds as many nodes, so it could not have kept more for a clean-up job either. */
export const FORGOTTEN_NODES_MAX = 10_000;

/** By node id: the revision that forgot it. A registration or a removal deletes the entry. */
export const forgottenNodesOf: (state: RootState) => OrderedMap<string, Revision> = perState(() =>
  stringMap<Revision>(),
);

export const forgottenNodesTable: Table<RootState> = mapTable({
  tag: 230,
  version: NODE_NAMES_VERSION,
  map: forgottenNodesOf,
  key: text,
  value: brandedUint<Revision>(),
  loaded: (state, nodeId) =>
    state.nodes.has(nodeId) ? "a forgotten node is registered" : undefined,
});

/** Beyond the limit, the ids that were forgotten first make room. */
export function noteForgotten(state: RootState, nodeIds: readonly string[]): void {
  if (hadNoForgottenIds(state)) return;
  const forgotten = forgottenNodesOf(state);
  for (const nodeId of nodeIds) forgotten.set(nodeId, state.revision);
  const excess = forgotten.size - FORGOTTEN_NODES_MAX;
  if (excess <= 0) return;
  const oldestFirst = [...forgotten.entries()].toSorted(([, a], [, b]) => a - b);
  for (const [nodeId] of oldestFirst.slice(0, excess)) forgotten.delete(nodeId);
}
