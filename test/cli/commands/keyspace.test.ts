// `cadastre keyspace create | update | list`.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { bytesToHex } from "../../../src/common/base/bytes.ts";
import { failed } from "../../../src/common/base/result.ts";
import { VirtualCluster } from "../../kit/virtual/cluster.ts";
import { testFolder } from "../../kit/folders.ts";
import { FakeDirectory, refusal } from "./fake-directory.ts";
import { runVerb } from "./run-verb.ts";

function startsOf(fake: FakeDirectory, keyspace: string): string[] {
  const ranges = fake.ranges.get(keyspace) ?? [];
  return ranges.map(({ descriptor }) => bytesToHex(descriptor.span.startKey));
}

test("a keyspace is made with its boundaries in order, and the settings in force are printed", async () => {
  const fake = new FakeDirectory();
  const run = await runVerb(fake, ["keyspace", "create", "demo", "--split-at", "t,g,m"]);
  expect(run.out).toBe(
    "Created keyspace demo: 4 ranges, leases of 10s renewed every 3.3s, exclusive, data local.\n",
  );
  expect(run.exit).toBe(0);
  expect(startsOf(fake, "demo")).toEqual(["", "67", "6d", "74"]);
});

test("a keyspace without boundaries has one range, though the answer counts none", async () => {
  const run = await runVerb(new FakeDirectory(), ["keyspace", "create", "demo"]);
  expect(run.out).toContain("Created keyspace demo: 1 range,");
});

test("boundaries of a hash keyspace are tokens in numeric order", async () => {
  const fake = new FakeDirectory();
  const create = ["keyspace", "create", "ring", "--kind", "hash"];
  const run = await runVerb(fake, [...create, "--split-at", "10,-5,9", "-o", "json"]);
  expect(run.json()).toMatchObject({
    keyspace: { kind: "hash", hashFunction: "xxh64", rangeCount: "4", unownedCount: "4" },
  });
  expect(startsOf(fake, "ring")).toEqual([
    "",
    "7ffffffffffffffb",
    "8000000000000009",
    "800000000000000a",
  ]);
});

test.each([
  [["--lease", "1499ms"], "--lease"],
  [["--lease", "601s"], "--lease"],
  [["--lease", "0s"], "--lease"],
  [["--lease=-1s"], "--lease"],
  [["--lease", "10"], "--lease"],
  [["--lease", "9007199254740992ms"], "--lease"],
  [["--renew", "499ms"], "--renew"],
  [["--renew", "4s"], "--renew"],
  [["--lease", "2s", "--renew", "1s"], "--renew"],
  [["--hash-function", "given"], "--hash-function"],
  [["--partitions", "4"], "--partitions"],
  [["--kind", "hash", "--partitions", "0"], "--partitions"],
  [["--kind", "hash", "--partitions", "4", "--split-at", "5"], "--partitions"],
  [["--kind", "hsah"], "--kind"],
  [["--split-at", "g,,m"], "--split-at"],
  [["--split-at", "g,m,g"], "--split-at"],
  [["--split-at", "hex:6"], "--split-at"],
  [["--split-at", "g", "--split-file", "f"], "--split-"],
  [["--split-file", "missing"], "--split-file"],
  [["--split-at", "x".repeat(4_097)], "--split-at"],
])("%j is refused before anything is sent, naming the option", async (options, flag) => {
  const fake = new FakeDirectory();
  const run = await runVerb(fake, ["keyspace", "create", "demo", ...options]);
  expect(run).toMatchObject({ exit: 2, out: "" });
  expect(run.err).toContain(flag);
  expect(run.err.trim().split("\n")).toHaveLength(1);
  expect(fake.calls).toEqual([]);
});

test("the shortest and the longest lease are accepted", async () => {
  for (const [name, lease, ms] of [
    ["a", "1500ms", 1_500],
    ["b", "10m", 600_000],
  ] as const) {
    const argv = ["keyspace", "create", name, "--lease", lease, "-o", "json"];
    const run = await runVerb(new FakeDirectory(), argv);
    expect(run.json()).toMatchObject({
      keyspace: { leaseDurationMs: ms, renewIntervalMs: ms / 3 },
    });
  }
});

