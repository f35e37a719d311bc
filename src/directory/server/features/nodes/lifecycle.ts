/**
 * The life cycle of storage nodes after their registration: draining, how far a drain is, and
 * removal. The draining itself is the planner's work.
 */

import type { Incarnation } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { noEligibleNodeText } from "../../../balancer/explain/range.ts";
import { hasOtherNode } from "../../../balancer/view/rules/eligibility.ts";
import { clusterView, type ViewSource } from "../../../balancer/view/read-cluster.ts";
import { forgottenNodesOf } from "../../../machine/root/registry/forgotten-nodes.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { changeRoot } from "../../calls/group-calls.ts";
import { type Phrases, refuseByRoot } from "../../calls/refusals.ts";
import type { Handler, Serving } from "../serving.ts";
import { RESTORE_WAITS } from "../backups/waits.ts";
import { describeCopiesBehind } from "./copies-behind.ts";
import { countUnflushed } from "./failed-flushes.ts";
import { drainCounts } from "../../../balancer/explain/local-data.ts";
import { copiesView } from "../../../balancer/view/read-copies.ts";
import { rangesStayedFor } from "../../../balancer/view/rules/stop-turns.ts";
import { queryShards, surveyShards, tellEveryShard } from "../../calls/every-shard.ts";
import { preferLeader, shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import { optional, struct, text, uint } from "../../../../common/base/codec.ts";
import type { DescribeNodeAnswer, DescribeNodeRequest } from "../../../../common/wire/api.ts";
import type { Answered } from "../../peers/methods.ts";

const NONE: OldCopies = { retired: 0, ordered: 0 };

export const OLD_COPIES: ShardQuery<string, OldCopies> = shardQuery(
  "OldCopies",
  text,
  struct({ retired: uint, ordered: uint }),
  ({ shard }, nodeId) => {
    const { deletions, movers, retired } = shard.moves;
    // Only a node with a mover deletes anything.
    if (!movers.has(nodeId)) return NONE;
    const lists = retired.toValues().filter((list) => list.some((one) => one.nodeId === nodeId));
    return { retired: lists.length, ordered: deletions.get(nodeId)?.length ?? 0 };
  },
);

export const drainNode: Handler<"drainNode"> = async (
  groups,
  { incarnation, nodeId, requestId, undrain },
  context,
) => {
  const isDraining = undrain !== true;
  // A process that shuts down goes whether or not another node can take its ranges.
  if (isDraining && incarnation === undefined) {
    const unread = await readBarrier(groups.root, context);
    if (unread !== undefined) return failed(unread);
    const isRepeat = nodeProfile(groups.rootState, nodeId).isDrained;
    const stranded = isRepeat ? undefined : await refuseLastNode(groups, nodeId, context);
    if (stranded !== undefined) return failed(stranded);
  }
  const command = { kind: "drainNode", nodeId, incarnation, isDraining } as const;
  return await changeRoot(groups, { requestId, command }, context);
};

/** A keyspace for which the node is the last eligible one, and why the others are not. */
const LAST_NODE = shardQuery(
  "LastNode",
  text,
  optional(struct({ keyspace: text, why: text })),
  (source, nodeId) => {
    const cluster = clusterView(source);
    const last = cluster.keyspaces.find(
      (one) => !one.hasLocalData && one.counts.get(nodeId) && !hasOtherNode(cluster, one, nodeId),
    );
    return last && { keyspace: last.name, why: noEligibleNodeText(cluster, last, nodeId) };
  },
);

async function refuseLastNode(
  groups: Serving,
  nodeId: string,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const asked = { query: LAST_NODE, question: nodeId, allowPartial: true };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok) return survey.error;
  const { keyspace, why } = survey.value.parts.find((part) => part !== undefined) ?? {};
  if (keyspace === undefined) return undefined;
  const message =
    `draining ${nodeId} would leave keyspace ${keyspace} without a node: apart from it, ` +
    `${why}, then drain again`;
  return refusal("NO_SUCCESSOR", message, { metadata: { node_id: nodeId, keyspace } });
}

type DrainCounts = Record<`ranges${"Movable" | "WithoutTarget" | "Local" | "Manual"}`, number>;

const NO_RANGES = { rangesMovable: 0, rangesWithoutTarget: 0, rangesLocal: 0, rangesManual: 0 };

