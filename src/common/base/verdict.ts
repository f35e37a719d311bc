/**
 * The one word for the health of a cluster, which follows from its list of problems.
 */

export const VERDICTS = ["healthy", "degraded", "noLeader", "noQuorum"] as const;

/** "degraded": it serves, but something is wrong. "noLeader": a quorum lives, but cannot serve. */
export type Verdict = (typeof VERDICTS)[number];

/** A quarantined server has the released kind `serverDown`. Its summary ends with these words. */
export const QUARANTINED = "is quarantined";

export function isQuarantine(problem: Readonly<Record<"kind" | "summary", string>>): boolean {
  return problem.kind === "serverDown" && problem.summary.endsWith(QUARANTINED);
}

export function verdictOf(
  problems: readonly { readonly kind: string; readonly severity: string }[],
): Verdict {
  if (problems.some(({ kind }) => kind === "noQuorum")) return "noQuorum";
  if (problems.some(({ kind }) => kind === "noLeader" || kind === "clusterTooOld"))
    return "noLeader";
  return problems.some(({ severity }) => severity !== "notice") ? "degraded" : "healthy";
}
