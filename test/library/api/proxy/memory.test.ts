// An application behind the middleware with a write-through cache of one counter.
import { expect, test } from "vitest";
import type { MiddlewareOptions, StorageNode } from "../../../../src/index.ts";
import { listen, OPTIONS, realWorld, send } from "./fleet.ts";

const POST = { method: "POST" };

async function counters() {
  const world = await realWorld();
  const database = { count: 0 };
  const start = async (id: string) => {
    const port = await listen();
    const node = await world.join(id, { address: port.address, drainMs: 100 });
    const cache = new Map<string, number>();
    const state = { failures: 0, slowRead: Promise.withResolvers<void>(), isReading: false };
    const warnings: string[] = [];
    node.on("warning", ({ message }) => warnings.push(message));
    node.on("lost", () => {
      if (state.failures-- > 0) throw new Error("cannot drop");
      for (const key of cache.keys()) if (!node.owns("kv", key)) cache.delete(key);
    });
    const sharded = node.middleware({ ...OPTIONS, memory: "lazy" });
    port.server.on("request", (request, response) =>
      sharded(request, response, async () => {
        const count = cache.get("apple") ?? database.count;
        if (request.method === "POST") {
          database.count = count + 1;
          cache.set("apple", database.count);
        } else if (request.url?.endsWith("?slow") === true && id === "a") {
          state.isReading = true;
          await state.slowRead.promise;
          cache.set("apple", count);
          state.isReading = false;
        }
        response.end();
      }),
    );
    return { ...port, node, state, warnings };
  };
  const a = await start("a");
  const b = await start("b");
  const moveTo = async (node: StorageNode) => {
    await world.grant(node);
    await world.until(() => node.ranges().length === 1);
  };
  const add = async () => expect((await send(b, undefined, POST)).status).toBe(200);
  await moveTo(a.node);
  await add();
  return { a, add, b, database, moveTo, world };
}

test.each([
  [undefined, /give memory: "keep" .* or memory: "lazy"/],
  ["none", /give memory: "keep" .* or memory: "lazy"/],
  ["lazy", /no lost listener; first add one/],
  ["preloaded", /load each range in an acquired listener/],
])("a middleware, a plugin and a proxy refuse memory %s", async (memory, remedy) => {
  const node = await (await realWorld()).join("a");
  const options = { ...OPTIONS, memory } as MiddlewareOptions;
  expect(() => node.middleware(options)).toThrow(remedy);
  expect(() => node.proxy({ ...options, upstream: "127.0.0.1:1" } as never)).toThrow(
    /give memory: "keep" .* or else run it behind `cadastre sidecar`/,
  );
  expect(() => node.fastifyPlugin(options)).toThrow(remedy);
});

test.each([0, 1, 3])("a key comes back to an empty cache if lost fails %i times", async (count) => {
  const { a, add, b, database, moveTo } = await counters();
  a.state.failures = count;
  await moveTo(b.node);
  await add();
  await moveTo(a.node);
  await add();
  expect(database.count).toBe(3);
});

test("a key that comes back is not served once the lost listener is gone", async () => {
  const { a, b, moveTo, world } = await counters();
  a.node.removeAllListeners("lost");
  await moveTo(b.node);
  await world.ask(a.node);
  await world.pass(5_000);
  expect(a.node.ranges()).toEqual([]);
  expect(a.warnings.at(-1)).toContain("no lost listener any more");
});

test.each(["before", "after"])(
  "a read that fills the cache late, %s its key comes back, loses no write",
  async (when) => {
    const { a, add, b, database, moveTo, world } = await counters();
    const fill = async () => {
      a.state.slowRead.resolve();
      await world.until(() => !a.state.isReading);
      await world.pass(100);
    };
    const reading = send(b, "/t/apple?slow");
    await expect.poll(() => a.state.isReading).toBe(true);
    await moveTo(b.node);
    await add();
    if (when === "before") await fill();
    await moveTo(a.node);
    if (when === "after") await fill();
    await add();
    await reading;
    expect(database.count).toBe(3);
  },
);
