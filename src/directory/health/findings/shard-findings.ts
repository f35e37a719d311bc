/**
 * One shard's part of the list of problems. Its leader is asked, because only the leader receives
 * the reports of nodes and clients.
 */

import { secondsText } from "../../balancer/explain/local-data.ts";
import { clusterView, type ViewSource } from "../../balancer/view/read-cluster.ts";
import { type Codec, list, optional, struct, text, uint } from "../../../common/base/codec.ts";
import { type Finding, inOrder } from "../problems.ts";
import { restoreFindings } from "../restore.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import { generationUsedText } from "../../server/features/backups/phrases.ts";
import { RESTORE_WAITS } from "../../server/features/backups/waits.ts";
import { shardQuery, type ShardQuery } from "../../server/calls/shard-queries.ts";
import { strayFindings } from "../../server/features/lineage/strays.ts";
import { witnessFindings } from "../../server/features/lineage/witnesses.ts";
import { loadsOf } from "../../server/features/load/shard-loads.ts";
import { keyRuleFindings } from "./key-rules.ts";
import { linkFindings } from "./links.ts";
import {
  lateFleetFindings,
  misplacedFindings,
  NODE_STATES,
  nodeFindings,
  type Presence,
  silentFleetFindings,
} from "./node-findings.ts";
import { rangeFindings } from "./range-findings.ts";
import { sharedMachineFindings } from "./shared-machines.ts";
import { named, releaseText, suspicionText } from "../../balancer/explain/crashes.ts";
import { BLAME_TUNING, crashesText } from "../../balancer/observe/blame/suspects.ts";
import type { ClusterView } from "../../balancer/view/cluster.ts";

export interface ShardFindings {
  readonly findings: readonly Finding[];
  readonly present: readonly Presence[];
  readonly keyspaces: readonly { readonly name: string; readonly rangeCount: number }[];
}

const codec = struct<ShardFindings>({
  findings: list(
    struct<Omit<Finding, "summary">>({
      kind: text as Codec<Finding["kind"]>,
      subject: text,
      cause: text,
      remedy: optional(text),
      keyspace: optional(text),
      count: optional(uint),
      total: optional(uint),
    }),
  ),
  present: list(
    struct<Presence>({
      nodeId: text,
      trouble: optional(text),
      copies: uint,
      requestsPerSecond: optional(uint),
    }),
  ),
  keyspaces: list(struct({ name: text, rangeCount: uint })),
});

export const FINDINGS: ShardQuery<object, ShardFindings> = shardQuery(
  "Findings",
  struct({}),
  codec,
  (source, _question, shard, groups) => {
    const cluster = clusterView(source);
    const nodes = nodeFindings(source, cluster, shard);
    const { awaited, foreign, waitMs } = RESTORE_WAITS.run(source, {}, shard, groups);
    const conflict = foreign
      ? generationUsedText(`storage node ${foreign.nodeId}`, foreign.epoch)
      : "";
    const loads = loadsOf(groups, shard);
    const round = carryingRounder();
    const silent = nodes.findings.filter(({ kind }) => kind === "nodeSilent");
    const links = linkFindings(source.root, shard, loads, source.nowMs).filter(
      ({ kind, subject }) =>
        kind !== "nodeUnreachable" || !silent.some((one) => one.subject === subject),
    );
    const ofNodes = [...nodes.findings, ...links, ...crashFindings(source, cluster)];
    const found = new Set(ofNodes.map(({ kind, subject }) => `${kind} ${subject}`));
    return {
      findings: inOrder([
        ...restoreFindings({ awaitedNodeIds: awaited, conflict, waitMs }, secondsText),
        ...witnessFindings(source.shard),
        ...strayFindings(shard, source.nowMs),
        ...rangeFindings(source, cluster),
        ...awaitedCopyFindings(source),
        ...sharedMachineFindings(source),
        ...keyRuleFindings(source, shard),
        ...misplacedFindings(source),
        ...silentFleetFindings(source, shard),
        ...lateFleetFindings(source),
        ...ofNodes,
      ]).slice(0, ITEMS_MAX),
      present: nodes.presentIds.map((nodeId) => {
        const load = loads.ofNode(nodeId);
        let copies = 0;
        for (const byNode of source.shard.moves.copies.values())
          copies += byNode.get(nodeId)?.size ?? 0;
        const trouble = [...NODE_STATES.keys()].find((kind) => found.has(`${kind} ${nodeId}`));
        return {
          nodeId,
          trouble,
          copies,
          requestsPerSecond: load && round(load.requestsPerSecond),
        };
      }),
      keyspaces: source.shard.keyspaces
        .toValues()
        .map(({ ranges, terms }) => ({ name: terms.name, rangeCount: ranges.size })),
    };
  },
);

/**
 * Rounds each rate up or down so that the results add up to the rounded total. If each were rounded
 * alone, 300 nodes that share 100 requests a second would add up to none.
 */
export function carryingRounder(): (rate: number) => number {
  let total = 0;
  return (rate) => {
    const before = Math.round(total);
    total += rate;
    return Math.round(total) - before;
  };
}

// Ranges that have an owner, but are not served until a node with another copy answers (law 38).

function* awaitedCopyFindings(source: ViewSource): Generator<Finding> {
  const { nowMs, observations, root, shard } = source;
  for (const session of shard.sessions.values()) {
    for (const awaited of observations.awaitedCopies.of(session, nowMs) ?? []) {
      const { keyspace, nodeId: subject, rangeCount } = awaited;
      const count = Math.min(
        rangeCount,
        session.held.get(root.keyspaceIds.get(keyspace) ?? 0)?.size ?? 0,
      );
      const cause = `their owner ${session.nodeId} cannot tell whether it has the same writes`;
      if (count === 0 || !root.nodes.has(subject)) continue;
      const remedy = shard.sessions.has(subject)
        ? `check that ${session.nodeId} reaches the transfer address of ${subject}`
        : undefined;
      yield { kind: "copyAwaited", subject, keyspace, count, cause, remedy };
    }
  }
}

// The suspects of crashes (law 44): the release, single nodes, or ranges.

function* crashFindings(source: ViewSource, cluster: ClusterView): Generator<Finding> {
  const { cases, releaseVictimIds } = source.observations.blame;
  if (releaseVictimIds.length > 0) {
    yield { kind: "releaseSuspect", subject: "release", cause: releaseText(releaseVictimIds) };
  }
  for (const { blame, nodeId: subject } of cluster.nodes.values()) {
    if (blame?.state === "sick") yield { kind: "nodeCrashing", subject, cause: crashesText(blame) };
  }
  for (const suspects of new Map(cases.suspects.map((one) => [one.caseId, one])).values()) {
    const { crashCount, holders, isParked, rangeIds, unowned } = suspects;
    const [keyspace] = unowned.keys();
    // Two crashes in turn happen by chance.
    if (crashCount < BLAME_TUNING.crashCount || keyspace === undefined) continue;
    const which = `${rangeIds.length === 1 ? "range" : "one of"} ${named(rangeIds)}`;
    const state = isParked && holders.size === 0 ? "parked" : "on trial";
    const cause = `${which} is ${state}, because ${suspicionText(suspects)}`;
    yield { kind: "rangeSuspect", subject: keyspace, keyspace, count: rangeIds.length, cause };
  }
}
