/**
 * The policy for keyspaces that are balanced by load. The search itself is in ../by-load.
 * Each keyspace is searched on its own, and sees the steps that the others have in this round.
 */

import type { Keyspace } from "../../../machine/shard/state.ts";
import { LOAD_TUNING } from "../../view/load/picture.ts";
import type { Draft } from "../draft.ts";
import { isMassLoss } from "../../view/rules/eligibility.ts";
import type { ClusterView, KeyspaceView } from "../../view/cluster.ts";
import type { ViewSource } from "../../view/read-cluster.ts";

const EVERY_MS = 1_000;

/** If one round cannot plan all keyspaces, the next goes on with those that have waited longest. */
export function balanceLoad(draft: Draft): number {
  const { advisor, source } = draft.round;
  const { cluster, levels } = draft;
  if (!advisor || !source || !levels || isMassLoss(draft.cluster)) return EVERY_MS;
  const due = [...byLoad(source, draft.cluster)]
    .map(([keyspace, view]) => ({
      keyspace,
      view,
      atMs: advisor.plannedAtMs(keyspace) ?? -EVERY_MS,
    }))
    .filter(({ atMs, view }) => view.heldBy === undefined && source.nowMs >= atMs + EVERY_MS)
    .sort((a, b) => a.atMs - b.atMs);
  let spent = 0;
  for (const { keyspace, view } of due) {
    if (spent >= LOAD_TUNING.effortMax) return 0;
    const { effort, steps } = advisor.advance(
      { source, cluster, loads: levels.loads },
      keyspace,
      view,
    );
    spent += effort;
    for (const step of [...advisor.nextSplits(keyspace), ...steps]) draft.propose(view, step);
  }
  return EVERY_MS;
}

function byLoad({ root, shard }: ViewSource, cluster: ClusterView): Map<Keyspace, KeyspaceView> {
  const pairs = cluster.keyspaces.flatMap((view) => {
    const keyspace = view.isByLoad && shard.keyspaces.get(root.keyspaceIds.get(view.name) ?? 0);
    return keyspace ? [[keyspace, view] as const] : [];
  });
  return new Map(pairs);
}
