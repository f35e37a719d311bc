// Spans and metrics. Each test registers the SDK after it has connected.
import { propagation, trace } from "@opentelemetry/api";
import { SimpleSpanProcessor } from "@opentelemetry/sdk-trace";
import { expect, onTestFinished, test, vi } from "vitest";
import { Rejection } from "../../../../src/index.ts";
import { LEASE_MS, World } from "../../../kit/virtual/world.ts";
import { activeSpanId, registerSdk } from "./sdk.ts";

test("handlers that wait for their turn each run in the trace of their own caller", async () => {
  const { node, world } = await World.withNode();
  const traceId = () => trace.getActiveSpan()?.spanContext().traceId;
  node.http(() => world.pass(1).then(() => ({ body: activeSpanId() })), { serial: true });
  const kv = await world.cadastre.routes("kv");
  await kv.fetch("apple");
  const sdk = registerSdk();
  const call = (at: number) =>
    trace.getTracer("test").startActiveSpan("caller", async () => {
      const inside = await (await kv.fetch(`key-${at % 50}`)).text();
      const served = sdk.spans("cadastre.serve").map((span) => span.spanContext());
      expect(served.find(({ spanId }) => spanId === inside)?.traceId).toBe(traceId());
    });
  await Promise.all(Array.from({ length: 200 }, (_, at) => call(at)));
  expect(await sdk.points("cadastre.client.request.duration")).toEqual({ kv: 200 });
});

test("failures are recorded by reason, without keys or names that a caller made up", async () => {
  const { node, world } = await World.withNode();
  const sdk = registerSdk();
  const reasons = ["TRANSIENT" as const];
  node.http(({ key }) => Promise.reject(new Rejection(reasons.pop() ?? "DENIED", `not ${key}`)));
  const kv = await world.cadastre.routes("kv");
  await expect(kv.fetch("secret", { operationId: "secret" })).rejects.toThrow("secret");
  await node.run(await world.claim({ keyspace: "secret" }), () => {});
  const spans = [...sdk.spans("cadastre.send"), ...sdk.spans("cadastre.serve")];
  expect(spans[0]?.attributes).toMatchObject({ "cadastre.attempts": 2, "error.type": "DENIED" });
  expect(spans[0]?.events).toHaveLength(2);
  const recorded = spans.map(({ attributes, events, status }) => [attributes, events, status]);
  expect(JSON.stringify(recorded)).not.toContain("secret");
  expect(await sdk.points("cadastre.client.attempt.failures")).toEqual({
    "kv TRANSIENT": 1,
    "kv DENIED": 1,
  });
  expect(await sdk.points("cadastre.node.request.duration")).toEqual({
    "a kv TRANSIENT": 1,
    "a kv DENIED": 1,
    "a NOT_OWNER": 1,
  });
});

test("a hand-over of many ranges is counted in full, and traced in part", async () => {
  const { node, world } = await World.withNode({}, { partitions: 300 });
  const sdk = registerSdk();
  await world.pass(LEASE_MS);
  expect(await sdk.points("cadastre.node.ranges")).toEqual({ "a kv": 300 });
  const inside: string[] = [];
  node.on("releasing", () => inside.push(activeSpanId()));
  await world.grant(await world.join("b"));
  const spanIds = sdk.spans("cadastre.range.releasing").map((span) => span.spanContext().spanId);
  expect(spanIds).toEqual(inside.slice(0, 256));
  expect(await sdk.points("cadastre.node.ranges")).toEqual({ "a kv": 0, "b kv": 300 });
  expect(await sdk.points("cadastre.node.range.change.duration")).toEqual({
    "a kv releasing": 300,
    "a kv lost": 300,
    "b kv acquired": 300,
  });
});

test("a lease that runs out is counted", async () => {
  let isHealthy = true;
  const { node, world } = await World.withNode({ isHealthy: () => isHealthy });
  const sdk = registerSdk();
  isHealthy = false;
  await world.until(() => node.ranges().length === 0);
  expect(await sdk.points("cadastre.node.lease.expirations")).toEqual({ "a kv": 1 });
});

test("a worker's function does not continue the trace of its acquisition", async () => {
  const world = new World();
  const sdk = registerSdk();
  await world.keyspace({ partitions: 1, placement: "auto" });
  const inside: string[] = [];
  await world.cadastre.work("kv", () => inside.push(activeSpanId()), { id: "w" });
  await world.until(() => inside.length > 0);
  expect([inside, sdk.spans("cadastre.range.acquired").length]).toEqual([["none"], 1]);
});

const fail = (): never => expect.fail("the SDK is broken");

test.each([
  ["onStart", () => vi.spyOn(SimpleSpanProcessor.prototype, "onStart").mockImplementation(fail)],
  ["onEnd", () => vi.spyOn(SimpleSpanProcessor.prototype, "onEnd").mockImplementation(fail)],
  ["inject", () => vi.spyOn(propagation, "inject").mockImplementation(fail)],
  ["extract", () => vi.spyOn(propagation, "extract").mockImplementation(fail)],
])("an SDK whose %s throws stops no range and no request", async (_, breakSdk) => {
  registerSdk();
  const spy = breakSdk();
  onTestFinished(() => spy.mockRestore());
  const { node, world } = await World.withNode();
  node.http(() => "done");
  const response = await (await world.cadastre.routes("kv")).fetch("apple", { method: "PUT" });
  expect(await response.text()).toBe("done");
  expect(spy).toHaveBeenCalled();
});
