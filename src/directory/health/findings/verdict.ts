/**
 * The handler of `GetVerdict`. It asks every server for its status and every shard's leader for its
 * findings. It needs no quorum: whatever does not answer in time is listed as a problem.
 */

import { type GroupId, ROOT_GROUP } from "../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { verdictOf } from "../../../common/base/verdict.ts";
import { NODES_MAX, REGISTRY_BYTES_MAX } from "../../machine/root/nodes.ts";
import { nodeProfile, replicaCount, type RootState } from "../../machine/root/state.ts";
import { type ClusterHealth, clusterHealth, type ServerAnswer } from "../cluster-health.ts";
import { withFeasibleRemedies } from "../feasible-remedies.ts";
import { type Finding, inOrder, problemsOf } from "../problems.ts";
import { worstDelayMs } from "../slowness.ts";
import type * as api from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import { queryShard, type ShardQuery } from "../../server/calls/shard-queries.ts";
import { countdown } from "../../server/peers/countdown.ts";
import { callPeer } from "../../server/peers/failover.ts";
import type { Answered } from "../../server/peers/methods.ts";
import { measuredStatus, PEER_STATUS } from "../../server/features/cluster/status.ts";
import { isServed, headerOf } from "../../server/groups/cluster-groups.ts";
import { SLICE_COST } from "../../server/groups/read-slices.ts";
import { LOW_HEADROOM } from "./headroom/shortages.ts";
import { importFindings, stateKeyspaces } from "../../server/features/keyspaces/key-state.ts";
import { lowMinimumFindings } from "../../server/features/keyspaces/pending-minimum.ts";
import {
  flushFindings,
  KEPT_RANGES,
  type NodeFlush,
} from "../../server/features/nodes/failed-flushes.ts";
import type { Handler, Serving } from "../../server/features/serving.ts";
import { LOW_DISKS } from "./disk-findings.ts";
import { alarmFindings, FAILING_ALARMS, type NodeAlarms } from "./failing-alarms.ts";
import { hasDrainedNode, IDLE_NODES, idleFindings, type IdleNodes } from "./idle-nodes.ts";
import { lowReplicaFindings } from "./low-replicas.ts";
import { nodeCertificateFindings } from "./node-certificates.ts";
import { NODE_STATES, nodeHealths } from "./node-findings.ts";
import { FINDINGS, type ShardFindings } from "./shard-findings.ts";

/** The servers get this long to answer, and then the shards do. */
const STEP_MS = 1_500;
/** The way to a shard's leader and its two reads take longer where disks or links are slow. */
const DELAYS_PER_STEP = 4;
/** With less room than this in the registry, a node with many labels is rejected. */
const REGISTRATION_BYTES = 16 * 1024;
/** The subject of these kinds can be a node too, although they leave its state alone. */
const OTHER_NODE_KINDS = new Set(["diskLow", "certificateExpiring", "nodeIdle", "flushFails"]);

type ShardAnswer = ShardFindings &
  IdleNodes & { readonly kept: readonly NodeFlush[]; readonly alarms: readonly NodeAlarms[] };

export const getVerdict: Handler<"getVerdict"> = async (groups, _request, context) => {
  await groups.readSlices.turn(SLICE_COST);
  const stepMs = STEP_MS + DELAYS_PER_STEP * worstDelayMs(groups.vitals.all());
  const step = { timeoutMs: Math.min(stepMs, context.timeoutMs / 3) };
  const [servers, certificates] = await Promise.all([
    askServers(groups, step),
    nodeCertificateFindings(groups, step),
  ]);
  const health = clusterHealth(servers);
  const shardGroups = groups.rootState.cluster?.shardGroups ?? [];
  const rest = { timeoutMs: Math.min(stepMs, context.timeoutMs / 2) };
  const answers = await Promise.all(shardGroups.map((one) => askShard(groups, health, one, rest)));
  const parts = answers.flatMap((answer) => (answer.ok ? [answer.value] : []));
  const root = groups.rootState;
  const isExpected = ({ kind }: Finding): boolean =>
    kind === "copiesShareMachine" && groups.facts.isDevelopment === true;
  const findings = withTotals(root, parts).filter((finding) => !isExpected(finding));
  const present = parts.flatMap((part) => part.present);
  // While a restore keeps sessions from opening, a node without one need not be down.
  const isShut = findings.some((one) => one.kind === "restoreWaits" && one.subject !== "reports");
  const nodes = nodeHealths(root, { present, isWhole: parts.length === answers.length && !isShut });
  for (const answer of answers) if (!answer.ok) findings.push(...answer.error);
  findings.push(...registryFindings(root), ...lowMinimumFindings(root), ...certificates);
  findings.push(...lowReplicaFindings(root));
  findings.push(...flushFindings(parts.flatMap(({ kept }) => kept)));
  findings.push(...alarmFindings(parts.flatMap(({ alarms }) => alarms)), ...importFindings(root));
  if (parts.length === answers.length) findings.push(...idleFindings(parts));
  for (const { nodeId: subject, state } of nodes) {
    const cause =
      "it has no session, and did not announce that it was leaving, or it hears no answers";
    if (state === "down") findings.push({ kind: "nodeDown", subject, cause });
  }
  // The findings about its links already say why this server cannot ask one that runs.
  const ofServers = health.problems.filter(({ kind }) => kind !== "serverNotDialled");
  const all = withFeasibleRemedies(inOrder([...ofServers, ...problemsOf(findings)]));
  const problems = all.filter((problem) => maySee(context, concerned(root, problem)));
  return ok({
    header: headerOf(groups, ROOT_GROUP),
    verdict: verdictOf(problems),
    problems: problems.slice(0, ITEMS_MAX),
    nodes: nodes.filter(({ nodeId }) => maySee(context, nodeProfile(root, nodeId).keyspaces)),
    groups: health.groups.map(({ aliveReplicas, group, quorum }) => ({
      group,
      aliveReplicas,
      quorum,
    })),
  });
};

