/**
 * The registry of storage nodes: registration, addresses, draining and removal (laws 13 and 33).
 * Sessions and leases live in the shards.
 */

import type { Incarnation } from "../../base/brands.ts";
import { PLACEMENT_VERSION } from "../../base/cluster-version.ts";
import { bool, brandedUint, list, optional, struct, text, uint } from "../../base/codec.ts";
import type { FrozenMap } from "../../base/ordered-map.ts";
import { addressChangeCodec, type SetAddresses } from "../common/address-change.ts";
import { isAboveAll, lastOf, mapTable, table } from "../common/snapshot/table.ts";
import { RECORD_BYTES, refuse, type RootEvent, type RootResult } from "./commands.ts";
import { nodeProfile, type RootFeature, type RootState } from "./state.ts";
import {
  type Label,
  labelCodec,
  type NodeProfile,
  nodeProfileCodec,
  type NodeRecord,
  nodeRecordCodec,
  type ProcessStart,
  processStartCodec,
} from "./types.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    nodes: {
      command: RegisterNode | SetAddresses | DrainNode | RemoveNode;
      result: NodeRegistered;
    };
  }
}

/** Makes a new incarnation of a storage node: the revision of this entry (law 13). */
export interface RegisterNode {
  readonly kind: "registerNode";
  readonly nodeId: string;
  readonly dataUuid: string;
  readonly start: ProcessStart | undefined;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: readonly Label[];
  readonly capacity: number;
  /** The keyspaces that it serves; undefined: all. From cluster version 2. */
  readonly keyspaces?: readonly string[] | undefined;
}

/** Starts or ends the draining of a storage node. From cluster version 2. */
export interface DrainNode {
  readonly kind: "drainNode";
  readonly nodeId: string;
  /** Set: only this process is meant, because it shuts down. Otherwise the node, over restarts. */
  readonly incarnation: Incarnation | undefined;
  readonly isDraining: boolean;
}

