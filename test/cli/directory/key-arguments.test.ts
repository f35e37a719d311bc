// Keys on the command line, against a whole server on virtual time: TiDB's display form, and bytes
// that were not UTF-8.
import { expect, test } from "vitest";
import { fixture } from "../importers/maps.ts";
import { clusterWith } from "../../kit/virtual/calls.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { FakeDirectory } from "../commands/fake-directory.ts";
import { runVerb, type VerbRun } from "../commands/run-verb.ts";

const REGIONS = [
  "REGION_ID\tSTART_KEY\tEND_KEY\tLEADER_STORE_ID",
  "1\tt_8_\tt_8_r_200\t1",
  "2\tt_8_r_200\tt_8_r_1000\t2",
  "3\tt_8_r_1000\t\t3",
].join("\n");

async function verbs(): Promise<(line: string) => Promise<VerbRun>> {
  const cluster = await clusterWith([], { count: 1 });
  const servers = { "server-1:1": cluster.at(await cluster.leader(SHARD)) };
  const files = { regions: REGIONS, ranges: fixture("invented-cockroach-3.txt") };
  let runs = 0;
  return (line) =>
    cluster.result(runVerb(new FakeDirectory(), line.split(" "), { servers, files, seed: ++runs }));
}

test("in a keyspace imported from TiDB, keys and spans may be in TiDB's display form", async () => {
  const run = await verbs();
  expect((await run("import regions --keyspace db --extend --apply")).exit).toBe(0);
  for (const [key, store] of [
    ["t_8_r_7", "store-1"],
    ["t_8_r_999", "store-2"],
    ["t_8_r_10000", "store-3"],
    ["hex:7480000000000000085f7280000000000000c8", "store-2"],
  ]) {
    expect((await run(`route ${key} --keyspace db`)).out).toContain(`intended for ${store}`);
    expect((await run(`explain route ${key} --keyspace db`)).out).toContain(store);
  }
  const listed = await run("range list db --span t_8_r_200..t_8_r_1000");
  expect(listed.out.match(/store-\d/g)).toEqual(["store-2"]);
  expect((await run("split t_8_r_300 --keyspace db --at t_8_r_500 -o json")).json()).toMatchObject({
    right: { start: { hex: "7480000000000000085f7280000000000001f4" } },
  });
});

test("in a keyspace imported from CockroachDB, and only there, keys are as it prints them", async () => {
  const run = await verbs();
  expect((await run("import ranges --keyspace db --apply")).exit).toBe(0);
  expect((await run('route /"oslo"/9 --keyspace db')).out).toContain("intended for node-1");
  expect((await run('route /"oslo"/100 --keyspace db')).out).toContain("intended for node-2");
  const listed = await run('range list db --span /"oslo"/30../"riga"');
  const owners = listed.out.split("\n").flatMap((line) => /node-\d/.exec(line)?.[0] ?? []);
  expect(owners).toEqual(["node-2", "node-4"]);
  await run("keyspace create paths --split-at /a,/c");
  expect((await run("route /b --keyspace paths")).out).toContain("[/a, /c)");
});

test("in any other keyspace the same text is a plain key", async () => {
  const run = await verbs();
  await run("keyspace create text --split-at t_8_r_200,t_8_r_600");
  expect((await run("route t_8_r_3 --keyspace text")).out).toContain("[t_8_r_200, t_8_r_600)");
});

test.each([
  "route a\ufffd",
  "explain route a\ufffd",
  "split 1.1.0 --at a\ufffd",
  "range list demo --span a\ufffd..b",
  "watch --keyspace demo --span ..\ufffd",
  "keyspace create demo --split-at a,b\ufffd",
])("%s is refused unsent, because its bytes were lost", async (line) => {
  const fake = new FakeDirectory();
  const run = await runVerb(fake, line.split(" "));
  expect(run.exit).toBe(2);
  expect(run.err).toMatch(/not UTF-8.*hex:/);
  expect(fake.calls).toEqual([]);
});
