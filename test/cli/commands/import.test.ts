// `cadastre import`: the dry run, staging and commit, and what a failure leaves behind.
import { expect, test } from "vitest";
import { failed } from "../../../src/common/base/result.ts";
import { fixture } from "../importers/maps.ts";
import { FakeDirectory, refusal } from "./fake-directory.ts";
import { runVerb, type VerbRun } from "./run-verb.ts";

const GOOD = [
  '{"end":"g","owner":"old1"}',
  '{"start":"g","end":"m","owner":"old2"}',
  '{"start":"m","owner":null}',
].join("\n");
const GAP = ['{"end":"g","owner":"old1"}', '{"start":"m","owner":"old2"}'].join("\n");

function importFile(
  fake: FakeDirectory,
  text: string | Uint8Array,
  options: readonly string[] = [],
  interrupt?: AbortController,
): Promise<VerbRun> {
  const argv = ["import", "map", "--keyspace", "demo", "--format", "jsonl", ...options];
  const files = { map: text };
  return runVerb(fake, argv, interrupt === undefined ? { files } : { files, interrupt });
}

test("without --apply the map is checked and nobody is asked", async () => {
  const fake = new FakeDirectory();
  const run = await importFile(fake, GOOD);
  expect(run.exit).toBe(0);
  expect(run.out).toContain("3 ranges");
  expect(run.out.trim().endsWith("can be imported")).toBe(true);
  const gap = await importFile(fake, GAP);
  expect(gap.exit).toBe(1);
  expect(gap.out).toContain("error gap");
  expect(gap.out.trim().endsWith("cannot be imported")).toBe(true);
  expect(fake.calls).toEqual([]);
});

test("the findings are JSON for scripts", async () => {
  const run = await importFile(new FakeDirectory(), GAP, ["-o", "json"]);
  expect(run.exit).toBe(1);
  expect(run.json()).toMatchObject({
    importable: false,
    rangeCount: "2",
    owners: [{ name: "old1", rangeCount: "1" }, { name: "old2" }],
    findings: [{ kind: "gap", severity: "error" }, {}],
    findingCounts: { gap: "1" },
  });
});

test("--apply makes the keyspace, stages, commits, and renames owners", async () => {
  const fake = new FakeDirectory();
  const run = await importFile(fake, GOOD, ["--apply", "--as", "old1=n1", "--as", "old2=n2"]);
  expect(run.exit).toBe(0);
  expect(run.out).toContain("Imported 3 ranges into demo at revision");
  expect(run.err).toContain("created keyspace demo, kind range");
  expect(run.err).toContain("staged 3 of 3 ranges");
  const ranges = fake.ranges.get("demo") ?? [];
  expect(ranges.map(({ intendedNodeId }) => intendedNodeId)).toEqual(["n1", "n2", undefined]);
});

test.each([
  [[], "local"],
  [["--data", "none"], "none"],
  [["--data", "shared"], "shared"],
])("--apply %j creates the keyspace with data kind %s", async (options, dataKind) => {
  const fake = new FakeDirectory();
  const run = await importFile(fake, GOOD, ["--apply", ...options]);
  expect(run.exit).toBe(0);
  expect(fake.keyspaces.get("demo")?.dataKind).toBe(dataKind);
});

test.each([
  ['"a"', "must be a list of strings"],
  ["[1]", "must be a list of strings"],
  ['["a:1"]', "--as 'a:1=NODE'"],
  [JSON.stringify("abcdefgh".split("")), "line 1: a range has 8 replicas"],
])("the dry run rejects the replicas %s", async (replicas, words) => {
  const run = await importFile(new FakeDirectory(), `{"owner":"a","replicas":${replicas}}`);
  expect([run.exit, run.out]).toEqual([1, expect.stringContaining(words)]);
});

test("the dry run reports replicas under their new names, each once in a range", async () => {
  const map = '{"owner":"a","replicas":["a","b","c"]}';
  const run = await importFile(new FakeDirectory(), map, ["--as=b=x", "--as=c=x", "-o", "json"]);
  expect(run.json()).toMatchObject({
    replicasPerRange: 2,
    replicas: [{ name: "a" }, { name: "x", rangeCount: "1" }],
    findingCounts: { mergedOwners: "1" },
  });
});

