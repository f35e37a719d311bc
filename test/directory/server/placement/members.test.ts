// Placement tells processes apart: the workers of one are one member, and a node's old process is
// not its new one.
import { expect, test } from "vitest";
import type { Cadastre, WorkContext, Worker } from "../../../../src/index.ts";
import { register } from "../../../kit/virtual/calls.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

const untilStopped = ({ stopping }: WorkContext) =>
  new Promise((resolve) => stopping.addEventListener("abort", resolve));

async function workers(cadastre: Cadastre, process: string, keyspaces: readonly string[]) {
  const started: Worker[] = [];
  for (const [at, keyspace] of keyspaces.entries())
    started.push(
      await cadastre.work(keyspace, untilStopped, { id: `${process}${at}`, wait: true }),
    );
  return started;
}

const countOf = (all: readonly Worker[]) => all.reduce((sum, one) => sum + one.ranges().length, 0);

test("singleton jobs spread over the processes that offer to run them", async () => {
  const world = new World();
  const jobs = ["j1", "j2", "j3", "j4", "j5", "j6"];
  for (const job of jobs) await world.cadastre.ensureKeyspace(job, { partitions: 1, data: "none" });
  const processes: Worker[][] = [];
  for (const name of "abc") {
    processes.push(await workers(world.cluster.connect(), name, jobs));
    await world.pass(1_000);
  }
  await world.pass(20_000);
  expect(processes.map(countOf)).toEqual([2, 2, 2]);
});

test("a process with three workers in a keyspace gets no more than a process with one", async () => {
  const world = new World();
  await world.cadastre.ensureKeyspace("jobs", { partitions: 12, data: "none" });
  const many = await workers(world.cluster.connect(), "a", ["jobs", "jobs", "jobs"]);
  const one = await workers(world.cluster.connect(), "b", ["jobs"]);
  await world.pass(15_000);
  expect([...many, ...one].map((worker) => worker.ranges().length)).toEqual([2, 2, 2, 6]);
});

test("a partition that kills its process is found among the ranges of all its workers", async () => {
  const world = new World();
  const keyspaces = ["mail", "jobs"];
  for (const name of keyspaces)
    await world.cadastre.ensureKeyspace(name, { partitions: 8, data: "none", leaseMs: 3_000 });
  const processes = new Map<string, Worker[]>();
  const start = async (name: string) =>
    processes.set(name, await workers(world.cluster.connect(), name, keyspaces));
  for (const name of "abcd") await start(name);
  await world.pass(25_000);
  const { rangeId } = there(processes.get("a")?.[1]?.ranges()[0]);
  const lost: number[] = [];
  for (let second = 0; second < 100; second++, await world.pass(1_000)) {
    for (const [name, all] of processes) {
      if (all[1]?.ranges().some((range) => range.rangeId === rangeId) !== true) continue;
      lost.push(countOf(all));
      await Promise.all(all.map((worker) => worker.abandon()));
      processes.delete(name);
      void world.pass(5_000).then(() => start(name));
    }
  }
  expect(lost.slice(-2)).toEqual([1, 1]);
  const { problems } = await world.cadastre.client.directory.getVerdict({});
  const suspects = problems.filter(({ kind }) => /Suspect|Crashing/.test(kind));
  expect(suspects).toMatchObject([{ kind: "rangeSuspect", subject: "jobs", count: 1 }]);
  expect(suspects[0]?.cause).toContain(`range ${rangeId} is parked`);
});

test("nothing is granted to a dead process whose successor has only registered", async () => {
  const placed = await VirtualNodes.with(["a", "b"]);
  const { cluster } = placed;
  await placed.kill("b");
  const { dataUuid } = there(cluster.root.nodes.get("b"));
  await register(cluster, await cluster.leader(SHARD), "b", { dataUuid });
  await placed.create({}, "fresh");
  await placed.pass(500);
  const { ranges } = await placed.run(placed.client.directory.listRanges({ keyspace: "fresh" }));
  expect(new Set(ranges.map(({ descriptor }) => descriptor.owner?.nodeId))).toEqual(new Set(["a"]));
});
