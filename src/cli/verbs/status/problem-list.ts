// The problems that `status` shows. A server lists them, and the CLI adds what it has seen of the
// servers itself. For a cluster that cannot list them, they follow from its keyspaces.
import { ROOT_GROUP } from "../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { isQuarantine } from "../../../common/base/verdict.ts";
import {
  type ClusterHealth,
  NO_ANSWER,
  type ServerAnswer,
} from "../../../directory/health/cluster-health.ts";
import { withFeasibleRemedies } from "../../../directory/health/feasible-remedies.ts";
import { type Finding, inOrder, problemsOf } from "../../../directory/health/problems.ts";
import { causeOf } from "../../../directory/health/range-cause.ts";
import { restoreFindings } from "../../../directory/health/restore.ts";
import type { Problem } from "../../../common/wire/api.ts";
import { durationToText } from "../../render/duration.ts";
import type { Connection } from "../../verb-world.ts";
import { type ContentsView, lacksCopies } from "./status-view.ts";

type Listed = Result<readonly Problem[], readonly Finding[]>;

/** Asks the root's leader if it has answered. It is a finding if the server then gives no list. */
export async function askProblems(
  connection: Connection,
  answers: readonly ServerAnswer[],
  health: ClusterHealth,
  timeoutMs: number,
): Promise<Listed> {
  const leader = health.groups.find(({ group }) => group === ROOT_GROUP)?.leaderServerId;
  if (leader === undefined) return failed([]);
  const active = answers.filter(({ status }) => status && status.abstention === undefined);
  const asked = active.find(({ status }) => status?.header.serverId === leader) ?? active[0];
  if (asked === undefined) return failed([]);
  const channel = connection.channels(asked.address);
  try {
    const answer = await channel.services.directory.getVerdict({}, { timeoutMs });
    if (answer.ok) return ok(answer.value.problems);
    const subject = String(asked.status?.header.serverId);
    const cause = `it did not list the cluster's problems (${answer.error.message})`;
    return failed([{ kind: "serverDown", subject, cause }]);
  } finally {
    channel.close();
  }
}

/** Where no status was relayed, the list says who is out of service. */
export function withVouched(
  answers: readonly ServerAnswer[],
  { servers }: ClusterHealth,
  listed: Listed,
): readonly ServerAnswer[] {
  if (!listed.ok) return answers;
  const isOut = (serverId: number): boolean =>
    listed.value.some(({ kind, subject }) => kind === "serverDown" && subject === String(serverId));
  return answers.map((answer) => {
    const serverId = servers.find(({ address }) => address === answer.address)?.serverId;
    return serverId === undefined ? answer : { ...answer, isVouchedFor: !isOut(serverId) };
  });
}

export function allProblems(
  health: ClusterHealth,
  listed: Listed,
  contents: ContentsView,
): Problem[] {
  const told = listed.ok ? listed.value : problemsOf([...listed.error, ...findingsIn(contents)]);
  // The server may be cut off from a group that works, so the group's own replicas decide.
  const seen = new Set(health.groups.map(({ group }) => String(group)));
  // A quarantined server that does not answer here has told its peers why it is out.
  const quarantines = new Map(told.filter(isQuarantine).map((one) => [one.subject, one]));
  const own = health.problems.map((problem) => {
    const isSilent = problem.kind === "serverDown" && problem.cause.startsWith(NO_ANSWER);
    return (isSilent ? quarantines.get(problem.subject) : undefined) ?? problem;
  });
  const more = told.filter(
    ({ kind, subject }) =>
      !((kind === "noQuorum" || kind === "noLeader") && seen.has(subject)) &&
      !own.some((one) => one.kind === kind && one.subject === subject),
  );
  return withFeasibleRemedies(inOrder([...own, ...more]));
}

function findingsIn(contents: ContentsView): Finding[] {
  if (typeof contents === "string") return [];
  const findings = contents.restore ? restoreFindings(contents.restore, durationToText) : [];
  for (const { keyspace, why } of contents.unserved) {
    const { name, rangeCount: total, unownedCount: count } = keyspace;
    findings.push({
      kind: "rangesUnowned",
      subject: name,
      keyspace: name,
      count,
      total,
      ...causeOf(why),
    });
  }
  for (const keyspace of contents.keyspaces.filter(lacksCopies)) {
    const { missingCopies: count, name, rangeCount, replicas = 1 } = keyspace;
    const [total, cause] = [rangeCount * replicas, "they are not in sync on a running node"];
    findings.push({ kind: "copiesMissing", subject: name, keyspace: name, count, total, cause });
  }
  return findings;
}
