// The writes that a handler starts take effect once, however often the handler runs.
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { Rejection, type RequestContext, type RouteError } from "../../../../src/index.ts";
import { RunningHandler } from "../../../../src/library/request/running-handler.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { World } from "../../../kit/virtual/world.ts";
import { fleet, send } from "../proxy/fleet.ts";

const POST = { method: "POST" };

/** The node's HTTP handler records the requests that it runs. `twice` runs a parent two times. */
async function bank() {
  const { node, world } = await World.withNode();
  const seen: RequestContext[] = [];
  node.http((context) => (seen.push(context), String(seen.length)));
  const kv = await world.cadastre.routes("kv");
  const twice = async (handler: (run: number) => Promise<unknown>, fields = {}) => {
    for (const run of [0, 1]) {
      const parent = async () => {
        await handler(run);
        throw new Rejection("UNCERTAIN", "the response was lost");
      };
      const result = await node.run(await world.claim(fields), parent);
      expect(result).toMatchObject({ error: { message: "the response was lost" } });
    }
  };
  return { kv, node, seen, twice, world };
}

test("each write runs once, in whatever order the targets are called", async () => {
  const { kv, seen, twice } = await bank();
  const writes = [
    ["bob", "/a"],
    ["bob", "/a"],
    ["bob", "/b"],
    ["eve", "/a"],
  ] as const;
  await twice(async (run) => {
    // Reads may differ from run to run.
    if (run === 1) await kv.request("bob", { path: "/a" });
    for (const [key, path] of run === 0 ? writes : writes.toReversed())
      await kv.request(key, { ...POST, path });
  });
  expect(
    seen.filter(({ readOnly }) => !readOnly).map(({ key, route }) => `${key} ${route}`),
  ).toEqual(writes.map(([key, path]) => `${key} POST ${path}`));
});

test("a write with another body in the second run is refused, and not taken for the first", async () => {
  const { kv, seen, twice } = await bank();
  const answers: unknown[] = [];
  await twice(async (run) => {
    const call = kv.request("bob", { ...POST, body: String(run) });
    answers.push(
      await call.then(
        ({ status }) => status,
        ({ refusal }: RouteError) => refusal.metadata["cause"],
      ),
    );
  });
  expect([answers, seen.length]).toEqual([[200, "body"], 1]);
});

test("a repeat that starts its writes in another order makes none of them twice", async () => {
  const { kv, node, seen, world } = await bank();
  const fan = (bodies: string[]) => async () => {
    const calls = await Promise.allSettled(
      bodies.map((body) => kv.request("log", { method: "PUT", body })),
    );
    throw new Rejection("UNCERTAIN", calls.map(({ status }) => status).join());
  };
  await node.run(await world.claim(), fan(["A"]));
  const repeat = await world.claim({ operationAgeMs: 500 });
  expect(await node.run(repeat, fan(["B", "A"]), { repeatable: true })).toMatchObject({
    error: { message: "rejected,rejected" },
  });
  expect(seen).toHaveLength(1);
});

test("a call that its handler has refused for good keeps its id", async () => {
  const { kv, node, seen, world } = await bank();
  const claim = await world.claim({ key: "stock", operationId: undefined });
  const reserve = (isValid: boolean) =>
    node.run(claim, async () => {
      await kv.request("audit", POST);
      if (!isValid) throw new Rejection("INVALID", "no such item");
    });
  await node.run(await world.claim(), async () => [await reserve(false), await reserve(true)]);
  expect(seen).toHaveLength(2);
});

test("a step that the second run skips does not change the ids of later writes", async () => {
  const { kv, seen, twice } = await bank();
  const mail = (body: string) => kv.request("bob", { ...POST, body });
  await twice(async (run) => {
    if (run === 0) await RunningHandler.step("transaction", () => mail("reserved"));
    else await mail("confirmed");
  });
  expect(seen).toHaveLength(2);
});

test("each run takes effect once, on one key and on several", async () => {
  const { node, twice, world } = await bank();
  const claim = await world.claim({ operationId: undefined });
  const runs: string[] = [];
  await twice(async () => {
    await node.run({ ...claim, key: "bob" }, () => runs.push("run"));
    await node.runAll([claim, { ...claim, key: "bob" }], () => runs.push("runAll"));
    await node.run({ ...claim, key: "bob" }, () => runs.push("read"), { readOnly: true });
  });
  expect(runs).toEqual(["run", "runAll", "read", "read"]);
});

test("another parent's writes are other operations", async () => {
  const { kv, seen, twice } = await bank();
  for (const fields of [{}, { operationId: "other" }, { key: "pear" }])
    await twice(() => kv.request("bob", POST), fields);
  expect(seen).toHaveLength(3);
});

test("a write that was refused and tried again has the same id in the next run", async () => {
  const { node, twice, world } = await bank();
  const claim = await world.claim({ key: "bob", operationId: undefined });
  let applied = 0;
  await twice(async (run) => {
    if (run === 0) await node.run({ ...claim, epoch: 1 }, () => applied++);
    await node.run(claim, () => applied++);
  });
  expect(applied).toBe(1);
});

test("a write inherits its parent's age, so an owner without its receipt refuses it", async () => {
  const { kv, node, seen, world } = await bank();
  const parent = async () => [
    await kv.request("bob", POST).catch(({ advice }: RouteError) => advice),
    (await kv.request("bob", { method: "PUT" })).status,
  ];
  const claim = await world.claim({ operationAgeMs: 60_000 });
  expect(await node.run(claim, parent, { repeatable: true })).toMatchObject({
    value: ["check", 200],
  });
  expect(seen.map(({ operationAgeMs = 0 }) => operationAgeMs >= 60_000)).toEqual([true]);
});

test("a write that starts after the handler has returned is an operation of its own", async () => {
  const { kv, seen, twice, world } = await bank();
  await twice(async () => void world.pass(10).then(() => kv.request("bob", POST)));
  await world.pass(100);
  expect(seen).toHaveLength(2);
});

test("a handler that has written another key cannot say that nothing was applied", async () => {
  const { kv, node, world } = await bank();
  const reasonAfter = async (options: object) => {
    const result = await node.run(await world.claim(), async () => {
      await kv.request("bob", options);
      throw new Rejection("TRANSIENT", "the database is busy");
    });
    return !result.ok && result.error.reason;
  };
  expect([await reasonAfter({}), await reasonAfter(POST)]).toEqual(["TRANSIENT", "UNCERTAIN"]);
});

test("behind the middleware, a write from a listener of the body derives its id", async () => {
  const ids: string[] = [];
  const reached = latch();
  const { a, world } = await fleet("middleware", (request, response) => {
    if (request.cadastre?.key === "bob") {
      ids.push(request.cadastre.operationId);
      return response.end();
    }
    reached.open();
    return request.resume().on("end", () => {
      const put = kv.request("bob", { method: "PUT", path: "/t/bob" });
      void put.catch(() => {}).then(() => response.end());
    });
  });
  const kv = await world.cadastre.routes("kv");
  for (let run = 0; run < 2; run++) {
    const body = Readable.from(
      (async function* () {
        yield "begun";
        await reached.opened;
        await world.pass(100);
        yield "ended";
      })(),
    );
    await send(a, "/t/apple", { method: "PUT", headers: { "cadastre-operation": "op" }, body });
    await world.pass(11_000);
  }
  expect(ids).toEqual([expect.stringMatching(/^nested:/), ids[0]]);
});
