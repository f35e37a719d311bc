import { expect, test } from "vitest";
import { accusationOf, repetitionOf, type RunReport, Tally, tablesOf } from "./chaos.ts";

const REPORT: RunReport = {
  minutes: 2.5,
  seed: 40,
  operations: 12,
  operationsByKind: { grant: { applied: 7, notApplied: 3, unknown: 2 } },
  faults: { "held-up": 4 },
  memberChanges: 3,
  revisions: 9,
  slowestRecoveryMs: 1_234,
  violations: [
    { check: "reads", what: "client-1: too old", seed: 42 },
    { check: "servers", what: "server 2 has ended by itself (exit code 1)", seed: 43 },
  ],
};

const CIRCUMSTANCES = { commit: "abc", servers: 5, only: ["held-up"], logFolder: "logs" };

test("a run ends with a table of its operations by outcome, and of its faults", () => {
  const lines = tablesOf(REPORT)
    .split("\n")
    .map((line) => line.split(/ {2,}/));
  expect(lines).toContainEqual(["operation", "applied", "notApplied", "unknown"]);
  expect(lines).toContainEqual(["grant", "7", "3", "2"]);
  expect(lines).toContainEqual(["held-up", "4"]);
  expect(tablesOf(REPORT)).toContain("12 operations");
});

test("violations are named with their seed, commit and logs, and the command that repeats the first one's round", () => {
  const text = accusationOf(REPORT, { ...CIRCUMSTANCES, isRouted: false });
  expect(text).toContain("VIOLATION of reads (seed 42): client-1: too old");
  expect(text).toContain("VIOLATION of servers (seed 43): server 2 has ended");
  expect(text).toContain("commit abc; the servers' logs are in logs");
  const [, minutes, rest] = /--minutes (\S+) (.*)$/m.exec(text) ?? [];
  expect(Number(minutes)).toBeCloseTo(2.5 / 3);
  expect(rest).toBe("--servers 5 --only held-up --seed 42");
});

test("a routed run is repeated as a whole", () => {
  expect(repetitionOf(REPORT, { ...CIRCUMSTANCES, isRouted: true })).toContain(
    "npm run chaos -- --routed --minutes 2.5 --servers 5 --only held-up --seed 40\n",
  );
});

test("rounds add up, and what a server has done wrong is told of the round in which it did", () => {
  const tally = new Tally();
  const ended = { check: "servers", what: "server 2 has ended by itself" } as const;
  const stale = { check: "reads", what: "too old" } as const;
  const round = {
    operations: new Map([["grant", { applied: 1, notApplied: 2, unknown: 3 }]]),
    faults: new Map([["held-up", 2]]),
    memberChanges: 2,
    revisions: 10,
  };
  tally.add({ ...round, recoveredAfterMs: 20, violations: [] }, [], 5);
  tally.add({ ...round, recoveredAfterMs: 30, violations: [stale] }, [ended], 6);
  tally.add({ ...round, recoveredAfterMs: 10, violations: [] }, [ended], 7);
  tally.addViolations([], [ended, ended], 7);
  expect(tally.report()).toEqual({
    operations: 18,
    operationsByKind: { grant: { applied: 3, notApplied: 6, unknown: 9 } },
    faults: { "held-up": 6 },
    memberChanges: 6,
    revisions: 30,
    slowestRecoveryMs: 30,
    violations: [
      { ...ended, seed: 6 },
      { ...stale, seed: 6 },
      { ...ended, seed: 7 },
    ],
  });
});