test("lease terms are changed together, the interval by default to a third", async () => {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo");
  const update = ["keyspace", "update", "demo"];
  const run = await runVerb(fake, [...update, "--lease", "30s"]);
  expect(run.out).toBe(
    "Keyspace demo: leases of 30s renewed every 10s (previously 10s, renewed every 3.3s).\n",
  );
  const renewal = await runVerb(fake, [...update, "--renew", "500ms", "-o", "json"]);
  expect(renewal.json()).toMatchObject({
    keyspace: { leaseDurationMs: 30_000, renewIntervalMs: 500 },
  });
  const { calls } = fake;
  for (const [options, named] of [
    [["--lease", "1499ms"], "--lease"],
    [["--lease", "601s"], "--lease"],
    [["--renew", "499ms"], "--renew"],
    [["--renew", "10001ms"], "--renew"],
    [[], "--renew"],
  ] as const) {
    const refused = await runVerb(fake, [...update, ...options]);
    expect([refused.exit, refused.err]).toEqual([2, expect.stringContaining(named)]);
  }
  expect(calls.filter((call) => call === "updateKeyspace")).toHaveLength(2);
});

test("boundaries come from a file, a line each", async () => {
  const cwd = testFolder();
  writeFileSync(path.join(cwd, "keys"), "g\r\n\\x00\\xff\r\n");
  const fake = new FakeDirectory();
  await runVerb(fake, ["keyspace", "create", "demo", "--split-file", "keys"], { cwd });
  expect(startsOf(fake, "demo")).toEqual(["", "00ff", "67"]);
});

test("a creation whose answer is lost leaves the whole keyspace", async () => {
  const fake = new FakeDirectory();
  const { createKeyspace } = fake.services.keyspaces;
  fake.services.keyspaces.createKeyspace = async (...given) => {
    await createKeyspace(...given);
    return failed(refusal("DENIED", "the command ends here"));
  };
  const create = ["keyspace", "create", "demo", "--kind", "hash", "--partitions", "200"];
  expect((await runVerb(fake, create)).exit).toBe(6);
  expect(startsOf(fake, "demo")).toHaveLength(200);
  fake.services.keyspaces.createKeyspace = createKeyspace;
  expect((await runVerb(fake, create)).exit).toBe(4);
  expect((await runVerb(fake, [...create, "--if-not-exists"])).exit).toBe(0);
});

test("the list shows leases and how much is unowned", async () => {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo", ["g", "m"]);
  fake.addKeyspace("ring", [], "hash");
  fake.addNode("n1");
  fake.setOwner(fake.ranges.get("demo")?.[0]?.descriptor.rangeId ?? "", "n1");
  const run = await runVerb(fake, ["keyspace", "list"]);
  expect(run.out).toBe(
    [
      "KEYSPACE  KIND         RANGES  UNOWNED  LEASE  RENEWED  MODE       DATA   STATE  PLACEMENT",
      "demo      range             3        2    10s     3.3s  exclusive  local  ready  manual",
      "ring      hash, given       1        1    10s     3.3s  exclusive  local  ready  manual",
      "",
    ].join("\n"),
  );
  const empty = await runVerb(new FakeDirectory(), ["keyspace", "list"]);
  expect(empty.err).toContain("cadastre keyspace create NAME");
});

test.each([
  ["", 0, "exists; nothing was changed"],
  ["--kind hash --partitions 3 --lease 1m", 0, "exists; nothing was changed"],
  ["--placement auto -o json", 0, '"existed"'],
  ["--kind range", 4, "exists with --kind hash"],
  ["--kind hash --hash-function given", 4, "exists with --hash-function xxh64"],
  ["--data none", 4, "exists with --data local"],
  ["--mode affinity", 4, "exists with --mode exclusive"],
  ["--replicas 2", 4, "exists with --replicas 3"],
  ["--replicas 3 --min-in-sync 3", 4, "keyspace update kv --min-in-sync 3"],
])("a second create --if-not-exists with '%s' exits %d", async (flags, exit, words) => {
  const cluster = new VirtualCluster();
  await cluster.create("other");
  const create = (more: string, seed: number) => {
    const argv = `keyspace create kv --if-not-exists ${more}`.trim().split(" ");
    const servers = {
      "server-1:1": cluster.at(1),
      "server-2:1": cluster.at(2),
      "server-3:1": cluster.at(3),
    };
    return cluster.result(runVerb(new FakeDirectory(), argv, { servers, seed }));
  };
  expect((await create("--kind hash --replicas 3", 1)).out).toContain("kv: 64 ranges");
  const again = await create(flags, 2);
  expect(again.out + again.err).toContain(words);
  expect(again.exit).toBe(exit);
  expect((await create("-o json", 3)).json()).toMatchObject({ keyspace: { rangeCount: "64" } });
});

test("--if-not-exists leaves a keyspace of one range as it is", async () => {
  const fake = new FakeDirectory();
  await runVerb(fake, ["keyspace", "create", "kv"]);
  const create = ["keyspace", "create", "kv", "--if-not-exists", "--split-at", "m"];
  expect((await runVerb(fake, create)).out).toContain("exists; nothing was changed");
  expect(startsOf(fake, "kv")).toEqual([""]);
});
