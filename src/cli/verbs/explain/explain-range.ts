// `cadastre explain route` and `explain range`: what the directory's record of a range means, in
// sentences: who owns it and since when, how long that may last, who comes next, or what an unowned
// range waits for; and the command to type next.
import { commandLine } from "../../../common/base/text/command-line.ts";
import type {
  ExplainRangeAnswer,
  GetRangeAnswer,
  KeyspaceRecord,
  NodeRecord,
  Owner,
} from "../../../common/wire/api.ts";
import { durationToText } from "../../render/duration.ts";
import { incarnationText } from "../../render/owner.ts";

export interface RangeFacts {
  readonly answer: GetRangeAnswer;
  readonly keyspace: KeyspaceRecord;
  /** All that are registered. */
  readonly nodes: readonly NodeRecord[];
  /** The cluster's own account, if it was asked for and has one. */
  readonly placement?: ExplainRangeAnswer | undefined;
}

export interface Explanation {
  readonly sentences: readonly string[];
  readonly next: Next;
}

/** What somebody may want to do now, and how. */
interface Next {
  readonly purpose: string;
  readonly command: string;
}

const CANDIDATES_SHOWN_MAX = 5;

export function explainHolder(facts: RangeFacts): Explanation {
  const { owner } = facts.answer.range.descriptor;
  return owner === undefined ? explainUnowned(facts) : explainOwned(facts, owner);
}

/** undefined: its keyspace is placed by hand. */
function placementSentence({ placement }: RangeFacts): string | undefined {
  if (placement === undefined || placement.reason === "manual") return undefined;
  return `Placement: ${placement.message}.`;
}

function lookAgain(facts: RangeFacts): Next {
  return { purpose: "To check again", command: `cadastre explain range ${rangeIdOf(facts)}` };
}

/**
 * Until when the lease may last if the directory changes its leader and nobody renews it: such a
 * change moves no lease beyond two durations after its last renewal (law 11).
 */
export function leaseRemainingMaxMs({ answer, keyspace }: RangeFacts): number {
  if (answer.range.descriptor.owner === undefined) return 0;
  return answer.leaseRemainingMs + keyspace.leaseDurationMs;
}

function explainOwned(facts: RangeFacts, owner: Owner): Explanation {
  const { range } = facts.answer;
  const { successor, acceptedEpoch } = range;
  const { epoch } = range.descriptor;
  const lastAccepted = acceptedEpoch === 0 ? "" : ` (the last accepted one is ${acceptedEpoch})`;
  const sentences = [
    `${incarnationText(owner)} owns it under epoch ${epoch}, the revision at which it was granted.`,
    acceptedEpoch === epoch
      ? "It has accepted that epoch, and may serve the range while its lease lasts."
      : "It has not accepted that epoch yet, and cannot serve the range until it " +
        `does${lastAccepted}.`,
    ...overlapSentences(facts),
    ...leaseSentences(facts),
    successor === undefined
      ? withoutSuccessor(facts, owner)
      : successorSentence(facts, owner, successor),
  ];
  const placed = placementSentence(facts);
  return {
    sentences: placed === undefined ? sentences : [...sentences, placed],
    next: nextForOwned(facts, owner),
  };
}

function nextForOwned(facts: RangeFacts, { nodeId }: Owner): Next {
  const { descriptor, successor, acceptedEpoch } = facts.answer.range;
  if (successor !== undefined) {
    const command = `cadastre grant --withdraw --range ${descriptor.rangeId}`;
    return { purpose: `To leave it with ${nodeId}`, command };
  }
  if (acceptedEpoch !== descriptor.epoch) {
    return { purpose: `To see whether ${nodeId} is running`, command: "cadastre node list" };
  }
  // Any other node would give it up for lack of its data.
  if (facts.answer.range.mustHoldEpoch > 0) return lookAgain(facts);
  if (facts.keyspace.placement === "auto") {
    return {
      purpose: `To move all ranges off ${nodeId}`,
      command: commandLine("node drain", [nodeId]),
    };
  }
  return { purpose: "To move it now", command: `${grantTo(facts, "NODE")} --hand-over` };
}

/** The directory counts leases by its log, whose time is that of the last entry. */
function leaseSentences(facts: RangeFacts): string[] {
  const { answer, keyspace } = facts;
  const left = durationToText(answer.leaseRemainingMs);
  const most = durationToText(leaseRemainingMaxMs(facts));
  const renewals =
    answer.range.successor === undefined
      ? `each renewal, due every ${durationToText(keyspace.renewIntervalMs)}, resets that to ` +
        `${durationToText(keyspace.leaseDurationMs)}`
      : "renewals no longer extend it";
  return [
    `Its lease had ${left} left at the cluster's last log entry; ${renewals}.`,
    `Without a renewal it expires within ${left}, or within ${most} if the leader changes ` +
      "first, plus any time without a leader.",
  ];
}

