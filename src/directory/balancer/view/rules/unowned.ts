/**
 * What is to become of a range without an owner. The planner acts on these verdicts and `explain`
 * reports them, so the two cannot disagree.
 */

import { BLAME_TUNING, type Suspects } from "../../observe/blame/suspects.ts";
import { fitnessOf, fittest, isBarred } from "./ready-nodes.ts";
import {
  isMerelySlow,
  isSound,
  isTooOld,
  obstacleOf,
  ruleAgainst,
  type Rules,
  serves,
} from "./eligibility.ts";
import {
  type ClusterView,
  type KeyspaceView,
  type NodeView,
  rangeCountOf,
  type RangeView,
} from "../cluster.ts";
import { TUNING } from "../../tuning.ts";

export type UnownedVerdict =
  | { readonly kind: "return"; readonly node: NodeView }
  | { readonly kind: "anywhere" }
  /** Any of these has an in-sync copy, and can take over. */
  | { readonly kind: "failover"; readonly nodes: readonly NodeView[] }
  /** Its last owner may be restarting. */
  | { readonly kind: "awaitOwner"; readonly nodeId: string; readonly waitMs: number }
  /** Only this node has its data. `node` is undefined if it is not registered with that data. */
  | { readonly kind: "awaitData"; readonly nodeId: string; readonly node: NodeView | undefined }
  /** It is a suspect, and is tried on this node. */
  | { readonly kind: "apart"; readonly node: NodeView; readonly suspects: Suspects }
  /** It is a suspect that is parked, or waits for a node of its own. */
  | { readonly kind: "withheld"; readonly suspects: Suspects }
  | { readonly kind: "dataUnknown" }
  | { readonly kind: "dataUntrusted"; readonly nodeId: string };

export function judgeUnowned(
  cluster: ClusterView,
  keyspace: Rules,
  range: RangeView,
): UnownedVerdict {
  const { suspects } = range;
  const apart = suspects && judgeSuspect(cluster, keyspace, range, suspects);
  return apart ?? judgeHome(cluster, keyspace, range) ?? judgeByHolder(cluster, keyspace, range);
}

/** Whether a large fleet lacks more of the keyspace's ranges than a failover explains. */
export function hasLargeOutage({ nodes }: ClusterView, keyspace: KeyspaceView): boolean {
  if (nodes.size <= TUNING.unqueuedNodesMax) return false;
  const { unownedCount, withheldCount = 0 } = keyspace;
  const share = Math.ceil(rangeCountOf(keyspace) / nodes.size);
  return unownedCount - withheldCount > TUNING.failedNodesMax * share;
}

/** Whether the suspects stay without an owner for now. Those with local data wait for no host. */
export function isWithheld(
  { isolation }: ClusterView,
  { hasLocalData }: Rules,
  suspects: Suspects,
): boolean {
  if (suspects.parkedMs > 0) return true;
  const host = isolation?.hosts.get(suspects);
  if (hasLocalData === true || host?.isEmpty === true) return false;
  return (host === undefined ? suspects.hostlessMs : suspects.patienceMs) > 0;
}

function judgeSuspect(
  cluster: ClusterView,
  keyspace: Rules,
  range: RangeView,
  suspects: Suspects,
): UnownedVerdict | undefined {
  if (isWithheld(cluster, keyspace, suspects)) return { kind: "withheld", suspects };
  const isAble = (node: NodeView | undefined): node is NodeView =>
    node !== undefined &&
    obstacleOf(node, keyspace) === undefined &&
    !lacksData(range, node.nodeId);
  if (!range.isPinned) {
    const node = cluster.isolation?.hosts.get(suspects)?.nodes.find(isAble);
    return node && { kind: "apart", node, suspects };
  }
  // Only its copies can take a range with local data, so the two halves go to different ones.
  const listed = suspects.crashCount < BLAME_TUNING.crashCount ? [] : (range.inSyncIds ?? []);
  const copies = listed.map((nodeId) => cluster.nodes.get(nodeId)).filter(isAble);
  const node = fittest(keyspace, copies.filter(isSound), range).at(-suspects.half);
  return node && { kind: "apart", node, suspects };
}

/** A displaced range goes home if it can. After an outage it waits, even if the node has left. */
function judgeHome(
  { nodes }: ClusterView,
  keyspace: Rules,
  range: RangeView,
): UnownedVerdict | undefined {
  const { gatheringMs: waitMs = 0 } = keyspace;
  if (range.isPinned || (range.homeIds === undefined && waitMs === 0)) return undefined;
  for (const nodeId of range.homeIds ?? [range.holder?.nodeId ?? ""]) {
    const node = nodes.get(nodeId);
    if (node === undefined || lacksData(range, nodeId) || isBarred(range, node)) continue;
    const { state } = fitnessOf(keyspace, node);
    if (state !== "ready" && state !== "unheard") continue;
    if (obstacleOf(node, keyspace) === undefined) return { kind: "return", node };
    const staying = { ...node, isDraining: node.isDrained === true };
    if (waitMs > 0 && ruleAgainst(staying, keyspace) === undefined)
      return { kind: "awaitOwner", nodeId, waitMs };
  }
  return undefined;
}

