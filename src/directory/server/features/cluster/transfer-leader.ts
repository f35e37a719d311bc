/**
 * An operator moves the leadership of a group: the server that leads hands its office over, waits
 * until somebody leads and is ready, and says who that is (Ongaro §3.10; what moves it is
 * raft/leader/transfer.ts).
 */

import type { ServerId } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { memberOn, serverOf } from "../../../replica/host.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { type ClusterGroups, headerOf } from "../../groups/cluster-groups.ts";
import { countdown, inTime } from "../../peers/countdown.ts";
import type { Handler } from "../serving.ts";
import { type Access, accessOf, refuseGroup, refuseNotLeader } from "./operated-group.ts";

export const transferLeader: Handler<"transferLeader"> = async (
  groups,
  { group, toServerId },
  context,
) => {
  const access = accessOf(groups, group);
  if (access === undefined) return failed(refuseGroup(groups, group));
  const unfit = refuseRequest(groups, access, toServerId);
  if (unfit !== undefined) return failed(unfit);
  const startMs = groups.clock.nowMs();
  const left = countdown(groups, context);
  const target =
    toServerId && memberOn(access.replica.core.configuration.configuration, toServerId);
  const moving = access.replica.transferLeadership(target);
  switch (await inTime(groups.timers, left.timeoutMs, moving)) {
    case "refused":
      return failed(refuseStart(groups, access, toServerId));
    case "aborted":
      return failed(refuseStay(groups, access, "timedOut", toServerId));
    case "late":
      return failed(refuseUnknown(access, "its leader had not changed by the deadline"));
    case "moved":
      break;
  }
  // Answered only by a leader that has committed in its own term, which makes it ready.
  const permission = await access.read({ kind: "linearizable" }, left.timeoutMs);
  if (permission.kind !== "ready" || access.leaderServerId === undefined) {
    return failed(refuseUnknown(access, "its leader left, and no new one was ready in time"));
  }
  return ok({
    header: headerOf(groups, group),
    leaderServerId: access.leaderServerId,
    elapsedMs: Math.round(groups.clock.nowMs() - startMs),
  });
};

/** What is plain before anything is begun. */
function refuseRequest(
  groups: ClusterGroups,
  access: Access,
  toServerId: ServerId | undefined,
): Refusal | undefined {
  if (!access.isLeader) return refuseNotLeader(groups, access);
  if (toServerId === undefined) return undefined;
  if (toServerId === groups.self) {
    return refuseStay(groups, access, "leadsAlready", toServerId);
  }
  const { configuration } = access.replica.core.status();
  const { voters, learners } = configuration;
  const target = memberOn(configuration, toServerId);
  if (voters.includes(target)) return undefined;
  if (learners.includes(target)) return refuseStay(groups, access, "onlyLearns", toServerId);
  const { group } = access;
  const known = voters.map(serverOf).join(", ");
  const message = `server ${toServerId} is not a voter of group ${group}; the voters are: ${known}`;
  const metadata = { group: String(group), known };
  return refusal("NOT_FOUND", message, { metadata, field: "to_server_id" });
}

/** The core has refused: why, by what it is now. */
function refuseStart(
  groups: ClusterGroups,
  access: Access,
  toServerId: ServerId | undefined,
): Refusal {
  const { role, transferTarget, isLeaderReady } = access.replica.core.status();
  if (role !== "leader") return refuseNotLeader(groups, access);
  if (transferTarget !== undefined) {
    return refuseStay(groups, access, "otherTransfer", serverOf(transferTarget));
  }
  return refuseStay(groups, access, isLeaderReady ? "notHeard" : "notReady", toServerId);
}

type StayCause =
  | "leadsAlready"
  | "onlyLearns"
  | "notHeard"
  | "notReady"
  | "otherTransfer"
  | "timedOut";

interface StayFacts {
  readonly group: number;
  readonly self: ServerId;
  /** Whom it is about, in words. */
  readonly target: string;
}

const STAY_TEXT: Readonly<Record<StayCause, (facts: StayFacts) => string>> = {
  leadsAlready: ({ group, self }) =>
    `server ${self} already leads group ${group}; name another server to move it`,
  onlyLearns: ({ group, target }) =>
    `${target} is a learner in group ${group}, and only a voter can lead; promote it, or ` +
    "name another",
  notHeard: ({ group, self, target }) =>
    `server ${self}, which leads group ${group}, cannot reach ${target}; check that it is ` +
    "running and connected to its peers, or name another",
  notReady: ({ group, self }) =>
    `server ${self} was elected by group ${group} a moment ago and is not ready; try again`,
  otherTransfer: ({ group, self, target }) =>
    `server ${self} is already transferring the leadership of group ${group} to ${target}; ` +
    "wait for that to finish",
  timedOut: ({ group, self, target }) =>
    `${target} did not take over within an election timeout, and server ${self} still leads ` +
    `group ${group}; check that it keeps up, or name another`,
};

function refuseStay(
  { self }: ClusterGroups,
  { group }: Access,
  cause: StayCause,
  about: ServerId | undefined,
): Refusal {
  const target = about === undefined ? "any other replica" : `server ${about}`;
  const aboutServer = about === undefined ? {} : { to_server_id: String(about) };
  return refusal("LEADER_STAYS", STAY_TEXT[cause]({ group, self, target }), {
    metadata: { group: String(group), cause, leader_server_id: String(self), ...aboutServer },
  });
}

function refuseUnknown({ group }: Access, what: string): Refusal {
  const message = `group ${group}: ${what}; check which server leads before you retry`;
  return refusal("UNCERTAIN", message, { metadata: { group: String(group) } });
}
