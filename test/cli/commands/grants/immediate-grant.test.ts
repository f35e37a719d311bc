// `cadastre grant --now` and `--dry-run`: what has to be said before, and what is said after.
import { expect, test } from "vitest";
import { FakeDirectory } from "../fake-directory.ts";
import { runVerb } from "../run-verb.ts";

/** [-inf, k) of n1 and [k, +inf) of nobody. */
function demo(): FakeDirectory {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo", ["k"]);
  for (const nodeId of ["n1", "n2"]) fake.addNode(nodeId);
  fake.setOwner("1.102.0", "n1");
  return fake;
}

const GRANT = ["grant", "--keyspace", "demo", "--all", "--to", "n2"];

test("--now needs a reason, which goes with the request", async () => {
  const fake = demo();
  for (const argv of [
    ["--now"],
    ["--now", " "],
    ["--now", "--dry-run"],
    ["--now", "w".repeat(257)],
  ]) {
    const run = await runVerb(fake, [...GRANT, ...argv]);
    expect([run.exit, run.err]).toEqual([2, expect.stringContaining("--now")]);
  }
  for (const other of ["--hand-over", "--only-unowned"]) {
    expect((await runVerb(fake, [...GRANT, "--now", "n1 hangs", other])).exit).toBe(2);
  }
  expect(fake.grantRequests).toEqual([]);
  const run = await runVerb(fake, [...GRANT, "--now", "n1 hangs"]);
  expect(run.exit).toBe(0);
  expect(fake.grantRequests).toMatchObject([{ nowWhy: "n1 hangs", handOver: false }]);
  expect(run.out).toContain(
    "1 range changed owner at once: until they notice, the old owners may keep serving " +
      "under their " +
      "old epochs, for at most 8.2s.",
  );
});

test("--dry-run says what would become of each range, and asks for nothing", async () => {
  const fake = demo();
  const run = await runVerb(fake, [...GRANT, "--now", "n1 hangs", "--dry-run"]);
  const { epoch, owner } = fake.range("1.102.0")?.descriptor ?? {};
  expect(run.out.trimEnd().split("\n")).toEqual([
    "Nothing was changed. With the current state:",
    `Range 1.102.0 [-inf, k) goes to n2 at once. Until it notices, n1 (incarnation ` +
      `${owner?.incarnation}) may serve it under epoch ${epoch} for up to 8.2s more.`,
    "Range 1.102.1 [k, +inf) goes to n2; nobody owns it.",
  ]);
  const json = await runVerb(fake, [...GRANT, "--dry-run", "-o", "json"]);
  expect(json.json()).toEqual({
    dryRun: true,
    outcomes: [
      { rangeId: "1.102.0", nodeId: "n2", outcome: "successorRecorded", leaseRemainingMs: "8200" },
      { rangeId: "1.102.1", nodeId: "n2", outcome: "granted", leaseRemainingMs: "0" },
    ],
    notLookedAt: 0,
  });
  expect(fake.grantRequests).toEqual([]);
});
