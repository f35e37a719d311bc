/**
 * What is wrong with the ranges of one shard: no owner, missing copies, and stuck moves.
 * The time that it takes does not grow with the number of ranges.
 */

import { eligibleNodes } from "../../balancer/view/rules/eligibility.ts";
import { workingIds } from "../../balancer/view/rules/missing-copies.ts";
import type { CopiedKeyspace, CopiesView } from "../../balancer/view/copies.ts";
import { copiesView } from "../../balancer/view/read-copies.ts";
import type { ClusterView, KeyspaceView } from "../../balancer/view/cluster.ts";
import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import { nodeProfile } from "../../machine/root/state.ts";
import { wasLeftCleanly } from "../../machine/shard/sessions/closing.ts";
import { minInSyncOf } from "../../machine/shard/moves/in-sync.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import { isRebuilding, missingReports, restoreBlock } from "../../machine/shard/restore/gate.ts";
import { knownHolder, type RangeSlot } from "../../machine/shard/types.ts";
import { missingCopies } from "../../machine/shard/moves/copies.ts";
import type { Finding } from "../problems.ts";
import { causeOf, divided } from "../range-cause.ts";
import { explanationOf } from "../../server/features/ranges/placement.ts";
import { blockedDrains } from "./drain-findings.ts";
import { manualFindings } from "./manual-findings.ts";
import { stuckMoves } from "./move-findings.ts";
import { findingText } from "../../balancer/explain/balancing.ts";

const LISTED = new Set(["appendOnly", "noSplitKey", "slowToLoad"]);

/** The most ranges with a missing copy that are examined in one keyspace. */
export const EXAMINED_MAX = 10_000;
/** The most problems of a shard for which a range is looked up and explained. */
const EXPLAINED_MAX = 10;

export function* rangeFindings(source: ViewSource, cluster: ClusterView): Generator<Finding> {
  let explainedCount = 0;
  const explainFirst = (
    ranges: Iterable<{ rangeId: string }>,
  ): ReturnType<typeof explanationOf> | undefined => {
    const [first] = explainedCount++ < EXPLAINED_MAX ? ranges : [];
    const slot = first && source.shard.rangesById.get(first.rangeId);
    return slot && explanationOf(source, slot);
  };
  const idle = new Set<string>();
  let leavers: Leavers | undefined;
  for (const { name, unowned, unownedCount: count } of cluster.keyspaces) {
    if (count === 0) continue;
    if (isIdle(source, (leavers ??= leaversOf(source)), name)) idle.add(name);
    else {
      // The ranges can be walked only once.
      const [range] = unowned;
      const first = range === undefined ? [] : [range];
      const why = isUnreported(source, first) ? UNREPORTED : causeOf(explainFirst(first));
      yield { kind: "rangesUnowned", ...about(name), count, ...why };
    }
    if (idle.has(name))
      yield { kind: "keyspaceIdle", ...about(name), count, cause: "all its nodes have left" };
  }
  const copies = copiesView(source);
  for (const keyspace of copies.keyspaces) {
    const { copyCount, view } = keyspace;
    const keyspaceId = source.root.keyspaceIds.get(view.name);
    if (copyCount === 1 || keyspaceId === undefined || idle.has(view.name)) continue;
    yield* refusedWrites(cluster, copies, keyspace);
    const count = missingCopies(source.shard, keyspaceId, copyCount);
    if (count === 0) continue;
    const why = explainFirst(keyspace.damaged("all", () => true));
    const cause = why
      ? causeOf({ ...why, message: `in one such range, ${why.message}` })
      : { cause: "copies are being built, or wait for an owner" };
    yield { kind: "copiesMissing", ...about(view.name), count, ...cause };
  }
  yield* manualFindings(source);
  yield* loadFindings(source);
  yield* blockedDrains(cluster, copies);
  yield* stuckMoves(source, cluster);
}

const UNREPORTED = {
  cause: "no node has reported these keys since the rebuild",
  remedy:
    "if you have forgotten one, start that node; otherwise let them start empty with " +
    "`cadastre backup resume --accept-data-loss`",
};

