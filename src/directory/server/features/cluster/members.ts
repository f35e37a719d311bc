/**
 * Operators change who takes part: servers of the cluster (an entry of the root), and members of
 * each group (its own configurations, raft/membership.ts). A server's replica of a group is named
 * by the server's number, so that whoever left a group does not come back to it under this id.
 * Placed shards differ: their leaders change their members (shards/shard-mover.ts).
 */

import {
  FIRST_SHARD,
  type MonotonicMs,
  type ReplicaId,
  type ServerId,
} from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { type Configuration, membersOf } from "../../../raft/configuration.ts";
import { memberOn, nextReplicaOn, replicaOf, serversOf } from "../../../replica/host.ts";
import type { MembershipOutcome } from "../../../replica/requests/memberships.ts";
import type {
  ChangeMembersAnswer,
  ChangeMembersRequest,
  Membership,
  Refusal,
} from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import {
  type ClusterGroups,
  describeShard,
  headerOf,
  isElsewhere,
} from "../../groups/cluster-groups.ts";
import {
  type Access,
  accessesOf,
  accessOf,
  refuseGroup,
  refuseNotLeader,
} from "./operated-group.ts";
import { askHold, askVersion } from "../../calls/versions.ts";
import { changeRoot } from "../../calls/group-calls.ts";
import type { Phrases } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";
import { queryShard, shardQuery } from "../../calls/shard-queries.ts";
import { brandedUint, list, optional, struct } from "../../../../common/base/codec.ts";

export const changeMembers: Handler<"changeMembers"> = async (groups, request, context) => {
  const answer = await change(groups, request, context);
  // Other errors are temporary, or concern only their caller.
  if (!answer.ok && !request.dryRun && answer.error.metadata["cause"] === "wouldLoseQuorum") {
    const fields = { group: request.group, reason: answer.error.message };
    groups.logger.warn("membersChangeRefused", fields);
  }
  return answer;
};

async function change(
  groups: ClusterGroups,
  request: ChangeMembersRequest,
  context: CallContext,
): Promise<Result<ChangeMembersAnswer, Refusal>> {
  const { group, addServerIds, promoteServerIds, removeServerIds, asOf, dryRun } = request;
  const access = accessOf(groups, group);
  if (access === undefined) return failed(refuseGroup(groups, group));
  if (!access.isLeader) return failed(refuseNotLeader(groups, access));
  if (!dryRun && groups.rootState.shardPlacements.has(group)) {
    const message = `shard ${group} is placed on chosen servers; use \`cadastre shard move\``;
    return failed(
      refusal("MEMBERS_STAY", message, { metadata: { group: String(group), cause: "placed" } }),
    );
  }
  // A trial asks before the root is told of anything.
  const taken = dryRun ? [] : [...addServerIds, ...promoteServerIds];
  if (taken.length > 0) {
    const permission = await groups.root.read({ kind: "linearizable" }, context.timeoutMs);
    if (permission.kind !== "ready") return failed(refuseUnseen(groups.root));
  }
  const stranger = taken.find((id) => !isKnown(groups, id));
  if (stranger !== undefined) return failed(refuseStranger(stranger));
  const outdated = await refuseOutdated(groups, taken);
  if (outdated !== undefined) return failed(outdated);
  const stranded = access === groups.root ? refuseStranding(groups, removeServerIds) : undefined;
  if (stranded !== undefined) return failed(stranded);
  const member = (id: ServerId): ReplicaId =>
    memberOn(access.replica.core.configuration.configuration, id);
  const change = {
    add: addServerIds.map((id) => replicaToAdd(groups, access, id)),
    promote: promoteServerIds.map(member),
    remove: removeServerIds.map(member),
  };
  const deadlineMs = (groups.clock.nowMs() + context.timeoutMs) as MonotonicMs;
  const wanted = { change, asOf, deadlineMs, isTrial: dryRun };
  const outcome = await access.replica.changeMembership(wanted);
  if (outcome.kind !== "changed") return failed(refuseChange(groups, access, outcome));
  const membership = membershipOf(outcome.configuration);
  return ok({ header: headerOf(groups, group), membership });
}

