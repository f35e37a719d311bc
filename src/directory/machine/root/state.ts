/**
 * The state of the root: the cluster, its keyspaces and the coarse map, storage nodes. SPEC.md
 * states the invariants, test/sim/invariants/root.ts checks them.
 */

import {
  type GroupId,
  type LogIndex,
  type LogTimeMs,
  type Revision,
  revisionOf,
  type ServerId,
} from "../../../common/base/brands.ts";
import { FIRST_VERSION } from "../../../common/base/cluster-version.ts";
import { KEYSPACE_SETTINGS } from "../../../common/base/keyspace-settings.ts";
import { REPAIR_AFTER_MS_DEFAULT } from "../../../common/base/time/lease-timing.ts";
import {
  numberMap,
  type OrderedMap,
  stringMap,
} from "../../../common/base/collections/ordered-map.ts";
import type { Feature } from "../common/feature.ts";
import { RequestMemory } from "../common/requests/request-memory.ts";
import type { RootEvent, RootFeatures, RootResult } from "./commands.ts";
import {
  type AbandonedSplit,
  type ClusterRecord,
  DEFAULT_NODE_PROFILE,
  type KeyspaceFields,
  type KeyspaceRecord,
  type NodeProfile,
  type NodeRecord,
  type PlacementPolicy,
  type ServerEntry,
  type ShardPlacement,
  type ShardSplit,
} from "./types.ts";

/** Only the root machine changes it, inside apply(). */
export interface RootState {
  generation: number;
  revision: Revision;
  timeMs: LogTimeMs;
  /** undefined until the first leader's initCluster. */
  cluster: ClusterRecord | undefined;
  /** Of the storage nodes' data (law 49). undefined until it is set, from cluster version 7. */
  lineage: string | undefined;
  /** The cluster version (law 37). Never goes back. */
  version: number;
  /** Whether the operator has enabled the shards beyond the first. Never goes back. */
  usesAllShards: boolean;
  split: ShardSplit | undefined;
  /** The latest one. */
  abandonedSplit: AbandonedSplit | undefined;
  /** The child of the latest split; 0: there was none. Group ids are not reused. */
  lastGroup: GroupId;
  readonly shardPlacements: OrderedMap<GroupId, ShardPlacement>;
  readonly keyspaces: OrderedMap<number, KeyspaceRecord>;
  /** By name. Derived. */
  readonly keyspaceIds: OrderedMap<string, number>;
  /** Read it through `pausedUntilMs`. */
  readonly balancerPauses: OrderedMap<number, number>;
  /** By keyspace name, also after a deletion. Read it through `homeShard`. */
  readonly homeShards: OrderedMap<string, GroupId>;
  /** Never goes back: ids are not reused. */
  lastKeyspaceId: number;
  readonly nodes: OrderedMap<string, NodeRecord>;
  /** By node id: of the last change of its present incarnation's addresses, if there was one. */
  readonly addressSequences: OrderedMap<string, number>;
  /** By node id. Read it through {@link nodeProfile}. */
  readonly nodeProfiles: OrderedMap<string, NodeProfile>;
  /** A set of node ids. Read it through {@link reportsReadiness}. */
  readonly reportingNodes: OrderedMap<string, string>;
  /** By node id: the name that the nodes of one process share, if it has stated one. */
  readonly nodeMembers: OrderedMap<string, string>;
  /** What the registrations weigh together (nodes.ts). Derived. */
  registryBytes: number;
  /** Of the last removal of a storage node; 0: there was none. */
  nodeRemovedRevision: Revision;
  /** All that ever were part of the cluster. */
  readonly servers: OrderedMap<ServerId, ServerEntry>;
  readonly requests: RequestMemory<RootResult>;
}

/** A command's scope is the list to which it adds its events. */
export type RootFeature<Name extends keyof RootFeatures> = Feature<
  RootState,
  RootEvent[],
  RootResult,
  RootFeatures[Name]
>;

export function emptyRoot(
  generation: number,
  resultBytes: (result: RootResult) => number,
): RootState {
  const revision = revisionOf(generation, 0 as LogIndex);
  return {
    generation,
    revision,
    timeMs: 0 as LogTimeMs,
    cluster: undefined,
    lineage: undefined,
    version: FIRST_VERSION,
    usesAllShards: false,
    split: undefined,
    abandonedSplit: undefined,
    lastGroup: 0 as GroupId,
    shardPlacements: numberMap<GroupId, ShardPlacement>(),
    keyspaces: numberMap(),
    keyspaceIds: stringMap(),
    balancerPauses: numberMap(),
    homeShards: stringMap(),
    lastKeyspaceId: 0,
    nodes: stringMap(),
    addressSequences: stringMap(),
    nodeProfiles: stringMap(),
    reportingNodes: stringMap(),
    nodeMembers: stringMap(),
    registryBytes: 0,
    nodeRemovedRevision: 0 as Revision,
    servers: numberMap<ServerId, ServerEntry>(),
    requests: new RequestMemory(revision, resultBytes),
  };
}

export function keyspaceProfile(
  state: RootState,
  keyspaceId: number,
): { readonly policy: PlacementPolicy; readonly isDeleting: boolean } {
  const fields: KeyspaceFields = state.keyspaces.get(keyspaceId) ?? {};
  return { policy: policyOf(fields), isDeleting: fields.isDeleting === true };
}

export function policyOf(fields: KeyspaceFields): PlacementPolicy {
  return {
    placement: fields.placement ?? KEYSPACE_SETTINGS.placement.byDefault,
    reassignAfterMs: fields.reassignAfterMs ?? KEYSPACE_SETTINGS.reassignAfterMs.byDefault,
    requiredLabels: fields.requiredLabels ?? [],
  };
}

/** How many copies each range of the keyspace should have, the owner's included. */
export function replicaCount(state: RootState, keyspaceId: number): number {
  return state.keyspaces.get(keyspaceId)?.replicas ?? KEYSPACE_SETTINGS.replicas.byDefault;
}

/** How long the copies of a node that is down wait for it before they are replaced. */
export function repairAfterMs(state: RootState, keyspaceId: number): number {
  const { reassignAfterMs } = keyspaceProfile(state, keyspaceId).policy;
  const chosenMs = state.keyspaces.get(keyspaceId)?.repairAfterMs;
  return chosenMs ?? Math.max(reassignAfterMs, REPAIR_AFTER_MS_DEFAULT);
}

export function nodeProfile(state: RootState, nodeId: string): NodeProfile {
  return state.nodeProfiles.get(nodeId) ?? DEFAULT_NODE_PROFILE;
}

/** Whether the node's present incarnation promised readiness reports when it registered. */
export function reportsReadiness(state: RootState, nodeId: string): boolean {
  return state.reportingNodes.has(nodeId);
}
