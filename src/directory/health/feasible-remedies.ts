/**
 * Keeps commands that need a quorum out of the remedies while there is none. Remedies come from
 * many places, servers of older releases among them, so the finished list is filtered.
 */

import type { Problem } from "../../common/wire/api.ts";

type Listed = Pick<Problem, "kind" | "subject">;

/** Any command except those that work from the servers' own answers, or from local files. */
const NEEDS_ROOT = /`(?!cadastre (?:status|certs|cluster (?:members|recover))\b)(?!ulimit )[^`]+`/;
/** These commands also need every shard. */
const NEEDS_ALL = /`(?:cadastre )?(?:cluster (?:add|remove|replace)|node remove|backup)\b/;
const QUOTED = /`[^`]*`/g;
/** What separates the alternatives of a remedy. */
const NEXT_ALTERNATIVE = /; |, or,? /g;

const MAJORITY_FIRST = "first bring a majority of the servers back";

export function withFeasibleRemedies(problems: readonly Problem[]): Problem[] {
  // The list can be long, and only these problems decide.
  const lost = problems.filter(({ kind }) => kind === "noQuorum");
  return problems.map((problem) => ({ ...problem, remedy: feasiblePart(problem.remedy, lost) }));
}

/** The alternatives that come before the first command which cannot work now. */
export function feasiblePart(advice: string, problems: readonly Listed[]): string {
  const lost = problems.filter(({ kind }) => kind === "noQuorum");
  if (lost.length === 0) return advice;
  const needsQuorum = lost.some(({ subject }) => subject === "0") ? NEEDS_ROOT : NEEDS_ALL;
  const command = [...advice.matchAll(QUOTED)].find(([quoted]) => needsQuorum.test(quoted));
  if (command === undefined) return advice;
  const last = [...advice.slice(0, command.index).matchAll(NEXT_ALTERNATIVE)].at(-1);
  return last === undefined ? MAJORITY_FIRST : advice.slice(0, last.index);
}
