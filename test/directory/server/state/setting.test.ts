// The state setting of a keyspace: where it is allowed, that it lasts, and its boundaries.
import { expect, test } from "vitest";
import { NO_USAGE } from "../../../../src/common/base/usage.ts";
import type { KeyspaceOptions } from "../../../../src/index.ts";
import type { Client } from "../../../../src/library/client/client.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { there } from "../../../kit/there.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { World } from "../../../kit/virtual/world.ts";
import { Site, withoutPartners } from "../lineage/site.ts";
import { keepState } from "./keepers.ts";

const STATE = { state: true, data: "local" } as const;
const keyspace = "kv";
const POSITION = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);
const LONG = Uint8Array.of(...POSITION, 0);

class StateSite extends Site {
  override client(said?: (problem: string) => void): Client {
    return keepState(super.client(said));
  }
}

test("the CLI creates and shows it, and ensureKeyspace must match it", async () => {
  const placed = new VirtualNodes({ count: 1 });
  await placed.cli("keyspace create kv --kind hash --state");
  await placed.cli("keyspace create plain --kind hash");
  for (const line of ["keyspace list", "keyspace show kv"])
    expect((await placed.cli(line)).stdout).toContain("local with state");
  const { stdout } = await placed.cli("keyspace list -o json");
  const keyspaces = [{ hasState: true, isImporting: false }, { hasState: false }];
  expect(JSON.parse(stdout)).toMatchObject({ keyspaces });
  const ensure = (name: string, options: KeyspaceOptions) =>
    placed.run(placed.cadastre.ensureKeyspace(name, options));
  expect(await ensure("kv", {})).toMatchObject({ hasState: true });
  await expect(ensure("kv", { state: false })).rejects.toThrow("with state true, not false");
  await expect(ensure("plain", { state: true })).rejects.toThrow("with state false, not true");
  const again = await placed.cli("keyspace create plain --kind hash --state --if-not-exists");
  expect(again.stderr).toContain("exists without --state");
});

test.each([
  [{ kind: "range" }, "--kind range", "needs a hash keyspace"],
  [{ hashFunction: "given" }, "--kind hash --hash-function given", 'other than "given"'],
  [{ data: "shared" }, "--kind hash --data shared", 'needs local data, not "shared"'],
] as const)("it is refused with %o", async (options, flags, why) => {
  await expect(new World().keyspace({ ...STATE, ...options })).rejects.toThrow(why);
  const placed = new VirtualNodes({ count: 1 });
  expect((await placed.cli(`keyspace create kv --state ${flags}`)).stderr).toContain("--state:");
  expect(placed.cluster.root.keyspaces.size).toBe(0);
});

test("it and an import's mark outlast a shard split, a restart and a restore", async () => {
  const site = new StateSite({ count: 3, keyspace: { ...STATE, partitions: 2 } });
  site.start("a");
  await site.until(async () => site.served("a") === 2);
  await site.call(({ keyspaces }) => keyspaces.updateKeyspace({ keyspace, isImporting: true }));
  const key = Uint8Array.of(0x80, 0, 0, 0, 0, 0, 0, 0);
  await site.call(({ keyspaces }) => keyspaces.splitShard({ keyspace, key, enable: true }));
  await site.pass(10_000);
  site.cluster.restartAll();
  await site.pass(5_000);
  await site.restore(await site.backup());
  const { keyspaces } = await site.call((client) => client.keyspaces.listKeyspaces({}));
  expect(keyspaces).toMatchObject([{ hasState: true, isImporting: true, spans: [{}, {}] }]);
  await site.restart("a");
  await site.until(async () => site.served("a") === 2);
});

