/**
 * What would become unavailable, or be interrupted, if some storage nodes stopped now.
 */

import { replicaCount } from "../../machine/root/state.ts";
import { isLost, isStalled } from "../../machine/shard/moves/in-sync.ts";
import { isBeforeCutover } from "../../machine/shard/moves/records.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import { eligibleNodes, serves } from "../view/rules/eligibility.ts";
import type { ClusterView, KeyspaceView, NodeView } from "../view/cluster.ts";
import { clusterView, type ViewSource } from "../view/read-cluster.ts";
import { isUsable } from "../view/rules/missing-copies.ts";
import { hasRoomForAny, ROOM_REMEDY } from "../view/rules/room.ts";
import { lackOfRoomText } from "../view/rules/copy-targets.ts";
import { copiesView } from "../view/read-copies.ts";

type Reason = "onlyCopy" | "belowMinInSync" | "moving" | "manual" | "noEligibleNode";

export interface StopObstacle {
  readonly nodeId: string;
  readonly keyspace: string;
  readonly reason: Reason;
  readonly rangeCount: number;
  readonly firstRangeId: string;
  readonly message: string;
}

/** Nodes that are down, silent or have a failing store count as stopped too. */
export function stopObstacles(source: ViewSource, nodeIds: readonly string[]): StopObstacle[] {
  const keyspaces = source.shard.keyspaces.toValues().filter(({ isClosed }) => !isClosed);
  const all = clusterView(source, keyspaces);
  const nodes = new Map([...all.nodes].filter(([nodeId]) => !nodeIds.includes(nodeId)));
  const isShort = ![...all.nodes.values()].every(hasRoomForAny);
  return nodeIds.flatMap((nodeId) =>
    keyspaces.flatMap((keyspace, at) => {
      const view = all.keyspaces[at] as KeyspaceView;
      const found = obstaclesIn(source, { ...all, nodes }, { keyspace, view, nodeId });
      return found.flatMap(([reason, rangeIds]): StopObstacle[] => {
        const [firstRangeId] = rangeIds;
        if (firstRangeId === undefined) return [];
        const obstacle = { nodeId, keyspace: view.name, reason, rangeCount: rangeIds.length };
        const needsCopy = reason === "onlyCopy" || reason === "belowMinInSync";
        const lack =
          needsCopy && isShort ? lackOfRoom(source, keyspace, nodeId, firstRangeId) : undefined;
        const isStuck = reason === "onlyCopy" && lacksMover(all.nodes.get(nodeId));
        const message = isStuck
          ? noMoverText(obstacle, firstRangeId)
          : messageOf(obstacle, firstRangeId, lack);
        return [{ ...obstacle, firstRangeId, message }];
      });
    }),
  );
}

/** Why neither a repair nor a drain can make another copy of the range, if that is so. */
function lackOfRoom(
  source: ViewSource,
  keyspace: Keyspace,
  nodeId: string,
  rangeId: string,
): string | undefined {
  const copies = copiesView(source, [keyspace]);
  const view = copies.keyspaces[0]?.view;
  const slot = source.shard.rangesById.get(rangeId);
  return view && slot && lackOfRoomText(copies, view, copies.rangeOf(keyspace, slot), nodeId);
}

interface Subject {
  readonly keyspace: Keyspace;
  readonly view: KeyspaceView;
  readonly nodeId: string;
}

