// The alarms that a node reports as failing, as `status` shows them.
import { expect, onTestFinished, test, vi } from "vitest";
import type { FailingAlarms } from "../../../../src/common/wire/api.ts";
import { RangeLife } from "../../../../src/library/node/life/range-life.ts";
import { there } from "../../../kit/there.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { keepState } from "./keepers.ts";

const FAILING = { keyspace: "kv", count: 3, attempts: 5, delayMs: 15_999.5, why: "no mail server" };

/** Node "a" serves a keyspace with state in two shards. */
async function start() {
  const reports = vi.spyOn(RangeLife.prototype, "report");
  onTestFinished(() => reports.mockRestore());
  const placed = new VirtualNodes({ count: 3 });
  const { directory, keyspaces } = keepState(placed.client);
  await placed.join("a");
  await placed.create({ state: true, data: "local", partitions: 2, replicas: 1 });
  await placed.until({ a: 2 });
  const key = Uint8Array.of(0x80, 0, 0, 0, 0, 0, 0, 0);
  await placed.run(keyspaces.splitShard({ keyspace: "kv", key, enable: true }));
  await placed.pass(20_000);
  const life = there(reports.mock.contexts[0]) as RangeLife;
  const report = (...all: FailingAlarms[]) => {
    life.failingAlarms = () => all;
    life.reportNow();
    return placed.pass(1_000);
  };
  const problems = async () =>
    (await placed.run(directory.getVerdict({}))).problems.filter(
      (one) => one.kind === "alarmsFail",
    );
  return { placed, problems, report };
}

test("they are shown once, outlast a leader, and end when they succeed", async () => {
  const { placed, problems, report } = await start();
  await report(FAILING);
  const cause = "no mail server (5 failed attempts, retried after 16s)";
  const expected = [{ subject: "a", keyspaces: ["kv"], count: 3, cause }];
  expect(await problems()).toMatchObject(expected);
  const { stdout } = await placed.cli("status");
  expect(stdout).toContain("keyspace kv: 3 alarms failing on node a");
  expect(stdout).toContain("fix the alarm handler");
  placed.cluster.restartAll();
  await placed.cluster.leader(SHARD);
  await placed.pass(10_000);
  expect(await problems()).toMatchObject(expected);
  await report();
  expect(await problems()).toEqual([]);
});

test("an error's text is bounded and moves no cursor, and it goes with its node", async () => {
  const { placed, problems, report } = await start();
  await report({ ...FAILING, why: `a\u001b[2J\nb\u202e${"\u{1f600}".repeat(5_000)}` });
  const { cause } = there((await problems())[0]);
  expect(cause).toMatch(/^a \[2J b \u{1f600}{124} \(5 failed/u);
  await placed.kill("a");
  await placed.pass(90_000);
  expect(await problems()).toEqual([]);
});
