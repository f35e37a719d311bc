/**
 * The one word for the health of a cluster, which follows from its list of problems.
 */

export const VERDICTS = ["healthy", "degraded", "noLeader", "noQuorum"] as const;

/** "degraded": it serves, but something is wrong. "noLeader": a quorum lives, nobody leads yet. */
export type Verdict = (typeof VERDICTS)[number];

export function verdictOf(
  problems: readonly { readonly kind: string; readonly severity: string }[],
): Verdict {
  if (problems.some(({ kind }) => kind === "noQuorum")) return "noQuorum";
  if (problems.some(({ kind }) => kind === "noLeader")) return "noLeader";
  return problems.some(({ severity }) => severity !== "notice") ? "degraded" : "healthy";
}