const DRAIN_COUNTS = shardQuery(
  "DrainCounts",
  text,
  struct({ rangesMovable: uint, rangesWithoutTarget: uint, rangesLocal: uint, rangesManual: uint }),
  (source, nodeId) => {
    const counts = { ...NO_RANGES };
    const cluster = clusterView(source);
    const hasMover = cluster.nodes.get(nodeId)?.hasMover === true;
    if (hasMover) countCopies(source, nodeId, counts);
    for (const [name, count] of countByKeyspace(source.shard, nodeId)) {
      const keyspace = cluster.keyspaces.find((one) => one.name === name);
      if (keyspace === undefined) counts.rangesManual += count;
      else if (keyspace.hasLocalData) counts.rangesLocal += hasMover ? 0 : count;
      else if (hasOtherNode(cluster, keyspace, nodeId)) counts.rangesMovable += count;
      else counts.rangesWithoutTarget += count;
    }
    return counts;
  },
);

export const describeNode: Handler<"describeNode"> = async (groups, request, context) => {
  const { allowPartial, nodeId } = request;
  const asked = { query: preferLeader(DRAIN_COUNTS), question: nodeId, allowPartial };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok) return survey;
  const { parts, unavailableGroups } = survey.value;
  // A copy that leaves the first count enters this one, so this one must come second. A partial
  // answer has used its time already.
  const countsOld = request.countOldCopies === true && unavailableGroups === undefined;
  const old = countsOld
    ? await countOldCopies(groups, request, context)
    : ok({ unavailableGroups });
  if (!old.ok) return old;
  const countsLost = request.countUnflushed === true && unavailableGroups === undefined;
  const lost = countsLost ? await countUnflushed(groups, nodeId, context) : {};
  const behind = await describeCopiesBehind(groups, request, context);
  if (!behind.ok) return behind;
  const node = groups.rootState.nodes.get(nodeId);
  if (node === undefined) return failed(noSuchNode(groups, nodeId));
  const counts = { ...NO_RANGES };
  for (const part of parts) {
    for (const name of Object.keys(counts) as (keyof DrainCounts)[]) counts[name] += part[name];
  }
  const { isDrained, isLeaving } = nodeProfile(groups.rootState, nodeId);
  const header = headerOf(groups, groups.root.group);
  const draining = isDrained || isLeaving;
  const asWanted = { ...old.value, ...lost, ...behind.value };
  return ok({ header, incarnation: node.incarnation, draining, ...counts, ...asWanted });
};

/** Adds the node's copies, and the moves that it takes part in until they have been accepted. */
function countCopies(
  source: ViewSource,
  nodeId: string,
  counts: Record<"rangesMovable" | "rangesWithoutTarget" | "rangesLocal", number>,
): void {
  const copies = copiesView(source);
  const node = copies.cluster.nodes.get(nodeId);
  if (node === undefined) return;
  for (const keyspace of copies.keyspaces) {
    const { movable, staying, withoutTarget } = drainCounts(copies, keyspace, node);
    counts.rangesMovable += movable;
    counts.rangesWithoutTarget += withoutTarget;
    counts.rangesMovable += [...rangesStayedFor(copies, keyspace, node)].length;
    counts.rangesLocal += staying;
  }
  counts.rangesMovable += copies.active.filter(({ senderId, step, toNodeId }) => {
    const isAccepting = step === "cutover" && copies.cluster.nodes.get(toNodeId)?.health === "up";
    return senderId === nodeId && (step === "handOver" || isAccepting);
  }).length;
}

/** The ranges that a node owns or is the successor of, by the name of their keyspace. */
function countByKeyspace(state: ShardState, nodeId: string): Map<string, number> {
  const counts = new Map<string, number>();
  const add = (keyspaceId: number, count: number): void => {
    const name = state.keyspaces.get(keyspaceId)?.terms.name;
    if (name !== undefined) counts.set(name, (counts.get(name) ?? 0) + count);
  };
  for (const [id, held] of state.sessions.get(nodeId)?.held.entries() ?? []) add(id, held.size);
  for (const { record } of state.succeeding.get(nodeId) ?? []) add(record.keyspaceId, 1);
  return counts;
}

/**
 * Every shard fences the node before the root frees its id. If the call ends in between, the node
 * is still registered and can register again, and a repeat finishes the removal.
 */
