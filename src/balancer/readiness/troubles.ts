/**
 * The nodes that cannot serve a keyspace, for the cluster's list of problems.
 */

import type { ViewSource } from "../view.ts";

export interface NodeTrouble {
  readonly nodeId: string;
  readonly keyspace: string;
  /** The ranges that it owns and cannot serve. 0: they were moved, and it waits for a trial. */
  readonly ranges: number;
  /** In the node's own words. */
  readonly why: string;
  /** How long the trouble has lasted. */
  readonly sinceMs: number;
}

/** Only the shard's leader knows of any. */
export function nodeTroubles({ nowMs, readiness, shard }: ViewSource): NodeTrouble[] {
  return [...(readiness?.reports ?? [])].flatMap(([nodeId, report]) => {
    if (shard.sessions.get(nodeId)?.incarnation !== report.owner.incarnation) return [];
    const facts = {
      nodeId,
      why: report.unready[0]?.why ?? "",
      sinceMs: nowMs - report.unreadyAtMs,
    };
    return report.keyspaces.flatMap(({ keyspace, unready }) =>
      unready > 0 ? [{ ...facts, keyspace, ranges: unready }] : [],
    );
  });
}
