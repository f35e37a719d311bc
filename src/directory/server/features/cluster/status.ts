/**
 * A server's status is what this server knows of itself and of the others, without
 * waiting for anyone unless the caller asks for that: it answers when nothing else does.
 */

import {
  type Revision,
  ROOT_GROUP,
  type ServerId,
  type Term,
} from "../../../../common/base/brands.ts";
import { SUPPORTED_VERSION } from "../../../../common/base/cluster-version.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { fleetVersionOf } from "../../../machine/root/registry/fleet.ts";
import { serverOf } from "../../../replica/host.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { refuseElsewhere } from "../../calls/open-shard.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { knownHolds } from "../../calls/versions.ts";
import {
  type ClusterGroups,
  headerOf,
  isElsewhere,
  type RootAccess,
  type ShardAccess,
} from "../../groups/cluster-groups.ts";
import { callPeer } from "../../peers/failover.ts";
import { type PeerMethod, peerMethod } from "../../peers/methods.ts";
import { membershipOf } from "./members.ts";
import { accessOf, heldAccesses } from "./operated-group.ts";
import type { ClusterFacts, Handler, Serving } from "../serving.ts";
import { METHODS } from "../../../../common/wire/methods.ts";

export const PEER_STATUS: PeerMethod<api.GetStatusRequest, api.ClusterStatus> = peerMethod({
  name: METHODS.cluster.getStatus.path.slice(1),
  codecs: METHODS.cluster.getStatus,
  framing: "held",
  target: "holder",
  retry: "hedge",
  serve: (groups: Serving, request, context, group) =>
    isElsewhere(groups, group)
      ? failed(refuseElsewhere(groups, group))
      : getStatus(groups, request, context),
});

export const getStatus: Handler<"getStatus"> = async (
  groups,
  { linearizableGroup: group, ofServerId: server = groups.self },
  context,
) => {
  if (server !== groups.self) {
    if (!groups.facts.servers().some(({ serverId }) => serverId === server))
      return failed(refusal("NOT_FOUND", `no server ${server}; see \`cadastre cluster members\``));
    const request = group === undefined ? {} : { linearizableGroup: group };
    return await callPeer(groups, { server, method: PEER_STATUS, request }, context);
  }
  if (group !== undefined && isElsewhere(groups, group)) {
    // The client needs a recent revision of that group for its request ids.
    const told = await callPeer(
      groups,
      { group, method: PEER_STATUS, request: { linearizableGroup: group } },
      context,
    );
    if (!told.ok) return told;
    const own = measuredStatus(groups);
    const all = [
      ...own.groups.filter((one) => one.group !== group),
      ...told.value.groups.filter((one) => one.group === group),
    ];
    return ok({ ...own, groups: all.toSorted((a, b) => a.group - b.group) });
  }
  const access = group === undefined ? undefined : accessOf(groups, group);
  if (access !== undefined) {
    const unread = await readBarrier(access, context);
    if (unread !== undefined) return failed(unread);
    // If the shard has left during the read, the status would lack the group that was asked for.
    if (isElsewhere(groups, access.group)) return failed(refuseElsewhere(groups, access.group));
  }
  return ok(measuredStatus(groups));
};

export function measuredStatus(groups: Serving): api.ClusterStatus {
  return { ...clusterStatus(groups, groups.facts), vitals: groups.vitals.all() };
}

export const listWatches: Handler<"listWatches"> = (groups) => {
  return groups.watches.open.list(groups);
};

export function clusterStatus(groups: ClusterGroups, facts: ClusterFacts): api.ClusterStatus {
  const listDifferences = facts.listDifferences();
  const renewalWaitMs = groups.ownDelay.lastingWaitMs;
  return {
    header: headerOf(groups, groups.root.group),
    clusterName: facts.clusterName,
    productVersion: facts.productVersion,
    uptimeMs: facts.uptimeMs(),
    servers: facts.servers(),
    groups: heldAccesses(groups).map((access) => ({
      ...groupStatus(access),
      grants: groups.shards.get(access.group)?.counts.grants(),
      ...(groups.rootState.shardPlacements.has(access.group) && { placed: true }),
    })),
    abstention: facts.abstention(),
    storeUuid: facts.storeUuid,
    tls: facts.tls?.(),
    exposure: facts.exposure,
    disk: facts.disk?.(),
    usage: facts.usage?.(),
    backupFailure: facts.backupFailure?.(),
    clusterVersion: groups.rootState.version,
    supportedVersion: groups.supportedVersion,
    fleetVersion: fleetVersionOf(groups.rootState),
    ...(groups.versionHolds.size > 0 && { versionHolds: knownHolds(groups) }),
    ...(listDifferences.length > 0 && { listDifferences }),
    ...(renewalWaitMs !== undefined && { renewalWaitMs }),
  };
}

/** Of a server without groups. */
export function abstainingStatus(
  clusterId: string,
  self: ServerId,
  facts: ClusterFacts,
): api.ClusterStatus {
  return {
    header: {
      clusterId,
      group: ROOT_GROUP,
      generation: 0,
      revision: 0 as Revision,
      serverId: self,
      leaderServerId: undefined,
      term: 0 as Term,
    },
    clusterName: facts.clusterName,
    productVersion: facts.productVersion,
    uptimeMs: facts.uptimeMs(),
    servers: facts.servers(),
    groups: [],
    abstention: facts.abstention(),
    storeUuid: facts.storeUuid,
    tls: facts.tls?.(),
    exposure: facts.exposure,
    supportedVersion: SUPPORTED_VERSION,
  };
}

function groupStatus(access: RootAccess | ShardAccess): api.GroupStatus {
  const { core, appliedIndex, machine, self } = access.replica;
  const status = core.status();
  const own = { serverId: serverOf(self), replicaId: self, matchIndex: status.persistedIndex };
  const peers = status.progress.map(({ peer, matchIndex }) => ({
    serverId: serverOf(peer),
    replicaId: peer,
    matchIndex,
  }));
  return {
    group: access.group,
    role: status.role,
    term: status.term,
    leaderServerId: access.leaderServerId,
    commitIndex: status.commitIndex,
    appliedIndex,
    lastIndex: status.lastIndex,
    revision: machine.revision,
    logEntries: status.lastIndex - status.baseIndex,
    logBytes: core.logBytes,
    snapshotIndex: status.snapshotIndex,
    replicas: [own, ...peers].toSorted((a, b) => a.serverId - b.serverId),
    membership: membershipOf(status.configuration),
    removed: status.isPast,
    membershipIndex: status.configurationIndex,
  };
}
