// Ranges at a node that joined for other keyspaces: what the verbs, `status` and the node say.
import { expect, test } from "vitest";
import type { KeyspaceOptions } from "../../../src/index.ts";
import type { VirtualClusterOptions } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";

const GRANT = "grant --keyspace kv --all --hand-over --to";
const SPREAD = "balancer spread --keyspace kv --span .. --to";
const NOTE = "Node other did not join for keyspace kv, only for hello.";

/** Node "own" has joined for kv, which has one range, and node "other" for hello. */
async function services(keyspace: KeyspaceOptions = {}, options: VirtualClusterOptions = {}) {
  const manual = { kind: "range", partitions: undefined, placement: "manual" } as const;
  const placed = await VirtualNodes.with([], { ...manual, ...keyspace }, { count: 1, ...options });
  await placed.create(manual, "hello");
  const warnings: string[] = [];
  const join = async (id: string, ...keyspaces: string[]) => {
    const node = await placed.join(id, { keyspaces: keyspaces.length === 0 ? "all" : keyspaces });
    node.on("warning", ({ message }) => warnings.push(message));
    await placed.pass(1_000);
  };
  await join("own", "kv");
  await join("other", "hello");
  const must = async (line: string) => {
    const run = await placed.cli(line);
    expect(run).toMatchObject({ exitCode: 0 });
    await placed.pass(2_000);
    return run;
  };
  const problems = async () => {
    const verdict = await placed.run(placed.client.directory.getVerdict({}));
    return verdict.problems.filter(({ kind }) => kind === "rangesMisplaced");
  };
  return { placed, join, must, problems, warnings };
}

const ANSWERS = [
  { flags: "", typed: undefined, goesOn: true },
  { flags: "", typed: "y", goesOn: true },
  { flags: "", typed: " Yes ", goesOn: true },
  { flags: "", typed: "", goesOn: false },
  { flags: "", typed: "not yet", goesOn: false },
  { flags: " --yes", typed: "n", goesOn: true },
];

test.each([GRANT, SPREAD].flatMap((verb) => ANSWERS.map((one) => ({ verb, ...one }))))(
  "$verb with $flags and the answer $typed goes on: $goesOn",
  async ({ flags, goesOn, typed, verb }) => {
    const { placed } = await services();
    const { exitCode, stderr } = await placed.cli(`${verb} other${flags}`, { typed });
    await placed.pass(2_000);
    expect(stderr).toContain(NOTE);
    expect([exitCode, placed.counts()]).toEqual(goesOn ? [0, { other: 1 }] : [4, {}]);
  },
);

test("a dry run and JSON name the node, and ask nothing", async () => {
  const { placed } = await services();
  const dry = await placed.cli(`${GRANT} other --dry-run`, { typed: "n" });
  expect([dry.exitCode, dry.stderr]).toEqual([0, expect.stringContaining(NOTE)]);
  for (const line of [`${GRANT} other --dry-run`, `${GRANT} other`, `${SPREAD} other`]) {
    const { stderr, stdout } = await placed.cli(`${line} -o json`, { typed: "n" });
    expect([stderr, JSON.parse(stdout)]).toMatchObject(["", { notJoinedNodeIds: ["other"] }]);
  }
});

test.each([[[]], [["hello", "kv"]]])(
  "nothing is said of a node that joined for %j",
  async (names) => {
    const { join, placed, problems, warnings } = await services();
    await join("both", ...names);
    expect(await placed.cli(`${GRANT} both`, { typed: "n" })).toMatchObject({
      exitCode: 0,
      stderr: "",
    });
    await placed.until({ both: 1 });
    expect([await problems(), warnings]).toEqual([[], []]);
  },
);

test.each(["import - --keyspace kv --apply", "node re-onboard other --yes --range RANGE"])(
  "%s names the node",
  async (line) => {
    const { placed, problems } = await services();
    const { rangeId } = there((await placed.ranges())[0]).descriptor;
    const input = '{"start":"","end":null,"owner":"other"}\n';
    const { exitCode, stderr } = await placed.cli(line.replace("RANGE", rangeId), { input });
    expect([exitCode, stderr]).toEqual([0, expect.stringContaining(NOTE)]);
    expect(await problems()).toHaveLength(1);
  },
);

