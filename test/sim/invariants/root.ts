/**
 * The invariants of the root machine, by their numbers in SPEC.md. Checked after every entry of
 * every test; a broken one is a bug and throws.
 */

import { assert } from "../../../src/common/base/assert.ts";
import { bytesEqual } from "../../../src/common/base/bytes.ts";
import { flawOfMemory, lossOfMemory, type MemoryPicture, pictureOfMemory } from "./requests.ts";
import { claimTimesOf } from "../../../src/directory/machine/root/registry/address-claims.ts";
import type { RootResult } from "../../../src/directory/machine/root/commands.ts";
import {
  FORGOTTEN_NODES_MAX,
  forgottenNodesOf,
} from "../../../src/directory/machine/root/registry/forgotten-nodes.ts";
import { keyRulesOf } from "../../../src/directory/machine/root/registry/key-rules.ts";
import { registryBytesOf } from "../../../src/directory/machine/root/nodes.ts";
import { rebindingsOf } from "../../../src/directory/machine/root/rebinding.ts";
import {
  checkShards,
  checkShardsDelta,
  pictureOfShards,
  type ShardsPicture,
} from "./root-shards.ts";
import type { RootState } from "../../../src/directory/machine/root/state.ts";
import type {
  KeyspaceRecord,
  KeyspaceSettings,
  NodeRecord,
  ServerEntry,
} from "../../../src/directory/machine/root/types.ts";

/** What the delta checks compare with: a picture of the state before an entry. */
export interface RootPicture extends ShardsPicture {
  readonly revision: number;
  readonly timeMs: number;
  readonly version: number;
  readonly nodes: readonly NodeRecord[];
  readonly rebindingIds: readonly string[];
  readonly servers: readonly ServerEntry[];
  readonly requests: MemoryPicture<RootResult>;
}

export function pictureOfRoot(state: RootState): RootPicture {
  return {
    revision: state.revision,
    timeMs: state.timeMs,
    version: state.version,
    ...pictureOfShards(state),
    nodes: [...state.nodes.values()],
    rebindingIds: [...rebindingsOf(state).keys()],
    servers: [...state.servers.values()],
    requests: pictureOfMemory(state.requests),
  };
}

export function checkRoot(state: RootState): void {
  assert(state.keyspaces.size === state.keyspaceIds.size, "MR1: names and ids correspond");
  for (const [keyspaceId, keyspace] of state.keyspaces.entries()) {
    const { name } = keyspace.settings;
    assert(state.keyspaceIds.get(name) === keyspaceId, "MR1: a keyspace is found by its name");
    assert(keyspaceId <= state.lastKeyspaceId, "MR1: ids are given in order");
    checkSpans(state, keyspace);
  }
  for (const { incarnation, predecessor, provenSince } of state.nodes.values()) {
    assert(incarnation <= state.revision, "MR3: an incarnation is a revision of the past");
    assert(predecessor < incarnation, "MR3: a predecessor registered before");
    assert(provenSince <= incarnation && provenSince > 0, "MR3: a chain of proofs has a beginning");
  }
  for (const nodeId of [...state.nodeMembers.keys(), ...claimTimesOf(state).keys()]) {
    assert(state.nodes.has(nodeId), "MR3: only a registered node has a member name or a claim");
  }
  for (const nodeId of keyRulesOf(state).keys()) {
    assert(state.nodes.has(nodeId), "MR3: only a registered node has key rules");
  }
  const forgottenIds = [...forgottenNodesOf(state).keys()];
  assert(forgottenIds.length <= FORGOTTEN_NODES_MAX, "MR3: the forgotten nodes are limited");
  assert(!forgottenIds.some((id) => state.nodes.has(id)), "MR3: no forgotten node is registered");
  checkShards(state);
  let bytes = 0;
  for (const node of state.nodes.values()) {
    bytes += registryBytesOf(state, node.nodeId);
  }
  assert(bytes === state.registryBytes, "MR11: the registry's weight is counted");
  const flaw = flawOfMemory(state.requests, state.revision);
  assert(flaw === undefined, `MR8: ${flaw}`);
}

