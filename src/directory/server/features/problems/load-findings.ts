/**
 * Hot edges, and the ranges whose splits or moves for load have not helped (law 59).
 */

import { DURABILITY_VERSION } from "../../../../common/base/cluster-version.ts";
import { findingText } from "../../../balancer/explain/balancing.ts";
import type { ViewSource } from "../../../balancer/view/read-cluster.ts";
import type { Finding } from "../../../verdict/problems.ts";
import { divided } from "../../../verdict/range-cause.ts";

const LISTED = new Set(["appendOnly", "noSplitKey", "slowToLoad"]);

export function* loadFindings(source: ViewSource): Generator<Finding> {
  // An older server could not list a problem of this kind.
  if (source.root.version < DURABILITY_VERSION) return;
  for (const keyspace of source.shard.keyspaces.values()) {
    const findings = (source.advisor?.findingsOf(source, keyspace) ?? []).filter(
      ({ kind, steps }) => LISTED.has(kind) || steps !== undefined,
    );
    const [first] = findings;
    if (first === undefined) continue;
    const { name } = keyspace.terms;
    const why = divided(`in range ${first.rangeId}, ${findingText(first)}`);
    const { size: count } = new Set(findings.map(({ rangeId }) => rangeId));
    yield { kind: "rangesUneven", subject: name, keyspace: name, count, ...why };
  }
}
