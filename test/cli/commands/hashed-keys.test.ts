// The verbs in keyspaces that hash, against a whole server on virtual time.
import { expect, test } from "vitest";
import { fixture } from "../importers/maps.ts";
import { CASSANDRA_KEYS, cassandraRing } from "../importers/oracles.ts";
import { clusterWith } from "../../kit/virtual/calls.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { FakeDirectory } from "./fake-directory.ts";
import { runVerb, type VerbRun } from "./run-verb.ts";

/** With keyspace r, of two halves of Redis' slots. There "somekey" has slot 11058. */
async function verbs(): Promise<(line: string) => Promise<VerbRun>> {
  const cluster = await clusterWith([], { count: 1 });
  const real = cluster.at(await cluster.leader(SHARD));
  const files = { ring: fixture("invented-ring-1-token.txt"), oracle: cassandraRing() };
  const servers = { "server-1:1": real };
  let runs = 0;
  const run = (line: string): Promise<VerbRun> =>
    cluster.result(runVerb(new FakeDirectory(), line.split(" "), { servers, files, seed: ++runs }));
  await run("keyspace create r --kind hash --hash-function crc16-redis --partitions 2");
  return run;
}

test("a hash keyspace has xxh64 and 64 partitions, unless it is told otherwise", async () => {
  const run = await verbs();
  expect((await run("keyspace create h --kind hash -o json")).json()).toMatchObject({
    keyspace: { hashFunction: "xxh64", rangeCount: "64" },
  });
  expect((await run("route abc --keyspace h -o json")).json()).toMatchObject({
    position: { token: String(0x44bc2cf5ad770999n) },
  });
  expect((await run("keyspace create g --kind hash --hash-function given")).out).toContain(
    ": 1 range,",
  );
});

test("route and explain hash a key, a number too, and take a token as it is", async () => {
  const run = await verbs();
  expect((await run("route somekey --keyspace r")).out).toMatch(/token +11058\nspan +\[8192, /);
  expect((await run("route 123456789 --keyspace r")).out).toMatch(/token +12739\n/);
  expect((await run("route 8191 --token --keyspace r")).out).toContain("[-inf, 8192)");
  expect((await run("route 8192 --token --keyspace r")).out).toContain("[8192, +inf)");
  expect((await run("explain route somekey --keyspace r")).out).toMatch(
    /^Token 11058 \(crc16-redis of somekey\).* not below 8192/,
  );
});

test("split and merge hash keys, and do not guess what a number is", async () => {
  const run = await verbs();
  expect((await run("split somekey --keyspace r --at somekey")).out).toContain("[8192, 11058)");
  const unclear = await run("split somekey --keyspace r --at 12000");
  expect(unclear.exit).toBe(2);
  expect(unclear.err).toContain("--token, or write the key as hex:3132303030");
  expect((await run("split 11058 --keyspace r --at 12000 --token")).out).toContain(
    "[11058, 12000)",
  );
  expect((await run("merge somekey --keyspace r")).out).toContain("[11058, +inf)");
  expect((await run("merge 0 --keyspace r --token")).out).toContain("[-inf, 11058)");
});

test("a span of hashed keys is refused, and so is a token where there are none", async () => {
  const run = await verbs();
  expect(await run("range list r --span a..b")).toMatchObject({ exit: 2, out: "" });
  await run("keyspace create plain");
  expect((await run("route 5 --token --keyspace plain")).err).toContain("is a range keyspace");
});

test("a map does not go into a keyspace that hashes otherwise", async () => {
  const run = await verbs();
  const refused = await run("import ring --format cassandra-ring --keyspace r --apply");
  expect(refused.exit).toBe(4);
  expect(refused.err).toContain("hashes by crc16-redis, the map by murmur3-cassandra");
  await run("keyspace create g --kind hash --hash-function given");
  expect((await run("import ring --format cassandra-ring --keyspace g --apply")).exit).toBe(0);
});

test("route agrees with Cassandra's token() and getendpoints on ten keys", async () => {
  const run = await verbs();
  const names = "--as 127.0.0.1:7000=7000 --as 127.0.0.1:8000=8000";
  await run(`import oracle --format cassandra-ring --keyspace c ${names} --apply`);
  for (const [id, token, , address] of CASSANDRA_KEYS) {
    const routed = await run(`route hex:${id.toString(16).padStart(8, "0")} --keyspace c -o json`);
    expect(routed.json()).toMatchObject({ position: { token }, intendedNodeId: address.slice(-4) });
  }
});