test.each([
  { was: true, survivor: "owner" },
  { was: true, survivor: "replica" },
  { was: false, survivor: "owner" },
])("after a rebuild, the $survivor refuses a change from $was", async ({ survivor, was }) => {
  const site = new StateSite({ keyspace: { state: was, partitions: 1, replicas: 3 } });
  const ids = ["a", "b", "c"];
  for (const id of ids) site.start(id);
  await site.pass(30_000);
  await site.untilHealthy();
  const id = there(ids.find((one) => site.served(one) === (survivor === "owner" ? 1 : 0)));
  await site.kill();
  await withoutPartners(site, id);
  await site.rebuild([id]);
  await site.cli(`keyspace create kv --kind hash --placement auto${was ? "" : " --state"}`);
  site.start(id, {}, { ensures: false });
  await site.pass(90_000);
  expect(site.served(id)).toBe(0);
  expect(site.said.join()).toContain(`xxh64 ${was ? "--state " : ""}--data local`);
});

test("no call puts a boundary into it that is longer than a position", async () => {
  const placed = new VirtualNodes({ count: 1 });
  const { keyspaces, ownership } = placed.client;
  const refusal = async (call: Promise<unknown>) => (await placed.error(call)).message;
  const terms = { kind: "hash", hashFunction: "xxh64", hasState: true } as const;
  const rest = { leaseMode: "exclusive", dataKind: "local" } as const;
  const leases = { leaseDurationMs: 0, renewIntervalMs: 0 };
  const request = { name: keyspace, ...terms, ...rest, ...leases };
  const splitKeys = [LONG];
  expect(await refusal(keyspaces.createKeyspace({ ...request, splitKeys }))).toContain(
    "could part",
  );
  await placed.run(keyspaces.createKeyspace(request));
  expect(await refusal(keyspaces.defineRanges({ keyspace, splitKeys }))).toContain("could part");
  const staging = keyspaces.stageImport({ keyspace, importId: "map", part: 0, rows: [] });
  expect(await refusal(staging)).toContain("takes no imported map");
  const { descriptor } = there((await placed.ranges())[0]);
  const split = { group: descriptor.group, range: expectedOf(descriptor), atOnce: true };
  expect(await refusal(ownership.splitRange({ ...split, splitKey: LONG }))).toContain("could part");
  await placed.error(keyspaces.splitShard({ keyspace, key: LONG, enable: true }));
  await placed.run(ownership.splitRange({ ...split, splitKey: POSITION }));
  expect(await placed.ranges()).toHaveLength(2);
});

test.each([
  { by: "size", state: true, longest: 8 },
  { by: "size", state: false, longest: 9 },
  { by: "load", state: true, longest: 8 },
  { by: "load", state: false, longest: 9 },
])("a node's longer keys, in a split by $by with state $state", async ({ by, longest, state }) => {
  const placed = new VirtualNodes({ count: 1 });
  const { ownership } = keepState(placed.client);
  const { reportLoad } = ownership;
  const keys = Array.from({ length: 64 }, (_, at) => Uint8Array.of(1, at, ...LONG.subarray(2)));
  const lengthening: typeof reportLoad = async (report, options) => {
    const { descriptor } = there(
      (await placed.client.directory.listRanges({ keyspace })).ranges[0],
    );
    if (descriptor.owner?.nodeId !== report.owner.nodeId) return reportLoad(report, options);
    const load = by === "size" ? { storedBytes: 2 ** 32 } : { requests: 5_000 };
    const usage = { ...NO_USAGE, ...load };
    const facts = by === "size" ? { keys: [], findsMiddle: true, middleKey: LONG } : { keys };
    const ranges = [{ rangeId: descriptor.rangeId, usage, ...facts }];
    return reportLoad({ ...report, nodeRequests: usage.requests, ranges }, options);
  };
  Object.assign(ownership, { reportLoad: lengthening });
  for (const id of "ab") await placed.join(id, { mover: new MemoryStore() });
  await placed.create({ ...STATE, state, partitions: 2, balanceBy: "load", splitBytes: 2 ** 30 });
  await placed.pass(150_000);
  const bounds = (await placed.ranges()).map(
    ({ descriptor, wish }) => wish?.splitKey ?? descriptor.span.startKey,
  );
  expect(Math.max(...bounds.map(({ length }) => length))).toBe(longest);
});
