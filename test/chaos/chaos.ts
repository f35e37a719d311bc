/** A run of chaos: one cluster, rounds until the time is over or one fails, and their report. */

import { Prng } from "../../src/common/base/prng.ts";
import type { Outcome, OutcomeCounts } from "./calls.ts";
import { ChaosCluster } from "./chaos-cluster.ts";
import type { Disturbance } from "./faults/disturbance.ts";
import type { Planted } from "./faults/planted.ts";
import { prepareKeyspace, Round, type RoundReport } from "./round.ts";
import { OPENERS } from "./faults/schedule.ts";
import { judgeStored } from "./checks/stored.ts";
import type { Violation } from "./checks/violation.ts";

export interface RunOptions {
  readonly minutes: number;
  readonly servers: number;
  readonly seed: number;
  readonly disturbances: readonly Disturbance[];
  readonly planted?: readonly Planted[];
  readonly logFolder: string;
  readonly say: (line: string) => void;
  /** The cluster is there, and must be stopped whatever happens. */
  readonly onCluster?: (stop: () => Promise<void>) => void;
}

/** A violation, and the seed of the round in which it was found. */
export interface FoundViolation extends Violation {
  readonly seed: number;
}

export interface RunReport {
  readonly minutes: number;
  readonly seed: number;
  readonly operations: number;
  readonly operationsByKind: Readonly<Record<string, OutcomeCounts>>;
  /** Those that have bitten. */
  readonly faults: Readonly<Record<string, number>>;
  /** Servers that came or went by an operator's command; each counts as an operation as well. */
  readonly memberChanges: number;
  readonly revisions: number;
  readonly slowestRecoveryMs: number;
  readonly violations: readonly FoundViolation[];
}

/** What is remembered of a round fits into memory with room to spare. */
const ROUND_MINUTES_MAX = 1;

export async function runChaos(options: RunOptions): Promise<RunReport> {
  const { disturbances, logFolder, minutes, onCluster, planted, say, seed, servers } = options;
  const prng = Prng.fromSeed(seed);
  const changesMembers = disturbances.some(({ needsSpare }) => needsSpare);
  const spares = changesMembers ? 1 + Math.ceil(minutes * OPENERS) : 0;
  const cluster = await ChaosCluster.start({ servers, spares, disturbances, prng, logFolder });
  onCluster?.(() => cluster.stop());
  try {
    await prepareKeyspace(cluster.endpoints);
    const roundMinutes = roundMinutesOf(minutes);
    const rounds = Math.round(minutes / roundMinutes);
    const durationMs = roundMinutes * 60_000;
    const tally = new Tally();
    let roundSeed = seed;
    for (let round = 0; round < rounds; round++) {
      roundSeed = seed + round;
      cluster.keepSpares(Math.floor((spares * (rounds - 1 - round)) / rounds));
      say(`round ${round + 1} of ${rounds}, seed ${roundSeed}`);
      const shared = { cluster, disturbances, planted, durationMs, say };
      const report = await new Round({ ...shared, round, seed: roundSeed }).run();
      tally.add(report, cluster.violations, roundSeed);
      say(`served again after ${report.recoveredAfterMs.toFixed(0)} ms`);
      // What is half changed or does not serve would bury the cause under its consequences.
      if (report.violations.length > 0) break;
    }
    tally.addViolations(await judgeStored(cluster), cluster.violations, roundSeed);
    return { minutes, seed, ...tally.report() };
  } finally {
    await cluster.stop();
  }
}

/** All rounds of a run are equally long. */
function roundMinutesOf(minutes: number): number {
  return minutes / Math.ceil(minutes / ROUND_MINUTES_MAX);
}

/** What the rounds of a run have come to. */
export class Tally {
  readonly #operations: Record<string, OutcomeCounts> = {};
  readonly #faults: Record<string, number> = {};
  readonly #violations: FoundViolation[] = [];
  #serverViolations = 0;
  #revisions = 0;
  #memberChanges = 0;
  #slowestRecoveryMs = 0;

