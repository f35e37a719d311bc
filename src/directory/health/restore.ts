/**
 * What grants wait for after a restore (law 31), as findings.
 */

import type { RestoreStatus } from "../../common/wire/api.ts";
import type { Finding } from "./problems.ts";
import { causeOf } from "./range-cause.ts";

export function restoreFindings(
  { awaitedNodeIds, conflict, waitMs }: Omit<RestoreStatus, "header">,
  durationText: (ms: number) => string,
): Finding[] {
  const kind = "restoreWaits";
  const findings: Finding[] = [];
  if (conflict !== "") {
    const why = causeOf({ reason: "restored", message: conflict });
    findings.push({ kind, subject: "generation", ...why });
  }
  if (waitMs > 0) {
    findings.push({
      kind,
      subject: "leases",
      cause: `leases of the old cluster may run for another ${durationText(waitMs)}`,
      remedy: "wait, or run `cadastre backup resume --owners-stopped` if no old owner runs",
    });
  }
  if (awaitedNodeIds.length > 0) {
    findings.push({
      kind,
      subject: "reports",
      cause: `ranges with local data wait for the epochs of ${awaitedNodeIds.join(", ")}`,
      remedy:
        "start these nodes and all others that you have; then give up one that is gone with " +
        "`cadastre node remove ID --accept-data-loss --yes`, or all of them with " +
        "`cadastre backup resume --accept-data-loss`",
    });
  }
  return findings;
}
