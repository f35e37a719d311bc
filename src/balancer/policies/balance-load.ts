/**
 * The policies for keyspaces that are balanced by load. The search itself is in ../by-load.
 */

import type { Keyspace } from "../../machine/shard/state.ts";
import type { Draft } from "../draft.ts";
import { isMassLoss } from "../rules.ts";
import type { ClusterView, KeyspaceView } from "../types.ts";
import { automaticKeyspaces, type ViewSource } from "../view.ts";

const EVERY_MS = 1_000;

/** Finds the ranges that kill their owners, which the budget then leaves unowned. */
export function parkRanges({ cluster, round: { advisor, source } }: Draft): number {
  if (source) advisor?.observe(source, cluster, [...byLoad(source, cluster).keys()]);
  return EVERY_MS;
}

export function balanceLoad(draft: Draft): number {
  const { advisor, source } = draft.round;
  if (!advisor || !source || isMassLoss(draft.cluster)) return EVERY_MS;
  for (const [keyspace, view] of byLoad(source, draft.cluster)) {
    if (view.heldBy !== undefined) continue;
    const { steps } = advisor.plan(source, draft.cluster, keyspace, view);
    for (const step of [...advisor.nextSplits(keyspace), ...steps]) draft.propose(view, step);
  }
  return EVERY_MS;
}

function byLoad({ root, shard }: ViewSource, cluster: ClusterView): Map<Keyspace, KeyspaceView> {
  const views = new Map(cluster.keyspaces.map((view) => [view.name, view]));
  const pairs = automaticKeyspaces(root, shard).flatMap((keyspace) => {
    const view = views.get(keyspace.terms.name);
    return view?.isByLoad === true ? [[keyspace, view] as const] : [];
  });
  return new Map(pairs);
}
