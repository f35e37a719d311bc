/**
 * The operator's controls of the balancer, and its dry run.
 */

import {
  findingText,
  planText,
  SPREAD_TEXT,
  stepText,
} from "../../../balancer/explain/balancing.ts";
import { copiesView } from "../../../balancer/view/read-copies.ts";
import { plan } from "../../../balancer/planner.ts";
import { unfitText } from "../../../balancer/explain/sickness.ts";
import { eligibleNodes, isMassLoss } from "../../../balancer/view/rules/eligibility.ts";
import { shownKind, type Step } from "../../../balancer/step.ts";
import type { ClusterView, KeyspaceView, Quiet } from "../../../balancer/view/cluster.ts";
import {
  automaticKeyspaces,
  clusterView,
  type ViewSource,
} from "../../../balancer/view/read-cluster.ts";
import { defined } from "../../../../common/base/assert.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { balancingOf, pausedUntilMs } from "../../../machine/root/balancing.ts";
import { keyspaceOf } from "../../../machine/shard/ranges/ranges.ts";
import type * as api from "../../../../common/wire/api.ts";
import { findKeyspace, findPart } from "../../calls/find-keyspace.ts";
import { readGroups } from "../../calls/read-barrier.ts";
import { refuseNotLeader } from "../cluster/operated-group.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { changeRoot } from "../../calls/group-calls.ts";
import { SLICE_COST } from "../../groups/read-slices.ts";
import type { Handler, Serving } from "../serving.ts";

type DryRun = Pick<api.GetBalancerAnswer, "state" | "message" | "nodes" | "steps" | "findings">;

const NOTHING = { nodes: [], steps: [], findings: [] };
const MASS_LOSS = { state: "waiting", message: "many nodes were just lost", nodes: [], steps: [] };
/** Findings in one answer. */
const FINDINGS_MAX = 100;
/** Unfit nodes that one message names. */
const NAMED_MAX = 5;

export const updateBalancing: Handler<"updateBalancing"> = async (
  groups,
  { requestId, keyspace, balanceBy, adviseOnly, splitBytes },
  context,
) => {
  const place = await findKeyspace(groups, keyspace, context.timeoutMs);
  if (!place.ok) return place;
  const settings = { keyspaceId: place.value.keyspaceId, balanceBy, adviseOnly, splitBytes };
  const command = { kind: "updateBalancing", ...settings } as const;
  return changeRoot(groups, { requestId, command }, context);
};

export const pauseBalancer: Handler<"pauseBalancer"> = (
  groups,
  { requestId, durationMs },
  context,
) => {
  return changeRoot(groups, { requestId, command: { kind: "pauseBalancer", durationMs } }, context);
};

export const getBalancer: Handler<"getBalancer"> = async (groups, request, context) => {
  await groups.readSlices.turn(SLICE_COST);
  const place = await findPart(groups, request, context);
  if (!place.ok) return place;
  const { keyspaceId, shard } = place.value;
  const { group } = shard.access;
  const unread = await readGroups(groups, [group], context);
  if (unread !== undefined) return failed(unread);
  const source = defined(groups.views.get(group), "every shard has a view")();
  const cluster = clusterView(source);
  const view = cluster.keyspaces.find(({ name }) => name === request.keyspace);
  if (view?.isByLoad === true && !shard.access.isLeader) {
    return failed(refuseNotLeader(groups, shard.access));
  }
  const untilMs = pausedUntilMs(source.root);
  return ok({
    header: headerOf(groups, group),
    ...balancingOf(source.root, keyspaceId),
    pausedMs: untilMs === undefined ? 0 : Math.max(1, Math.ceil(untilMs - rootTimeMs(groups))),
    ...dryRun(source, cluster, keyspaceId, view),
  });
};

/** A follower knows only the time of the last entry. */
function rootTimeMs({ root, rootState }: Serving): number {
  return root.replica.core.leaderTimeMs ?? rootState.timeMs;
}

