// What `node.run`, and so every wrapper, does around a handler.
import { expect, test } from "vitest";
import { type Claim, Rejection, type RequestContext } from "../../../../src/index.ts";
import { positionOf } from "../../../../src/common/keys/position.ts";
import { latch } from "../../../kit/virtual/time.ts";
import { LEASE_MS, World } from "../../../kit/virtual/world.ts";

function counter(): { runs: number; readonly run: () => number } {
  const counted = { runs: 0, run: () => ++counted.runs };
  return counted;
}

const refused = (reason: string): object => ({ ok: false, error: { reason } });

test("a handler gets the key, its hashed position and the fence token of its range", async () => {
  const { world, node } = await World.withNode({}, { partitions: 4 });
  const route = (await world.cadastre.routes("kv")).peek("äpfel");
  const claim = await world.claim({ key: "äpfel", epoch: route?.epoch ?? 0 });
  const keyBytes = new TextEncoder().encode("äpfel");
  expect(await node.run(claim, (context) => context)).toMatchObject({
    value: {
      key: "äpfel",
      keyBytes,
      position: positionOf("xxh64", keyBytes),
      operationId: "op",
      fenceToken: { keyspace: "kv", span: route?.descriptor.span, epoch: route?.epoch },
    },
  });
});

test("keys that are not UTF-8 stay distinct, as strings and as operations", async () => {
  const { world, node } = await World.withNode();
  const texts = new Set<unknown>();
  for (const key of [Uint8Array.of(0xfe), Uint8Array.of(0xff), "\ufffd", "\u00ff"]) {
    const result = await node.run(await world.claim({ key }), ({ key }: RequestContext) => key);
    texts.add(result.ok && result.value);
  }
  expect(texts.size).toBe(4);
});

test.each<[string, Partial<Claim>]>([
  ["WRONG_NODE", { nodeId: "b" }],
  ["WRONG_NODE", { nodeId: "b", keyspace: "other" }],
  ["NOT_OWNER", { keyspace: "other" }],
  ["STALE_EPOCH", { epoch: 1 }],
  ["INVALID", { epoch: Number.NaN }],
  ["INVALID", { keyspace: "no spaces" }],
  ["INVALID", { key: "k".repeat(4_097) }],
  ["INVALID", { key: 7 as unknown as string }],
  ["INVALID", { operationId: "o".repeat(129) }],
])("%s keeps the handler from running (%#)", async (reason, fields) => {
  const { world, node } = await World.withNode();
  const counted = counter();
  expect(await node.run(await world.claim(fields), counted.run)).toMatchObject(refused(reason));
  expect(counted.runs).toBe(0);
});

test("a node that may serve a keyspace, and does not know it yet, asks for a retry", async () => {
  const { world, node } = await World.withNode({ keyspaces: "all", dataDir: "a" });
  const claim = await world.claim({ keyspace: "other" });
  expect(await node.run(claim, () => 1)).toMatchObject(refused("TRANSIENT"));
});

test("attempts of one operation share a run, whether they overlap or follow it", async () => {
  const { world, node } = await World.withNode();
  const [claim, slow, counted] = [await world.claim(), latch(), counter()];
  const attempts = [1, 2].map(() => node.run(claim, () => slow.opened.then(counted.run)));
  slow.open();
  const results = [...(await Promise.all(attempts)), await node.run(claim, counted.run)];
  expect(results).toEqual([1, 1, 1].map((value) => ({ ok: true, value })));
  expect(await node.run({ ...claim, operationId: "next" }, counted.run)).toMatchObject({
    value: 2,
  });
  expect(await node.run(claim, counted.run, { scope: "other" })).toMatchObject({ value: 3 });
});

test("a former owner does not answer a repeat from its memory", async () => {
  const { world, node } = await World.withNode();
  const [claim, counted] = [await world.claim(), counter()];
  await node.run(claim, counted.run);
  await world.grant(await world.join("b"));
  expect(await node.run(claim, counted.run)).toMatchObject(refused("STALE_EPOCH"));
  await world.grant(node);
  expect(await node.run(await world.claim(), counted.run)).toEqual({ ok: true, value: 1 });
});

test("a result that was finished without the lease is withheld, and never replayed", async () => {
  const { world, node } = await World.withNode();
  const [slow, counted] = [latch(), counter()];
  const late = node.run(await world.claim(), () => slow.opened.then(counted.run));
  await world.grant(await world.join("b"), "test");
  await world.grant(node);
  const overlapping = node.run(await world.claim(), counted.run);
  slow.open();
  expect([await late, await overlapping]).toMatchObject([1, 2].map(() => refused("UNCERTAIN")));
  expect(await node.run(await world.claim(), counted.run)).toEqual({ ok: true, value: 2 });
});

test("a lease that expires during the handler fails it before any timer has run", async () => {
  const { world, node } = await World.withNode();
  const result = await node.run(await world.claim(), () => world.clock.freeze(LEASE_MS));
  expect(result).toMatchObject(refused("UNCERTAIN"));
});

test("a hand-over waits for the admitted request, which succeeds", async () => {
  const { world, node } = await World.withNode();
  const [slow, other] = [latch(), await world.join("b")];
  const running = node.run(await world.claim(), () => slow.opened.then(() => "done"));
  await world.ask(other);
  await world.pass(500);
  expect(other.ranges()).toEqual([]);
  slow.open();
  expect(await running).toEqual({ ok: true, value: "done" });
  await world.pass(200);
  expect(other.ranges()).toHaveLength(1);
});

test.each([{ maxOperations: 2 }, { maxBytes: 25_000 }])(
  "the oldest results are forgotten beyond %o",
  async (deduplication) => {
    const { world, node } = await World.withNode({ deduplication });
    const [claim, ran] = [await world.claim(), [] as string[]];
    for (const operationId of ["1", "2", "3", "3", "2", "1", "3", "2"]) {
      await node.run({ ...claim, operationId }, () => {
        ran.push(operationId);
        return { bytes: new Uint8Array(10_000) };
      });
    }
    expect(ran).toEqual(["1", "2", "3", "1", "2"]);
  },
);

test("reads, and handlers that throw, run again when they are repeated", async () => {
  const { world, node } = await World.withNode();
  const [claim, counted] = [await world.claim(), counter()];
  await node.run(claim, counted.run, { readOnly: true });
  await expect(node.run(claim, () => Promise.reject(new Error("boom")))).rejects.toThrow("boom");
  const busy = (): Promise<never> => Promise.reject(new Rejection("TRANSIENT", "store is busy"));
  expect(await node.run(claim, busy)).toMatchObject(refused("TRANSIENT"));
  expect(await node.run(claim, counted.run)).toMatchObject({ value: 2 });
});

test("requests beyond maxInFlight are rejected until one has finished", async () => {
  const { world, node } = await World.withNode({ maxInFlight: 1 });
  const [claim, slow] = [await world.claim(), latch()];
  const first = node.run({ ...claim, operationId: "slow" }, () => slow.opened);
  expect(await node.run(claim, () => {})).toMatchObject(refused("OVERLOADED"));
  slow.open();
  await first;
  expect(await node.run(claim, () => {})).toMatchObject({ ok: true });
});
