// How long a range is closed when it changes hands. Only calls to the cluster take much virtual
// time here, so a pause counts the round trips in a row, and any timer on the way adds to it.
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import type { ForwardTarget, KeyspaceOptions, Refusal, Result } from "../../../../src/index.ts";
import { IDENTITY_NAMESPACE } from "../../../../src/library/replication/store/identity.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { MemoryNodeData } from "../../../../src/testing/memory/memory-node-data.ts";
import { MemoryServer } from "../../../../src/testing/memory/memory-server.ts";
import {
  type ApiServices,
  type CallContext,
  methodOf,
} from "../../../../src/common/wire/api-services.ts";
import { byMethod } from "../../../../src/common/wire/methods.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";
import { Application } from "../application.ts";

const CALL_MS = 10;
const KEYS = ["apple", "kiwi", "pear", "yam"];

/** Node "a" owns all ranges, and the other nodes own nothing. */
async function start(keyspace: KeyspaceOptions) {
  const calls: string[] = [];
  const delay = { run: (): unknown => undefined };
  const channel = Reflect.get(MemoryServer.prototype, "channel");
  const spy = vi.spyOn(MemoryServer.prototype, "channel");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: MemoryServer) {
    const direct = channel.call(this);
    const services = byMethod<ApiServices>((named) => {
      const serve = methodOf(direct.services, named);
      if (named.row.kind !== "unary") return serve;
      return async (request: unknown, context: CallContext) => {
        calls.push(named.method);
        await delay.run();
        return serve(request, context);
      };
    });
    return { ...direct, services };
  });
  const app = await Application.start({ splitAt: KEYS.slice(1), ...keyspace });
  const a = await app.add("a");
  const { length } = await app.ranges();
  await app.until(() => a.ranges().length === length);
  await app.add("b");
  if (keyspace.data !== "local") await app.add("c");
  await app.pass(1_300);
  delay.run = () => app.pass(CALL_MS);
  return { app, calls };
}

/** The longest request to any key, from before `act` until `isOver`. */
async function pauseOf(app: Application, act: () => Promise<unknown>, isOver: () => boolean) {
  const routes = await app.cadastre.routes("kv");
  const send = ({ claim, nodeId }: ForwardTarget): Promise<Result<string, Refusal>> =>
    there(app.nodes.get(nodeId)).run(claim, () => nodeId, { forward: send });
  let longestMs = 0;
  const probers = KEYS.map(async (key) => {
    while (!isOver()) {
      const startMs = app.clock.nowMs();
      await routes.withOwner(key, send);
      longestMs = Math.max(longestMs, app.clock.nowMs() - startMs);
      await app.pass(CALL_MS / 3);
    }
  });
  await Promise.all([act(), ...probers]);
  return Math.round(longestMs);
}

test.each([
  { keyspace: { data: "shared" }, path: ["ready", "release", "accept"] },
  { keyspace: { data: "local", splitAt: [] }, path: ["caught up", "confirmed", "accept"] },
  {
    keyspace: { data: "local", replicas: 2 },
    path: ["ready", "confirmed", "accept", "locate the replica", "check the owner"],
  },
] as const)(
  "a drain with $keyspace closes a range only for the calls on its path",
  async ({ keyspace, path }) => {
    const { app } = await start(keyspace);
    const drain = () => app.cadastre.client.ownership.drainNode({ nodeId: "a" });
    const pauseMs = await pauseOf(app, drain, () => app.nodes.get("a")?.ranges().length === 0);
    expect(pauseMs).toBeLessThan((path.length + 0.5) * CALL_MS);
  },
);

test("an operator's move closes a range for two calls: confirm and accept", async () => {
  const { app } = await start({ data: "local" });
  const range = expectedOf(there((await app.ranges())[0]));
  const move = () => app.cadastre.client.moves.startMove({ ...range, toNodeId: "b" });
  const pauseMs = await pauseOf(app, move, () => app.nodes.get("b")?.ranges().length === 1);
  expect(pauseMs).toBeLessThan(2.5 * CALL_MS);
});

