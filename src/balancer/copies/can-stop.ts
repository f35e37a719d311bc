/**
 * What would become unavailable, or be interrupted, if some storage nodes stopped now.
 */

import { replicaCount } from "../../machine/root/state.ts";
import { isBeforeCutover } from "../../machine/shard/moves/records.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import { eligibleNodes, serves } from "../rules.ts";
import type { ClusterView, KeyspaceView } from "../types.ts";
import { clusterView, type ViewSource } from "../view.ts";

type Reason = "onlyCopy" | "moving" | "manual" | "noEligibleNode";

export interface StopObstacle {
  readonly nodeId: string;
  readonly keyspace: string;
  readonly reason: Reason;
  readonly rangeCount: number;
  readonly firstRangeId: string;
  readonly message: string;
}

/** Nodes that are down or silent already count as stopped too. */
export function stopObstacles(source: ViewSource, nodeIds: readonly string[]): StopObstacle[] {
  const keyspaces = source.shard.keyspaces.toValues().filter(({ isClosed }) => !isClosed);
  const all = clusterView(source, keyspaces);
  const nodes = new Map([...all.nodes].filter(([nodeId]) => !nodeIds.includes(nodeId)));
  return nodeIds.flatMap((nodeId) =>
    keyspaces.flatMap((keyspace, at) => {
      const view = all.keyspaces[at] as KeyspaceView;
      const found = obstaclesIn(source, { ...all, nodes }, { keyspace, view, nodeId });
      return found.flatMap(([reason, rangeIds]): StopObstacle[] => {
        const [firstRangeId] = rangeIds;
        if (firstRangeId === undefined) return [];
        const obstacle = { nodeId, keyspace: view.name, reason, rangeCount: rangeIds.length };
        return [{ ...obstacle, firstRangeId, message: messageOf(obstacle, firstRangeId) }];
      });
    }),
  );
}

interface Subject {
  readonly keyspace: Keyspace;
  readonly view: KeyspaceView;
  readonly nodeId: string;
}

/** `rest` is the cluster without the nodes that stop. */
function obstaclesIn(
  { root, shard }: ViewSource,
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
  const survives = ({ replicas }: RangeRecord): boolean =>
    replicas.some((copy) => {
      const node = copy.inSync ? rest.nodes.get(copy.nodeId) : undefined;
      if (node?.health !== "up" || node.isLeaving === true || !failsOver) return false;
      return node.hasMover === true && serves(node, view);
    });
  const listedIds = shard.moves.copies.get(keyspaceId)?.get(nodeId) ?? [];
  const lost = [...new Set([...ownedIds, ...listedIds])].filter((rangeId) => {
    const record = shard.rangesById.get(rangeId)?.record;
    const isBuilding = record?.replicas.some((copy) => copy.nodeId === nodeId && !copy.inSync);
    return record !== undefined && isBuilding !== true && !survives(record);
  });
  return [moving, ["onlyCopy", lost]];
}

function messageOf(
  { keyspace, nodeId, rangeCount, reason }: Omit<StopObstacle, "message" | "firstRangeId">,
  firstRangeId: string,
): string {
  const ranges =
    rangeCount === 1
      ? `range ${firstRangeId} of ${keyspace}`
      : `${rangeCount} ranges of ${keyspace}, such as ${firstRangeId}`;
  switch (reason) {
    case "onlyCopy":
      return (
        `${nodeId} has the data of ${ranges}, and no node that keeps running has an in-sync ` +
        `copy; wait for the replicas, or move the data away with \`cadastre node drain\` or ` +
        "`cadastre move start`"
      );
    case "moving":
      return `${nodeId} takes part in the move of ${ranges}; wait for it, or abort it`;
    case "manual":
      return `${nodeId} owns ${ranges}, placed by hand; use \`cadastre move start\` first`;
    case "noEligibleNode":
      return `${nodeId} owns ${ranges}, and no other node is eligible; start one`;
  }
}
