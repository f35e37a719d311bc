// Automatic splits of a keyspace with tenants, on whole servers and real storage nodes.
import { runInNewContext } from "node:vm";
import { expect, test, vi } from "vitest";
import { type Bytes, compareBytes, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { spanContains } from "../../../src/common/base/span.ts";
import { tupleToKey } from "../../../src/common/keys/composite/tuple.ts";
import type { DecideBounds } from "../../../src/library/fence/group/wishes.ts";
import type { KeyspaceOptions } from "../../../src/library/connect/keyspace-terms.ts";
import { readPage } from "../../docs/pages.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { MoverWorld, textOf } from "../replication/world.ts";
import { there } from "../../kit/there.ts";

const keyspace = "kv";
const TENANTS = Array.from({ length: 41 }, (_, at) => `t${100 + at}`);
const ROWS = 1_000;
const REQUESTS_PER_SECOND = 200;

type KeyOf = (tenant: string, row: number) => Bytes;
const textKey: KeyOf = (tenant, row) => utf8ToBytes(`${tenant}/${ROWS + row}`);
const tupleKey: KeyOf = (tenant, row) => tupleToKey([tenant, row]);

/** Four nodes, of which one has all the tenants in a range that begins with the first tenant. */
async function start(options: KeyspaceOptions, decideBounds?: DecideBounds): Promise<VirtualNodes> {
  const placed = new VirtualNodes({ count: 1 });
  for (const id of "abcd") await placed.join(id, { decideBounds });
  const splitAt = [options.tenantFields ? tupleToKey(["t100"]) : "t100/"];
  await placed.create({ partitions: undefined, leaseMs: 10_000, splitAt, ...options });
  await placed.run(placed.client.keyspaces.updateBalancing({ keyspace, balanceBy: "load" }));
  return placed;
}

/** Returns the busiest node's requests over the mean, in the last minute. */
async function serve(
  placed: VirtualNodes,
  keyOf: KeyOf,
  firstShare: number,
  seconds: number,
): Promise<number> {
  const prng = Prng.fromSeed(1);
  const served = new Map<string, number>();
  for (let second = 0; second < seconds; second++) {
    const held = [...placed.nodes].flatMap(([id, node]) =>
      node.ranges().map((range) => ({ id, node, range })),
    );
    for (let count = 0; count < REQUESTS_PER_SECOND; count++) {
      const tenant = prng.chance(firstShare) ? "t100" : prng.pick(TENANTS.slice(1));
      const key = keyOf(tenant, prng.nextInteger(0, ROWS - 1));
      const owner = held.find(({ range }) => spanContains(range.span, key));
      const admitted = owner?.node.seat.guard({ keyspace, key, epoch: owner.range.epoch });
      if (owner === undefined || admitted?.ok !== true) continue;
      admitted.value.finish();
      if (second >= seconds - 60) served.set(owner.id, (served.get(owner.id) ?? 0) + 1);
    }
    await placed.pass(1_000);
  }
  return Math.max(...served.values()) / ((60 * REQUESTS_PER_SECOND) / 4);
}

async function partedTenants(placed: VirtualNodes, keyOf: KeyOf): Promise<string[]> {
  const bounds = (await placed.ranges()).map(({ descriptor }) => descriptor.span.startKey);
  const parts = (tenant: string, key: Bytes): boolean =>
    compareBytes(keyOf(tenant, 0), key) < 0 && compareBytes(key, keyOf(tenant, ROWS - 1)) <= 0;
  return TENANTS.filter((tenant) => bounds.some((key) => parts(tenant, key)));
}

function guidesDecideBounds(): DecideBounds {
  const [source] = there(
    /^function decideBounds[^]*?^}/m.exec(readPage("reference/keys.md")) ?? undefined,
  );
  return runInNewContext(`(${source})`, { Buffer }) as DecideBounds;
}

test("without the setting, splits by load part tenants", async () => {
  const placed = await start({});
  await serve(placed, textKey, 0.2, 90);
  expect(await partedTenants(placed, textKey)).not.toEqual([]);
}, 60_000);

test.each<[string, KeyspaceOptions, KeyOf, (() => DecideBounds)?]>([
  ["a separator", { tenantSeparator: "/" }, textKey],
  ["tuple fields", { tenantFields: 1 }, tupleKey],
  ["the guide's decideBounds", {}, textKey, guidesDecideBounds],
])(
  "with %s, the load behind a busy tenant spreads, and no tenant is parted",
  async (_, options, keyOf, hook) => {
    const placed = await start(options, hook?.());
    const level = await serve(placed, keyOf, 0.2, 480);
    expect(level).toBeLessThanOrEqual(1.15);
    expect(await partedTenants(placed, keyOf)).toEqual([]);
  },
  60_000,
);

