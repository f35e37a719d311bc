// Which repeats an owner runs (law 56), and that a chosen operation id stands for one body.
import { Metadata } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import type { HttpOptions, RouteError } from "../../../../src/index.ts";
import { claimToHeaders } from "../../../../src/library/request/claim.ts";
import { Application } from "../application.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { World } from "../../../kit/virtual/world.ts";

const caught = (error: RouteError) => error;

/** Node a owns the key. Its handler takes effect at once, and answers after `restMs`. */
async function twoNodes(restMs: number, options?: HttpOptions) {
  const app = await Application.start();
  const runs: string[] = [];
  for (const id of "ab") {
    const node = await app.add(id);
    node.http(async () => (runs.push(id), await app.pass(restMs), id), options);
    await app.until(() => app.node("a").ranges().length === 1);
  }
  return { app, runs, kv: await app.cadastre.routes("kv") };
}

test.each([
  ["abandon", 200],
  ["leave", 7_000],
] as const)("a POST that is running at %s() takes effect once", async (end, restMs) => {
  const { app, kv, runs } = await twoNodes(restMs);
  const call = kv.request("apple", { method: "POST" }).catch(caught);
  await app.until(() => runs.length === 1);
  void app.node("a")[end]();
  expect(await call).toMatchObject({
    reason: "EXPIRED_ID",
    advice: "check",
  });
  expect(await call).toHaveProperty("message", expect.stringContaining("`repeatable: true`"));
  expect(runs).toEqual(["a"]);
});

test.each([
  ["GET", {}],
  ["PUT", {}],
  ["DELETE", {}],
  ["POST", { repeatable: true }],
])("a %s with %j runs again at the next owner", async (method, options) => {
  const { app, kv, runs } = await twoNodes(200, options);
  const call = kv.request("apple", { method });
  await app.until(() => runs.length === 1);
  void app.node("a").abandon();
  expect(String((await call).body)).toBe("b");
});

test("a POST that no owner has had is served after a failover", async () => {
  const { app, kv, runs } = await twoNodes(0);
  await app.node("a").abandon();
  await kv.request("apple", { method: "POST" });
  expect(runs).toEqual(["b"]);
});

test("the caller's own retry with a string id is a repeat too", async () => {
  const { app, kv, runs } = await twoNodes(2_000);
  const post = { method: "POST", operationId: "order-7" };
  const first = await kv.request("apple", { ...post, deadlineMs: 500 }).catch(caught);
  expect(first).toMatchObject({ advice: "repeat" });
  await app.node("a").abandon();
  expect(await kv.request("apple", post).catch(caught)).toMatchObject({ advice: "check" });
  expect((await kv.request("pear", post)).status).toBe(200);
  expect(runs).toEqual(["a", "b"]);
});

test("POSTs that wait long for a serial key move with the range, and none fails", async () => {
  const { app, kv, runs } = await twoNodes(1_500, { serial: true });
  const calls = Array.from({ length: 6 }, () => kv.request("apple", { method: "POST" }));
  await app.pass(5_000);
  await app.node("a").leave();
  await Promise.all(calls);
  expect(runs.join("")).toMatch(/^a{4}b{2}$/);
});

test("a repeat that overtakes the first attempt does not end it", async () => {
  const { node, world } = await World.withNode();
  const kv = await world.cadastre.routes("kv");
  let runs = 0;
  const { value } = await kv.withOwner("apple", async ({ claim }) => {
    if (claim.operationAgeMs === undefined) await world.pass(4_000);
    return await node.run(claim, () => ++runs);
  });
  expect([value, runs]).toEqual([1, 1]);
});

test("an attempt that never got a connection does not make the next one a repeat", async () => {
  const { node, world } = await World.withNode();
  const next = await world.join("b");
  const kv = await world.cadastre.routes("kv");
  const call = kv.withOwner("apple", ({ claim, nodeId }, control) => {
    if (nodeId === "b") return next.run(claim, () => "served");
    Object.assign(control ?? {}, { isUnsent: true });
    return new Promise(() => {});
  });
  await world.pass(6_000);
  await world.grant(next);
  expect([(await call).value, node.ranges()]).toEqual(["served", []]);
});

test("a store's receipts allow a repeat, but only with an id and in a local keyspace", async () => {
  const repeat = async (data: "local" | "shared", operationId?: string) => {
    const app = await Application.start({ data });
    const node = await app.add("a");
    await app.until(() => node.ranges().length === 1);
    await app.pass(5_000);
    return (await node.run(await app.claim({ operationId, operationAgeMs: 5 }), () => {})).ok;
  };
  expect([
    await repeat("local", "op"),
    await repeat("local"),
    await repeat("shared", "op"),
  ]).toEqual([true, false, false]);
});

test("a chosen id with another body is refused, also while the first attempt runs", async () => {
  const { node, world } = await World.withNode();
  const [paid, end] = [[] as string[], latch()];
  node.http(async ({ body }) => (paid.push(String(body)), await end.opened, body));
  const kv = await world.cadastre.routes("kv");
  const pay = (body: string) =>
    kv.request("alice", { method: "POST", operationId: "pay-1", body }).then(
      (response) => String(response.body),
      ({ advice, refusal }: RouteError) => `${advice} ${refusal.metadata["cause"]}`,
    );
  const first = pay("10");
  await world.until(() => paid.length === 1);
  expect(await pay("99")).toBe("check body");
  end.open();
  expect([await first, await pay("99"), await pay("10")]).toEqual(["10", "check body", "10"]);
  expect(paid).toEqual(["10"]);
});

test("multipart bodies are not compared, because their boundaries differ", async () => {
  const { node, world } = await World.withNode();
  let runs = 0;
  node.http(() => String(++runs));
  const [kv, body] = [await world.cadastre.routes("kv"), new FormData()];
  body.set("amount", "10");
  const send = async () =>
    (await kv.fetch("alice", { method: "POST", operationId: "op", body })).text();
  expect([await send(), await send()]).toEqual(["1", "1"]);
});

test("gRPC messages are compared by content, whatever the order of a map", async () => {
  const { node, world } = await World.withNode();
  let runs = 0;
  const method = node.grpc(() => ++runs);
  const claim = { ...(await world.claim()), key: Buffer.from("apple"), operationId: "op" };
  const metadata = Metadata.fromHttp2Headers(claimToHeaders(claim));
  const call = (request: object) =>
    new Promise((resolve) => {
      const parts = { metadata, request, getPath: () => "/Pay", getDeadline: () => Infinity };
      method(parts as never, (error, answer) => resolve(error?.details ?? answer));
    });
  const message = { amount: 10n, memo: Buffer.from("x"), tags: { a: "1", b: "2" } };
  expect([await call(message), await call({ ...message, tags: { b: "2", a: "1" } })]).toEqual([
    1, 1,
  ]);
  for (const change of [{ amount: 99n }, { memo: Buffer.from("y") }])
    expect(await call({ ...message, ...change })).toContain("another body");
});