/** Only a holder that is in the root hears where its shard is to go, and none can return there. */
function refuseStranding(groups: ClusterGroups, leaving: readonly ServerId[]): Refusal | undefined {
  const inRoot = serversOf(groups.root.replica.core.configuration.configuration.voters);
  for (const [group, shard] of groups.shards) {
    const placement = groups.rootState.shardPlacements.get(group);
    if (placement === undefined) continue;
    const holders = (describeShard(groups, shard) ?? placement).serverIds.filter((id) =>
      inRoot.includes(id),
    );
    if (holders.length === 0 || holders.some((id) => !leaving.includes(id))) continue;
    const message = `no voter of the root would hold shard ${group}; move it first`;
    return refusal("MEMBERS_STAY", message, {
      metadata: { group: String(group), cause: "placed" },
    });
  }
  return undefined;
}

/** Ids in a group only rise, but learners from before a split join its new shard in any order. */
function replicaToAdd(
  { rootState }: ClusterGroups,
  { group, replica }: Access,
  server: ServerId,
): ReplicaId {
  if (rootState.lastGroup === 0 || group <= FIRST_SHARD) return replicaOf(server);
  const { configuration } = replica.core.configuration;
  const isMember = serversOf(membersOf(configuration)).includes(server);
  return (isMember ? memberOn : nextReplicaOn)(configuration, server);
}

/** A server of an older release would halt at the first entry that it cannot read (law 37). */
async function refuseOutdated(
  groups: ClusterGroups,
  serverIds: readonly ServerId[],
): Promise<Refusal | undefined> {
  const { version } = groups.rootState;
  const versions = await Promise.all(serverIds.map((id) => askVersion(groups, id)));
  const id = serverIds.find((_, at) => (versions[at] ?? version) < version);
  if (id === undefined) return undefined;
  const hold = (await askHold(groups, id)) ?? version;
  const message =
    hold < version
      ? `server ${id} has maxClusterVersion ${hold}, and the cluster is at ${version} already; ` +
        "restart it without that setting"
      : `server ${id} does not support cluster version ${version}; upgrade it`;
  const metadata = { cause: "clusterVersion", subject: String(id) };
  return refusal("MEMBERS_STAY", message, { metadata });
}

export const putServer: Handler<"putServer"> = async (
  groups,
  { storeUuid, ...server },
  context,
) => {
  return await changeRoot(groups, { command: { kind: "addServer", server, storeUuid } }, context);
};

export const removeServer: Handler<"removeServer"> = async (groups, { serverId }, context) => {
  const inGroup = await findInGroups(groups, serverId, context);
  if (inGroup !== undefined) return failed(inGroup);
  // From here on no group takes it in; one that did in between is found by the second look.
  const command = { kind: "removeServer", serverId, step: "leaving" } as const;
  const leaving = await changeRoot(groups, { command }, context);
  if (!leaving.ok) return leaving;
  const meanwhile = await findInGroups(groups, serverId, context);
  if (meanwhile !== undefined) return failed(meanwhile);
  return await changeRoot(groups, { command: { ...command, step: "removed" } }, context);
};

/** Why the server cannot leave the cluster yet; undefined: no group has it. */
async function findInGroups(
  groups: Serving,
  serverId: ServerId,
  context: Pick<CallContext, "timeoutMs">,
): Promise<Refusal | undefined> {
  for (const access of accessesOf(groups)) {
    const members = await membersNow(groups, access, context);
    if (members === undefined) return refuseUnseen(access);
    if (members.includes(serverId)) return refuseInGroup(access, serverId);
  }
  return undefined;
}

type Members = readonly ServerId[] | undefined;

const SHARD_MEMBERS = shardQuery(
  "ShardMembers",
  struct({}),
  optional(list(brandedUint<ServerId>())),
  (_source, _question, { access }) => committedMembers(access),
);

async function membersNow(groups: Serving, access: Access, context: CallContext): Promise<Members> {
  const { group } = access;
  if (isElsewhere(groups, group)) {
    const told = await queryShard(groups, { group, query: SHARD_MEMBERS, question: {} }, context);
    return told.ok ? told.value : undefined;
  }
  // What this replica knows is as new as the group itself, once a read is confirmed.
  const permission = await access.read({ kind: "linearizable" }, context.timeoutMs);
  return permission.kind === "ready" ? committedMembers(access) : undefined;
}

/** undefined: the newest configuration may still be taken back. */
function committedMembers({ replica: { core } }: Access): Members {
  const { index, configuration } = core.configuration;
  return index > core.commitIndex ? undefined : serversOf(membersOf(configuration));
}