function judgeByHolder({ nodes }: ClusterView, keyspace: Rules, range: RangeView): UnownedVerdict {
  const verdict = judgeHolder(nodes, keyspace, range);
  const elsewhere = avoidSickHolder(nodes, keyspace, range);
  if (elsewhere !== undefined) return elsewhere;
  if (!range.isPinned || verdict.kind === "return") return verdict;
  const { ageMs, inSyncIds } = range;
  const waitsFor = verdict.kind === "awaitData" ? verdict.node : undefined;
  const copies = inSyncIds?.map((nodeId) => nodes.get(nodeId)) ?? [waitsFor];
  const live = copies.flatMap((node) => {
    const mayServe = node?.health === "up" && node.hasMover === true && node.isLeaving !== true;
    const isFit = mayServe && serves(node, keyspace) && !isTooOld(node, keyspace);
    return isFit && !lacksData(range, node.nodeId) ? [node] : [];
  });
  // A copy on a draining node is better than none, and only as the owner can it be moved away.
  const eligible = live.filter((node) => obstacleOf(node, keyspace) === undefined);
  const slow = live.filter((node) => node !== waitsFor && isMerelySlow(node));
  const heirs = [eligible, live.filter(isSound)].find(({ length }) => length > 0) ?? slow;
  // With no healthy copy left, the last owner's failing store may still serve reads.
  const failing = live.find((node) => node === waitsFor && node.storeError !== undefined);
  if (heirs.length === 0 || (heirs === slow && failing !== undefined && isMerelySlow(failing)))
    return failing === undefined ? verdict : { kind: "return", node: failing };
  const waitMs = Math.max(keyspace.policy.reassignAfterMs - ageMs, keyspace.gatheringMs ?? 0);
  const mayCome = waitsFor !== undefined && ruleAgainst(waitsFor, keyspace) === undefined;
  if (mayCome && failing === undefined && waitMs > 0)
    return { kind: "awaitOwner", nodeId: waitsFor.nodeId, waitMs };
  return { kind: "failover", nodes: fittest(keyspace, heirs, range) };
}

/**
 * A range neither returns to a node that fails it, nor waits for it, if a fitter one can take it.
 */
function avoidSickHolder(
  nodes: ClusterView["nodes"],
  keyspace: Rules,
  range: RangeView,
): UnownedVerdict | undefined {
  const holder = range.holder && nodes.get(range.holder.nodeId);
  if (holder === undefined) return undefined;
  const { state } = fitnessOf(keyspace, holder);
  if (state !== "sick" && state !== "isolating" && !isBarred(range, holder)) return undefined;
  const others = [...nodes.values()].filter((node) => {
    const hasCopy = node.hasMover === true && range.inSyncIds?.includes(node.nodeId) === true;
    const hasData = (hasCopy || !range.isPinned) && !lacksData(range, node.nodeId);
    return hasData && obstacleOf(node, keyspace) === undefined;
  });
  const best = fittest(keyspace, [holder, ...others], range);
  if (best.includes(holder)) return undefined;
  return range.isPinned ? { kind: "failover", nodes: best } : { kind: "anywhere" };
}

export function lacksData({ lostIds, untrustedNodeId }: RangeView, nodeId: string): boolean {
  return nodeId === untrustedNodeId || lostIds?.includes(nodeId) === true;
}

function judgeHolder(
  nodes: ClusterView["nodes"],
  keyspace: Rules,
  range: RangeView,
): UnownedVerdict {
  const { ageMs, holder, isPinned } = range;
  if (holder === undefined) return { kind: isPinned ? "dataUnknown" : "anywhere" };
  const { nodeId } = holder;
  if (lacksData(range, nodeId)) {
    return isPinned ? { kind: "dataUntrusted", nodeId } : { kind: "anywhere" };
  }
  const named = nodes.get(nodeId);
  const node = (holder.dataUuid ?? named?.dataUuid) === named?.dataUuid ? named : undefined;
  if (node !== undefined && obstacleOf(node, keyspace) === undefined)
    return { kind: "return", node };
  if (isPinned) return { kind: "awaitData", nodeId, node };
  // A node that an import has named may not have registered yet.
  const mayCome =
    node === undefined ? holder.dataUuid === undefined : ruleAgainst(node, keyspace) === undefined;
  const waitMs = keyspace.policy.reassignAfterMs - ageMs;
  return mayCome && waitMs > 0 ? { kind: "awaitOwner", nodeId, waitMs } : { kind: "anywhere" };
}
