/**
 * Turning a cluster's saved state into the first state of a new generation (law 31). It depends on
 * its inputs alone, so servers that restore the same file with the same options get the same bytes.
 *
 * A recovery takes its groups from different moments. The root and the shards are therefore made to
 * agree on the keyspaces here, and the root's leader finishes what is left as it always does.
 */

import { defined } from "../../common/base/assert.ts";
import {
  GENERATION_LIMIT,
  type GroupId,
  REVISION_INDEX_LIMIT,
  type Revision,
} from "../../common/base/brands.ts";
import { GROUPS_PER_GENERATION } from "../machine/root/splits.ts";
import { markedAsDeleting } from "../machine/root/keyspace-fields.ts";
import { forgetGenerationId } from "../machine/root/lineage.ts";
import type { RootState } from "../machine/root/state.ts";
import type { ServerRecord } from "../machine/root/types.ts";
import type { ShardMachine } from "../machine/shard/machine.ts";
import { highestForeign } from "../machine/shard/restore/gate.ts";
import type { ShardReset } from "../machine/shard/restore/reset.ts";
import { witnessesOf } from "../machine/shard/restore/witnesses.ts";
import { LEASE_MS_MAX } from "../../common/wire/limits.ts";
import { datalessNodeIds } from "./dataless-nodes.ts";
import { BackupError } from "./errors.ts";
import type { ClusterImage } from "./load.ts";
import { isBeingDeleted } from "./splits.ts";
import { COPIES_VERSION } from "../machine/common/versions.ts";

/** What the operator states. */
export interface RestoreChoices {
  /** No storage node serves under a lease of the old cluster any more. */
  readonly ownersStopped: boolean;
  /** Ranges with local data wait only for the epochs of the nodes that are running. */
  readonly acceptDataLoss: boolean;
  /** Nodes to wait for beside those that the saved state knows. */
  readonly waitForNodes: readonly string[];
}

export interface NewGeneration extends RestoreChoices {
  readonly generation: number;
  readonly clusterId: string;
  /** Old leases are known to run for this long, whatever the operator states. */
  readonly runningLeasesMs?: number;
  /** Default: as before. */
  readonly name?: string;
  readonly servers: readonly ServerRecord[];
  /** Servers whose ids must never take part again, unless they are among `servers`. */
  readonly removed: readonly ServerRecord[];
}

/** Throws a BackupError unless the generation is above the old one, and within the limit. */
export function nextGeneration(old: number, wanted: number | undefined): number {
  const generation = wanted ?? old + 1;
  if (generation <= old) {
    throw new BackupError(
      `generation ${generation} is not above that of the saved state, ${old}`,
      `give --generation ${old + 1} or higher`,
    );
  }
  if (generation < GENERATION_LIMIT) return generation;
  throw new BackupError(
    `a cluster has at most ${GENERATION_LIMIT} generations`,
    "keep the nodes' data directories, and load their data into a new cluster with new nodes",
  );
}

/** Throws a BackupError if a node has reported an epoch of this generation or a later one. */
export function checkUnused(shards: readonly ShardMachine[], generation: number): void {
  const [highest] = shards
    .flatMap(({ state }) => highestForeign(state) ?? [])
    .toSorted((a, b) => b.epoch - a.epoch);
  const used = Math.floor((highest?.epoch ?? 0) / REVISION_INDEX_LIMIT);
  if (highest === undefined || used < generation) return;
  throw new BackupError(
    `storage node ${highest.nodeId} remembers an epoch of generation ${used}`,
    `give --generation ${used + 1} or higher`,
  );
}

/**
 * Changes the image in place. Returns the names of keyspaces that only a shard knew, now dropped.
 * Throws what {@link checkUnused} does.
 */
