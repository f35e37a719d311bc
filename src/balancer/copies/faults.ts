/**
 * Faults of copies, for `cadastre status`: failing stores, ranges that cannot take writes, and
 * repairs that wait for a node to return.
 */

import type { ViewSource } from "../view.ts";
import { rangesText } from "./can-stop.ts";
import { secondsText } from "./explain.ts";
import { repairsOf, workingIds } from "./repair.ts";
import type { CopiedKeyspace, CopiesView } from "./types.ts";
import { copiesView } from "./view.ts";

export interface CopyFault {
  readonly reason: "storeFails" | "belowMinInSync" | "repairDelayed";
  /** The node whose store fails, or else the keyspace. */
  readonly subject: string;
  readonly message: string;
}

/** Ranges with a missing copy that are examined in one keyspace, which bounds the time. */
export const EXAMINED_MAX = 10_000;
const NAMED_MAX = 5;

export function copyFaults(source: ViewSource): CopyFault[] {
  const copies = copiesView(source);
  const stores = [...copies.cluster.nodes.values()].flatMap(({ nodeId, storeError }) => {
    if (storeError === undefined) return [];
    const message = `the store of ${nodeId} fails (${storeError}); free or replace its disk`;
    return [{ reason: "storeFails", subject: nodeId, message } as const];
  });
  return [...stores, ...copies.keyspaces.flatMap((one) => [...keyspaceFaults(copies, one)])];
}

function* keyspaceFaults(copies: CopiesView, keyspace: CopiedKeyspace): Generator<CopyFault> {
  const { minInSync = 1, name } = keyspace.view;
  const blockedIds: string[] = [];
  const awaitedIds = new Set<string>();
  let [examined, waitMs] = [0, 0];
  for (const range of keyspace.damaged("all", () => true)) {
    if (examined++ === EXAMINED_MAX) break;
    const workingCount = workingIds(copies, keyspace.view, range).length;
    if (minInSync > 1 && workingCount < minInSync) blockedIds.push(range.rangeId);
    for (const repair of repairsOf(copies, keyspace, range)) {
      waitMs = Math.max(waitMs, repair.waitMs);
      if (repair.waitMs > 0) for (const nodeId of repair.awaitedIds) awaitedIds.add(nodeId);
    }
  }
  if (blockedIds[0] !== undefined) {
    const ranges = rangesText(name, blockedIds.length, blockedIds[0]);
    const message =
      `writes are refused in ${examined > EXAMINED_MAX ? "at least " : ""}${ranges}: fewer than ` +
      `${minInSync} in-sync copies work; start or add a storage node, or lower --min-in-sync`;
    yield { reason: "belowMinInSync", subject: name, message };
  }
  if (waitMs > 0) {
    const more = awaitedIds.size > NAMED_MAX ? " and others" : "";
    const nodes = [...awaitedIds].slice(0, NAMED_MAX).join(", ") + more;
    const message =
      `the repair of ${name} waits up to ${secondsText(waitMs)} more ` +
      `for ${nodes} to come back`;
    yield { reason: "repairDelayed", subject: name, message };
  }
}