/** Frees a node id, after every shard has fenced this incarnation. From cluster version 2. */
export interface RemoveNode {
  readonly kind: "removeNode";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

export interface NodeRegistered {
  readonly kind: "nodeRegistered";
  readonly node: NodeRecord;
}

export const NODES_MAX = 10_000;
/** Labels and keyspace names of all nodes together. Addresses are bounded by the count of nodes. */
export const REGISTRY_BYTES_MAX: number = 16 * 1024 * 1024;
/** What a string costs in memory beside its characters, about. */
const TEXT_OVERHEAD_BYTES = 32;

const incarnation = brandedUint<Incarnation>();
const registration = {
  nodeId: text,
  dataUuid: text,
  start: optional(processStartCodec),
  addresses: list(text),
  zone: text,
  labels: list(labelCodec),
  capacity: uint,
};

type StoredNode =
  | { readonly kind: "node"; readonly node: NodeRecord }
  /** Follows a node whose addresses were changed. */
  | { readonly kind: "addressChange"; readonly sequence: number };

const nodesTable = table<RootState, StoredNode>({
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

const profilesTable = mapTable({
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

export const NODES: RootFeature<"nodes"> = {
  commands: {
    registerNode: {
      tag: 4,
      fields: struct(registration),
      later: [
        {
          tag: 12,
          version: PLACEMENT_VERSION,
          when: "keyspaces",
          fields: struct({ ...registration, keyspaces: list(text) }),
        },
      ],
      apply: registerNode,
    },
    setAddresses: { tag: 9, fields: addressChangeCodec, apply: setAddresses },
    drainNode: {
      tag: 15,
      version: PLACEMENT_VERSION,
      fields: struct({ nodeId: text, incarnation: optional(incarnation), isDraining: bool }),
      apply: drainNode,
    },
    removeNode: {
      tag: 16,
      version: PLACEMENT_VERSION,
      fields: struct({ nodeId: text, incarnation }),
      apply: removeNode,
    },
  },
  results: {
    nodeRegistered: { tag: 3, fields: struct({ node: nodeRecordCodec }), bytes: nodeBytes },
  },
  tables: [nodesTable, profilesTable],
};

function registerNode(state: RootState, events: RootEvent[], command: RegisterNode): RootResult {
  const { kind: _, keyspaces = [], ...facts } = command;
  const { nodeId, dataUuid } = facts;
  const known = state.nodes.get(nodeId);
  if (known !== undefined && known.dataUuid !== dataUuid) return refuse("nodeIdTaken", nodeId);
  // Servers of version 1 apply it regardless. Until they are gone, only the proposer checks.
  const isLimited = state.version >= PLACEMENT_VERSION;
  if (isLimited && !fitsRegistry(state, command)) return refuse("registryFull", nodeId);
  const incarnation = state.revision as number as Incarnation;
  const predecessor = known?.incarnation ?? (0 as Incarnation);
  const isProven = known !== undefined && provesEnd(known.start, command.start);
  const provenSince = isProven ? known.provenSince : incarnation;
  const node: NodeRecord = { ...facts, incarnation, predecessor, provenSince };
  state.registryBytes += registrationBytes(command) - storedBytes(state, nodeId);
  state.nodes.set(nodeId, node);
  putProfile(state, nodeId, { ...nodeProfile(state, nodeId), keyspaces, isLeaving: false });
  state.addressSequences.delete(nodeId);
  events.push({ kind: "nodeRegistered", node });
  return { kind: "nodeRegistered", node };
}

/** A known node can always restart with what it had, even in a registry that is over its limits. */
export function fitsRegistry(state: RootState, command: RegisterNode): boolean {
  if (!state.nodes.has(command.nodeId) && state.nodes.size >= NODES_MAX) return false;
  const growth = registrationBytes(command) - storedBytes(state, command.nodeId);
  return growth <= 0 || state.registryBytes + growth <= REGISTRY_BYTES_MAX;
}

export function registrationBytes({
  labels = [],
  keyspaces = [],
}: Partial<Pick<RegisterNode, "labels" | "keyspaces">>): number {
  const texts = [...keyspaces, ...labels.flatMap(({ name, value }) => [name, value])];
  return texts.reduce((bytes, { length }) => bytes + length + TEXT_OVERHEAD_BYTES, 0);
}

function setAddresses(state: RootState, _events: RootEvent[], command: SetAddresses): RootResult {
  const { addresses, incarnation, nodeId, sequence } = command;
  const { addressSequences, nodes } = state;
  const node = nodes.get(nodeId);
  if (node?.incarnation === incarnation && sequence > (addressSequences.get(nodeId) ?? 0)) {
    nodes.set(nodeId, { ...node, addresses });
    addressSequences.set(nodeId, sequence);
  }
  return { kind: "done" };
}

function drainNode(state: RootState, _events: RootEvent[], command: DrainNode): RootResult {
  const { incarnation, isDraining, nodeId } = command;
  const node = state.nodes.get(nodeId);
  if (node === undefined) return refuse("nodeNotFound", nodeId);
  const isOther = incarnation !== undefined && incarnation !== node.incarnation;
  if (isOther) return refuse("nodeRestarted", nodeId);
  const change = incarnation === undefined ? { isDrained: isDraining } : { isLeaving: isDraining };
  putProfile(state, nodeId, { ...nodeProfile(state, nodeId), ...change });
  return { kind: "done" };
}

/** A repeat changes nothing. */
function removeNode(
  state: RootState,
  _events: RootEvent[],
  { incarnation, nodeId }: RemoveNode,
): RootResult {
  const node = state.nodes.get(nodeId);
  if (node === undefined) return { kind: "done" };
  if (node.incarnation !== incarnation) return refuse("nodeRestarted", nodeId);
  state.registryBytes -= storedBytes(state, nodeId);
  state.nodes.delete(nodeId);
  state.nodeProfiles.delete(nodeId);
  state.addressSequences.delete(nodeId);
  state.nodeRemovedRevision = state.revision;
  return { kind: "done" };
}

function storedBytes(state: RootState, nodeId: string): number {
  const { keyspaces } = nodeProfile(state, nodeId);
  return registrationBytes({ labels: state.nodes.get(nodeId)?.labels ?? [], keyspaces });
}

/** The default is not stored, so that a snapshot at version 1 has no record of version 2. */
function putProfile(state: RootState, nodeId: string, profile: NodeProfile): void {
  const isDefault = profile.keyspaces.length === 0 && !profile.isDrained && !profile.isLeaving;
  if (isDefault) state.nodeProfiles.delete(nodeId);
  else state.nodeProfiles.set(nodeId, profile);
}

/**
 * Whether the process that now starts shows that the one before it is dead (law 13): on the same
 * boot of the same machine it has the kernel's exclusive lock of the same file, and no other
 * process has started on these data in between. The data's uuid is the same anyway.
 */
function provesEnd(before: ProcessStart | undefined, now: ProcessStart | undefined): boolean {
  return (
    before !== undefined &&
    now !== undefined &&
    now.bootId === before.bootId &&
    now.lockFile === before.lockFile &&
    now.startCount === before.startCount + 1
  );
}

function nodeBytes({ node }: { readonly node: NodeRecord }): number {
  const texts = [...node.addresses, ...node.labels.flatMap(({ name, value }) => [name, value])];
  return texts.reduce((bytes, { length }) => bytes + length, RECORD_BYTES);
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
