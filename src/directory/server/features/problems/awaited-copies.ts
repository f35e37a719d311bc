/**
 * Ranges that have an owner, but are not served until a node with another copy answers (law 38).
 */

import { DURABILITY_VERSION } from "../../../../common/base/cluster-version.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import type { Finding } from "../../../verdict/problems.ts";

export function* awaitedCopyFindings(source: ViewSource): Generator<Finding> {
  const { nowMs, observations, root, shard } = source;
  // An older server could not list a problem of this kind.
  if (root.version < DURABILITY_VERSION) return;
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