function withoutSuccessor(facts: RangeFacts, owner: Owner): string {
  const node = facts.nodes.find(({ nodeId }) => nodeId === owner.nodeId);
  if (node === undefined || node.incarnation <= owner.incarnation) {
    return `No successor is recorded: when the lease ends, ${afterLease(facts, owner)}.`;
  }
  return (
    `No successor is recorded. A newer process of ${owner.nodeId} (incarnation ` +
    `${node.incarnation}) has registered, and gets the range when the lease expires.`
  );
}

/** In-sync copies take over in a manual keyspace too. */
function afterLease(facts: RangeFacts, owner: Owner): string {
  const copyIds = inSyncIds(facts).filter((nodeId) => nodeId !== owner.nodeId);
  const runningIds = copyIds.filter((nodeId) =>
    facts.nodes.some((node) => node.nodeId === nodeId && node.sessionOpen),
  );
  if (runningIds.length > 0) {
    return `the range fails over to an in-sync copy, on ${runningIds.join(" or ")}`;
  }
  if (copyIds.length > 0) {
    const ids = [owner.nodeId, ...copyIds].join(" or ");
    return `the range waits for ${ids}, because no other node with an in-sync copy is running`;
  }
  if (facts.keyspace.placement !== "auto") return "nobody owns the range";
  return facts.answer.range.mustHoldEpoch > 0
    ? "the range waits for the node that has its data"
    : "the cluster places it again";
}

function inSyncIds({ answer }: RangeFacts): string[] {
  const { replicas } = answer.range.descriptor;
  return replicas.filter(({ inSync }) => inSync).map(({ nodeId }) => nodeId);
}

function successorSentence(facts: RangeFacts, owner: Owner, successor: Owner): string {
  const { handOverRevision } = facts.answer.range;
  const name = incarnationText(successor);
  if (!isThere(facts, successor)) {
    return (
      `${name} is recorded as successor, but has no open session: unless it opens one before ` +
      "the lease ends, the range becomes unowned."
    );
  }
  if (handOverRevision === 0) {
    return (
      `${name} is recorded as successor: it gets the range when the lease ends, or as soon as ` +
      `${owner.nodeId} releases it.`
    );
  }
  return (
    `At revision ${handOverRevision} ${owner.nodeId} was asked to hand the range over to ` +
    `${name}, which gets it when ${owner.nodeId} has drained it, or when the lease ends.`
  );
}

/** A node has one session at a time; that of an older process than the registered one counts. */
function isThere({ nodes }: RangeFacts, { nodeId, incarnation }: Owner): boolean {
  const node = nodes.find((one) => one.nodeId === nodeId);
  if (node === undefined) return false;
  if (node.incarnation === incarnation) return node.sessionOpen;
  return !node.sessionOpen && node.sessionRemainingMs > 0;
}

function explainUnowned(facts: RangeFacts): Explanation {
  const { descriptor, intendedNodeId, untrustedNodeId } = facts.answer.range;
  const { epoch, descriptorRevision } = descriptor;
  const since =
    epoch === 0
      ? "Nobody owns it: it was never granted."
      : `Nobody has owned it since revision ${descriptorRevision}; its last epoch was ${epoch}, ` +
        `and the next is larger.`;
  const placed = placementSentence(facts);
  if (placed !== undefined) {
    return { sentences: [since, ...overlapSentences(facts), placed], next: lookAgain(facts) };
  }
  const copyIds = inSyncIds(facts).filter((nodeId) => nodeId !== untrustedNodeId);
  if (copyIds.length > 0 && descriptor.replicas.length > 1) {
    const goes = `It goes to a running node with an in-sync copy: ${copyIds.join(" or ")}.`;
    return { sentences: [since, ...overlapSentences(facts), goes], next: lookAgain(facts) };
  }
  const awaited =
    untrustedNodeId !== undefined
      ? awaitData(facts, untrustedNodeId)
      : intendedNodeId === undefined
        ? awaitGrant(facts)
        : awaitNode(facts, intendedNodeId);
  const sentences = [since, ...overlapSentences(facts), ...awaited.sentences];
  return { sentences, next: awaited.next };
}

