/**
 * Why a range is where it is, or has no owner (law 35), as a word for programs and a line for
 * people. It reads the same picture by the same rules as the planner.
 */

import { haveLikeMovers } from "../view/rules/copy-targets.ts";
import { commandLine, optionText } from "../../../common/base/text/command-line.ts";
import { parkedText, releaseText, suspicionText } from "./crashes.ts";
import { crashesText } from "../observe/blame/suspects.ts";
import { hasRoomForAny } from "../view/rules/room.ts";
import { explainReadiness, putOffText, turnText, unfitText } from "./sickness.ts";
import { fittest, Intake, isBarred, takesShare } from "../view/rules/ready-nodes.ts";
import {
  allowsBalance,
  eligibleNodes,
  forNewRanges,
  hasRefused,
  isMassLoss,
  mayTakeForBalance,
  type Obstacle,
  obstacleOf,
  ruleAgainst,
} from "../view/rules/eligibility.ts";
import { Shares } from "../view/shares.ts";
import type { ClusterView, KeyspaceView, NodeView, RangeView } from "../view/cluster.ts";
import { TUNING } from "../tuning.ts";
import {
  hasLargeOutage,
  judgeUnowned,
  lacksData,
  type UnownedVerdict,
} from "../view/rules/unowned.ts";

export interface Explanation {
  readonly reason: string;
  readonly message: string;
}

export const OBSTACLES: Readonly<Record<Obstacle, string>> = {
  otherKeyspaces: "serves other keyspaces",
  noState: "has not registered with a store that keeps state",
  labels: "lacks a required label",
  draining: "is draining",
  down: "has no session",
  silent: "has stopped renewing",
  storeFails: "has a failing store or is slow",
  newStore: "has a replaced store that `cadastre node re-onboard` has not accepted",
  tooOld: "lacks the mover of a current library node, which --min-in-sync needs",
};

/** Nodes that one message names. */
const NAMED_MAX = 5;

/** Of a range in one of the picture's keyspaces. */
export function explain(
  cluster: ClusterView,
  keyspace: KeyspaceView,
  range: RangeView,
): Explanation {
  const { message, reason } = explainPlace(cluster, keyspace, range);
  const { releaseVictimIds = [] } = cluster;
  if (releaseVictimIds.length === 0) return { reason, message };
  return say(reason, `the release is suspect (${releaseText(releaseVictimIds)}): ${message}`);
}

function explainPlace(cluster: ClusterView, keyspace: KeyspaceView, range: RangeView): Explanation {
  const { ownerId, successorId } = range;
  if (ownerId === undefined) {
    return explainUnowned(cluster, keyspace, range, judgeUnowned(cluster, keyspace, range));
  }
  if (successorId !== undefined) {
    return say("moving", `it is being handed over from ${ownerId} to ${successorId}`);
  }
  const owner = cluster.nodes.get(ownerId);
  if (owner?.health !== "up") {
    return say(
      "ownerSilent",
      `${ownerId} has stopped renewing; it keeps the range until its lease ends`,
    );
  }
  if (range.suspects !== undefined) {
    return say("suspect", `${suspicionText(range.suspects)}, so it is being tried on ${ownerId}`);
  }
  if (owner.blame?.state === "sick") {
    return say(
      "ownerCrashing",
      `${ownerId} keeps it until its next crash: ${crashesText(owner.blame)}`,
    );
  }
  const eligible = eligibleNodes(cluster, keyspace);
  const readiness = explainReadiness(keyspace, range, keyspace.hasLocalData ? [] : eligible);
  if (readiness !== undefined) return readiness;
  if (keyspace.hasLocalData && owner.hasMover !== true) {
    const risk = keyspace.isReplicated === true ? ", so it acknowledges writes on one copy" : "";
    return say(
      "localData",
      `${ownerId} has its data, and no mover to send it to another node${risk}`,
    );
  }
  const rule = ruleAgainst(owner, keyspace);
  if (rule === undefined) return explainBalance(cluster, keyspace, range, owner);
  const why = `${ownerId} ${OBSTACLES[rule]}`;
  const to = new Shares(cluster).lightest(keyspace, fittest(keyspace, eligible, range));
  if (to === undefined)
    return say("noEligibleNode", `${why}, but ${noEligibleNodeText(cluster, keyspace)}`);
  const turn = turnText(keyspace, range, to);
  if (turn !== undefined) return say("moving", `${why}; the range stays, because ${turn}`);
  return new Intake().admitsDrain(keyspace, range, owner, to)
    ? say("moving", `${why}, so the range is about to be handed over`)
    : say("moving", `${why}; the range waits its turn, because ${unfitText(keyspace, to)}`);
}