test("status adds up the shards until the ranges have left, and the node warns once", async () => {
  const { must, placed, problems, warnings } = await services({}, { count: 3 });
  await must("split m --keyspace kv --at m");
  await placed.cluster.split("kv", "m");
  await placed.pass(5_000);
  await must(`${GRANT} other`);
  expect(await problems()).toMatchObject([{ subject: "other", keyspaces: ["kv"], count: 2 }]);
  expect((await must("status")).stdout).toMatch(/^degraded.*other owns 2 ranges of keyspace kv/m);
  expect(warnings).toEqual([expect.stringContaining("of keyspace kv, which it did not join for")]);
  await must(`${GRANT} own`);
  expect(await problems()).toEqual([]);
});

test.each([
  [55_000, 1],
  [57_000, 2],
])("after %i ms more, the next grant makes %i warnings", async (ms, count) => {
  const { must, placed, warnings } = await services();
  for (const id of ["other", "own"]) await must(`${GRANT} ${id}`);
  await placed.pass(ms);
  await must(`${GRANT} other`);
  expect(warnings).toHaveLength(count);
});

test("a node that restarts with other keyspaces is listed for what it inherits", async () => {
  const { join, must, placed, problems } = await services();
  await must(`${GRANT} own`);
  await placed.kill("own");
  const warnings: Error[] = [];
  const joining = placed.cadastre.join({
    id: "own",
    address: "own:1",
    dataDir: "own",
    keyspaces: ["hello"],
  });
  const node = await placed.run(
    joining.then((one) => one.on("warning", (error) => warnings.push(error))),
  );
  await placed.pass(1_000);
  expect([await problems(), warnings.length]).toMatchObject([[{ subject: "own" }], 1]);
  await placed.run(node.abandon());
  await join("own", "hello", "kv");
  expect([await problems(), placed.counts()]).toEqual([[], { own: 1 }]);
});

test.each(["", " --hand-over", " --now why"])(
  "the planner takes the range back after grant%s",
  async (flags) => {
    const { placed, problems, warnings } = await services({ placement: "auto", leaseMs: 10_000 });
    await placed.until({ own: 1 });
    await placed.cli(`grant --keyspace kv --all --to other${flags}`);
    await placed.cluster.until(() => warnings.length > 0, 15_000);
    await placed.until({ own: 1 }, 5_000);
    expect(await problems()).toMatchObject([{ subject: "other", count: 0 }]);
  },
);

test("a worker does no work for such a range, before or after a split", async () => {
  const { must, placed, warnings } = await services();
  const worked: string[] = [];
  const worker = await placed.run(
    placed.cadastre.work("hello", ({ range }) => worked.push(range.keyspace), { id: "w" }),
  );
  worker.on("warning", ({ message }) => warnings.push(message));
  await placed.pass(1_000);
  await must(`${GRANT} w`);
  await must("split m --keyspace kv --at m");
  expect([worked, worker.ranges(), warnings.length]).toEqual([[], [], 1]);
  await must("grant --keyspace hello --all --to w");
  await must(`${GRANT} own`);
  expect([new Set(worked), placed.counts()]).toEqual([new Set(["hello"]), { own: 2 }]);
});

test("a grant that the planner has undone stays in the status for five minutes", async () => {
  const { must, placed, problems } = await services({ placement: "auto" });
  await must(`${GRANT} other`);
  await placed.pass(290_000);
  expect(placed.counts()).toEqual({ own: 1 });
  expect((await must("status")).stdout).toMatch(/^degraded.*other recently owned ranges/m);
  await placed.pass(10_000);
  expect(await problems()).toEqual([]);
});

test("a restart with other keyspaces leaves no problem once the ranges have moved", async () => {
  const { join, placed, problems } = await services({ placement: "auto" });
  await placed.run(there(placed.nodes.get("own")).abandon());
  await join("own", "hello");
  await join("heir", "kv");
  await placed.until({ heir: 1 });
  expect(await problems()).toEqual([]);
});