test("a move's new owner records its latest epoch with its marks, and stores step later", async () => {
  const writes: string[] = [];
  const open = Reflect.get(MemoryNodeData.prototype, "open");
  const opening = vi.spyOn(MemoryNodeData.prototype, "open");
  onTestFinished(() => opening.mockRestore());
  opening.mockImplementation(async function (this: MemoryNodeData, name) {
    const data = await open.call(this, name);
    if (name !== "b") return data;
    const lineage = there(data.lineage);
    return {
      ...data,
      remember: async (marks) => {
        await app.pass(1);
        writes.push("marks are durable");
        await data.remember(marks);
      },
      lineage: { ...lineage, write: (record) => (writes.push("record"), lineage.write(record)) },
    };
  });
  const { app } = await start({ data: "local", splitAt: [] });
  const applying = vi.spyOn(MemoryStore.prototype, "apply");
  onTestFinished(() => applying.mockRestore());
  const stepCount = (): number =>
    applying.mock.calls.filter(([[change]]) => {
      const key = Buffer.from(change?.entries[0]?.key ?? []).toString();
      return change?.namespace === IDENTITY_NAMESPACE && key === "step";
    }).length;
  await app.startMove("b");
  await app.until(() => app.node("b").ranges().length === 1);
  expect([writes.slice(-2), stepCount()]).toEqual([["record", "marks are durable"], 0]);
  await app.pass(200);
  expect(stepCount()).toBe(2);
});

test("a take-over costs one renewal", async () => {
  const { app, calls } = await start({});
  const range = there((await app.ranges())[0]);
  const items = [{ ...expectedOf(range), nodeId: "b", incarnation: undefined }];
  calls.length = 0;
  await app.cadastre.client.ownership.grant({
    group: range.group,
    items,
    onlyUnowned: false,
    handOver: true,
  });
  await app.pass(100);
  expect(calls.filter((name) => name === "renew" || name === "accept")).toEqual([
    "renew",
    "accept",
  ]);
});

describe("a request for a range that is being prepared", () => {
  async function preparing() {
    const world = new World();
    await world.keyspace();
    const [node, begun, loaded] = [await world.join("a", { maxInFlight: 8 }), latch(), latch()];
    onTestFinished(loaded.open);
    const load: () => unknown = () => (begun.open(), loaded.opened);
    node.on("acquired", load);
    await world.ask(node);
    await begun.opened;
    const claim = await world.claim({ operationId: undefined });
    const call = async (patience = {}) => {
      const startMs = world.clock.nowMs();
      const result = await node.run(claim, () => "served", patience);
      const tookMs = Math.round(world.clock.nowMs() - startMs);
      return `${result.ok ? result.value : result.error.reason} ${tookMs}`;
    };
    return { call, loaded, world };
  }

  test("runs as soon as the range is ready, and a quarter of maxInFlight may wait", async () => {
    const { call, loaded, world } = await preparing();
    world.clock.after(7, loaded.open);
    expect(await Promise.all([call(), call(), call()])).toEqual([
      "served 7",
      "served 7",
      "TRANSIENT 0",
    ]);
  });

  test("does not run once its caller has left, and is rejected within half its timeout", async () => {
    const { call, loaded, world } = await preparing();
    let hasLeft = false;
    world.clock.after(5, () => (hasLeft = true));
    world.clock.after(7, loaded.open);
    const calls = [call({ isAbandoned: () => hasLeft }), call({ timeoutMs: 6 })];
    expect(await Promise.all(calls)).toEqual(["TRANSIENT 7", "TRANSIENT 3"]);
  });

  test("counts once toward the range's load, however long it waits", async () => {
    const { call, loaded, world } = await preparing();
    world.clock.after(400, loaded.open);
    expect(await call()).toBe("served 400");
    // With these, the first report has five requests in five seconds.
    await Promise.all([call(), call(), call(), call()]);
    await world.pass(6_000);
    const { nodes } = await world.cadastre.client.ownership.getLoad({ keyspace: "kv", limit: 0 });
    expect(there(nodes[0]).requestsPerSecond).toBe(1);
  });

  test("does not wait for a preparation that has turned out to be slow", async () => {
    const { call } = await preparing();
    expect([await call(), await call()]).toEqual(["TRANSIENT 500", "TRANSIENT 0"]);
  });
});