export function membershipOf(configuration: Configuration): Membership {
  const { voters, outgoing, learners, changeCount } = configuration;
  return {
    voterServerIds: serversOf(voters),
    outgoingServerIds: serversOf(outgoing),
    learnerServerIds: serversOf(learners),
    changeCount,
  };
}

/** Of the cluster, and not on its way out, by what this server's root has applied. */
function isKnown({ rootState }: ClusterGroups, serverId: ServerId): boolean {
  return rootState.servers.get(serverId)?.isLeaving === false;
}

function refuseStranger(serverId: ServerId): Refusal {
  const message = `server ${serverId} is not a member of the cluster; add it first`;
  const metadata = { subject: String(serverId) };
  return refusal("NOT_FOUND", message, { metadata, field: "add_server_ids" });
}

function refuseChange(
  groups: ClusterGroups,
  access: Access,
  outcome: Exclude<MembershipOutcome, { readonly kind: "changed" }>,
): Refusal {
  const { group } = access;
  if (outcome.kind === "unknown") {
    const message = `group ${group}: the change started, but did not finish in time`;
    const remedy = "check the members before you continue; repeating the same change is safe";
    return refusal("UNCERTAIN", `${message}; ${remedy}`, { metadata: { group: String(group) } });
  }
  if (outcome.reason === "notLeader") return refuseNotLeader(groups, access);
  const { reason: cause, details } = outcome;
  const message = `group ${group} is unchanged: ${details}; ${remedyOf(cause, details)}`;
  return refusal("MEMBERS_STAY", message, { metadata: { group: String(group), cause } });
}

type Cause = Exclude<
  Extract<MembershipOutcome, { readonly kind: "refused" }>["reason"],
  "notLeader"
>;

function remedyOf(cause: Cause, details: string): string {
  if (details.endsWith("is unreachable")) {
    return "check that it runs, and that the other servers can reach its peer port";
  }
  return details === "no voter would be left" ? "add another server first" : REMEDIES[cause];
}

const REMEDIES: Readonly<Record<Cause, string>> = {
  leaderChanged: "try again when another server leads",
  notReady: "try again in a moment",
  changePending: "wait for it to finish",
  changedSince: "check the members and try again",
  overtaken: "check the members and try again",
  invalid: "check the members and request a different change",
  lagging: "wait until it has caught up",
  wouldLoseQuorum: "bring servers back first, or name others",
};

function refuseUnseen({ group }: Access): Refusal {
  const message = `the membership of group ${group} is not available here; try another server`;
  return refusal("TRANSIENT", message, { metadata: { group: String(group) }, retryAfterMs: 250 });
}

function refuseInGroup({ group }: Access, serverId: ServerId): Refusal {
  const message =
    `server ${serverId} is in group ${group}; remove it from every group before it leaves ` +
    "the cluster";
  return refusal("MEMBERS_STAY", message, {
    metadata: { group: String(group), cause: "inGroup", subject: String(serverId) },
  });
}

export const ROOT_ERRORS: Phrases<
  | "serverNotFound"
  | "serverIdTaken"
  | "serverIdNotNew"
  | "serverRemoved"
  | "serverStays"
  | "lastServer"
> = {
  serverNotFound: {
    reason: "NOT_FOUND",
    text: (id) =>
      `there never was a server ${id} in this cluster; check the id in ` +
      "`cadastre cluster members`, or add a new server with its store's uuid",
    field: "server_id",
  },
  serverIdTaken: {
    reason: "ALREADY_EXISTS",
    text: (id) =>
      `server ${id} is known with another data directory; give the new server a higher id ` +
      "than any other",
    field: "server_id",
  },
  serverIdNotNew: {
    reason: "INVALID",
    text: (id) =>
      `server id ${id} is not higher than every id used so far; check the address, or start ` +
      "the server with a higher id and an empty data directory",
    field: "server_id",
  },
  serverRemoved: {
    reason: "INVALID",
    text: (id) =>
      `server ${id} was permanently removed; give the machine a new id and an empty data ` +
      "directory",
    field: "server_id",
  },
  serverStays: {
    reason: "TRANSIENT",
    text: (id) => `server ${id} must be marked as leaving before it is removed; try again`,
  },
  lastServer: {
    reason: "INVALID",
    text: (id) => `server ${id} is the last one in the cluster; add another before removing it`,
    field: "server_id",
  },
};
