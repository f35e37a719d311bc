/**
 * The registry of storage nodes: registration, addresses, an operator's updates, draining and
 * removal (laws 13 and 33). Sessions and leases live in the shards.
 */

import type { Incarnation, Revision } from "../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION } from "../../../common/base/cluster-version.ts";
import {
  bool,
  brandedUint,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import { compareStrings, stringMap } from "../../../common/base/collections/ordered-map.ts";
import { addressChangeCodec, type SetAddresses } from "../common/address-change.ts";
import { mapTable, perState } from "../common/snapshot/table.ts";
import {
  type AddressTaken,
  claimTimesOf,
  claimTimesTable,
  noteClaim,
  startingHolder,
} from "./registry/address-claims.ts";
import { putFleetReport } from "./registry/fleet.ts";
import { forgottenNodesOf } from "./registry/forgotten-nodes.ts";
import { machinesTable, putMachine } from "./registry/machines.ts";
import {
  claimBytes,
  claimedRulesTable,
  claimGrowth,
  type ClaimKeyRules,
  claimsOf,
  keyRulesOf,
  keyRulesTable,
  type KeyRulesTaken,
  putClaim,
  putKeyRules,
  startingRival,
} from "./registry/key-rules.ts";
import { RECORD_BYTES, refuse, type RootEvent, type RootResult } from "./commands.ts";
import { rebindingsOf } from "./rebinding.ts";
import { REGISTER_NODE_FORMS, type RegisterNode } from "./registry/register-node.ts";
import { stateKeepersOf, stateKeepersTable } from "./registry/state-keepers.ts";
import { noteStop, stopRevisionsTable } from "./registry/stop-order.ts";
import { storePositionsOf } from "./registry/store-positions.ts";
import { nodeProfile, type RootFeature, type RootState } from "./state.ts";
import {
  membersTable,
  nodesTable,
  profilesTable,
  registrationBytes,
  reportingTable,
} from "./stored-nodes.ts";
import {
  type Label,
  labelCodec,
  type NodeProfile,
  type NodeRecord,
  nodeRecordCodec,
  type ProcessStart,
} from "./types.ts";
import { hadNoRegistryLimits, pastNodesMax } from "../past/rules.ts";
import { MOVES_VERSION, PLACEMENT_VERSION } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    nodes: {
      command: RegisterNode | ClaimKeyRules | SetAddresses | UpdateNode | DrainNode | RemoveNode;
      result:
        | NodeRegistered
        | NodeUpdated
        | AddressTaken
        | KeyRulesTaken
        | { readonly kind: "tooManyLabels" };
    };
  }
}

/**
 * Changes a registered node's labels and capacity. The changes outlast restarts: they are applied
 * on top of every later registration, until they are reset or the node is removed.
 */
