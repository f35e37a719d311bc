/**
 * The registry of storage nodes in a snapshot, and what its entries weigh in memory.
 */

import { struct, text, uint } from "../../../common/base/codec.ts";
import type { FrozenMap } from "../../../common/base/collections/ordered-map.ts";
import { isAboveAll, lastOf, mapTable, type Table, table } from "../common/snapshot/table.ts";
import type { RootState } from "./state.ts";
import { type Label, nodeProfileCodec, type NodeRecord, nodeRecordCodec } from "./types.ts";
import { COPIES_VERSION, GROWTH_VERSION, PLACEMENT_VERSION } from "../common/versions.ts";

/** What a string costs in memory beside its characters, about. */
const TEXT_OVERHEAD_BYTES = 32;

type StoredNode =
  | { readonly kind: "node"; readonly node: NodeRecord }
  /** Follows a node whose addresses were changed. */
  | { readonly kind: "addressChange"; readonly sequence: number };

export const nodesTable: Table<RootState> = table<RootState, StoredNode>({
  position: 4,
  records: {
    node: {
      tag: 3,
      after: ["start", "node", "addressChange"],
      fields: struct({ node: nodeRecordCodec }),
    },
    addressChange: { tag: 9, after: ["node"], fields: struct({ sequence: uint }) },
  },
  cut: (state, keep) =>
    storedNodes(keep(state.nodes.freeze()), new Map(state.addressSequences.entries())),
  load: (state) => ({ take: (record) => loadNode(state, record) }),
});

export const profilesTable: Table<RootState> = mapTable({
  tag: 12,
  version: PLACEMENT_VERSION,
  map: (state: RootState) => state.nodeProfiles,
  key: text,
  value: nodeProfileCodec,
  loaded(state, nodeId, profile) {
    state.registryBytes += registrationBytes(profile);
    return state.nodes.has(nodeId) ? undefined : "a node is missing";
  },
});

export const reportingTable: Table<RootState> = mapTable({
  tag: 150,
  version: COPIES_VERSION,
  map: (state: RootState) => state.reportingNodes,
  key: (nodeId: string) => nodeId,
  value: text,
  loaded: (state, nodeId) => (state.nodes.has(nodeId) ? undefined : "a node is missing"),
});

export const membersTable: Table<RootState> = mapTable({
  tag: 220,
  version: GROWTH_VERSION,
  map: (state: RootState) => state.nodeMembers,
  key: text,
  value: text,
  loaded: (state, nodeId) => (state.nodes.has(nodeId) ? undefined : "a node is missing"),
});

export function registrationBytes({
  labels = [],
  keyspaces = [],
  keyRules,
}: {
  readonly labels?: readonly Label[];
  readonly keyspaces?: readonly string[] | undefined;
  readonly keyRules?: { readonly rules: readonly string[] } | undefined;
}): number {
  const labelTexts = labels.flatMap(({ name, value }) => [name, value]);
  const texts = [...keyspaces, ...labelTexts, ...(keyRules?.rules ?? [])];
  return texts.reduce((bytes, { length }) => bytes + length + TEXT_OVERHEAD_BYTES, 0);
}

function* storedNodes(
  nodes: FrozenMap<string, NodeRecord>,
  sequences: ReadonlyMap<string, number>,
): Generator<StoredNode> {
  for (const [nodeId, node] of nodes.entries()) {
    yield { kind: "node", node };
    const sequence = sequences.get(nodeId);
    if (sequence !== undefined) yield { kind: "addressChange", sequence };
  }
}

function loadNode(state: RootState, stored: StoredNode): string | undefined {
  if (stored.kind === "addressChange") {
    state.addressSequences.set(lastOf(state.nodes).nodeId, stored.sequence);
    return undefined;
  }
  const { node } = stored;
  if (!isAboveAll(state.nodes, node.nodeId)) return "nodes are not in order";
  const { incarnation, predecessor, provenSince } = node;
  if (incarnation > state.revision) return "an incarnation is of the future";
  const isChain = predecessor < incarnation && provenSince > 0 && provenSince <= incarnation;
  if (!isChain) return "a registration does not follow the one before";
  state.nodes.set(node.nodeId, node);
  state.registryBytes += registrationBytes(node);
  return undefined;
}