function checkSettings(now: KeyspaceSettings, before: KeyspaceSettings): void {
  for (const [name, value] of Object.entries(before)) {
    const isKept = now[name as keyof KeyspaceSettings] === value;
    assert(isKept, "MR5: settings but for the lease terms never change");
  }
}

function checkSpans(state: RootState, { spans }: KeyspaceRecord): void {
  assert(spans[0]?.startKey.length === 0, "MR2: the first span starts at -inf");
  for (const [at, { endKey, group }] of spans.entries()) {
    const next = spans[at + 1];
    const meets =
      next === undefined
        ? endKey === undefined
        : endKey !== undefined && bytesEqual(endKey, next.startKey);
    assert(meets, "MR2: spans meet, and the last ends at +inf");
    assert(state.cluster?.shardGroups.includes(group) === true, "MR2: a span's shard exists");
  }
}

export function checkRootDelta(before: RootPicture, state: RootState): void {
  assert(state.revision === before.revision + 1, "MR4: the revision goes up by one");
  assert(state.timeMs >= before.timeMs, "MR4: log time never goes back");
  assert(state.version >= before.version, "MR4: the cluster version never goes back");
  checkShardsDelta(before, state);
  const loss = lossOfMemory(before.requests, state.requests);
  assert(loss === undefined, `MR9: ${loss}`);
  for (const earlier of before.keyspaces) {
    const now = state.keyspaces.get(earlier.keyspaceId);
    if (now === undefined && earlier.isDeleting === true) continue;
    assert(now !== undefined, "MR5: a keyspace does not vanish unless it was being deleted");
    assert(earlier.state === "creating" || now.state === "ready", "MR5: ready stays ready");
    const { settings } = earlier;
    const { leaseDurationMs, renewIntervalMs } = settings;
    const isSame = now.settings === settings;
    if (!isSame) checkSettings({ ...now.settings, leaseDurationMs, renewIntervalMs }, settings);
    const isAsBefore =
      isSame && now.minInSync === earlier.minInSync && now.replicasRevision !== state.revision;
    const isNoted = now.updatedRevision === (isAsBefore ? earlier.updatedRevision : state.revision);
    assert(isNoted, "MR5: the revision that last changed the lease terms is kept");
    assert(now.createdRevision === earlier.createdRevision, "MR5: nor does the creation");
  }
  for (const { serverId, storeUuid, isBorn, isLeaving, isRemoved } of before.servers) {
    const now = state.servers.get(serverId);
    assert(now !== undefined, "MR10: a server is never forgotten");
    const keepsStore = now.storeUuid === storeUuid || (isBorn && storeUuid === "");
    assert(keepsStore && now.isBorn === isBorn, "MR10: a server keeps its store");
    assert(now.isRemoved || !isRemoved, "MR10: a removed server stays removed");
    assert(now.isLeaving || (!isLeaving && !now.isRemoved), "MR10: who leaves does not turn back");
  }
  const lastId = before.servers.at(-1)?.serverId ?? 0;
  const known = new Set(before.servers.map(({ serverId }) => serverId));
  for (const { serverId } of state.servers.values()) {
    assert(known.has(serverId) || serverId > lastId, "MR10: server ids only rise");
  }
  for (const { nodeId, dataUuid, incarnation, provenSince } of before.nodes) {
    const now = state.nodes.get(nodeId);
    if (now === undefined && state.nodeRemovedRevision === state.revision) continue;
    assert(now !== undefined, "MR6: a node stays until it is removed");
    const mayRebind = before.rebindingIds.includes(nodeId) && now.provenSince > incarnation;
    assert(now.dataUuid === dataUuid || mayRebind, "MR6: a node keeps its data directory");
    assert(now.incarnation >= incarnation, "MR6: incarnations never go back");
    if (now.incarnation === incarnation) continue;
    assert(now.predecessor === incarnation, "MR7: a predecessor is the registration before");
    const isFresh = now.provenSince === now.incarnation;
    assert(isFresh || now.provenSince === provenSince, "MR7: a proof continues the chain before");
  }
}