/** `rest` is the cluster without the nodes that stop. */
function obstaclesIn(
  { logTimeMs, root, shard }: ViewSource,
  rest: ClusterView,
  { keyspace, nodeId, view }: Subject,
): (readonly [Reason, readonly string[]])[] {
  const { keyspaceId } = keyspace.terms;
  const held = shard.sessions.get(nodeId)?.held.get(keyspaceId)?.values() ?? [];
  const ownedIds = [...held].map(({ record }) => record.rangeId);
  const moves = shard.moves.active.toValues().filter((move) => {
    const isSending = move.senderId === nodeId && isBeforeCutover(move);
    return move.keyspaceId === keyspaceId && (isSending || move.toNodeId === nodeId);
  });
  const moving = ["moving", moves.map(({ rangeId }) => rangeId)] as const;
  if (!view.hasLocalData) {
    if (view.policy.placement === "manual") return [moving, ["manual", ownedIds]];
    return [moving, ["noEligibleNode", eligibleNodes(rest, view).length > 0 ? [] : ownedIds]];
  }
  const failsOver = view.policy.placement === "auto" || replicaCount(root, keyspaceId) > 1;
  const survivorCount = (record: RangeRecord): number =>
    record.replicas.filter((copy) => {
      const node = copy.inSync && failsOver ? rest.nodes.get(copy.nodeId) : undefined;
      if (node === undefined || isStalled(shard, record, copy.nodeId, logTimeMs)) return false;
      return isUsable(node, view) && serves(node, view) && !isLost(shard, record, copy.nodeId);
    }).length;
  const listedIds = shard.moves.copies.get(keyspaceId)?.get(nodeId) ?? [];
  const lost: string[] = [];
  const blocked: string[] = [];
  for (const rangeId of new Set([...ownedIds, ...listedIds])) {
    const record = shard.rangesById.get(rangeId)?.record;
    const isBuilding = record?.replicas.some((copy) => copy.nodeId === nodeId && !copy.inSync);
    if (record === undefined || isBuilding === true) continue;
    const count = survivorCount(record);
    if (count < (view.minInSync ?? 1)) (count === 0 ? lost : blocked).push(rangeId);
  }
  return [moving, ["onlyCopy", lost], ["belowMinInSync", blocked]];
}

function rangesText(keyspace: string, rangeCount: number, firstRangeId: string): string {
  return rangeCount === 1
    ? `range ${firstRangeId} of ${keyspace}`
    : `${rangeCount} ranges of ${keyspace}, such as ${firstRangeId}`;
}

function lacksMover(node: NodeView | undefined): boolean {
  return node?.health === "up" && node.hasMover !== true;
}

function noMoverText(
  { keyspace, nodeId, rangeCount }: Omit<StopObstacle, "message" | "firstRangeId">,
  firstRangeId: string,
): string {
  return (
    `${nodeId} has the only copy of ${rangesText(keyspace, rangeCount, firstRangeId)}, and ` +
    "cannot send its data; those keys wait while it is stopped, unless you first restart it " +
    "with a mover, or with a copy_address if it is on Heartbeat"
  );
}

function messageOf(
  { keyspace, nodeId, rangeCount, reason }: Omit<StopObstacle, "message" | "firstRangeId">,
  firstRangeId: string,
  lack: string | undefined,
): string {
  const ranges = rangesText(keyspace, rangeCount, firstRangeId);
  if (lack !== undefined) {
    const harm = reason === "onlyCopy" ? "no in-sync copy" : "fewer copies than --min-in-sync";
    return `without ${nodeId}, ${ranges} would have ${harm}, and ${lack}; ${ROOM_REMEDY}`;
  }
  switch (reason) {
    case "onlyCopy":
      return (
        `${nodeId} has the data of ${ranges}, and no node that keeps running has an in-sync ` +
        `copy; wait for the replicas, or move the data away with \`cadastre node drain\` or ` +
        "`cadastre move start`"
      );
    case "belowMinInSync":
      return (
        `${nodeId} has a copy of ${ranges}, and writes would be refused, because fewer working ` +
        "copies than --min-in-sync would be left; wait for the replicas, or drain it first " +
        "(add a node if no other can take a copy)"
      );
    case "moving":
      return `${nodeId} takes part in the move of ${ranges}; wait for it, or abort it`;
    case "manual":
      return `${nodeId} owns ${ranges}, placed by hand; use \`cadastre move start\` first`;
    case "noEligibleNode":
      return `${nodeId} owns ${ranges}, and no other node is eligible; start one`;
  }
}