test("--data that contradicts an existing keyspace is a conflict", async () => {
  const fake = new FakeDirectory();
  await importFile(fake, GOOD, ["--apply", "--data", "shared"]);
  const run = await importFile(fake, GOOD, ["--apply", "--data", "none"]);
  expect(run.exit).toBe(4);
  expect(run.err).toContain("keyspace demo has --data shared, not none");
  expect((await importFile(fake, GOOD, ["--apply"])).exit).toBe(0);
});

test("parts are staged in order, from 0, and the commit names the number of rows", async () => {
  const fake = new FakeDirectory();
  const keys = Array.from({ length: 25_000 }, (_, at) => `k${String(at).padStart(6, "0")}`);
  const lines = keys.map((key, at) => {
    const start = at === 0 ? "" : `"start":"${key}",`;
    const end = keys[at + 1];
    return `{${start}${end === undefined ? "" : `"end":"${end}",`}"owner":"n1"}`;
  });
  const run = await importFile(fake, lines.join("\n"), ["--apply"]);
  expect(run.exit).toBe(0);
  expect(fake.stageRequests.map(({ part }) => part)).toEqual(fake.stageRequests.map((_, at) => at));
  expect(fake.stageRequests.length).toBeGreaterThan(2);
  expect(fake.ranges.get("demo")).toHaveLength(25_000);
});

test("a map that cannot be imported, or whose owners are no node ids, is refused unsent", async () => {
  const fake = new FakeDirectory();
  const gap = await importFile(fake, GAP, ["--apply"]);
  expect(gap.exit).toBe(1);
  expect(gap.err).toContain("cannot be imported");
  const addresses = GOOD.replace("old1", "10.0.0.1:9042");
  const unnamed = await importFile(fake, addresses, ["--apply"]);
  expect(unnamed.exit).toBe(2);
  expect(unnamed.err).toContain("--as '10.0.0.1:9042=NODE'");
  const nobody = await importFile(fake, GOOD, ["--apply", "--as", "old7=n1"]);
  expect(nobody.exit).toBe(2);
  expect(nobody.err).toContain("--as: no owner is called old7");
  expect(fake.calls).toEqual([]);
});

test.each([
  ["redis/modes/nodes-migrating.txt", "redis-cli --cluster fix"],
  ["invented-ring-2dc-ports.txt", "--datacenter NAME"],
])("%s is refused with its remedy, also as JSON", async (name, remedy) => {
  const fake = new FakeDirectory();
  for (const options of [[], ["-o", "json"], ["--apply"], ["--apply", "-o", "json"]]) {
    const argv = ["import", "map", "--keyspace", "demo", ...options];
    const run = await runVerb(fake, argv, { files: { map: fixture(name) } });
    expect(run.exit).toBe(1);
    expect(options.includes("--apply") ? run.err : run.out).toContain(remedy);
  }
  expect(fake.calls).toEqual([]);
});

test("the JSON of an applied import has the warnings", async () => {
  const open = '{"start":"g","owner":"old1"}';
  const run = await importFile(new FakeDirectory(), open, ["--extend", "--apply", "-o", "json"]);
  expect(run.json()).toMatchObject({
    findings: [{ kind: "notCoveringStart", severity: "warning" }, { kind: "ownerCount" }],
  });
});

test("a failure while staging drops what was staged and says that nothing changed", async () => {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo");
  fake.services.keyspaces.stageImport = () =>
    Promise.resolve(failed(refusal("DENIED", "not allowed")));
  const run = await importFile(fake, GOOD, ["--apply"]);
  expect(run).toMatchObject({ exit: 6, out: "" });
  expect(run.err).toContain(
    "not allowed; nothing changed in keyspace demo, what was staged is dropped",
  );
  expect(fake.calls).toContain("abortImport");
});

test("when even the abort fails, the staging is said to expire by itself", async () => {
  const fake = new FakeDirectory();
  fake.services.keyspaces.commitImport = () =>
    Promise.resolve(failed(refusal("ALREADY_GRANTED", "a range was granted")));
  fake.services.keyspaces.abortImport = () => Promise.resolve(failed(refusal("DENIED", "no")));
  const run = await importFile(fake, GOOD, ["--apply"]);
  expect(run.exit).toBe(4);
  expect(run.err).toContain("keyspace demo was created and has one unowned range");
  expect(run.err).toContain("expires by itself in 10 min");
});

