// A storage node whose hand-over, listener, handler or request body does not go as planned.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { localError } from "../../../../src/library/client/errors.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

test("a node that is cut off during a hand-over hears `lost` before its successor acquires", async () => {
  const world = new World();
  await world.keyspace();
  const connection = world.cluster.connect();
  const { client } = connection;
  let isCut = false;
  const calls = client.ownership as unknown as Record<string, (...args: unknown[]) => unknown>;
  for (const [name, call] of Object.entries(calls)) {
    calls[name] = async (...args) => {
      isCut ||= name === "release";
      if (!isCut) return call(...args);
      await world.pass(100);
      throw localError("TRANSIENT", "cut off");
    };
  }
  const watch = client.watch.bind(client);
  Object.assign(client, {
    async *watch(...args: Parameters<typeof watch>) {
      for await (const frame of watch(...args)) if (!isCut) yield frame;
    },
  });
  const a = await connection.join({ id: "a", address: "a:80", keyspaces: ["kv"] });
  await world.grant(a);
  const b = await world.join("b");
  const events: string[] = [];
  a.on("lost", () => events.push("a lost"));
  b.on("acquired", () => events.push("b acquired"));
  await world.grant(b);
  expect([isCut, events, a.ranges()]).toEqual([true, ["a lost", "b acquired"], []]);
});

test("a split while `acquired` is being retried offers the new ranges instead", async () => {
  const world = new World();
  await world.keyspace();
  const node = await world.join("a");
  const { group, rangeId } = there((await world.ranges())[0]);
  let failures = 0;
  node.on("warning", () => failures++);
  node.on("acquired", ({ span }) => {
    if (span.startKey.length === 0 && span.endKey === undefined) throw new Error("too large");
  });
  await world.ask(node);
  await world.until(() => failures > 0);
  const range = { ...expectedOf(there((await world.ranges())[0])), rangeId };
  await world.cadastre.client.ownership.splitRange({ group, range, splitKey: utf8ToBytes("m") });
  await world.until(() => node.ranges().length === 2);
  const settled = failures;
  await world.pass(5_000);
  expect(failures).toBe(settled);
});

test("repeats of a stuck operation do not take the slots of other requests", async () => {
  const { world, node } = await World.withNode({ maxInFlight: 12 });
  const [claim, stuck] = [await world.claim(), latch()];
  const attempts = [];
  for (let at = 0; at < 20; at++) {
    attempts.push(node.run(claim, () => stuck.opened));
    await world.pass(1);
  }
  expect(await node.run({ ...claim, operationId: "other" }, () => 1)).toEqual({
    ok: true,
    value: 1,
  });
  stuck.open();
  const reasons = (await Promise.all(attempts)).map((one) => one.ok || one.error.reason);
  expect([reasons.at(0), reasons.at(-1)]).toEqual(["UNCERTAIN", true]);
});

test("a body that middleware has consumed is an error, not an empty write", async () => {
  const { world, node } = await World.withNode();
  const [bodies, warnings]: [Buffer[], string[]] = [[], []];
  node.on("warning", ({ message }) => warnings.push(message));
  const listener = node.http(({ body }) => ({ body: String(bodies.push(body)) }));
  const server = createServer((request, response) => {
    request.resume().on("end", () => listener(request, response));
  }).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const epoch = String((await world.claim()).epoch);
  const headers = { "cadastre-keyspace": "kv", "cadastre-key": "k", "cadastre-epoch": epoch };
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const { status } = await fetch(url, { method: "PUT", body: "red", headers });
  expect([status, bodies]).toEqual([500, []]);
  expect(warnings.join()).toMatch(/before any body parser/);
});