function dryRun(
  source: ViewSource,
  cluster: ClusterView,
  keyspaceId: number,
  view: KeyspaceView | undefined,
): DryRun {
  const keyspace = source.shard.keyspaces.get(keyspaceId);
  if (view === undefined || keyspace === undefined) {
    return { ...NOTHING, state: "manual", message: "only `--placement auto` is balanced" };
  }
  const halted = isMassLoss(cluster) ? MASS_LOSS : undefined;
  const advisor = view.isByLoad === true ? source.advisor : undefined;
  const notes = readinessNotes(source, cluster, keyspaceId, view);
  if (advisor === undefined) {
    const counted = byCount(source, cluster, view);
    if (view.isByLoad !== true && balancingOf(source.root, keyspaceId).balanceBy === "load")
      notes.unshift("its nodes report no load, so it is balanced by count");
    return { ...counted, message: [counted.message, ...notes].join("; "), ...halted };
  }
  const planned = advisor.plan(source, cluster, keyspace, view);
  const { findings, nodes, progress, steps } = planned;
  const spread = progress.quiet ? byCount(source, cluster, view, progress.quiet).steps : [];
  const state = spread.length > 0 ? "balancing" : planned.state;
  return {
    state,
    message: [spread.length > 0 ? SPREAD_TEXT : planText(planned), ...notes].join("; "),
    nodes: nodes.map(({ after, before, nodeId }) => {
      return { nodeId, beforePercent: percent(before), afterPercent: percent(after) };
    }),
    steps: [...steps.map(shownStep), ...spread],
    findings: findings.slice(0, FINDINGS_MAX).map((finding) => ({
      kind: finding.kind,
      rangeId: finding.rangeId,
      message: findingText(finding),
    })),
    ...halted,
  };
}

/** The hand-overs and the nodes that the keyspace's balance is waiting for. */
function readinessNotes(
  { nowMs, readiness }: ViewSource,
  cluster: ClusterView,
  keyspaceId: number,
  view: KeyspaceView,
): string[] {
  const counts = readiness?.asks.countsOf(keyspaceId, nowMs);
  const { preparing = 0, putOff = 0, standing = 0 } = counts ?? {};
  const unfit = eligibleNodes(cluster, view).flatMap((node) => unfitText(view, node) ?? []);
  return [
    ...(preparing > 0 ? [`ranges that their next owners are preparing: ${preparing}`] : []),
    ...(standing > 0 ? [`hand-overs that wait for their owners: ${standing}`] : []),
    ...(putOff > 0 ? [`hand-overs that their owners have put off: ${putOff}`] : []),
    ...unfit.slice(0, NAMED_MAX),
  ];
}

/** Plans as if nothing held the balancer back. */
function byCount(
  source: ViewSource,
  cluster: ClusterView,
  view: KeyspaceView,
  quiet?: Quiet,
): DryRun {
  const free = { ...source, ignoresHolds: true };
  const copies = view.hasLocalData ? copiesView(free) : undefined;
  // Keyspaces without local data are balanced first, and would use up the budget of this round.
  const shown = automaticKeyspaces(source.root, source.shard).filter(
    ({ terms }) => !view.hasLocalData || terms.dataKind === "local",
  );
  const whole = clusterView(free, shown);
  // While the balancer is held, no round finds out that a keyspace is quiet.
  for (const one of [...whole.keyspaces, ...(copies?.cluster.keyspaces ?? [])])
    if (one.name === view.name) Object.assign(one, { quiet });
  const planned = plan(whole, { source: free, copies }).steps;
  const own = planned.filter(({ rangeId }) => {
    const slot = source.shard.rangesById.get(rangeId);
    return slot !== undefined && keyspaceOf(source.shard, slot).terms.name === view.name;
  });
  const steps = ["handOver", "move"]
    .flatMap((kind) => own.filter((step) => step.kind === kind))
    .map(shownStep);
  const counts = `${view.counts.size} of ${cluster.nodes.size} nodes own its ranges`;
  return steps.length > 0
    ? { ...NOTHING, steps, state: "balancing", message: `${counts}, and moves are planned` }
    : { ...NOTHING, state: "resting", message: `${counts}, and no move is planned now` };
}

function shownStep(step: Step): DryRun["steps"][number] {
  return { kind: shownKind(step), rangeId: step.rangeId, message: stepText(step) };
}

function percent(level: number): number {
  return Math.max(0, Math.round(100 * level));
}
