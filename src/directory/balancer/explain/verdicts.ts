/**
 * Each placement and stability rule's verdict on one owned range. `explain` gives only the rule
 * that decides.
 */

import { LOAD_TUNING } from "../view/load/picture.ts";
import { isMassLoss, ruleAgainst, serves } from "../view/rules/eligibility.ts";
import type { ClusterView, KeyspaceView, RangeView } from "../view/cluster.ts";
import { TUNING } from "../tuning.ts";

export interface Verdict {
  readonly rule: string;
  readonly isMet: boolean;
  /** What the rule asks for. */
  readonly message: string;
}

export function verdicts(
  cluster: ClusterView,
  keyspace: KeyspaceView,
  { ageMs, failure, ownerId }: RangeView,
): readonly Verdict[] {
  const owner = ownerId === undefined ? undefined : cluster.nodes.get(ownerId);
  if (owner === undefined) return [];
  const { nodeId } = owner;
  const { residenceMs } = keyspace.isByLoad === true ? LOAD_TUNING : TUNING;
  const hasLabels = ruleAgainst({ ...owner, keyspaces: [] }, keyspace) !== "labels";
  const rows: readonly (readonly [string, boolean, string])[] = [
    ["session", owner.health === "up", `${nodeId} renews its session`],
    ["keyspaces", serves(owner, keyspace), `${nodeId} serves ${keyspace.name}`],
    ["labels", hasLabels, `${nodeId} has every required label`],
    ["drain", !owner.isDraining, `${nodeId} is not draining`],
    ["mover", !keyspace.hasLocalData || owner.hasMover === true, "local data, if any, can be sent"],
    ["residence", ageMs >= residenceMs, `the range is unchanged for ${residenceMs / 1_000}s`],
    ["massLoss", !isMassLoss(cluster), "few or no nodes were just lost"],
    ["balancer", keyspace.heldBy === undefined, "the balancer is neither paused nor advise-only"],
    ["readiness", failure === undefined, `${nodeId} reports no trouble with the range`],
  ];
  return rows.map(([rule, isMet, message]) => ({ rule, isMet, message }));
}
