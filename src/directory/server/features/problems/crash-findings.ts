/**
 * The suspects of crashes (law 44): the release, single nodes, or ranges.
 */

import { named, releaseText, suspicionText } from "../../../balancer/explain/crashes.ts";
import { BLAME_TUNING, crashesText } from "../../../balancer/observe/blame/suspects.ts";
import type { ClusterView } from "../../../balancer/view/cluster.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import type { Finding } from "../../../verdict/problems.ts";

export function* crashFindings(source: ViewSource, cluster: ClusterView): Generator<Finding> {
  const { cases, releaseVictimIds } = source.observations.blame;
  if (releaseVictimIds.length > 0) {
    yield { kind: "releaseSuspect", subject: "release", cause: releaseText(releaseVictimIds) };
  }
  for (const { blame, nodeId: subject } of cluster.nodes.values()) {
    if (blame?.state === "sick") yield { kind: "nodeCrashing", subject, cause: crashesText(blame) };
  }
  for (const suspects of new Map(cases.suspects.map((one) => [one.caseId, one])).values()) {
    const { crashCount, holders, isParked, rangeIds, unowned } = suspects;
    const [keyspace] = unowned.keys();
    // Two crashes in turn happen by chance.
    if (crashCount < BLAME_TUNING.crashCount || keyspace === undefined) continue;
    const which = `${rangeIds.length === 1 ? "range" : "one of"} ${named(rangeIds)}`;
    const state = isParked && holders.size === 0 ? "parked" : "on trial";
    const cause = `${which} is ${state}, because ${suspicionText(suspects)}`;
    yield { kind: "rangeSuspect", subject: keyspace, keyspace, count: rangeIds.length, cause };
  }
}