function explainUnowned(
  cluster: ClusterView,
  keyspace: KeyspaceView,
  range: RangeView,
  verdict: UnownedVerdict,
): Explanation {
  const turn = hasLargeOutage(cluster, keyspace)
    ? "; so many ranges lack an owner that it may have to wait its turn"
    : "";
  switch (verdict.kind) {
    case "return":
      return say("assigning", `it is about to go back to ${verdict.node.nodeId}${turn}`);
    case "failover": {
      const ids = verdict.nodes.map(({ nodeId }) => nodeId).join(" or ");
      return say("assigning", `it is about to go to an in-sync copy, on ${ids}${turn}`);
    }
    case "awaitOwner": {
      const wait = `${Math.ceil(verdict.waitMs / 1_000)}s`;
      const then = range.isPinned ? ", and then fails over to an in-sync copy" : "";
      return say(
        "awaitingOwner",
        `it waits up to ${wait} more for ${verdict.nodeId} to come back${then}`,
      );
    }
    case "apart": {
      const { node, suspects } = verdict;
      return say(
        "suspect",
        `${suspicionText(suspects)}, so it is about to be tried on ${node.nodeId}`,
      );
    }
    case "withheld": {
      const { suspects } = verdict;
      if (suspects.isParked) return say("parked", parkedText(suspects));
      const wait = `${Math.ceil(suspects.hostlessMs / 1_000)}s`;
      return say(
        "suspect",
        `${suspicionText(suspects)}, so it waits up to ${wait} for an empty node`,
      );
    }
    case "awaitData": {
      const copies = awaitCopiesText(cluster, keyspace, range, verdict.nodeId);
      return say("awaitingData", copies ?? awaitDataText(keyspace, verdict));
    }
    case "dataUnknown":
      return say(
        "dataUnknown",
        "no record says which node has its data; grant it to that node with `cadastre grant`, or " +
          "accept the loss with `cadastre node re-onboard`",
      );
    case "dataUntrusted": {
      const copies = awaitCopiesText(cluster, keyspace, range, verdict.nodeId);
      return say("dataUntrusted", copies ?? untrustedText(cluster, verdict.nodeId));
    }
    case "anywhere": {
      const rules = forNewRanges(keyspace);
      const eligible = eligibleNodes(cluster, rules);
      if (eligible.some((node) => !hasRefused(range, node))) {
        return say("assigning", `it is about to be assigned${turn}`);
      }
      if (eligible.length > 1) {
        const why = "every eligible node has refused or failed it, and is asked again within 30s";
        return say("noEligibleNode", `${why}; read the log of ${range.untrustedNodeId}`);
      }
      const only = eligible[0]?.nodeId;
      if (only === undefined) return say("noEligibleNode", noEligibleNodeText(cluster, rules));
      return say("noEligibleNode", `the only eligible node, ${only}, gave it up; start another`);
    }
  }
}

/**
 * While another node than its last owner has an in-sync copy, no loss needs to be accepted.
 * undefined: no other node has one.
 */
function awaitCopiesText(
  { nodes }: ClusterView,
  keyspace: KeyspaceView,
  range: RangeView,
  holderId: string,
): string | undefined {
  const ids = range.inSyncIds?.filter((nodeId) => !lacksData(range, nodeId)) ?? [];
  if (ids.every((nodeId) => nodeId === holderId)) return undefined;
  const states = ids.map((nodeId) => {
    const node = nodes.get(nodeId);
    const obstacle =
      node === undefined || node.health === "down" ? "down" : obstacleOf(node, keyspace);
    return `${nodeId} ${obstacle === undefined ? "cannot serve its copy" : OBSTACLES[obstacle]}`;
  });
  return (
    `it waits for a node with an in-sync copy (${states.join(", ")}); ` +
    `start or repair ${ids.join(" or ")}, or if all their disks are lost, follow ` +
    '"Accepting a loss" in docs/reference/replication.md'
  );
}

function untrustedText({ nodes }: ClusterView, nodeId: string): string {
  const command =
    nodes.get(nodeId)?.health === "down"
      ? commandLine("node remove", [nodeId], { "accept-data-loss": true, yes: true })
      : commandLine("node re-onboard", [nodeId]);
  return (
    `${nodeId} had its data but no longer has all of it; restore the data, or accept the loss ` +
    `with \`${command}\``
  );
}

function awaitDataText(
  keyspace: KeyspaceView,
  { node, nodeId }: Extract<UnownedVerdict, { readonly kind: "awaitData" }>,
): string {
  // A node that has shut down cleanly is on record as draining, but it has to be started.
  const obstacle = node && (node.health === "down" ? "down" : obstacleOf(node, keyspace));
  const waits = `it waits for ${nodeId}, which has its data and`;
  if (obstacle === undefined) return `${waits} is not registered; start it with that data`;
  const remedies: Readonly<Record<Obstacle, string>> = {
    otherKeyspaces: `start it with ${optionText("keyspace", keyspace.name)}`,
    noState: "start it with the ready store",
    labels: "start it with the label",
    draining: `undrain it with \`${commandLine("node undrain", [nodeId])}\`, or start it again`,
    down:
      `start ${nodeId}, or if its disk is lost, accept that with ` +
      `\`${commandLine("node remove", [nodeId], { "accept-data-loss": true, yes: true })}\``,
    silent: "check that it runs",
    storeFails: "free or replace its disk",
    newStore: "mount its volume and restart it",
    tooOld: "start it with a mover, or lower --min-in-sync",
  };
  return `${waits} ${OBSTACLES[obstacle]}; ${remedies[obstacle]}`;
}

