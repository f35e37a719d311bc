/**
 * The policy that takes all other ranges from the hosts of suspect ranges (law 44). The suspects
 * wait for it, so it is not paced.
 */

import type { Draft } from "../draft.ts";
import { isAtRest, takesShare } from "../../view/rules/ready-nodes.ts";
import { bestTargets, eligibleNodes, some } from "../../view/rules/eligibility.ts";

export function isolate(draft: Draft): void {
  const { isolation, keyspaces } = draft.cluster;
  if (isolation === undefined) return;
  for (const keyspace of keyspaces.filter(({ hasLocalData }) => !hasLocalData)) {
    const hostIds = [...isolation.nodeIds].filter((nodeId) => keyspace.counts.has(nodeId));
    if (hostIds.length === 0) continue;
    const takers = eligibleNodes(draft.cluster, keyspace).filter((to) => takesShare(keyspace, to));
    const targetsOf = bestTargets(keyspace, takers);
    for (const nodeId of hostIds) {
      for (const range of draft.inOrder(keyspace, some(keyspace.rangesOf(nodeId), isAtRest))) {
        if (range.suspects !== undefined) continue;
        const to = draft.targetOf(keyspace, range, targetsOf(range));
        if (to === undefined || !draft.budget.mayTakeFrom(nodeId)) break;
        draft.grant(keyspace, "isolate", range, to);
      }
    }
  }
}