test("the guide's decideBounds splits at the end of a tenant that begins the range", () => {
  const decide = (end: string): unknown => {
    const span = { startKey: utf8ToBytes("acme/"), endKey: utf8ToBytes(end) };
    return guidesDecideBounds()({ range: { span } as never, splitKey: utf8ToBytes("acme/5") });
  };
  expect(decide("z")).toEqual({ kind: "agreed", splitKey: Buffer.from("acme0") });
  expect(decide("acme0")).toMatchObject({ kind: "refused" });
});

test("a tenant that is too hot is split off once, and then reported", async () => {
  const asked = vi.fn<DecideBounds>(() => ({ kind: "agreed" }));
  const placed = await start({ tenantSeparator: "/" }, asked);
  await serve(placed, textKey, 1, 300);
  expect(asked.mock.calls.map(([{ splitKey }]) => textOf(there(splitKey)))).toEqual(["t1000"]);
  const { rangeId } = there((await placed.ranges())[1]).descriptor;
  expect(await placed.run(placed.client.keyspaces.getBalancer({ keyspace }))).toMatchObject({
    state: "stuck",
    findings: [{ kind: "hotTenant", rangeId }],
  });
  const { ranges } = await placed.run(placed.client.ownership.getLoad({ keyspace, limit: 1 }));
  expect(ranges.map((one) => [one.rangeId, one.splitKey])).toEqual([[rangeId, undefined]]);
}, 60_000);

test("an owner's offer of a key inside a tenant is refused, unless an operator asked for one", async () => {
  const offer: DecideBounds = () => ({ kind: "agreed", splitKey: utf8ToBytes("u/5") });
  const placed = await start({ tenantSeparator: "/" }, offer);
  await placed.pass(5_000);
  const refused = await placed.cli("split u --keyspace kv --at u/");
  expect(refused.stderr).toContain("decideBounds chose a key inside a tenant");
  const agreed = await placed.cli("split u --keyspace kv --at u/1 --yes");
  expect(agreed.stdout).toContain("is [u/5, +inf)");
});

test("splits by size go between tenants, and one that is too large is reported", async () => {
  const world = await MoverWorld.start("a", { tenantSeparator: "/" });
  const { keyspaces, ownership } = world.cadastre.client;
  for (const [tenant, rows] of Object.entries({ a: 60, b: 10, c: 10, d: 20 })) {
    for (let row = 0; row < rows; row++) await world.append(`${tenant}/${row}`, "x".repeat(1_000));
  }
  await keyspaces.updateKeyspace({ keyspace, placement: "auto" });
  await keyspaces.updateBalancing({ keyspace, balanceBy: "load", splitBytes: 30_000 });
  await world.pass(400_000);
  const ranges = await world.ranges();
  expect(ranges.map(({ span }) => textOf(span.startKey)).join()).toMatch(/^,a\/,a0(,[b-d][/0])+$/);
  const { findings } = await keyspaces.getBalancer({ keyspace });
  expect(findings).toMatchObject([{ kind: "largeTenant", rangeId: there(ranges[1]).rangeId }]);
  const reported = vi.spyOn(ownership, "reportLoad");
  await world.pass(70_000);
  const reports = reported.mock.calls.flatMap(([report]) => report.ranges);
  expect(new Set(reports.map(({ middleKey }) => middleKey))).toEqual(new Set([undefined]));
}, 60_000);

test.each<[KeyspaceOptions, KeyOf, string]>([
  [{ tenantSeparator: ":" }, (tenant, row) => utf8ToBytes(`${tenant}:x/${row}`), "t100"],
  [{ tenantFields: 1 }, tupleKey, String.raw`\x02t100\x00`],
])("`top tenants` follows %j, unless it is given a separator", async (options, keyOf, busiest) => {
  const placed = await start(options);
  await serve(placed, keyOf, 0.8, 20);
  const top = async (flags: string): Promise<string[]> =>
    (await placed.cli(`top tenants --keyspace kv${flags}`)).stdout.split(/\s+/);
  expect(await top("")).toContain(busiest);
  expect(await top(" --separator /")).not.toContain(busiest);
});