/** With the obstacle of each node but `exceptId`, and the remedy. */
export function noEligibleNodeText(
  { nodes }: ClusterView,
  keyspace: KeyspaceView,
  exceptId?: string,
): string {
  const found = [...nodes.values()].flatMap((node) => {
    const obstacle = node.nodeId === exceptId ? undefined : obstacleOf(node, keyspace);
    return obstacle === undefined ? [] : [{ nodeId: node.nodeId, obstacle }];
  });
  // The nodes of other keyspaces must not crowd out the keyspace's own.
  const rank = ({ obstacle }: (typeof found)[number]): number =>
    Number(found.length > NAMED_MAX && obstacle === "otherKeyspaces");
  const obstacles = found
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ nodeId, obstacle }) => `${nodeId} ${OBSTACLES[obstacle]}`);
  const mover = found.some(({ obstacle }) => obstacle === "tooOld") ? "has a mover and " : "";
  const needs = keyspace.hasState === true ? "has the ready store and " : mover;
  const more = obstacles.length > NAMED_MAX ? [`${obstacles.length - NAMED_MAX} more`] : [];
  const listed = [...obstacles.slice(0, NAMED_MAX), ...more].join(", ");
  const none = exceptId === undefined ? "none is registered" : "no other is registered";
  const labels = keyspace.policy.requiredLabels.slice(0, NAMED_MAX);
  const named = labels.map(({ name, value }) => `${name}=${value}`).join(", ");
  return (
    `no node is eligible (${listed === "" ? none : listed}); start a storage ` +
    `node that ${needs}serves ${keyspace.name}${named === "" ? "" : ` with the labels ${named}`}`
  );
}

function explainBalance(
  cluster: ClusterView,
  keyspace: KeyspaceView,
  range: RangeView,
  owner: NodeView,
): Explanation {
  if (keyspace.heldBy !== undefined) {
    const why = keyspace.heldBy === "pause" ? "is paused" : "only advises in this keyspace";
    return say("balancerHeld", `${owner.nodeId} meets every rule, and the balancer ${why}`);
  }
  if (keyspace.isByLoad === true) {
    const see = putOffText(range) ?? "`cadastre balancer plan` shows whether its load will move it";
    return say("byLoad", `${owner.nodeId} meets every rule; ${see}`);
  }
  const shares = new Shares(cluster);
  const eligible = eligibleNodes(cluster, keyspace).filter(
    (node) => !keyspace.hasLocalData || (node.hasMover === true && haveLikeMovers(owner, node)),
  );
  const gains = eligible.filter((node) => shares.gain(keyspace, owner, node) !== undefined);
  const steady = gains.filter((node) => takesShare(keyspace, node));
  const to = shares.lightest(keyspace, steady.length > 0 ? steady : gains);
  const count = shares.count(keyspace, owner.nodeId);
  const where = keyspace.partInShard === undefined ? "" : ` in shard ${keyspace.partInShard}`;
  const has = `${owner.nodeId} has ${count} of the keyspace's ranges${where}`;
  if (to === undefined) return say("balanced", `${has}, which is within its share`);
  const over = `${has}, more than its share`;
  const waits = (why: string): Explanation =>
    say("balanceWaits", `${over}; balancing waits ${why}`);
  if (isMassLoss(cluster)) return waits(`because ${cluster.lostNodeCount} nodes were just lost`);
  if (!allowsBalance(keyspace)) return waits("until every range has an owner");
  if (to.blame?.state === "sick") return waits(`because ${to.nodeId} keeps crashing`);
  if (keyspace.hasLocalData && !mayTakeForBalance(owner, to)) {
    const why = to.hasSteppedDown === true ? "has just stepped down" : "is cut off from it";
    return waits(`because ${to.nodeId} ${why}`);
  }
  if (keyspace.hasLocalData && keyspace.isReplicated !== true && !hasRoomForAny(to))
    return waits(`because ${to.nodeId} is short of disk space`);
  if (to.upMs < TUNING.settleMs) return waits(`because ${to.nodeId} has only just joined`);
  const hindrance = putOffText(range) ?? unfitText(keyspace, to) ?? turnText(keyspace, range, to);
  if (hindrance !== undefined) return waits(`because ${hindrance}`);
  if (isBarred(range, to)) return waits(`because this range has lately failed on ${to.nodeId}`);
  if (range.ageMs < TUNING.residenceMs) return waits("because the range has only just moved");
  return say("balancing", `${over}; some of them are moving to ${to.nodeId}`);
}

function say(reason: string, message: string): Explanation {
  return { reason, message };
}
