/**
 * Ranges and copies that have to leave a node, and that no other may take. No move is started for
 * them, so no failed move shows that the drain is stuck.
 */

import { blockedText } from "../../balancer/explain/local-data.ts";
import { noEligibleNodeText } from "../../balancer/explain/range.ts";
import type { ClusterView, KeyspaceView, NodeView } from "../../balancer/view/cluster.ts";
import type { CopiedKeyspace, CopiedRange, CopiesView } from "../../balancer/view/copies.ts";
import {
  heirsOf,
  lackOfRoomText,
  mayReceive,
  receivers,
} from "../../balancer/view/rules/copy-targets.ts";
import { hasOtherNode, ruleAgainst, some } from "../../balancer/view/rules/eligibility.ts";
import { ROOM_REMEDY } from "../../balancer/view/rules/room.ts";
import type { Finding } from "../problems.ts";
import { divided } from "../range-cause.ts";

/** The most pairs of a range and a node that are examined for the drains of one shard. */
const PAIRS_MAX = 100_000;

export function* blockedDrains(cluster: ClusterView, copies: CopiesView): Generator<Finding> {
  yield* withoutNode(cluster);
  yield* withoutTarget(copies);
}

function* withoutNode(cluster: ClusterView): Generator<Finding> {
  for (const keyspace of cluster.keyspaces.filter(({ hasLocalData }) => !hasLocalData)) {
    for (const [nodeId, count] of keyspace.counts) {
      if (count === 0 || !mustVacate(cluster.nodes.get(nodeId), keyspace)) continue;
      if (hasOtherNode(cluster, keyspace, nodeId)) break;
      const why = divided(noEligibleNodeText(cluster, keyspace, nodeId));
      yield { kind: "drainBlocked", subject: nodeId, keyspace: keyspace.name, count, ...why };
    }
  }
}

function* withoutTarget(copies: CopiesView): Generator<Finding> {
  const budget = { rangeCount: Math.ceil(PAIRS_MAX / copies.cluster.nodes.size) };
  for (const keyspace of copies.keyspaces) {
    const { view } = keyspace;
    for (const nodeId of keyspace.copyCounts.keys()) {
      const node = copies.cluster.nodes.get(nodeId);
      if (node?.hasMover !== true || !mustVacate(node, view)) continue;
      const blocked = [...blockedCopies(copies, keyspace, nodeId, budget)];
      const [first] = blocked;
      if (first === undefined) continue;
      const about = { keyspace: view.name, count: blocked.length };
      const lack = blocked

        .map((one) => lackOfRoomText(copies, view, one, nodeId))
        .find(Boolean);
      if (lack === undefined) {
        const why = divided(blockedText(copies, keyspace, first, nodeId));
        yield { kind: "drainBlocked", subject: nodeId, ...about, ...why };
      } else {
        const cause = `${nodeId} cannot be drained, because ${lack}`;
        yield { kind: "moveStuck", subject: view.name, ...about, cause, remedy: ROOM_REMEDY };
      }
    }
  }
}

/** A node that is only shutting down will be back. */
function mustVacate(node: NodeView | undefined, keyspace: KeyspaceView): boolean {
  return node !== undefined && node.isLeaving !== true && ruleAgainst(node, keyspace) !== undefined;
}

function* blockedCopies(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  nodeId: string,
  budget: { rangeCount: number },
): Generator<CopiedRange> {
  const { view } = keyspace;
  const targets = receivers(copies, view);
  const owned = view.policy.placement === "auto" ? keyspace.ownedBy(nodeId) : [];
  for (const ranges of [owned, keyspace.replicatedOn(nodeId)]) {
    for (const range of some(ranges)) {
      if (budget.rangeCount-- <= 0) return;
      if (range.ownerId === nodeId && heirsOf(copies, view, range).length > 0) continue;
      if (!targets.some((to) => mayReceive(copies, range, to, nodeId))) yield range;
    }
  }
}
