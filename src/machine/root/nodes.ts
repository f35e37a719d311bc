/**
 * The registry of storage nodes: registration, addresses, draining and removal (laws 13 and 33).
 * Sessions and leases live in the shards.
 */

import type { Incarnation } from "../../base/brands.ts";
import { PLACEMENT_VERSION } from "../../base/cluster-version.ts";
import type { SetAddresses } from "../common/address-change.ts";
import {
  type DrainNode,
  refuse,
  type RegisterNode,
  type RemoveNode,
  type RootEvent,
  type RootResult,
} from "./commands.ts";
import { nodeProfile, type RootState } from "./state.ts";
import type { NodeProfile, NodeRecord, ProcessStart } from "./types.ts";

export const NODES_MAX = 10_000;
/** Labels and keyspace names of all nodes together. Addresses are bounded by the count of nodes. */
export const REGISTRY_BYTES_MAX: number = 16 * 1024 * 1024;
/** What a string costs in memory beside its characters, about. */
const TEXT_OVERHEAD_BYTES = 32;

export function registerNode(
  state: RootState,
  command: RegisterNode,
  events: RootEvent[],
): RootResult {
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

export function setAddresses(state: RootState, command: SetAddresses): RootResult {
  const { addresses, incarnation, nodeId, sequence } = command;
  const { addressSequences, nodes } = state;
  const node = nodes.get(nodeId);
  if (node?.incarnation === incarnation && sequence > (addressSequences.get(nodeId) ?? 0)) {
    nodes.set(nodeId, { ...node, addresses });
    addressSequences.set(nodeId, sequence);
  }
  return { kind: "done" };
}

export function drainNode(state: RootState, command: DrainNode): RootResult {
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
export function removeNode(state: RootState, { incarnation, nodeId }: RemoveNode): RootResult {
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
