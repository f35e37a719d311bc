/**
 * The life cycle of storage nodes after their registration: draining, how far a drain is, and
 * removal. The draining itself is the planner's work.
 */

import { failed, ok, type Result } from "../../../base/result.ts";
import { noEligibleNodeText } from "../../../balancer/explain.ts";
import { obstacleOf } from "../../../balancer/rules.ts";
import type { ClusterView, KeyspaceView } from "../../../balancer/types.ts";
import { clusterView } from "../../../balancer/view.ts";
import type { RootRequest } from "../../../machine/root/commands.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { refusal } from "../../../wire/refusal.ts";
import { type ClusterGroups, headerOf, readAllGroups } from "../common/cluster-groups.ts";
import { refuseByRoot, refuseSubmit } from "../common/refusals.ts";
import { ask } from "../common/group-calls.ts";
import type { ViewSources } from "../ranges/placement.ts";
import { requireVersion } from "../common/versions.ts";

type Changed = Promise<Result<{ readonly header: api.Header }, api.Refusal>>;

export async function drainNode(
  groups: ClusterGroups,
  sources: ViewSources,
  { incarnation, nodeId, requestId, undrain }: api.DrainNodeRequest,
  context: CallContext,
): Changed {
  const tooOld = await requireVersion(groups, "draining a node", context);
  if (tooOld !== undefined) return failed(tooOld);
  const isDraining = undrain !== true;
  // A process that shuts down goes whether or not another node can take its ranges.
  if (isDraining && incarnation === undefined) {
    const unread = await readAllGroups(groups, context);
    if (unread !== undefined) return failed(unread);
    const isRepeat = nodeProfile(groups.rootState, nodeId).isDrained;
    const stranded = isRepeat ? undefined : refuseLastNode(sources, nodeId);
    if (stranded !== undefined) return failed(stranded);
  }
  const command = { kind: "drainNode", nodeId, incarnation, isDraining } as const;
  return await changeRoot(groups, { requestId, command }, context);
}

function refuseLastNode(sources: ViewSources, nodeId: string): api.Refusal | undefined {
  for (const source of sources.values()) {
    const cluster = clusterView(source());
    const last = cluster.keyspaces.find(
      (one) => !one.hasLocalData && one.counts.get(nodeId) && !hasOtherNode(cluster, one, nodeId),
    );
    if (last === undefined) continue;
    const message =
      `draining ${nodeId} would leave keyspace ${last.name} without a node: apart from it, ` +
      `${noEligibleNodeText(cluster, last, nodeId)}, then drain again`;
    return refusal("NO_SUCCESSOR", message, { metadata: { node_id: nodeId, keyspace: last.name } });
  }
  return undefined;
}

/** A silent node counts: it may only have missed a renewal, and its session ends if it is dead. */
function hasOtherNode({ nodes }: ClusterView, keyspace: KeyspaceView, nodeId: string): boolean {
  return [...nodes.values()].some(
    (node) => node.nodeId !== nodeId && (obstacleOf(node, keyspace) ?? "silent") === "silent",
  );
}

export async function describeNode(
  groups: ClusterGroups,
  sources: ViewSources,
  { nodeId }: api.DescribeNodeRequest,
  context: CallContext,
): Promise<Result<api.DescribeNodeAnswer, api.Refusal>> {
  const unread = await readAllGroups(groups, context);
  if (unread !== undefined) return failed(unread);
  const node = groups.rootState.nodes.get(nodeId);
  if (node === undefined) return failed(noSuchNode(groups, nodeId));
  const counts = { rangesMovable: 0, rangesWithoutTarget: 0, rangesLocal: 0, rangesManual: 0 };
  for (const read of sources.values()) {
    const source = read();
    const cluster = clusterView(source);
    for (const [name, count] of countByKeyspace(source.shard, nodeId)) {
      const keyspace = cluster.keyspaces.find((one) => one.name === name);
      if (keyspace === undefined) counts.rangesManual += count;
      else if (keyspace.hasLocalData) counts.rangesLocal += count;
      else if (hasOtherNode(cluster, keyspace, nodeId)) counts.rangesMovable += count;
      else counts.rangesWithoutTarget += count;
    }
  }
  const { isDrained, isLeaving } = nodeProfile(groups.rootState, nodeId);
  const header = headerOf(groups, groups.root.group);
  return ok({ header, incarnation: node.incarnation, draining: isDrained || isLeaving, ...counts });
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
export async function removeNode(
  groups: ClusterGroups,
  request: api.RemoveNodeRequest,
  context: CallContext,
): Changed {
  const { nodeId } = request;
  const unfit =
    (await requireVersion(groups, "removing a node", context)) ??
    (await readAllGroups(groups, context));
  if (unfit !== undefined) return failed(unfit);
  const node = groups.rootState.nodes.get(nodeId);
  if (node === undefined) {
    const header = headerOf(groups, groups.root.group);
    return request.incarnation === undefined ? failed(noSuchNode(groups, nodeId)) : ok({ header });
  }
  const { dataUuid, incarnation } = node;
  if ((request.incarnation ?? incarnation) !== incarnation) {
    const restarted = { kind: "refused", reason: "nodeRestarted", subject: nodeId } as const;
    return failed(refuseByRoot(restarted, groups.rootState.revision));
  }
  const acceptsDataLoss = request.acceptDataLoss === true;
  const command = { kind: "fenceNode", nodeId, incarnation, dataUuid, acceptsDataLoss } as const;
  for (const group of groups.shards.keys()) {
    const fenced = await ask(groups, group, "done", { command }, context);
    if (!fenced.ok) return fenced;
  }
  const removal = { kind: "removeNode", nodeId, incarnation } as const;
  return await changeRoot(groups, { requestId: undefined, command: removal }, context);
}

async function changeRoot(
  groups: ClusterGroups,
  request: RootRequest,
  context: CallContext,
): Changed {
  const outcome = await groups.root.submit(request, context.timeoutMs);
  if (outcome.kind === "failed") return failed(refuseSubmit(groups.root, outcome));
  const { result, revision } = outcome.answer;
  if (result.kind === "refused") return failed(refuseByRoot(result, revision));
  return ok({ header: headerOf(groups, groups.root.group, revision) });
}

function noSuchNode({ rootState }: ClusterGroups, nodeId: string): api.Refusal {
  const missing = { kind: "refused", reason: "nodeNotFound", subject: nodeId } as const;
  return refuseByRoot(missing, rootState.revision);
}