  add(report: RoundReport, ofServers: readonly Violation[], seed: number): void {
    for (const [what, counts] of report.operations) {
      const sum = (this.#operations[what] ??= { applied: 0, notApplied: 0, unknown: 0 });
      for (const outcome of OUTCOMES) sum[outcome] += counts[outcome];
    }
    for (const [name, count] of report.faults) {
      this.#faults[name] = (this.#faults[name] ?? 0) + count;
    }
    this.addViolations(report.violations, ofServers, seed);
    this.#revisions += report.revisions;
    this.#memberChanges += report.memberChanges;
    this.#slowestRecoveryMs = Math.max(this.#slowestRecoveryMs, report.recoveredAfterMs);
  }

  /** `ofServers` are all since the run began. */
  addViolations(found: readonly Violation[], ofServers: readonly Violation[], seed: number): void {
    const fresh = ofServers.slice(this.#serverViolations);
    this.#serverViolations = ofServers.length;
    for (const one of [...fresh, ...found]) this.#violations.push({ ...one, seed });
  }

  report(): Omit<RunReport, "minutes" | "seed"> {
    const all = Object.values(this.#operations);
    return {
      operations: all.flatMap(Object.values<number>).reduce((sum, count) => sum + count, 0),
      operationsByKind: this.#operations,
      faults: this.#faults,
      memberChanges: this.#memberChanges,
      revisions: this.#revisions,
      slowestRecoveryMs: Math.round(this.#slowestRecoveryMs),
      violations: this.#violations,
    };
  }
}

const OUTCOMES: readonly Outcome[] = ["applied", "notApplied", "unknown"];

/** For people: what was done, and how it ended. */
export function tablesOf({ faults, operationsByKind, ...report }: RunReport): string {
  const kinds = Object.entries(operationsByKind).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const rows = kinds.map(([what, counts]) => {
    const cells = OUTCOMES.map((outcome) => String(counts[outcome]).padStart(12));
    return `${what.padEnd(34)}${cells.join("")}`;
  });
  const names = Object.entries(faults).toSorted(([a], [b]) => (a < b ? -1 : 1));
  return [
    `${"operation".padEnd(34)}${OUTCOMES.map((outcome) => outcome.padStart(12)).join("")}`,
    ...rows,
    "",
    `${"fault".padEnd(34)}${"times".padStart(12)}`,
    ...names.map(([name, count]) => `${name.padEnd(34)}${String(count).padStart(12)}`),
    "",
    `${report.operations} operations, ${report.memberChanges} changes of members,` +
      ` ${report.revisions} revisions that changed the map,` +
      ` served again within ${report.slowestRecoveryMs} ms, seed ${report.seed}`,
    "",
  ].join("\n");
}

/** How to come by what was found once more. */
export interface Circumstances {
  readonly commit: string;
  readonly isRouted: boolean;
  readonly servers: number;
  readonly only: readonly string[];
  readonly logFolder: string;
}

/** Every violation with its seed, and the command that makes the first one's round again. */
export function accusationOf(report: RunReport, circumstances: Circumstances): string {
  const { minutes, violations } = report;
  const seed = violations[0]?.seed ?? report.seed;
  return [
    ...violations.map(
      ({ check, what, seed: its }) => `VIOLATION of ${check} (seed ${its}): ${what}`,
    ),
    repetitionOf({ minutes: roundMinutesOf(minutes), seed }, circumstances),
  ].join("\n");
}

/** Where to look, and the command that makes the same faults again. */
export function repetitionOf(
  { minutes, seed }: Pick<RunReport, "minutes" | "seed">,
  { commit, isRouted, logFolder, only, servers }: Circumstances,
): string {
  const names = only.map((name) => ` --only ${name}`).join("");
  const how = `--minutes ${minutes} --servers ${servers}${names} --seed ${seed}`;
  return [
    `commit ${commit}; the servers' logs are in ${logFolder}`,
    `the same faults again: npm run chaos -- ${isRouted ? "--routed " : ""}${how}`,
    "",
  ].join("\n");
}
