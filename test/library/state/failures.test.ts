// A request that fails commits nothing, and leaves its operation id free for a retry.
import { Metadata } from "@grpc/grpc-js";
import { describe, expect, test } from "vitest";
import type { StateContext } from "../../../src/index.ts";
import { claimToHeaders } from "../../../src/library/request/claim.ts";
import { increment, StateWorld } from "./world.ts";

/** Counts, but answers its first run with the status, after `ms`. */
function failingOnce(world: StateWorld, status: number, ms = 0) {
  let runs = 0;
  return world.pathOf(async (context) => {
    if (++runs > 1) return await increment(context);
    await world.pass(ms);
    return { status, body: "no" };
  });
}

async function post(world: StateWorld, path: string, options: object = { operationId: "op" }) {
  const { body, status } = await world.routes.request("k", { method: "POST", path, ...options });
  return `${status} ${String(body)}`;
}

test.each([429, 500, 503])("a retry after status %i runs, and is committed once", async (code) => {
  const world = await StateWorld.start("memory");
  const path = failingOnce(world, code);
  const answers = [await post(world, path), await post(world, path), await post(world, path)];
  expect(answers).toEqual([`${code} no`, "200 1", "200 1"]);
});

test("a final answer is repeated, and so is status 429 with a change", async () => {
  const world = await StateWorld.start("memory");
  const refusing = failingOnce(world, 409);
  const limiting = world.pathOf(async (context) => ({
    status: 429,
    body: await increment(context),
  }));
  expect([await post(world, refusing), await post(world, refusing)]).toEqual(["409 no", "409 no"]);
  expect([await post(world, limiting), await post(world, limiting)]).toEqual(["429 1", "429 1"]);
});

test("without state, a failure may have had an effect, and is not run again", async () => {
  const world = await StateWorld.start("memory", "a", { state: false });
  const path = failingOnce(world, 503);
  expect([await post(world, path), await post(world, path)]).toEqual(["503 no", "503 no"]);
});

test("an attempt that was sent beside a slow failure does not commit after it", async () => {
  const world = await StateWorld.start("memory");
  const path = failingOnce(world, 503, 600);
  expect(await post(world, path)).toBe("503 no");
  expect(await post(world, path, { operationId: "op", operationAgeMs: 600 })).toBe("503 no");
  expect(await post(world, path)).toBe("200 1");
});

test.each(["fetch", "request"] as const)(
  "a nested write that succeeds at its second %s takes effect once in two runs",
  async (call) => {
    const world = await StateWorld.start("memory");
    const inner = { method: "POST", path: failingOnce(world, 503) };
    let runs = 0;
    const path = world.pathOf(async () => {
      const { status } = await world.routes[call]("other", inner);
      if (status === 503) await world.routes[call]("other", inner);
      return { status: ++runs === 1 ? 503 : 200 };
    });
    expect([await post(world, path), await post(world, path)]).toEqual(["503 ", "200 "]);
    expect(await world.rows("other")).toEqual({ count: "1" });
  },
);

/** The inner handler fails once, and then counts. The outer one fails after its first run. */
async function nested(fail: () => object, ...sends: ((run: number) => object)[]) {
  const world = await StateWorld.start("memory");
  world.node("a").on("warning", () => {});
  const bodies: string[] = [];
  let hasFailed = false;
  const inner = world.pathOf(async (context) => {
    if (!hasFailed) return ((hasFailed = true), fail());
    bodies.push(String(Reflect.get(context, "body")));
    return await increment(context);
  });
  let runs = 0;
  const [first, second = first] = sends;
  const path = world.pathOf(async () => {
    runs++;
    const send = (more?: object) =>
      world.routes.request("other", { method: "POST", path: inner, ...more });
    const { status } = await send(first?.(runs));
    if (status >= 500 || sends.length > 1) await send(second?.(runs + 10));
    return { status: runs === 1 ? 503 : 200 };
  });
  await post(world, path);
  return { status: (await post(world, path)).slice(0, 3), bodies };
}

const FAILURES = {
  "answers 503": () => ({ status: 503 }),
  throws: () => {
    throw new Error("no");
  },
};

describe.each(Object.entries(FAILURES))("after a nested write whose handler %s", (_, fail) => {
  test("its retry takes effect once in two runs, also with a renewed token", async () => {
    const retry = (run: number) => ({ body: "A", headers: { authorization: `${run}` } });
    expect(await nested(fail, retry)).toEqual({ status: "200", bodies: ["A"] });
  });

  test("writes with ids of their own are both completed by the next run", async () => {
    const both = ["A", "B"].map((body) => () => ({ body, operationId: `op-${body}` }));
    expect(await nested(fail, ...both)).toEqual({ status: "200", bodies: ["B", "A"] });
  });

  test.each([
    ["another body", { body: "B" }],
    ["other headers", { body: "A", headers: { "x-to": "b" } }],
  ])("a write with %s fails the run, and the next run makes each once", async (_, second) => {
    const both = [() => ({ body: "A" }), () => second];
    expect(await nested(fail, ...both)).toEqual({ status: "200", bodies: ["A", second.body] });
  });
});

test("no write takes the number of another that has failed, or comes after one that tried", async () => {
  const world = await StateWorld.start("memory");
  const inner = world.pathOf(async (context) =>
    String(Reflect.get(context, "body")) === "check" ? { status: 503 } : await increment(context),
  );
  const path = world.pathOf(async () => {
    const outcomes: string[] = [];
    for (const body of ["check", "add", "check", "add"]) {
      const sent = world.routes.request("other", { method: "POST", path: inner, body });
      outcomes.push(await sent.then(({ status }) => String(status), String));
    }
    return { body: outcomes.join("\n") };
  });
  expect(await post(world, path)).toMatch(/^200 503(\nTypeError: .*an operationId){3}$/);
  expect(await world.rows("other")).toEqual({});
});

test("a nested write that states no origin, as those of 0.7.0, keeps its failure", async () => {
  const world = await StateWorld.start("memory");
  const path = failingOnce(world, 503);
  const options = { operationId: { clientId: "nested:abc", sequence: 0 } };
  const answers = [await post(world, path, options), await post(world, path, options)];
  expect(answers).toEqual(["503 no", "503 no"]);
});

test("node.run and node.grpc run again after a throw", async () => {
  const world = await StateWorld.start("memory");
  const node = world.node("a");
  let runs = 0;
  const handler = async (context: StateContext) => {
    const count = await increment(context);
    if (++runs % 2 === 1) throw new Error("no");
    return count;
  };
  const claim = { ...(await world.claim()), key: Buffer.from("k"), operationId: "op" };
  await expect(node.run(claim, handler)).rejects.toThrow("no");
  expect(await node.run(claim, handler)).toMatchObject({ value: "1" });
  const metadata = Metadata.fromHttp2Headers(claimToHeaders(claim));
  const parts = { metadata, request: {}, getPath: () => "/Count", getDeadline: () => Infinity };
  const method = node.grpc(handler);
  const call = () =>
    new Promise((resolve) => method(parts as never, (error, count) => resolve(error ?? count)));
  expect(await call()).toMatchObject({ details: expect.stringContaining("failed") as string });
  expect([await call(), await call()]).toEqual(["2", "2"]);
});