/** After an immediate grant (law 12). */
function overlapSentences({ answer }: RangeFacts): string[] {
  const { overlapMs } = answer.range;
  if (overlapMs === 0) return [];
  const most = durationToText(overlapMs);
  return [
    "It was taken from its owner by `grant --now`. An earlier owner that has not noticed may " +
      `serve it under an older epoch for up to ${most} more. Until then, only a store that ` +
      "rejects older epochs keeps that owner's writes out.",
  ];
}

/** Whoever was granted it last has given it up. */
function awaitData(facts: RangeFacts, nodeId: string): Explanation {
  const { mustHoldEpoch } = facts.answer.range;
  const holderId = facts.placement?.holderNodeId ?? nodeId;
  if (holderId !== nodeId) {
    const { next, sentences } = awaitGrant(facts);
    return { sentences: [`${nodeId} was granted it and gave it up.`, ...sentences], next };
  }
  const sentences = [
    `${nodeId} was granted it and gave it up, because it has no record of epoch ` +
      `${mustHoldEpoch}, the last one under which the range was served: its data is missing or ` +
      "out of date.",
    `First check that ${nodeId} runs on its own data directory, and that its volume is mounted.`,
    `It waits for a grant to a storage node that has the data. ${nodeId} gets it again only ` +
      "if you re-onboard that node, which accepts the loss of the missing data.",
  ];
  const command = commandLine("node re-onboard", [nodeId], { range: rangeIdOf(facts), yes: true });
  return {
    sentences,
    next: { purpose: `If the data is gone for good, to re-onboard ${nodeId}`, command },
  };
}

/** Nobody is named for it. */
function awaitGrant(facts: RangeFacts): Explanation {
  const { mustHoldEpoch } = facts.answer.range;
  if (mustHoldEpoch > 0) {
    const holderId = facts.placement?.holderNodeId;
    const who = holderId ?? `the node that served it under epoch ${mustHoldEpoch}`;
    return {
      sentences: [
        `It waits for a grant to ${who}, which has its data. Any other node would give it up.`,
      ],
      next: {
        purpose: "To grant it once that node is running",
        command: grantTo(facts, holderId ?? "NODE"),
      },
    };
  }
  const candidates = facts.nodes
    .filter(({ sessionOpen }) => sessionOpen)
    .toSorted((a, b) => a.rangesOwned - b.rangesOwned);
  const [first] = candidates;
  if (first === undefined) {
    const options = { keyspace: facts.keyspace.name, "data-dir": "DIR" };
    return {
      sentences: ["It waits for a grant, and no storage node has an open session."],
      next: { purpose: "To start one", command: commandLine("node run", ["NODE"], options) },
    };
  }
  const shown = candidates.slice(0, CANDIDATES_SHOWN_MAX).map(({ nodeId }) => nodeId);
  const more = candidates.length - shown.length;
  const names = more > 0 ? `${shown.join(", ")} and ${more} more` : shown.join(", ");
  return {
    sentences: [`It waits for a grant and has no pending assignment. It could go to ${names}.`],
    next: { purpose: "To grant it", command: grantTo(facts, first.nodeId) },
  };
}

function awaitNode(facts: RangeFacts, nodeId: string): Explanation {
  const node = facts.nodes.find((one) => one.nodeId === nodeId);
  const look = lookAgain(facts);
  if (node?.sessionOpen === true) {
    return {
      sentences: [
        `It has a pending assignment to ${nodeId}, which has just opened its session and ` +
          "gets it now.",
      ],
      next: look,
    };
  }
  if (node !== undefined && node.sessionRemainingMs > 0) {
    const within = durationToText(node.sessionRemainingMs);
    return {
      sentences: [
        `It has a pending assignment to ${nodeId}. That node's new process gets it when the ` +
          `previous process's session ends, within ${within} unless that session is renewed.`,
      ],
      next: look,
    };
  }
  const why = node === undefined ? "has never registered" : "has no open session";
  return {
    sentences: [
      `It has a pending assignment to ${nodeId}, which ${why}; the node gets the range when ` +
        "it opens a session.",
    ],
    next:
      facts.answer.range.mustHoldEpoch > 0
        ? look
        : { purpose: "To grant it to another node instead", command: grantTo(facts, "NODE") },
  };
}

function grantTo(facts: RangeFacts, nodeId: string): string {
  const { name } = facts.keyspace;
  return commandLine("grant", [], { keyspace: name, range: rangeIdOf(facts), to: nodeId });
}

function rangeIdOf(facts: RangeFacts): string {
  return facts.answer.range.descriptor.rangeId;
}
