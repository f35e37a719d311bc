// Workers: one call for each owned range, which never overlaps another call for the same keys.
import { expect, test } from "vitest";
import { spansOverlap } from "../../../src/common/base/span.ts";
import type {
  KeyspaceOptions,
  WorkContext,
  WorkFunction,
  WorkOptions,
} from "../../../src/index.ts";
import { Application } from "./application.ts";

const AGREES = { decideBounds: () => ({ kind: "agreed" }) } as const;

async function workers(keyspace: KeyspaceOptions) {
  const app = await Application.start(keyspace);
  const [running, overlaps] = [new Map<WorkContext, string>(), [] as string[]];
  const loop: WorkFunction = async ({ stopping }) => {
    while (!stopping.aborted) await app.pass(1_000);
    await app.pass(5_000);
  };
  const start = async (id: string, work = loop, options: Partial<WorkOptions> = {}) => {
    const watched = async (context: WorkContext) => {
      for (const [{ range }, other] of running) {
        if (spansOverlap(range.span, context.range.span)) overlaps.push(`${other} and ${id}`);
      }
      running.set(context, id);
      try {
        await work(context);
      } finally {
        running.delete(context);
      }
    };
    const worker = await app.cadastre.work("kv", watched, { id, ...options });
    return worker.on("warning", ({ message }) => app.warnings.push(message));
  };
  const until = (ids: string) =>
    app.until(() => [...running.values()].toSorted((a, b) => a.localeCompare(b)).join("") === ids);
  const partitions = () => new Set([...running.keys()].map(({ partition }) => partition));
  return { app, running, overlaps, start, until, partitions };
}

test("partitions are balanced and drained without an overlap, although a stop outlasts the lease", async () => {
  const { app, overlaps, partitions, running, start, until } = await workers({
    kind: "hash",
    partitions: 4,
  });
  const a = await start("a");
  await until("aaaa");
  const b = await start("b");
  await until("aabb");
  expect(partitions()).toEqual(new Set([0, 1, 2, 3]));
  await a.leave();
  await until("bbbb");
  await b.leave();
  expect([running.size, overlaps, app.warnings]).toEqual([0, [], []]);
});

test("a planned hand-over aborts stopping, and the signal only when drainMs has passed", async () => {
  const { app, running, start, until } = await workers({});
  const a = await start("a", ({ signal }) => new Promise((end) => (signal.onabort = end)), {
    drainMs: 6_000,
  });
  await until("a");
  const [{ signal, stopping }] = [...running.keys()] as [WorkContext];
  await start("b");
  await app.pass(1_000);
  void a.leave();
  await app.pass(5_500);
  expect([stopping.aborted, signal.aborted, running.size]).toEqual([true, false, 1]);
  await app.pass(1_500);
  expect([signal.aborted, [...running.values()]]).toEqual([true, ["b"]]);
});

test("a lost lease aborts both signals at once", async () => {
  const { app, running, start, until } = await workers({});
  const a = await start("a");
  await until("a");
  void a.abandon();
  await app.pass(0);
  expect([...running.keys()]).toMatchObject([
    { signal: { aborted: true }, stopping: { aborted: true } },
  ]);
});

test.each([0, 8_000])(
  "a function that throws after %i ms is restarted, and then loses its range",
  async (ms) => {
    const { app, overlaps, start, until } = await workers({});
    const starts: number[] = [];
    await start("a", async () => {
      starts.push(app.clock.nowMs());
      await app.pass(ms);
      throw new Error("no database");
    });
    await app.until(() => starts.length > 0);
    await start("b");
    await until("b");
    expect([1, 2].map((at) => Math.round(starts[at] - starts[at - 1] - ms))).toEqual([250, 500]);
    expect([overlaps, app.warnings[0]]).toEqual([[], "no database"]);
  },
);

test("a function that returns is not called again, and keeps its range", async () => {
  const { app, start } = await workers({});
  let calls = 0;
  const a = await start("a", () => calls++);
  await app.pass(30_000);
  expect([calls, a.owns("any"), a.ranges().length]).toEqual([1, true, 1]);
});

test("a split or merge ends the old calls before the new ones begin", async () => {
  const { app, overlaps, start, until } = await workers({});
  await start("a", undefined, AGREES);
  await until("a");
  await app.split("m");
  await until("aa");
  await app.merge();
  await app.pass(10_000);
  await until("a");
  expect([overlaps, app.warnings]).toEqual([[], []]);
});

test("by default a worker keeps its numbered partitions, and says how to allow a split", async () => {
  const { app, running, start, until } = await workers({ splitAt: ["g", "p"] });
  await start("a");
  await until("aaa");
  await app.askSplit("t");
  await app.merge();
  await app.pass(10_000);
  const told = [...running.keys()].map((one) => `${one.partition} of ${one.partitions}`);
  expect(new Set(told)).toEqual(new Set(["0 of 3", "1 of 3", "2 of 3"]));
  const { ranges } = await app.cadastre.client.directory.listRanges({ keyspace: "kv" });
  expect(ranges.at(-1)?.wish?.refusal).toContain("decideBounds");
});