function askServers(groups: Serving, step: CallContext): Promise<ServerAnswer[]> {
  const own = measuredStatus(groups);
  const ask = async ({
    grpcAddress,
    reachable,
    serverId,
  }: api.ServerStatus): Promise<ServerAnswer> => {
    const row = { address: grpcAddress, elapsedMs: 0, status: undefined, error: undefined };
    if (serverId === groups.self) return { ...row, status: own };
    if (!reachable) {
      return { ...row, error: "no connection", rejection: groups.facts.quarantineOf?.(serverId) };
    }
    const call = { server: serverId, method: PEER_STATUS, request: {} };
    const answer = await callPeer(groups, call, step);
    if (answer.ok) return { ...row, status: answer.value };
    return { ...row, error: answer.error.message };
  };
  return Promise.all(own.servers.map(ask));
}

/** Fails without a finding if the list already says why the shard serves nobody. */
async function askShard(
  groups: Serving,
  health: ClusterHealth,
  group: GroupId,
  step: CallContext,
): Promise<Result<ShardAnswer, readonly Finding[]>> {
  const subject = String(group);
  const needed = health.groups.filter((one) => one.group === group || one.group === ROOT_GROUP);
  if (!isServed(groups)) return failed([]);
  if (needed.some((one) => one.leaderServerId === undefined || one.aliveReplicas < one.quorum)) {
    return failed([]);
  }
  const server = needed.find((one) => one.group === group)?.leaderServerId;
  if (server === undefined) {
    const holders = groups.holders.candidates(group).join(", ");
    const cause = `none of its servers (${holders}) answers`;
    return failed([
      { kind: "noQuorum", subject, cause },
      { kind: "shardSilent", subject, cause },
    ]);
  }
  const ask = <Part>(query: ShardQuery<object, Part>): Answered<Part> =>
    server === groups.self
      ? queryShard(groups, { group, query, question: {} }, countdown(groups, step))
      : callPeer(groups, { group, server, method: query, request: {} }, step);
  const [part, disks, headroom, idle, flushes, failing] = await Promise.all([
    ask(FINDINGS),
    ask(LOW_DISKS),
    ask(LOW_HEADROOM),
    hasDrainedNode(groups.rootState) ? ask(IDLE_NODES) : ok([]),
    ask(KEPT_RANGES),
    stateKeyspaces(groups.rootState).length > 0 ? ask(FAILING_ALARMS) : ok([]),
  ]);
  if (part.ok) {
    const low = disks.ok ? disks.value.map((one): Finding => ({ kind: "diskLow", ...one })) : [];
    for (const { keyspace, message: cause, reason } of headroom.ok ? headroom.value : [])
      low.push({ kind: "headroomLow", subject: reason, keyspace, cause });
    const idleIds = idle.ok ? idle.value : [];
    const kept = flushes.ok ? flushes.value : [];
    const alarms = failing.ok ? failing.value : [];
    return ok({ ...part.value, findings: [...part.value.findings, ...low], idleIds, kept, alarms });
  }
  const cause = `server ${server} did not answer for it in time`;
  return failed([{ kind: "shardSilent", subject, cause }]);
}

/** Room is made ahead of time, so a registry is only full if no node can be forgotten now. */
function registryFindings({ nodes, registryBytes }: RootState): Finding[] {
  const hasBytes = registryBytes + REGISTRATION_BYTES <= REGISTRY_BYTES_MAX;
  if (hasBytes && nodes.size < NODES_MAX) return [];
  const labels = hasBytes ? "" : " with too many labels";
  const cause = `it has ${nodes.size} nodes${labels}, and none can be forgotten now`;
  return [{ kind: "registryFull", subject: "nodes", cause }];
}

/** A keyspace's total includes its ranges in the shards that have found nothing wrong. */
function withTotals(root: RootState, parts: readonly ShardFindings[]): Finding[] {
  const totals = new Map<string, number>();
  for (const { name, rangeCount } of parts.flatMap(({ keyspaces }) => keyspaces)) {
    totals.set(name, (totals.get(name) ?? 0) + rangeCount);
  }
  return parts
    .flatMap(({ findings }) => findings)
    .map((finding) => {
      const { keyspace = "", kind } = finding;
      const each =
        kind === "copiesMissing" ? replicaCount(root, root.keyspaceIds.get(keyspace) ?? 0) : 1;
      return { ...finding, total: each * (totals.get(keyspace) ?? 0) };
    });
}

/** A problem of a whole node concerns the keyspaces that the node serves. */
function concerned(root: RootState, { keyspaces, kind, subject }: api.Problem): readonly string[] {
  const isOfNode = NODE_STATES.has(kind) || OTHER_NODE_KINDS.has(kind);
  if (!isOfNode || keyspaces.length > 0) return keyspaces;
  return nodeProfile(root, subject).keyspaces;
}

/** A credential may be limited to some keyspaces. An empty list stands for all keyspaces. */
function maySee({ caller }: CallContext, keyspaces: readonly string[]): boolean {
  const names = caller?.identity.keyspaces;
  return !names || keyspaces.length === 0 || keyspaces.some((one) => names.includes(one));
}