export const removeNode: Handler<"removeNode"> = async (groups, request, context) => {
  const { nodeId } = request;
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  if (!groups.rootState.nodes.has(nodeId))
    return await removeUnregistered(groups, request, context);
  // No shard gives the node's data up while another one is known not to answer.
  const answering = await queryShards(groups, DRAIN_COUNTS, nodeId, context);
  if (!answering.ok) return answering;
  const node = groups.rootState.nodes.get(nodeId);
  if (node === undefined) return await removeUnregistered(groups, request, context);
  const { dataUuid, incarnation } = node;
  if ((request.incarnation ?? incarnation) !== incarnation) {
    const restarted = { kind: "refused", reason: "nodeRestarted", subject: nodeId } as const;
    return failed(refuseByRoot(groups.errors, restarted, groups.rootState.revision));
  }
  const acceptsDataLoss = request.acceptDataLoss === true;
  const command = { kind: "fenceNode", nodeId, incarnation, dataUuid, acceptsDataLoss } as const;
  const unfenced = await tellEveryShard(groups, command, context);
  if (unfenced !== undefined) return failed(unfenced.error);
  const removal = { kind: "removeNode", nodeId, incarnation } as const;
  return await changeRoot(groups, { requestId: undefined, command: removal }, context);
};

/** The shards have fenced a forgotten node already, so only its id is left to remove. */
const removeUnregistered: Handler<"removeNode"> = async (groups, request, context) => {
  const { nodeId } = request;
  if (forgottenNodesOf(groups.rootState).has(nodeId)) {
    // No process has incarnation 0, so the root refuses this if the node registers first.
    const command = { kind: "removeNode", nodeId, incarnation: 0 as Incarnation } as const;
    return await changeRoot(groups, { requestId: undefined, command }, context);
  }
  const header = headerOf(groups, groups.root.group);
  if (request.incarnation !== undefined) return ok({ header });
  if (groups.rootState.generation === 0) return failed(noSuchNode(groups, nodeId));
  // A restore may wait for a node that has never registered, such as a mistyped one.
  const waits = await queryShards(groups, RESTORE_WAITS, {}, context);
  if (!waits.ok || !waits.value.some(({ awaited }) => awaited.includes(nodeId)))
    return failed(noSuchNode(groups, nodeId));
  const acceptsDataLoss = request.acceptDataLoss === true;
  const node = { nodeId, incarnation: 0 as Incarnation, dataUuid: "" };
  const command = { kind: "fenceNode", ...node, acceptsDataLoss } as const;
  const unfenced = await tellEveryShard(groups, command, context);
  return unfenced === undefined ? ok({ header }) : failed(unfenced.error);
};

export function noSuchNode(groups: Serving, nodeId: string): api.Refusal {
  const missing = { kind: "refused", reason: "nodeNotFound", subject: nodeId } as const;
  return refuseByRoot(groups.errors, missing, groups.rootState.revision);
}

export const SHARD_ERRORS: Phrases<"nodeAlive" | "dataWaits"> = {
  nodeAlive: {
    reason: "LEASE_HELD",
    text: (id) =>
      `storage node ${id} still has a session and may own ranges; drain it, stop it, and remove ` +
      "it when its session has ended",
  },
  dataWaits: {
    reason: "NO_SUCCESSOR",
    text: (id) =>
      `storage node ${id} has the only data of ranges that wait for it; start it again, or give ` +
      "that data up with --accept-data-loss --yes",
  },
};

export const ROOT_ERRORS: Phrases<"nodeNotFound" | "nodeRestarted"> = {
  nodeNotFound: {
    reason: "NOT_FOUND",
    text: (id) =>
      `there is no storage node ${id}; \`cadastre node list\` shows the registered nodes`,
  },
  nodeRestarted: {
    reason: "STALE_INCARNATION",
    text: (id) =>
      `storage node ${id} has registered again in the meantime; check it, and try again`,
  },
};

// Counts the copies that have moved away from a storage node and are still on its disk. A copy is
// first retired, then its deletion is ordered, and it counts until the node has confirmed that.

export interface OldCopies {
  readonly retired: number;
  readonly ordered: number;
}

async function countOldCopies(
  groups: Serving,
  { allowPartial, nodeId }: DescribeNodeRequest,
  context: CallContext,
): Answered<Pick<DescribeNodeAnswer, "oldCopies" | "oldCopiesKept" | "unavailableGroups">> {
  const asked = { query: OLD_COPIES, question: nodeId, allowPartial };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok) return survey;
  const { parts, unavailableGroups } = survey.value;
  const oldCopiesKept = parts.reduce((sum, { retired }) => sum + retired, 0);
  const oldCopies = parts.reduce((sum, { ordered }) => sum + ordered, oldCopiesKept);
  return ok({ oldCopies, oldCopiesKept, unavailableGroups });
}
