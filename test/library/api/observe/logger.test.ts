// The option `logger`, with a real pino logger.
import { pino } from "pino";
import { expect, onTestFinished, test, vi } from "vitest";
import { connect, type KeyspaceOptions, type Logger, Rejection } from "../../../../src/index.ts";
import { StrayWrite } from "../../../../src/library/replication/handlers.ts";
import { World } from "../../../kit/virtual/world.ts";

async function logged(keyspace: KeyspaceOptions, given?: Logger) {
  const lines: { msg: string }[] = [];
  const write = (line: string) => lines.push(JSON.parse(line) as { msg: string });
  const world = new World();
  await world.keyspace(keyspace);
  const cadastre = world.cluster.connect({ logger: given ?? pino({ level: "debug" }, { write }) });
  const node = await cadastre.join({ id: "a", address: "a:80", keyspaces: ["kv"] });
  await world.grant(node);
  const said = (message: string) => lines.filter(({ msg }) => msg === message);
  return { world, cadastre, node, lines, said, kv: await cadastre.routes("kv") };
}

test("the log tells a node's life and its failed requests, without any key", async () => {
  const { kv, lines, node, said } = await logged({ splitAt: ["secret"] });
  node.http(({ key }) => Promise.reject(new Rejection("DENIED", `not ${key}`)));
  await expect(kv.fetch("secret")).rejects.toThrow("secret");
  node.http(() => Promise.reject(new StrayWrite("the handler wrote key 0x736563726574, but")));
  await expect(kv.fetch("secret")).rejects.toThrow("736563726574");
  await node.leave();
  expect(new Set(lines.map(({ msg }) => msg))).toEqual(
    new Set([
      "node registered",
      "range acquired",
      "request rejected",
      "attempt failed",
      "request failed",
      "node warning",
      "range lost",
      "node stopped",
    ]),
  );
  expect(said("request failed")[0]).toMatchObject({ level: 40, nodeId: "a", reason: "DENIED" });
  expect(JSON.stringify(lines)).not.toMatch(/secret|736563726574|startKey/);
});

test("warnings of nodes and workers go to the logger, and not to the process", async () => {
  const emitWarning = vi.spyOn(process, "emitWarning");
  onTestFinished(() => emitWarning.mockRestore());
  const { cadastre, kv, node, said, world } = await logged({ partitions: 1 });
  node.http(() => Promise.reject(new Error("a bug")));
  await kv.fetch("apple");
  await cadastre.ensureKeyspace("jobs", { partitions: 1, data: "none" });
  await cadastre.work("jobs", () => Promise.reject(new Error("another")), { id: "w" });
  await world.until(() => said("node warning").length === 2);
  expect(said("node warning")).toMatchObject([
    { nodeId: "a", err: { message: "a bug" } },
    { nodeId: "w", err: { message: "another" } },
  ]);
  expect(emitWarning).not.toHaveBeenCalled();
});

test("many ranges give 20 lines and a count of the rest, also at the close", async () => {
  const { cadastre, said, world } = await logged({ partitions: 500 });
  await world.pass(10_000);
  expect(said("range acquired")).toHaveLength(20);
  expect(said("similar lines were skipped")).toMatchObject([
    { like: "range acquired", count: 480 },
  ]);
  await cadastre.close();
  expect(said("similar lines were skipped")[1]).toMatchObject({ like: "range lost", count: 480 });
});

test.each([
  ["throws", () => expect.fail("the log is full")],
  ["rejects", () => Promise.reject(new Error("the log is full"))],
])("a logger that %s harms nothing", async (_, fail) => {
  const logger = { debug: fail, info: fail, warn: fail, error: fail };
  const { kv, node } = await logged({ partitions: 2 }, logger);
  node.http(() => Promise.reject(new Error("a bug")));
  expect((await kv.fetch("apple")).status).toBe(500);
});

test("connect names the methods that a logger lacks", () => {
  const logger = { info: () => {} } as unknown as Logger;
  expect(() => connect("127.0.0.1:7400", { logger })).toThrow("logger lacks debug, warn, error;");
});

test("overload is logged without a handler's words, and not for a caller that has left", async () => {
  const { lines, node, said, world } = await logged({ partitions: 1 });
  const claim = await world.claim({ key: "secret" });
  await node.run(claim, ({ key }) => Promise.reject(new Rejection("OVERLOADED", `${key} is hot`)));
  expect.soft(JSON.stringify(lines)).not.toContain("secret");
  await node.run(claim, () => {}, { isAbandoned: () => true });
  expect(said("node overloaded")).toHaveLength(1);
  await node.run(claim, () => {}, { timeoutMs: 0 });
  expect(JSON.stringify(said("node overloaded")[1])).toContain("waited too long");
});