export interface UpdateNode {
  readonly kind: "updateNode";
  readonly nodeId: string;
  readonly setLabels: readonly Label[];
  /** Names. A label that is also set is not removed. */
  readonly removeLabels: readonly string[];
  readonly capacity: number | undefined;
  /** Forgets earlier updates. The node's own values return when it next registers. */
  readonly reset: boolean;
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

export interface NodeUpdated {
  readonly kind: "nodeUpdated";
  readonly node: NodeRecord;
}

/** The updates of one node, taken together. */
type Overrides = Pick<UpdateNode, "setLabels" | "removeLabels" | "capacity">;

const NO_OVERRIDES: Overrides = { setLabels: [], removeLabels: [], capacity: undefined };
const overridesOf = perState(() => stringMap<Overrides>());

/** Of one node. It also limits the labels that are remembered as removed. */
export const NODE_LABELS_MAX = 32;
/** Labels, keyspace names and key rules of all nodes. The count of nodes bounds the addresses. */
export const REGISTRY_BYTES_MAX: number = 16 * 1024 * 1024;

const incarnation = brandedUint<Incarnation>();

const overrides = {
  setLabels: list(labelCodec),
  removeLabels: list(text),
  capacity: optional(uint),
};

const overridesTable = mapTable({
  tag: 20,
  version: MOVES_VERSION,
  map: (state: RootState) => overridesOf(state),
  key: text,
  value: struct<Overrides>(overrides),
  loaded(state, nodeId, value) {
    state.registryBytes += overrideBytes(value);
    return state.nodes.has(nodeId) ? undefined : "a node is missing";
  },
});

export const NODES: RootFeature<"nodes"> = {
  commands: {
    registerNode: { ...REGISTER_NODE_FORMS, apply: registerNode },
    claimKeyRules: {
      tag: 223,
      version: FLEET_AWARE_VERSION,
      fields: struct({
        nodeId: text,
        incarnation,
        keyspace: text,
        rules: list(text),
        checkedRevision: brandedUint<Revision>(),
      }),
      apply: claimKeyRules,
    },
    setAddresses: { tag: 9, fields: addressChangeCodec, apply: setAddresses },
    updateNode: {
      tag: 20,
      version: MOVES_VERSION,
      fields: struct({ nodeId: text, ...overrides, reset: bool }),
      apply: updateNode,
    },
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
    addressTaken: { tag: 220, fields: struct({ address: text, nodeId: text }) },
    keyRulesTaken: {
      tag: 222,
      fields: struct({ nodeId: text, rules: list(text) }),
      bytes: (keyRules) => registrationBytes({ keyRules }),
    },
    tooManyLabels: { tag: 21, fields: struct({}) },
    nodeUpdated: { tag: 20, fields: struct({ node: nodeRecordCodec }), bytes: nodeBytes },
  },
  tables: [
    nodesTable,
    profilesTable,
    overridesTable,
    reportingTable,
    membersTable,
    machinesTable,
    claimTimesTable,
    keyRulesTable,
    claimedRulesTable,
    stateKeepersTable,
    stopRevisionsTable,
  ],
};

function registerNode(state: RootState, events: RootEvent[], stated: RegisterNode): RootResult {
  const command = overridden(stated, overridesOf(state).get(stated.nodeId));
  const {
    kind: _,
    exclusiveAddress,
    fleetVersion,
    keepsState,
    keyRules,
    keyspaces = [],
    machine,
    member,
    rebinding,
    reportsReadiness,
    ...facts
  } = command;
  const { nodeId, dataUuid } = facts;
  const known = state.nodes.get(nodeId);
  const isSameData = known?.dataUuid === dataUuid;
  const mayRebind =
    rebinding !== undefined && rebinding === rebindingsOf(state).get(nodeId)?.revision;
  if (known !== undefined && !isSameData && !mayRebind) return refuse("nodeIdTaken", nodeId);
  const holder = exclusiveAddress === true ? startingHolder(state, command) : undefined;
  if (holder !== undefined) return holder;
  const rival = keyRules && startingRival(state, nodeId, keyRules);
  if (rival !== undefined) return rival;
  const fits = hadNoRegistryLimits(state) || fitsRegistry(state, command);
  if (!fits) return refuse("registryFull", nodeId);
  const incarnation = state.revision as number as Incarnation;
  const predecessor = known?.incarnation ?? (0 as Incarnation);
  const isProven = isSameData && provesEnd(known.start, command.start);
  const provenSince = isProven ? known.provenSince : incarnation;
  const node: NodeRecord = { ...facts, incarnation, predecessor, provenSince };
  state.registryBytes += registrationBytes(command) - storedBytes(state, nodeId);
  state.nodes.set(nodeId, node);
  if (!isSameData) storePositionsOf(state).delete(nodeId);
  forgottenNodesOf(state).delete(nodeId);
  putProfile(state, nodeId, { ...nodeProfile(state, nodeId), keyspaces, isLeaving: false });
  state.addressSequences.delete(nodeId);
  rebindingsOf(state).delete(nodeId);
  if (reportsReadiness === true) state.reportingNodes.set(nodeId, nodeId);
  else state.reportingNodes.delete(nodeId);
  if (member === undefined) state.nodeMembers.delete(nodeId);
  else state.nodeMembers.set(nodeId, member);
  const keepers = stateKeepersOf(state);
  if (keepsState === true) keepers.set(nodeId, keepers.get(nodeId) ?? incarnation);
  else keepers.delete(nodeId);
  noteClaim(state, command);
  putKeyRules(state, nodeId, keyRules);
  putMachine(state, nodeId, machine);
  putFleetReport(state, nodeId, fleetVersion);
  events.push({ kind: "nodeRegistered", node });
  return { kind: "nodeRegistered", node };
}

function claimKeyRules(state: RootState, _events: RootEvent[], command: ClaimKeyRules): RootResult {
  const { incarnation, nodeId, rules } = command;
  const node = state.nodes.get(nodeId);
  if (node === undefined) return refuse("nodeNotFound", nodeId);
  if (node.incarnation !== incarnation) return refuse("nodeRestarted", nodeId);
  const rival = rules.length === 0 ? undefined : startingRival(state, nodeId, command);
  if (rival !== undefined) return rival;
  const growth = claimGrowth(state, command);
  if (growth > 0 && state.registryBytes + growth > REGISTRY_BYTES_MAX)
    return refuse("registryFull", nodeId);
  state.registryBytes += growth;
  putClaim(state, command);
  // The node may have no session yet, and counts as starting again so that it can open one.
  noteClaim(state, node);
  return { kind: "done" };
}

function updateNode(state: RootState, _events: RootEvent[], command: UpdateNode): RootResult {
  const { nodeId, reset } = command;
  const known = state.nodes.get(nodeId);
  if (known === undefined) return refuse("nodeNotFound", nodeId);
  const stored = overridesOf(state).get(nodeId) ?? NO_OVERRIDES;
  const earlier = reset ? NO_OVERRIDES : stored;
  const setLabels = changedLabels(earlier.setLabels, command);
  const removeLabels = [...new Set([...earlier.removeLabels, ...command.removeLabels])]
    .filter((removed) => !setLabels.some(({ name }) => name === removed))
    .toSorted(compareStrings);
  const all = { setLabels, removeLabels, capacity: command.capacity ?? earlier.capacity };
  const labels = changedLabels(known.labels, all);
  const node = { ...known, labels, capacity: all.capacity ?? known.capacity };
  const growth =
    registrationBytes(node) - registrationBytes(known) + overrideBytes(all) - overrideBytes(stored);
  if (Math.max(labels.length, removeLabels.length) > NODE_LABELS_MAX)
    return { kind: "tooManyLabels" };
  if (growth > 0 && state.registryBytes + growth > REGISTRY_BYTES_MAX)
    return refuse("registryFull", nodeId);
  state.registryBytes += growth;
  state.nodes.set(nodeId, node);
  if (overrideBytes(all) === 0 && all.capacity === undefined) overridesOf(state).delete(nodeId);
  else overridesOf(state).set(nodeId, all);
  return { kind: "nodeUpdated", node };
}

/**
 * A restart is never refused for its labels: beyond the limit, the node's last ones are dropped.
 */
function overridden(stated: RegisterNode, by: Overrides | undefined): RegisterNode {
  if (by === undefined) return stated;
  const own = changedLabels(stated.labels, by).filter((label) => !by.setLabels.includes(label));
  const labels = changedLabels(own.slice(0, NODE_LABELS_MAX - by.setLabels.length), by);
  return { ...stated, labels, capacity: by.capacity ?? stated.capacity };
}

function changedLabels(labels: readonly Label[], change: Overrides): readonly Label[] {
  const byName = stringMap<Label>();
  for (const label of labels) byName.set(label.name, label);
  for (const name of change.removeLabels) byName.delete(name);
  for (const label of change.setLabels) byName.set(label.name, label);
  return byName.toValues();
}

function overrideBytes({ setLabels, removeLabels }: Overrides = NO_OVERRIDES): number {
  return registrationBytes({ labels: setLabels, keyspaces: removeLabels });
}

/** Whether an operator has drained the node, or has changed its labels or its capacity. */
export function hasOperatorSetting(state: RootState, nodeId: string): boolean {
  return nodeProfile(state, nodeId).isDrained || overridesOf(state).has(nodeId);
}

/** Everything of one node that counts toward the registry's limit. */
export function registryBytesOf(state: RootState, nodeId: string): number {
  return storedBytes(state, nodeId) + overrideBytes(overridesOf(state).get(nodeId));
}

export const NODES_MAX = 25_000;

/** A known node can always restart with what it had, even in a registry that is over its limits. */
function fitsRegistry(state: RootState, command: RegisterNode): boolean {
  const nodesMax = pastNodesMax(state) ?? NODES_MAX;
  if (!state.nodes.has(command.nodeId) && state.nodes.size >= nodesMax) return false;
  const growth = registrationBytes(command) - storedBytes(state, command.nodeId);
  return growth <= 0 || state.registryBytes + growth <= REGISTRY_BYTES_MAX;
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
  forgottenNodesOf(state).delete(nodeId);
  const node = state.nodes.get(nodeId);
  if (node === undefined) return { kind: "done" };
  if (node.incarnation !== incarnation) return refuse("nodeRestarted", nodeId);
  state.registryBytes -= registryBytesOf(state, nodeId);
  overridesOf(state).delete(nodeId);
  state.nodes.delete(nodeId);
  state.nodeProfiles.delete(nodeId);
  noteStop(state, nodeId, false);
  state.addressSequences.delete(nodeId);
  state.reportingNodes.delete(nodeId);
  state.nodeMembers.delete(nodeId);
  putMachine(state, nodeId, undefined);
  claimTimesOf(state).delete(nodeId);
  stateKeepersOf(state).delete(nodeId);
  storePositionsOf(state).delete(nodeId);
  putKeyRules(state, nodeId, undefined);
  rebindingsOf(state).delete(nodeId);
  putFleetReport(state, nodeId, undefined);
  state.nodeRemovedRevision = state.revision;
  return { kind: "done" };
}

function storedBytes(state: RootState, nodeId: string): number {
  const { keyspaces } = nodeProfile(state, nodeId);
  const labels = state.nodes.get(nodeId)?.labels ?? [];
  const registered = registrationBytes({
    labels,
    keyspaces,
    keyRules: keyRulesOf(state).get(nodeId),
  });
  return claimsOf(state, nodeId).reduce((bytes, claim) => bytes + claimBytes(claim), registered);
}

/** The default is not stored, so that a snapshot at version 1 has no record of version 2. */
function putProfile(state: RootState, nodeId: string, profile: NodeProfile): void {
  const isDefault = profile.keyspaces.length === 0 && !profile.isDrained && !profile.isLeaving;
  if (isDefault) state.nodeProfiles.delete(nodeId);
  else state.nodeProfiles.set(nodeId, profile);
  noteStop(state, nodeId, profile.isLeaving);
}

/**
 * Whether the process that now starts shows that the one before it is dead (law 13): on the same
 * boot of the same machine it has the kernel's exclusive lock of the same file, and no other
 * process has started on these data in between. The caller compares the data's uuid.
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