/** Whether a rebuild holds the first of these ranges back for a node that it does not know. */
function isUnreported({ shard }: ViewSource, ranges: Iterable<{ rangeId: string }>): boolean {
  if (!isRebuilding(shard) || restoreBlock(shard) || missingReports(shard).length > 0) return false;
  const [first] = ranges;
  const holder = first && shard.rangesById.get(first.rangeId)?.holder;
  return holder !== undefined && knownHolder(holder) === undefined;
}

/** By keyspace name: whether all the nodes that name it have left. "" stands for naming none. */
type Leavers = ReadonlyMap<string, boolean>;

function leaversOf({ root }: ViewSource): Leavers {
  const leavers = new Map<string, boolean>();
  for (const nodeId of root.nodes.keys()) {
    const { isLeaving, keyspaces } = nodeProfile(root, nodeId);
    for (const name of keyspaces.length === 0 ? [""] : keyspaces)
      leavers.set(name, isLeaving && leavers.get(name) !== false);
  }
  return leavers;
}

/** Whether every node that serves the keyspace has left cleanly, and at least one has. */
function isIdle({ root, shard }: ViewSource, leavers: Leavers, name: string): boolean {
  const answers = [leavers.get(name), leavers.get("")];
  if (answers.includes(false)) return false;
  const hasLeftNode = answers.includes(true);
  const keyspace = shard.keyspaces.get(root.keyspaceIds.get(name) ?? 0);
  return hasLeftNode || (keyspace !== undefined && wasLeftCleanly(shard, keyspace));
}

function about(keyspace: string): Pick<Finding, "subject" | "keyspace"> {
  return { subject: keyspace, keyspace };
}

function* refusedWrites(
  cluster: ClusterView,
  copies: CopiesView,
  keyspace: CopiedKeyspace,
): Generator<Finding> {
  const { minInSync = 1, name } = keyspace.view;
  if (minInSync === 1) return;
  const blockedIds: string[] = [];
  let examined = 0;
  for (const range of keyspace.damaged("all", () => true)) {
    if (examined++ === EXAMINED_MAX) break;
    if (workingIds(copies, keyspace.view, range).length < minInSync) blockedIds.push(range.rangeId);
  }
  if (blockedIds.length === 0) return;
  const more = examined > EXAMINED_MAX ? ", and further ranges were not counted" : "";
  const cause =
    `fewer than ${minInSync} in-sync copies work, as in range ${blockedIds[0]}${more}` +
    tooFewNodesText(cluster, keyspace.view);
  yield { kind: "writesRefused", ...about(name), count: blockedIds.length, cause };
}

function tooFewNodesText(cluster: ClusterView, view: KeyspaceView): string {
  const { minInSync = 1 } = view;
  const { length } = eligibleNodes(cluster, view);
  if (length >= minInSync) return "";
  const running = length === 1 ? "1 is" : `${length} are`;
  return `; writes need ${minInSync} running nodes with a mover, and ${running} available`;
}

/** Tells whether a range of the keyspace refuses writes, by the same rule as the finding. */
export function refusalTest(source: ViewSource, keyspace: Keyspace): (slot: RangeSlot) => boolean {
  const minInSync = minInSyncOf(source.shard, keyspace.terms.keyspaceId);
  if (minInSync === 1) return () => false;
  const copies = copiesView(source);
  const view = copies.keyspaces.find((one) => one.view.name === keyspace.terms.name)?.view;
  return (slot) =>
    view !== undefined &&
    workingIds(copies, view, copies.rangeOf(keyspace, slot)).length < minInSync;
}

// Hot edges, and the ranges whose splits or moves for load have not helped (law 59).

function* loadFindings(source: ViewSource): Generator<Finding> {
  for (const keyspace of source.shard.keyspaces.values()) {
    const findings = (source.advisor?.findingsOf(source, keyspace) ?? []).filter(
      ({ kind, steps }) => LISTED.has(kind) || steps !== undefined,
    );
    const [first] = findings;
    if (first === undefined) continue;
    const { name } = keyspace.terms;
    const why = divided(`in range ${first.rangeId}, ${findingText(first)}`);
    const { size: count } = new Set(findings.map(({ rangeId }) => rangeId));
    yield { kind: "rangesUneven", subject: name, keyspace: name, count, ...why };
  }
}