test("a commit without an answer is not called failed, and nothing is dropped", async () => {
  const fake = new FakeDirectory();
  fake.services.keyspaces.commitImport = () =>
    Promise.resolve(failed(refusal("UNCERTAIN", "connection lost")));
  const run = await importFile(fake, GOOD, ["--apply", "--timeout", "200ms"]);
  expect(run.exit).toBe(5);
  expect(run.err).toContain("either completely or not at all");
  expect(fake.calls).not.toContain("abortImport");
});

test("Ctrl-C before the commit leaves the keyspace as it was", async () => {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo");
  const interrupt = new AbortController();
  const { stageImport } = fake.services.keyspaces;
  fake.services.keyspaces.stageImport = (request, context) => {
    interrupt.abort();
    return stageImport(request, context);
  };
  fake.services.keyspaces.commitImport = () => Promise.reject(new Error("must not be sent"));
  const run = await importFile(fake, GOOD, ["--apply"], interrupt);
  expect(run.exit).toBe(1);
  expect(run.err).toContain("interrupted; nothing changed in keyspace demo");
  expect(fake.ranges.get("demo")).toHaveLength(1);
});

test("an existing keyspace of the other kind is a conflict", async () => {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo", [], "hash");
  const run = await importFile(fake, GOOD, ["--apply"]);
  expect(run.exit).toBe(4);
  expect(run.err).toContain("keyspace demo is of kind hash, the map of kind range");
});

test("unreadable files, unknown formats and text that is none are usage errors", async () => {
  const fake = new FakeDirectory();
  const argv = ["import", "missing", "--keyspace", "demo", "--format", "jsonl"];
  const missing = await runVerb(fake, argv);
  expect(missing.exit).toBe(2);
  expect(missing.err).toContain("cannot read missing");
  const format = await runVerb(fake, ["import", "m", "--keyspace", "demo", "--format", "csv"]);
  expect(format.exit).toBe(2);
  expect(format.err).toContain("--format");
  const binary = await importFile(fake, Uint8Array.of(0xff, 0xfe, 0x00));
  expect(binary.exit).toBe(2);
  expect(binary.err).toContain("not UTF-8 text");
});

test("without --format the format is detected, and a wrong one is pointed out", async () => {
  const fake = new FakeDirectory();
  const files = { good: GOOD, prose: "Dear all,\n" };
  const run = (line: string): Promise<VerbRun> =>
    runVerb(fake, `import ${line} --keyspace demo`.split(" "), { files });
  expect((await run("good")).out).toMatch(/^jsonl: 3 ranges/);
  const wrong = await run("good --format cassandra-ring --as old1=n1");
  expect(wrong.exit).toBe(1);
  expect(wrong.out).toContain("the text looks like jsonl");
  const prose = await run("prose");
  expect(prose.exit).toBe(2);
  expect(prose.err).toContain("prose does not look like a partition map");
});

test.each([
  ["a key of 4,097 bytes", GOOD.replaceAll('"g"', `"${"g".repeat(4_097)}"`), "the limit is 4,096"],
  ["an owner that is no node id", GOOD.replace("old1", "h:9042"), "--as 'h:9042=NODE'"],
])("%s fails the dry run, and --apply creates no keyspace", async (_, text, words) => {
  const fake = new FakeDirectory();
  const dry = await importFile(fake, text);
  expect(dry.exit).toBe(1);
  expect(dry.out).toContain(words);
  const applied = await importFile(fake, text, ["--apply"]);
  expect(applied.exit).not.toBe(0);
  expect(applied.err).toContain(words);
  expect(fake.calls).toEqual([]);
});

test("a key that is not UTF-8 is refused by its line, but a comment may be", async () => {
  const fake = new FakeDirectory();
  const key = await importFile(fake, Buffer.from(GOOD.replaceAll('"m"', '"mü"'), "latin1"));
  expect(key.exit).toBe(2);
  expect(key.err).toMatch(/not UTF-8 text at line 2.*hex:/);
  expect((await importFile(fake, Buffer.from(`# Köln\n${GOOD}`, "latin1"))).exit).toBe(0);
});