test.each(["partition", "partitions"] as const)(
  "in a keyspace that was split, a function that reads `%s` fails by name",
  async (field) => {
    const { app, start } = await workers({});
    await app.split("m", true);
    const numbers: unknown[] = [];
    await start("a", (context) => numbers.push(context[field]));
    await app.pass(5_000);
    const { problems } = await app.cadastre.client.directory.getVerdict({});
    expect(problems[0]?.cause).toContain("keyspace kv has no partition numbers");
    expect([numbers, app.warnings[0]]).toEqual([[], expect.stringContaining("range.span")]);
  },
);

test("a function that needs no number goes on working in such a keyspace, and splits", async () => {
  const { app, running, start, until } = await workers({});
  await app.split("m", true);
  await start("a");
  await until("aa");
  await app.split("t");
  await until("aaa");
  expect([...running.keys()].map((context) => ({ ...context }).partition)).toHaveLength(3);
  expect(app.warnings).toEqual([]);
});

test.each([
  { name: "throws", saveMs: 0, isLate: false },
  { name: "is late", saveMs: 40_000, isLate: true },
])("a function that $name in a hand-over for balance is started again", async (given) => {
  const { app, overlaps, start, until } = await workers({ splitAt: ["m"] });
  const [signals, ends] = [[] as AbortSignal[], [] as boolean[]];
  let isDown = true;
  const a = await start("a", async ({ signal, stopping }) => {
    signals.push(signal);
    while (!stopping.aborted) await app.pass(100);
    if (!isDown) return;
    await app.pass(given.saveMs);
    ends.push(signal.aborted);
    if (!given.isLate) throw new Error("no database");
  });
  await until("aa");
  await start("b");
  await app.until(() => ends.length > 0 && signals.length > 2);
  const { problems } = await app.cadastre.client.directory.getVerdict({});
  expect(problems).toMatchObject([{ kind: "flushFails", subject: "a" }]);
  expect([a.ranges().length, signals.some(({ aborted }) => aborted)]).toEqual([2, false]);
  isDown = false;
  await app.pass(12 * given.saveMs);
  await until("ab");
  expect(overlaps).toEqual([]);
});

test("a function that hangs in a hand-over for balance loses its range after five minutes", async () => {
  const { app, running, start, until } = await workers({ splitAt: ["m"] });
  await start("a", ({ signal }) => new Promise((end) => signal.addEventListener("abort", end)));
  await until("aa");
  await start("b");
  await app.until(() => [...running.keys()].some(({ stopping }) => stopping.aborted));
  await app.pass(295_000);
  expect([...running.values()]).toEqual(["a", "a"]);
  await app.until(() => [...running.values()].includes("b"));
  expect(app.warnings.join()).toContain("without its unsaved state");
});

test("a stop in which the function throws says so, and waits for no second try", async () => {
  const { app, start, until } = await workers({});
  const a = await start("a", async ({ stopping }) => {
    while (!stopping.aborted) await app.pass(100);
    throw new Error("no database");
  });
  await until("a");
  const startMs = app.clock.nowMs();
  expect(await a.leave()).toMatchObject({ unflushed: [{ why: "its worker threw: no database" }] });
  expect(app.clock.nowMs() - startMs).toBeLessThan(2_000);
});

test("bad arguments are refused with a remedy", async () => {
  const { app, start } = await workers({ data: "local" });
  await expect(start("a")).rejects.toThrow('create it with data "none" or "shared"');
  await expect(app.cadastre.work("kv", {} as never, { id: "a" })).rejects.toThrow("and a function");
  await expect(app.cadastre.work("kv", () => {}, undefined as never)).rejects.toThrow(
    "id is undefined",
  );
  await expect(start("a", undefined, { drainMs: -1 })).rejects.toThrow("drainMs is -1");
});

test("a storage node that names no keyspaces leaves a worker's ranges to the workers", async () => {
  const { app, start, until } = await workers({ kind: "hash", partitions: 4 });
  const node = await app.add("web", { keyspaces: "all" });
  await app.until(() => node.ranges().length === 4);
  await start("a");
  await until("aaaa");
  await app.pass(20_000);
  expect(node.ranges()).toEqual([]);
});

test("a worker that fails only after a timeout does not pass its trials", async () => {
  const { app, start } = await workers({ kind: "hash", partitions: 8, leaseMs: 10_000 });
  const a = await start("a", () => app.pass(20_000).then(() => Promise.reject(new Error("late"))));
  await start("b");
  await app.pass(100_000);
  const counts = new Set<number>();
  for (let n = 0; n < 40; n++) counts.add((await app.pass(5_000), a.ranges().length));
  expect(Math.max(...counts)).toBe(1);
});

test("a worker with many partitions leaves within the time of one stop", async () => {
  const { app, overlaps, running, start } = await workers({ kind: "hash", partitions: 640 });
  const a = await start("a");
  await app.until(() => running.size === 640);
  await start("b");
  await app.pass(1_000);
  const startMs = app.clock.nowMs();
  await a.leave();
  expect(app.clock.nowMs() - startMs).toBeLessThan(9_000);
  expect(overlaps).toEqual([]);
});

test("a new worker gets its share of a keyspace that is set to be balanced by load", async () => {
  const { app, start, until } = await workers({ kind: "hash", partitions: 4 });
  const { keyspaces } = app.cadastre.client;
  await keyspaces.updateBalancing({ keyspace: "kv", balanceBy: "load" });
  await start("a");
  await until("aaaa");
  await app.pass(35_000);
  await start("b");
  await until("aabb");
  const { message } = await keyspaces.getBalancer({ keyspace: "kv" });
  expect(message).toContain("nodes report no load");
});
