/**
 * The planner (laws 34 and 35). It runs the policies in the order of their priority, and each
 * proposes steps within what the earlier ones have left of the budget (decision 0056).
 */

import { Draft, type Round } from "./draft.ts";
import { balanceCopies } from "./policies/balance-copies.ts";
import { balanceCounts } from "./policies/balance-counts.ts";
import { balanceLoad } from "./policies/balance-load.ts";
import { balanceOwners } from "./policies/balance-owners.ts";
import { drain } from "./policies/drain.ts";
import { expectReturns, goHome } from "./policies/go-home.ts";
import { isolate } from "./policies/isolate.ts";
import { repairCopies } from "./policies/repair.ts";
import { rescue } from "./policies/rescue.ts";
import { failOverManual, placeUnowned } from "./policies/unowned.ts";
import type { ClusterView } from "./types.ts";

/** A policy with a costly search returns the milliseconds for which it need not run again. */
export type Policy = (draft: Draft) => number | void;

const POLICIES: readonly Policy[] = [
  expectReturns,
  placeUnowned,
  failOverManual,
  repairCopies,
  drain,
  rescue,
  isolate,
  goHome,
  balanceCounts,
  balanceCopies,
  balanceOwners,
  balanceLoad,
];

/** The caller keeps `dueAtMs` from round to round. Without it, every policy runs. */
export function plan(
  cluster: ClusterView,
  round: Round = {},
  dueAtMs?: Map<Policy, number>,
): Draft {
  const draft = new Draft(cluster, round);
  const nowMs = round.source?.nowMs ?? 0;
  for (const policy of POLICIES) {
    if (nowMs < (dueAtMs?.get(policy) ?? 0)) continue;
    draft.budget.startSearch();
    const restMs = policy(draft) ?? 0;
    dueAtMs?.set(policy, nowMs + restMs);
  }
  return draft;
}
