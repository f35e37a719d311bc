// Which of a shard's recent events concern one node. An event names only the first few of its
// nodes, in the order of their ids, and a split or a merge names none.
import type { RecentEvent } from "../records.tsx";

export interface Subject {
  readonly nodeId: string;
  /** These are the ranges that the node is known to own now. */
  readonly rangeIds: ReadonlySet<string>;
}

export function concerns(
  event: Pick<RecentEvent, "nodeIds" | "nodeCount" | "rangeId">,
  { nodeId, rangeIds }: Subject,
): "yes" | "perhaps" | "no" {
  const last = event.nodeIds.at(-1);
  if (last === undefined) return rangeIds.has(event.rangeId) ? "yes" : "no";
  if (event.nodeIds.includes(nodeId)) return "yes";
  return event.nodeCount > event.nodeIds.length && nodeId > last ? "perhaps" : "no";
}
