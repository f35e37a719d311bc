/**
 * What the nodes' reports say about loading ranges before their hand-overs (law 54): which nodes do
 * that, and how many more loads each can begin.
 */

import type { Keyspace } from "../../../machine/shard/state.ts";
import type { Asks } from "./asks.ts";
import type { Report } from "./fitness.ts";

interface Reports {
  readonly asks: Asks;
  readonly processes: ReadonlyMap<string, { readonly lastReport?: Pick<Report, "incomingMax"> }>;
}
type Terms = Keyspace["terms"];

/** 0: the node loads no range of the keyspace early. Local data has its moves for that. */
export function incomingMaxOf({ processes }: Reports, terms: Terms, nodeId: string): number {
  return terms.dataKind === "local" ? 0 : (processes.get(nodeId)?.lastReport?.incomingMax ?? 0);
}

/** undefined: the node loads no range of the keyspace early. */
export function freeIncomingSlots(
  reports: Reports,
  terms: Terms,
  nodeId: string,
): number | undefined {
  const max = incomingMaxOf(reports, terms, nodeId);
  if (max === 0) return undefined;
  return max - reports.asks.incomingAt(nodeId).filter(({ state }) => state === "preparing").length;
}