export function beginGeneration({ root, shards }: ClusterImage, next: NewGeneration): string[] {
  checkUnused(shards, next.generation);
  const { state } = root;
  const lost = shards
    .flatMap((shard) => shard.state.keyspaces.toValues())
    .filter(({ terms }) => terms.keyspaceId > state.lastKeyspaceId);
  for (const { terms } of lost)
    state.lastKeyspaceId = Math.max(state.lastKeyspaceId, terms.keyspaceId);
  for (const shard of shards) {
    state.lastKeyspaceId = Math.max(state.lastKeyspaceId, shard.state.deletedKeyspaceIdMax);
  }
  followShards(state, shards);
  // In a recovery, a shard may know of nodes that the root's copy does not.
  const inSession = shards.flatMap((shard) => [...shard.state.sessions.keys()]);
  const dataless = datalessNodeIds({ root, shards });
  // A witness may have joined after the moment to which the servers went back.
  const witnesses = shards.flatMap((shard) => witnessesOf(shard.state).nodeIds);
  const known = [...state.nodes.keys(), ...inSession, ...witnesses].filter(
    (id) => !dataless.has(id),
  );
  const choices = { ...next, waitForNodes: [...new Set([...known, ...next.waitForNodes])] };
  const lostIds = lost.map(({ terms }) => terms.keyspaceId);
  for (const shard of shards)
    shard.beginGeneration(next.generation, resetOf(state, shard, choices, lostIds));
  root.beginGeneration(next.generation);
  forgetGenerationId(state);
  state.lastGroup = Math.max(state.lastGroup, next.generation * GROUPS_PER_GENERATION) as GroupId;
  // The reset needs version 4. Anything above is for the new cluster's leader to raise (law 37).
  state.version = Math.max(
    COPIES_VERSION,
    state.version,
    ...shards.map((one) => one.state.version),
  );
  replaceServers(state, next);
  return lost.map(({ terms }) => terms.name);
}

/** The longest time for which an owner may serve after the last entries of these shards. */
export function longestLeaseMs(shards: readonly ShardMachine[]): number {
  let longestMs = 0;
  for (const { state } of shards) {
    for (const { standings } of state.sessions.values()) {
      for (const { deadlineMs } of standings.values()) {
        longestMs = Math.max(longestMs, Math.ceil(deadlineMs - state.timeMs));
      }
    }
  }
  return longestMs;
}

/** A keyspace that any shard has closed is deleted. One that none has is created again. */
function followShards(root: RootState, shards: readonly ShardMachine[]): void {
  for (const keyspace of root.keyspaces.toValues()) {
    const { keyspaceId } = keyspace;
    if (isBeingDeleted(root, shards, keyspace)) {
      root.keyspaces.set(keyspaceId, { ...markedAsDeleting(root, keyspace), state: "ready" });
    } else if (!shards.some(({ state }) => state.keyspaces.has(keyspaceId))) {
      root.keyspaces.set(keyspaceId, { ...keyspace, state: "creating" });
    }
  }
}

function resetOf(
  root: RootState,
  shard: ShardMachine,
  next: NewGeneration,
  lostKeyspaceIds: readonly number[],
): ShardReset {
  return {
    fromRevision: shard.revision,
    lastKeyspaceId: root.lastKeyspaceId,
    // The keyspaces' durations may have been raised since the backup.
    grantsAtMs: next.ownersStopped ? (next.runningLeasesMs ?? 0) : LEASE_MS_MAX,
    clusterVersion: root.version,
    awaitedNodeIds: next.waitForNodes,
    acceptsLoss: next.acceptDataLoss,
    lostKeyspaceIds,
    recordedTerms(keyspaceId) {
      const keyspace = root.keyspaces.get(keyspaceId);
      if (keyspace === undefined) return undefined;
      const { leaseDurationMs, renewIntervalMs } = keyspace.settings;
      const { minInSync, purgesData, updatedRevision = 0 as Revision } = keyspace;
      return { leaseDurationMs, renewIntervalMs, updatedRevision, minInSync, purgesData };
    },
    nodeOf(nodeId) {
      const node = root.nodes.get(nodeId);
      return node && { nodeId, dataUuid: node.dataUuid };
    },
  };
}

function replaceServers(root: RootState, next: NewGeneration): void {
  const { clusterId, removed, servers } = next;
  const old = defined(root.cluster, "an image has a cluster");
  root.cluster = { ...old, clusterId, name: next.name ?? old.name, servers };
  const retired = removed.length === 0 ? [] : [...root.servers.toValues(), ...removed];
  root.servers.clear();
  root.shardPlacements.clear();
  for (const server of [...retired, ...servers]) {
    const isRemoved = !servers.includes(server);
    const standing = { storeUuid: "", isBorn: true, isLeaving: isRemoved, isRemoved };
    root.servers.set(server.serverId, { ...server, ...standing });
  }
}
