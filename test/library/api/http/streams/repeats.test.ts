// What a repeat of an operation gets if its response was streamed or cancelled (law 42), and when
// a buffered body is cancelled.
import { expect, test } from "vitest";
import { World } from "../../../../kit/virtual/world.ts";
import { Application } from "../../application.ts";
import { reading, sources, STREAM } from "./source.ts";

const SPENT = { reason: "EXPIRED_ID", advice: "check", refusal: { metadata: { cause: "stream" } } };

/** The handler takes `ms` to return its Response. */
async function serving(ms = 0) {
  const { world, node } = await World.withNode();
  const { all, handler } = sources();
  const warnings: string[] = [];
  node.on("warning", ({ message }) => warnings.push(message));
  node.http(async () => (await world.pass(ms), handler()));
  return { world, all, warnings, kv: await world.cadastre.routes("kv") };
}

test.each([
  ["GET", 5_000, undefined],
  ["POST", 5_000, undefined],
  ["GET", 900, 200],
  ["POST", 900, 200],
])(
  "a slow %s (%i ms, attempts of %s) runs once for all attempts",
  async (method, ms, attemptMs) => {
    const { all, kv, world } = await serving(ms);
    const seen = reading(await kv.fetch("k", { ...STREAM, method, attemptMs }));
    await world.pass(12_000);
    all[0].push("all");
    all[0].end();
    await world.until(() => seen.end !== undefined);
    expect([seen, all.length]).toEqual([{ text: "all", end: "complete" }, 1]);
  },
);

test.each(["open", "complete", "cancelled"])(
  "a write whose stream is %s is refused",
  async (state) => {
    const { all, kv, world } = await serving();
    const options = { method: "POST", operationId: "op" };
    const response = await kv.fetch("k", { ...options, ...STREAM });
    if (state === "complete") all[0].end();
    if (state === "cancelled") await response.body?.cancel();
    await world.pass(100);
    await expect(kv.fetch("k", { ...options, ...STREAM })).rejects.toMatchObject(SPENT);
    await expect(kv.fetch("k", options)).rejects.toMatchObject(SPENT);
    expect(all).toHaveLength(1);
  },
);

test.each([0, 700])("a streamed read of %i ms runs again", async (ms) => {
  const { all, kv } = await serving(ms);
  for (let round = 0; round < 2; round++) await kv.fetch("k", { ...STREAM, operationId: "op" });
  expect(all).toHaveLength(2);
});

test.each([
  { method: "GET", stream: false, keptMs: 2_000 },
  { method: "GET", stream: true, keptMs: 2_000 },
  { method: "PUT", stream: false, keptMs: 10_000 },
  { method: "PUT", stream: true, keptMs: 10_000 },
])("the body of a $method (stream: $stream) outlasts its caller by $keptMs ms", async (row) => {
  const { all, kv, warnings, world } = await serving(row.stream ? 4_100 : 0);
  const options = { method: row.method, stream: row.stream, operationId: "op", deadlineMs: 4_000 };
  await expect(kv.fetch("k", options)).rejects.toThrow("within 4000 ms");
  await world.pass(row.keptMs - 500);
  expect(all[0].isCancelled).toBe(false);
  await world.pass(1_200);
  expect(all[0].isCancelled).toBe(true);
  expect(warnings).toEqual(row.stream ? [] : [expect.stringContaining("stream: true")]);
  const repeat = kv.fetch("k", { ...options, deadlineMs: 500 });
  await expect(repeat).rejects.toThrow(row.method === "PUT" ? "EXPIRED_ID" : "within 500 ms");
  await world.pass(4_200);
  expect(all).toHaveLength(row.method === "PUT" ? 1 : 2);
});

test.each([true, false])("a retry in time gets the write's body (stream: %s)", async (stream) => {
  const { all, kv, world } = await serving(1_000);
  const options = { method: "PUT", operationId: "op", stream };
  await expect(kv.fetch("k", { ...options, deadlineMs: 500 })).rejects.toThrow("within");
  await world.pass(8_000);
  const text = kv.fetch("k", options).then((response) => response.text());
  await world.pass(15_000);
  all[0].push("late");
  all[0].end();
  expect([await text, all.length]).toEqual(["late", 1]);
});

async function twoCopies() {
  const app = await Application.start({ data: "local", replicas: 2 });
  const { all, handler } = sources();
  const ranOn: string[] = [];
  for (const id of "ab") (await app.add(id)).http(() => (ranOn.push(id), handler()));
  await app.inSync(2);
  await app.pass(5_000);
  const kv = await app.cadastre.routes("kv");
  return { all, app, kv, ranOn };
}

test("a replica cancels a body when its caller has left", async () => {
  const { all, app, kv, ranOn } = await twoCopies();
  const options = { maxStalenessMs: 10_000, deadlineMs: 2_000, ownerTakesTurn: false };
  await expect(kv.fetch("k", options)).rejects.toThrow("within");
  await app.pass(500);
  expect(ranOn).not.toContain((await app.rangeOf()).owner?.nodeId);
  expect(all.map(({ isCancelled }) => isCancelled)).toEqual([true]);
});

test("an owner that takes its turn at stale reads cancels such a body too", async () => {
  const { all, app, kv, ranOn } = await twoCopies();
  const options = { maxStalenessMs: 10_000, deadlineMs: 2_000 };
  for (let read = 0; read < 30; read++)
    await expect(kv.fetch("k", options)).rejects.toThrow("within");
  await app.pass(2_000);
  expect(new Set(ranOn)).toEqual(new Set("ab"));
  expect(all.map(({ isCancelled }) => isCancelled)).toEqual(Array(30).fill(true));
});

// Vitest fails the run for an uncaught exception, which would end a real node.
test.each([true, false])(
  "a source that ends after its cancellation (stream: %s)",
  async (stream) => {
    const { world, node } = await World.withNode();
    let hasEnded = false;
    async function* slow() {
      yield Buffer.from("first");
      await world.pass(5_000);
      hasEnded = true;
    }
    node.on("warning", () => {}).http(() => new Response(slow()));
    const kv = await world.cadastre.routes("kv");
    const response = await kv.fetch("k", { stream, deadlineMs: 500 }).catch(() => undefined);
    await world.pass(100);
    await response?.body?.cancel();
    await world.until(() => hasEnded);
    await world.pass(100);
    expect(node.ranges()).toHaveLength(1);
  },
);

test("a buffered source that knows nothing of cancellation may go on", async () => {
  const { world, node } = await World.withNode();
  const sinks: ReadableStreamDefaultController[] = [];
  const start = (controller: ReadableStreamDefaultController): void => void sinks.push(controller);
  node.on("warning", () => {}).http(() => new Response(new ReadableStream({ start })));
  const kv = await world.cadastre.routes("kv");
  await expect(kv.fetch("k", { deadlineMs: 500 })).rejects.toThrow("within");
  await world.pass(3_000);
  expect(sinks[0].desiredSize).toBe(0);
  expect(() => (sinks[0].enqueue("late"), sinks[0].close())).not.toThrow();
});
