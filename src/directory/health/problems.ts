/**
 * The list of problems (decision 0053): `words/` has every kind's severity and text. `status`,
 * the console, the metrics and the alerts all show what {@link problemsOf} returns.
 */

import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import { faultIn } from "../../common/base/text/faults.ts";
import type { Problem } from "../../common/wire/api.ts";
import { harmRank, isGroupDown, type ProblemKind } from "./harm.ts";
import { NODE_WORDS } from "./words/nodes.ts";
import { NOTICE_WORDS } from "./words/notices.ts";
import type { Facts, Words } from "./words/phrases.ts";
import { RANGE_WORDS } from "./words/ranges.ts";
import { SERVER_WORDS } from "./words/servers.ts";

/** What one server or shard has seen. Findings of one kind about one subject make one problem. */
export interface Finding extends Facts {
  readonly kind: ProblemKind;
  readonly cause: string;
  /** Replaces the usual summary of its kind, where that would say more than is known. */
  readonly summary?: string | undefined;
  /** Replaces the usual remedy of its kind. */
  readonly remedy?: string | undefined;
}

export type { ProblemKind };

/** In this order, causes come before their effects. */
const WORDS: Readonly<Record<ProblemKind, Words>> = {
  ...SERVER_WORDS,
  ...NODE_WORDS,
  ...RANGE_WORDS,
  ...NOTICE_WORDS,
};

export const PROBLEM_KINDS = Object.keys(WORDS) as readonly ProblemKind[];

/** A slow node reports that as an error of its store, so both have one kind and one alert. */
const slowNode: Words = ({ subject }) => [
  "warning",
  `node ${subject} is much slower than its peers`,
  "fix the cause on the node, which is then used again without a restart",
];

/** During an upgrade, another server may find a problem of a kind that this one does not know. */
function ofLaterRelease(kind: string): Words {
  return ({ subject }) => [
    "warning",
    `${subject} has the problem ${kind}`,
    "ask a server of the newest release, which knows this kind of problem",
  ];
}

/** Adds up the findings of several shards. The first one's cause stands for all. */
export function problemsOf(findings: readonly Finding[]): Problem[] {
  const merged = new Map<string, Finding>();
  for (const finding of findings) {
    const key = `${finding.kind} ${finding.subject} ${finding.keyspace}`;
    const first = merged.get(key);
    merged.set(key, { ...(first ?? finding), count: (first?.count ?? 0) + (finding.count ?? 0) });
  }
  const problems = [...merged.values()].map((finding) => {
    const { cause, count = 0, keyspace, kind, subject } = finding;
    const isSlowNode = kind === "storeFails" && faultIn(cause) === "slowNode";
    const words = Object.hasOwn(WORDS, kind) ? WORDS[kind] : ofLaterRelease(kind);
    const [severity, summary, usual] = (isSlowNode ? slowNode : words)(finding);
    const keyspaces = keyspace === undefined ? [] : [keyspace];
    const remedy = finding.remedy ?? usual;
    return {
      kind,
      severity,
      subject,
      keyspaces,
      count,
      summary: finding.summary ?? summary,
      cause,
      remedy,
    };
  });
  return inOrder(problems);
}

/** Further problems of a kind go to the end, so that a list that is cut short has every kind. */
const LEADING_PER_KIND = 5;

/** A lost quorum or leader is listed even before its causes. */
export function inOrder<T extends Pick<Problem, "kind" | "subject">>(problems: readonly T[]): T[] {
  const tier = (problem: T): number => (isGroupDown(problem) ? 0 : 1);
  const all = problems.toSorted(
    (a, b) => tier(a) - tier(b) || causesFirst(a, b) || compareStrings(a.subject, b.subject),
  );
  const leads = ({ kind }: T, at: number): boolean => all[at - LEADING_PER_KIND]?.kind !== kind;
  return [...all.filter(leads), ...all.filter((one, at) => !leads(one, at))];
}

interface Headed extends Readonly<Record<"kind" | "severity" | "summary", string>> {
  readonly count: number | string;
}

/** What a headline says after the verdict: the worst problem. A healthy cluster has none. */
export function headlineCause(problems: readonly Headed[]): string | undefined {
  const faults = problems.filter(({ severity }) => severity !== "notice");
  const [worst] = faults.toSorted(worstFirst);
  if (worst === undefined) return undefined;
  // The verdict itself says that a quorum or a leader is lost, so the servers' fault follows it.
  const causes = isGroupDown(worst) ? faults.filter(mayStopGroup) : [];
  const { kind, summary } = causes.toSorted(worstFirst)[0] ?? worst;
  const moreCount = faults.filter((one) => one.kind === kind).length - 1;
  return moreCount === 0 ? summary : `${summary} (and ${moreCount} more)`;
}

function worstFirst(a: Headed, b: Headed): number {
  return (
    Number(b.severity === "critical") - Number(a.severity === "critical") ||
    harmRank(a.kind) - harmRank(b.kind) ||
    causesFirst(a, b) ||
    Number(b.count) - Number(a.count)
  );
}

/** The servers' problems that come before a lost quorum in the order of causes. */
function mayStopGroup(problem: Headed): boolean {
  return (
    Object.hasOwn(SERVER_WORDS, problem.kind) && causesFirst(problem, { kind: "noQuorum" }) < 0
  );
}

function causesFirst(a: Pick<Problem, "kind">, b: Pick<Problem, "kind">): number {
  const rank = (kind: string): number => PROBLEM_KINDS.indexOf(kind as ProblemKind);
  return rank(a.kind) - rank(b.kind);
}
