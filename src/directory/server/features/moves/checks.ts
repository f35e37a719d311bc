/**
 * Two checks that change nothing: whether nodes can be stopped, and whether the map and the nodes'
 * data agree. A node's holdings are compared on the server that receives them, and only the
 * differences go into the log.
 */

import { stopObstacles } from "../../../balancer/explain/can-stop.ts";
import { compareHoldings } from "../../../balancer/explain/holdings.ts";
import { compareBytes } from "../../../../common/base/bytes.ts";
import { compareStrings } from "../../../../common/base/collections/ordered-map.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { spansOverlap } from "../../../../common/base/span.ts";
import { hasCopiesProtocol, usesOwnTool } from "../../../machine/shard/moves/in-sync.ts";
import type { DataFindings, Finding } from "../../../machine/shard/moves/records.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { ITEMS_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { ask } from "../../calls/group-calls.ts";
import type { Answered } from "../../peers/methods.ts";
import { type Shortage, STOP_WARNINGS } from "../../../health/findings/headroom/shortages.ts";
import { noSuchNode } from "../nodes/lifecycle.ts";
import type { Handler, Serving } from "../serving.ts";
import { readShard } from "./reading.ts";
import { type Epoch, FIRST_SHARD } from "../../../../common/base/brands.ts";
import { preferLeader, shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";
import { list, struct, text, uint } from "../../../../common/base/codec.ts";
import { within } from "../../peers/countdown.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import { hasOtherCopyInSync } from "../../../machine/shard/moves/copies.ts";

/** Further findings are only counted. */
const FINDINGS_PER_NODE = 20;

const FINDINGS_PER_ANSWER = 200;

export const STOP_OBSTACLES: ShardQuery<readonly string[], readonly api.StopObstacle[]> =
  shardQuery(
    "StopObstacles",
    list(text),
    list(
      struct<api.StopObstacle>({
        nodeId: text,
        keyspace: text,
        reason: text,
        rangeCount: uint,
        firstRangeId: text,
        message: text,
      }),
    ),
    (source, nodeIds) => stopObstacles(source, nodeIds).slice(0, ITEMS_MAX),
  );

export const canStop: Handler<"canStop"> = async (groups, request, context) => {
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  const nodeIds = [...new Set(request.nodeIds)];
  const subject = nodeIds.find((nodeId) => !groups.rootState.nodes.has(nodeId));
  if (subject !== undefined) return failed(noSuchNode(groups, subject));
  const [parts, warnings] = await Promise.all([
    queryShards(groups, preferLeader(STOP_OBSTACLES), nodeIds, context),
    stopWarnings(groups, nodeIds, context),
  ]);
  if (!parts.ok) return parts;
  const known = parts.value.flat();
  const all = known.length > 0 ? ok(known) : await obstaclesBySickness(groups, nodeIds, context);
  if (!all.ok) return all;
  return ok({
    header: headerOf(groups, groups.root.group),
    obstacles: all.value.slice(0, ITEMS_MAX),
    warnings: warnings.length === 0 ? undefined : warnings,
  });
};

/** Every shard judges all pools, so their warnings repeat. They must not make the call fail. */
async function stopWarnings(
  groups: Serving,
  nodeIds: readonly string[],
  context: CallContext,
): Promise<Shortage[]> {
  const half = within(context, context.timeoutMs / 2);
  const parts = await queryShards(groups, preferLeader(STOP_WARNINGS), nodeIds, half);
  const all = parts.ok ? parts.value.flat() : [];
  const byPool = new Map(all.map((one) => [`${one.reason} ${one.keyspace}`, one]));
  return [...byPool.values()].slice(0, ITEMS_MAX);
}

/** The keyspaces that would be left to unready or unreachable nodes, as the verdict lists them. */
async function obstaclesBySickness(
  groups: Serving,
  nodeIds: readonly string[],
  context: CallContext,
): Answered<api.CanStopAnswer["obstacles"]> {
  const verdict = await groups.services().directory.getVerdict({}, context);
  if (!verdict.ok) return verdict;
  const { problems } = verdict.value;
  if (problems.some(({ kind }) => ["noQuorum", "noLeader", "shardSilent"].includes(kind)))
    return failed(refusal("TRANSIENT", "a shard did not say which nodes are ready; try again"));
  const unreachable = problems.filter(({ kind }) => kind === "nodeUnreachable");
  const unready = problems.filter(({ kind }) => kind === "nodeUnready");
  const named = new Set(unready.flatMap(({ keyspaces }) => keyspaces));
  const found: api.CanStopAnswer["obstacles"][number][] = [];
  // The last round covers all the keyspaces that have no unready node.
  for (const keyspace of [...named, undefined]) {
    const sick = unready.filter((one) => one.keyspaces.some((name) => name === keyspace));
    const sickIds = [...sick, ...unreachable].map((one) => one.subject);
    if (sickIds.length === 0) continue;
    const stopped = [...new Set([...nodeIds, ...sickIds])];
    const parts = await queryShards(groups, STOP_OBSTACLES, stopped, context);
    if (!parts.ok) return parts;
    for (const one of parts.value.flat()) {
      const isLast = one.reason === "noEligibleNode" || one.reason === "onlyCopy";
      const isCovered = keyspace === (named.has(one.keyspace) ? one.keyspace : undefined);
      if (!isLast || !isCovered || sickIds.includes(one.nodeId)) continue;
      const message =
        `only unready or unreachable nodes could take ${one.keyspace} over from ${one.nodeId}; ` +
        "fix what `cadastre status` shows first";
      found.push({ ...one, message });
    }
  }
  return ok(found);
}

export const startCheck: Handler<"startCheck"> = async (groups, request, context) => {
  const command = { kind: "startCheck", checksData: request.data === true || undefined } as const;
  const answered = await ask(groups, request.group, "done", { command }, context);
  return answered.ok ? await getCheck(groups, request, context) : answered;
};

export const getCheck: Handler<"getCheck"> = async (groups, { group }, context) => {
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const { root, shard } = read.value;
  let room = FINDINGS_PER_ANSWER;
  const ofData = shard.moves.dataChecks.toValues().flatMap(({ found }) => found);
  const nodes = [...root.nodes.keys()].map((nodeId) => {
    const parts = [
      ...ofData.filter((one) => one.nodeId === nodeId),
      shard.moves.checks.get(nodeId),
    ];
    const shown = parts
      .flatMap((part) => part?.findings ?? [])
      .slice(0, Math.min(room, FINDINGS_PER_NODE));
    room -= shown.length;
    const findings = shown.map(({ endKey, startKey, ...finding }) => {
      return { ...finding, nodeId, span: { startKey, endKey } };
    });
    const findingCount = parts.reduce((sum, part) => sum + (part?.findingCount ?? 0), 0);
    return { nodeId, state: stateOf(shard, nodeId), findings, findingCount };
  });
  return ok({ header: headerOf(groups, group), nodes });
};

function stateOf(shard: ShardState, nodeId: string): string {
  const { moves, sessions } = shard;
  if (usesOwnTool(shard, nodeId)) return "unsupported";
  const check = moves.checks.get(nodeId);
  if (check?.findingCount !== undefined) return "reported";
  if (check !== undefined && sessions.has(nodeId)) return "awaited";
  return moves.movers.has(nodeId) && !sessions.has(nodeId) ? "unreachable" : "unsupported";
}

export const reportHoldings: Handler<"reportHoldings"> = async (groups, request, context) => {
  const { checkId, group, holdings, owner } = request;
  if (overlap(holdings)) {
    const message = "two holdings overlap; report each key once";
    return failed(refusal("INVALID", message, { field: "holdings" }));
  }
  const read = await readShard(groups, group, context);
  if (!read.ok) return read;
  const { root, shard } = read.value;
  // A node reports everything to every shard. The first shard answers for unknown keyspaces.
  const names = new Set(shard.keyspaces.toValues().map(({ terms }) => terms.name));
  const own = holdings.filter(
    ({ keyspace }) =>
      names.has(keyspace) || (group === FIRST_SHARD && !root.keyspaceIds.has(keyspace)),
  );
  const findings: Finding[] = [];
  let findingCount = 0;
  for (const finding of compareHoldings(shard, owner.nodeId, own)) {
    // The node may have looked before the range changed.
    const record = shard.rangesById.get(finding.rangeId ?? "")?.record;
    if (record !== undefined && record.descriptorRevision > checkId) continue;
    if (findingCount++ < FINDINGS_PER_NODE) findings.push(finding);
  }
  const check = { checkId, findingCount, findings };
  const found = dataFindings(read.value, request);
  const command = { kind: "recordFindings", ...owner, check, found } as const;
  const answered = await ask(groups, group, "done", { command }, context);
  return answered.ok ? ok({ header: answered.value.header }) : answered;
};

function overlap(holdings: readonly api.Holding[]): boolean {
  const sorted = holdings.toSorted(
    (a, b) =>
      compareStrings(a.keyspace, b.keyspace) || compareBytes(a.span.startKey, b.span.startKey),
  );
  return sorted.some(({ keyspace, span }, at) => {
    const next = sorted[at + 1];
    return next?.keyspace === keyspace && spansOverlap(span, next.span);
  });
}

// What a node's answer to a check says about the data of copies, its own and those that it feeds.

/** By the node that they name. undefined: there is nothing to record. */
function dataFindings(
  source: ViewSource,
  { findings = [], owner }: api.ReportHoldingsRequest,
): readonly DataFindings[] | undefined {
  const { shard } = source;
  const all = [
    ...findings.filter((one) => isOfShard(source, one)),
    ...uncompared(shard, owner.nodeId),
  ];
  const byNode = new Map<string, { nodeId: string; findingCount: number; findings: Finding[] }>();
  for (const [at, { epoch, keyspace, kind, nodeId, rangeId, span }] of all.entries()) {
    const found = byNode.get(nodeId) ?? { nodeId, findingCount: 0, findings: [] };
    byNode.set(nodeId, found);
    found.findingCount++;
    if (at >= FINDINGS_PER_NODE) continue;
    const mapEpoch = shard.rangesById.get(rangeId ?? "")?.status.epoch ?? (0 as Epoch);
    found.findings.push({ kind, keyspace, rangeId, ...span, mapEpoch, nodeEpoch: epoch });
  }
  return byNode.size === 0 ? undefined : [...byNode.values()];
}

/** A node may report everything to every shard. The first shard answers for unknown keyspaces. */
function isOfShard({ root, shard }: ViewSource, { keyspace, span }: api.DataFinding): boolean {
  const keyspaceId = root.keyspaceIds.get(keyspace);
  if (keyspaceId === undefined) return shard.group === FIRST_SHARD;
  const held = shard.keyspaces.get(keyspaceId)?.ranges.span;
  return held !== undefined && spansOverlap(held, span);
}

/** The node's copies that nobody compares: they have no owner, or it is the owner and too old. */
function* uncompared(shard: ShardState, nodeId: string): Generator<api.DataFinding> {
  if (shard.moves.dataChecks.get(nodeId)?.checksData !== true) return;
  const isOld = !hasCopiesProtocol(shard, nodeId);
  for (const [keyspaceId, { terms }] of shard.keyspaces.entries()) {
    for (const rangeId of shard.moves.copies.get(keyspaceId)?.get(nodeId) ?? []) {
      const record = shard.rangesById.get(rangeId)?.record;
      if (record === undefined || !hasOtherCopyInSync(record, nodeId)) continue;
      const { endKey, epoch, owner, startKey } = record;
      if (owner !== undefined && !(isOld && owner.nodeId === nodeId)) continue;
      const span = { startKey, endKey };
      yield { kind: "dataUnchecked", nodeId, keyspace: terms.name, span, rangeId, epoch };
    }
  }
}
