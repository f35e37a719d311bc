/**
 * Storage nodes whose disks are low, and drains that lack room elsewhere (law 52).
 */

import { list, struct, text } from "../../../../common/base/codec.ts";
import { type DiskSpace, diskSpaceText, isDiskLow } from "../../../../common/base/room.ts";
import { ITEMS_MAX } from "../../../../common/wire/limits.ts";
import { hasRoomForAny, ROOM_REMEDY } from "../../../balancer/view/rules/room.ts";
import { heirsOf, lackOfRoomText } from "../../../balancer/view/rules/copy-targets.ts";
import type { CopiedKeyspace, CopiesView } from "../../../balancer/view/copies.ts";
import { ruleAgainst, some } from "../../../balancer/view/rules/eligibility.ts";
import type { NodeView } from "../../../balancer/view/cluster.ts";
import type { Finding } from "../../../verdict/problems.ts";
import { shardQuery, type ShardQuery } from "../../calls/shard-queries.ts";

/** The most pairs of a range and a node that are examined for the drains of one shard. */
const PAIRS_MAX = 100_000;

type LowDisk = Pick<Finding, "subject" | "cause">;

/**
 * This is a question of its own, because a server before 0.6.0 fails on a finding of a kind that it
 * does not know. Such a server does not ask it, and has no answer to it.
 */
export const LOW_DISKS: ShardQuery<object, readonly LowDisk[]> = {
  ...shardQuery<object, readonly LowDisk[]>(
    "LowDisks",
    struct({}),
    list(struct<LowDisk>({ subject: text, cause: text })),
    ({ nowMs, observations, shard }) => {
      const low = shard.sessions.toValues().flatMap((session) => {
        const room = observations.rooms.of(session, nowMs);
        return room && isDiskLow(room) ? [{ subject: session.nodeId, cause: causeOf(room) }] : [];
      });
      return low.slice(0, ITEMS_MAX);
    },
  ),
  ifUnknown: [],
};

function causeOf(disk: DiskSpace): string {
  return `it has ${diskSpaceText(disk)}, so it takes no new copies`;
}

/** No move is started for these ranges, so no failed move shows that their drain is stuck. */
export function* drainsWithoutRoom(copies: CopiesView): Generator<Finding> {
  const nodes = [...copies.cluster.nodes.values()];
  if (nodes.every(hasRoomForAny)) return;
  const budget = { rangeCount: Math.ceil(PAIRS_MAX / nodes.length) };
  for (const keyspace of copies.keyspaces) {
    const { name } = keyspace.view;
    for (const nodeId of keyspace.copyCounts.keys()) {
      const node = copies.cluster.nodes.get(nodeId);
      if (node?.hasMover !== true || node.isLeaving === true) continue;
      if (ruleAgainst(node, keyspace.view) === undefined) continue;
      const causes = [...blockedCopies(copies, keyspace, node, budget)];
      if (causes.length === 0) continue;
      const cause = `${nodeId} cannot be drained, because ${causes[0]}`;
      const about = { subject: name, keyspace: name, count: causes.length };
      yield { kind: "moveStuck", ...about, cause, remedy: ROOM_REMEDY };
    }
  }
}

/** For each copy that has to leave the node and finds no room, the reason. */
function* blockedCopies(
  copies: CopiesView,
  keyspace: CopiedKeyspace,
  { nodeId }: NodeView,
  budget: { rangeCount: number },
): Generator<string> {
  const { view } = keyspace;
  const owned = view.policy.placement === "auto" ? keyspace.ownedBy(nodeId) : [];
  for (const ranges of [owned, keyspace.replicatedOn(nodeId)]) {
    for (const range of some(ranges)) {
      if (budget.rangeCount-- <= 0) return;
      if (range.ownerId === nodeId && heirsOf(copies, view, range).length > 0) continue;
      const why = lackOfRoomText(copies, view, range, nodeId);
      if (why !== undefined) yield why;
    }
  }
}
