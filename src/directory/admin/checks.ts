// Which facts about a server make it alive, and which make it ready (two questions: a server that
// has lost its quorum is alive, and restarting it would help nobody). Pure.
import type { GroupHealth, HealthFacts } from "./port.ts";

export interface HealthCheck {
  readonly name: string;
  /** Why it failed; undefined: it holds. */
  readonly problem: string | undefined;
}

/** The server confirms a ReadIndex at least every second; three missed ones are no accident. */
export const READ_INDEX_AGE_MS_MAX = 3_000;

/** A follower's read takes two round trips, and may wait for a write that does the same. */
const DELAYS_PER_READ = 4;

/** Whether restarting the process is the cure. That this runs at all shows that the loop turns. */
export function livenessChecks(facts: HealthFacts): readonly HealthCheck[] {
  return [
    { name: "event-loop", problem: undefined },
    { name: "no-fatal-error", problem: facts.fatalError },
  ];
}

/** Whether requests should be sent here now. */
export function readinessChecks(facts: HealthFacts): readonly HealthCheck[] {
  const ofGroups = (problemOf: (group: GroupHealth) => string | undefined): string | undefined =>
    // Of a server that takes no part they would only name what follows from that.
    facts.abstention === undefined ? groupsProblem(facts.groups, problemOf) : undefined;
  // A cluster that is slow everywhere has no better server to send calls to.
  const ageMsMax = READ_INDEX_AGE_MS_MAX + DELAYS_PER_READ * (facts.commonDelayMs ?? 0);
  const lateReads = ofGroups((group) => readIndexProblem(group, ageMsMax));
  return [
    { name: "no-fatal-error", problem: facts.fatalError },
    { name: "storage", problem: facts.storageError },
    { name: "takes-part", problem: facts.abstention },
    { name: "replayed", problem: ofGroups(replayProblem) },
    { name: "leader", problem: ofGroups(leaderProblem) },
    { name: "read-index", problem: facts.slowness ?? lateReads },
    { name: "not-draining", problem: facts.isDraining ? "the server is stopping" : undefined },
  ];
}

export function isReady(facts: HealthFacts): boolean {
  return readinessChecks(facts).every(({ problem }) => problem === undefined);
}

function groupsProblem(
  groups: readonly GroupHealth[],
  problemOf: (group: GroupHealth) => string | undefined,
): string | undefined {
  if (groups.length === 0) return "no group has been started yet";
  const problems = groups.flatMap((one) => {
    const problem = problemOf(one);
    return problem === undefined ? [] : [`group ${one.group} ${problem}`];
  });
  return problems.length === 0 ? undefined : problems.join(", ");
}

function replayProblem({ isReplayed, awaitsSnapshot }: GroupHealth): string | undefined {
  if (awaitsSnapshot) return "is far behind and is receiving a snapshot";
  return isReplayed ? undefined : "is still replaying its log";
}

/** A dead shard must not take the servers that answer for the others out of service (law 41). */
function leaderProblem({ lacksQuorum, leaderServerId }: GroupHealth): string | undefined {
  return leaderServerId === undefined && lacksQuorum !== true ? "has no leader" : undefined;
}

function readIndexProblem(
  { lacksQuorum, readIndexAgeMs }: GroupHealth,
  ageMsMax: number,
): string | undefined {
  if (lacksQuorum === true) return undefined;
  if (readIndexAgeMs === undefined) return "has not confirmed a read yet";
  if (readIndexAgeMs <= ageMsMax) return undefined;
  const seconds = (readIndexAgeMs / 1_000).toFixed(1);
  return `was last current ${seconds} s ago (no quorum, or a disk that hangs?)`;
}
