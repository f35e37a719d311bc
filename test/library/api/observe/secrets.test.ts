// Keys that may be secrets, in load reports, split keys, errors and telemetry.
import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { expect, test, vi } from "vitest";
import { compareBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { spanContains } from "../../../../src/common/base/span.ts";
import { distinctLength, keyStart } from "../../../../src/library/fence/load/secret-keys.ts";
import { proxiedSecretCheck, routedSecretCheck } from "../../../../src/library/http/key-origin.ts";
import { VirtualNodes } from "../../../kit/virtual/nodes.ts";
import { World } from "../../../kit/virtual/world.ts";
import { MoverWorld, textOf } from "../../replication/world.ts";
import { there } from "../../../kit/there.ts";
import { registerSdk } from "./sdk.ts";

const keyspace = "kv";
const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");
const digestOf = (key: string): string => `sha256:${sha256(key).slice(0, 16)}`;
const SESSION = `sid-${sha256("a").slice(0, 32)}`;

test.each([
  ["/t/a%40b/x?q=1", "a@b", false],
  ["/", "shop.example", false],
  ["/?sid=abc", "abc", true],
  ["/?next=/abc", "abc", true],
  ["/abcdef", "abc", true],
])("in a proxied request for %s, is %s a secret? %s", (url, key, isSecret) => {
  expect(proxiedSecretCheck(url, "Shop.example:80")(utf8ToBytes(key))).toBe(isSecret);
});

test("node.http takes a gateway's key for a secret, and a program's if a header holds it", () => {
  const check = (headers: object, url = "/"): boolean | undefined =>
    routedSecretCheck({
      url,
      headers: { "cadastre-key": SESSION, ...headers },
    } as never as IncomingMessage)(utf8ToBytes(SESSION));
  const gateway = { "cadastre-hops": "1", "x-forwarded-for": "10.0.0.1" };
  expect([check(gateway), check(gateway, `/s/${SESSION}`)]).toEqual([true, false]);
  expect([check({}), check({ authorization: `Bearer ${SESSION}` })]).toEqual([undefined, true]);
});

test.each(["hash", "range"] as const)(
  "a %s keyspace names a secret by its digest, also when a program sends it without a cookie",
  async (kind) => {
    const sdk = registerSdk();
    const world = new World();
    await world.keyspace({ kind, ...(kind === "hash" && { partitions: 1 }) });
    const node = await world.join("a");
    await world.grant(node);
    node.http(() => "");
    const routes = await world.cadastre.routes(keyspace);
    const { ownership } = world.cadastre.client;
    const reported = vi.spyOn(ownership, "reportLoad");
    for (let count = 0; count < 24; count++) {
      await routes.request(SESSION, { headers: count === 0 ? { cookie: `s=${SESSION}` } : {} });
      await world.pass(500);
    }
    const load = await ownership.getLoad({ keyspace, limit: 0, tenantSeparator: utf8ToBytes(":") });
    expect(load.keys.map(({ name }) => textOf(there(name)))).toEqual([digestOf(SESSION)]);
    expect(load.tenants).toEqual([]);
    const sent = reported.mock.calls.flatMap(([report]) => report.ranges);
    const texts = sent.flatMap(({ keys, names = [] }) => [...keys, ...names]);
    expect(Buffer.concat(texts).includes(SESSION.slice(0, 6))).toBe(false);
    const spans = [...sdk.spans("cadastre.send"), ...sdk.spans("cadastre.serve")];
    expect(spans).toHaveLength(48);
    expect(JSON.stringify(spans.map((one) => [one.attributes, one.events]))).not.toContain(SESSION);
  },
);

test("an error about a busy key names a secret by its digest", async () => {
  const { node, world } = await World.withNode();
  node.http(() => world.pass(30_000).then(() => ""), { serial: true });
  const routes = await world.cadastre.routes(keyspace);
  const send = (): Promise<unknown> =>
    routes
      .request(SESSION, { method: "POST", headers: { cookie: `s=${SESSION}` }, deadlineMs: 3_000 })
      .catch(String);
  const [, second] = await Promise.all([send(), send()]);
  expect(second).toContain(`key ${digestOf(SESSION)} in kv`);
  await world.pass(60_000);
});

test.each([
  ["session ids", (at: number) => `sid-${sha256(String(at)).slice(0, 32)}`, 10],
  ["numbered names", (at: number) => `tenant-${1_000 + at}`, 11],
])(
  "a range keyspace of %s is balanced by short split keys",
  async (_, keyOf, boundBytesMax) => {
    const placed = new VirtualNodes({ count: 1 });
    for (const id of "abcd") await placed.join(id);
    await placed.create({ kind: "range", partitions: undefined, leaseMs: 10_000 });
    await placed.run(placed.client.keyspaces.updateBalancing({ keyspace, balanceBy: "load" }));
    const prng = Prng.fromSeed(1);
    const keys = Array.from({ length: 1_000 }, (_one, at) => utf8ToBytes(keyOf(at)));
    const served = new Map<string, number>();
    for (let second = 0; second < 400; second++) {
      const held = [...placed.nodes.values()].flatMap((node) =>
        node.ranges().map((range) => ({ node, range })),
      );
      for (let count = 0; count < 200; count++) {
        const key = prng.chance(0.1) ? there(keys[7]) : prng.pick(keys);
        const owner = held.find(({ range }) => spanContains(range.span, key));
        if (owner === undefined) continue;
        const { node, range } = owner;
        const admitted = node.seat.guard({
          keyspace,
          key,
          epoch: range.epoch,
          isSecret: () => true,
        });
        if (admitted.ok) admitted.value.finish();
        if (second >= 340) served.set(node.id, (served.get(node.id) ?? 0) + 1);
      }
      await placed.pass(1_000);
    }
    expect(Math.max(...served.values()) / ((60 * 200) / 4)).toBeLessThan(1.3);
    const bounds = (await placed.ranges()).map(({ descriptor }) => descriptor.span.startKey);
    expect(Math.max(...bounds.map(({ length }) => length))).toBeLessThanOrEqual(boundBytesMax);
  },
  60_000,
);

test("similar keys never bring the second half of a long key into a report", () => {
  const [key, guess] = [utf8ToBytes(SESSION), utf8ToBytes(`${SESSION.slice(0, -1)}_`)];
  const start = keyStart(key, distinctLength([key, guess]), utf8ToBytes("a"));
  expect(textOf(start)).toBe(SESSION.slice(0, 18));
});

test("a token stays a token, and no start lies before its range", () => {
  expect(keyStart(Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8), 2, Uint8Array.of())).toEqual(
    Uint8Array.of(1, 2, 0, 0, 0, 0, 0, 0),
  );
  const rangeStart = utf8ToBytes("sid-0");
  expect(compareBytes(keyStart(utf8ToBytes(SESSION), 2, rangeStart), rangeStart)).toBe(0);
});

test("a split by size takes only as much of a stored key as it needs", async () => {
  const world = await MoverWorld.start("a");
  for (let at = 0; at < 40; at++) await world.append(sha256(String(at)), "x".repeat(1_000));
  const { keyspaces } = world.cadastre.client;
  await keyspaces.updateKeyspace({ keyspace, placement: "auto" });
  await keyspaces.updateBalancing({ keyspace, balanceBy: "load", splitBytes: 35_000 });
  await world.pass(130_000);
  await world.until(async () => (await world.ranges()).length > 1);
  expect(there((await world.ranges())[1]).span.startKey.length).toBeLessThan(4);
});
