// Slow reads from replicas (law 40), through `routes.fetch` and real movers on virtual time.
import { expect, test, vi } from "vitest";
import { positionOf } from "../../../../src/common/keys/index.ts";
import type { ForwardTarget, RequestContext } from "../../../../src/index.ts";
import { Application } from "../application.ts";

const STALE = { maxStalenessMs: 10_000 };

async function replicated() {
  const app = await Application.start({ data: "local", replicas: 3 });
  for (const id of "abc") await app.add(id);
  const inSync = async () => (await app.ranges())[0].replicas.filter((one) => one.inSync);
  await app.until(async () => (await inSync()).length === 3);
  await app.pass(5_000);
  const ownerId = (await app.ranges())[0].owner?.nodeId;
  return { app, ownerId, routes: await app.cadastre.routes("kv") };
}

test.each([400, 500, 700, 1_500, 1_600, 19_000])("a read of %i ms runs once", async (ms) => {
  const { app, routes } = await replicated();
  const runs: string[] = [];
  for (const [id, node] of app.nodes) {
    node.http(async () => (runs.push(id), await app.pass(ms), id));
  }
  const read = async () => (await routes.fetch("k", { ...STALE, deadlineMs: ms + 300 })).text();
  const answers = await Promise.all(Array.from({ length: 30 }, read));
  expect(runs.toSorted((a, b) => a.localeCompare(b))).toEqual(
    answers.toSorted((a, b) => a.localeCompare(b)),
  );
  expect(new Set(answers).size).toBe(3);
});

test.each([
  { freezesAtMs: 0, leftByMs: 1_200 },
  { freezesAtMs: 3_000, leftByMs: 5_200 },
])("a replica that freezes after $freezesAtMs ms is left", async ({ freezesAtMs, leftByMs }) => {
  const { app, routes } = await replicated();
  const startMs = app.clock.nowMs();
  const tookMs = () => app.clock.nowMs() - startMs;
  let frozenId: string | undefined;
  const { nodeId: servedBy } = await routes.withReplica(
    "k",
    async ({ claim, nodeId }) => {
      const isFrozen = nodeId === (frozenId ??= nodeId);
      if (isFrozen && tookMs() >= freezesAtMs) await app.pass(60_000);
      const handler = () => app.pass(isFrozen ? 60_000 : 0);
      return app.nodes.get(nodeId).run(claim, handler, { readOnly: true });
    },
    STALE,
  );
  expect(servedBy).not.toBe(frozenId);
  expect(tookMs()).toBeGreaterThan(freezesAtMs);
  expect(tookMs()).toBeLessThan(leftByMs);
});

test.each([0, 3_000])("a read of %i ms whose response is lost is answered", async (ms) => {
  const { app, routes } = await replicated();
  let sent = 0;
  const { value } = await routes.withReplica(
    "k",
    async ({ claim, nodeId }) => {
      const isLost = sent++ === 0;
      const handler = async () => (await app.pass(ms), "read");
      const answer = await app.nodes.get(nodeId).run(claim, handler, { readOnly: true });
      if (isLost) await app.pass(60_000);
      return answer;
    },
    { ...STALE, deadlineMs: 2 * ms + 3_000 },
  );
  expect(value).toBe("read");
});

test("a frozen owner delays its turns by a second, and then gets none", async () => {
  const { app, ownerId, routes } = await replicated();
  const read = async (): Promise<number> => {
    const startMs = app.clock.nowMs();
    await routes.withReplica(
      "k",
      async ({ claim, nodeId }) => {
        if (nodeId === ownerId) await app.pass(60_000);
        return app.nodes.get(nodeId).run(claim, () => 1, { readOnly: true });
      },
      { ...STALE, ownerTakesTurn: true },
    );
    return app.clock.nowMs() - startMs;
  };
  const slowestMs = async (): Promise<number> =>
    Math.max(...(await Promise.all(Array.from({ length: 30 }, read))));
  expect(await slowestMs()).toBe(1_000);
  expect(await slowestMs()).toBe(0);
});

test("the owner's turn yields no result once its range has left", async () => {
  const { app, ownerId = "" } = await replicated();
  const claim = await app.claim(STALE);
  const slow = app.nodes.get(ownerId).run(claim, () => app.pass(8_000), { readOnly: true });
  await app.cadastre.client.ownership.drainNode({ nodeId: ownerId });
  expect(await slow).toMatchObject({ ok: false, error: { reason: "UNCERTAIN" } });
});

test("the owner's turn waits for no `acquired` listener, and does not run before it", async () => {
  const { app, ownerId = "", routes } = await replicated();
  const [loading, early] = [new Set<string>(), [] as string[]];
  for (const [id, node] of app.nodes) {
    node.http(() => (loading.has(id) && early.push(id), id));
    if (id === ownerId) continue;
    const load: () => unknown = async () => {
      loading.add(id);
      await app.pass(3_000);
      loading.delete(id);
    };
    node.on("acquired", load);
  }
  await app.cadastre.client.ownership.drainNode({ nodeId: ownerId });
  await app.until(async () => loading.size > 0);
  await app.pass(1_500);
  const startMs = app.clock.nowMs();
  await Promise.all(Array.from({ length: 30 }, () => routes.request("k", STALE)));
  expect([early, loading.size]).toEqual([[], 1]);
  expect(app.clock.nowMs() - startMs).toBeLessThan(500);
});

test("a caller's own `send` gets a staleness bound only for replicas, unless it asks", async () => {
  const { ownerId, routes } = await replicated();
  const read = () => routes.withReplica("k", async (to) => ({ ok: true, value: to.nodeId }), STALE);
  const nodeIds = (await Promise.all(Array.from({ length: 30 }, read))).map(({ value }) => value);
  expect(new Set(nodeIds).size).toBe(2);
  expect(nodeIds).not.toContain(ownerId);
});

test.each([0, 4_000])(
  "a replica hashes the keys of a keyspace that is newer than its node, if records take %i ms",
  async (delayMs) => {
    const app = await Application.start({ data: "local" });
    const list = app.cadastre.client.keyspaces.listKeyspaces;
    for (const id of "abc") await app.add(id, { keyspaces: "all" });
    const cadastre = app.cluster.connect();
    await cadastre.ensureKeyspace("late", { partitions: 1, placement: "manual", replicas: 3 });
    vi.spyOn(app.cadastre.client.keyspaces, "listKeyspaces").mockImplementation(
      async (...given) => {
        if (given[0].names === undefined) await app.pass(delayMs);
        return await list(...given);
      },
    );
    await cadastre.client.keyspaces.updateKeyspace({ keyspace: "late", placement: "auto" });
    const positions = new Map<string, Set<string>>();
    const routes = await cadastre.routes("late");
    const read = ({ claim, nodeId }: ForwardTarget) => {
      const note = ({ position }: RequestContext): void => {
        const seen = positions.get(nodeId) ?? new Set();
        positions.set(nodeId, seen.add(Buffer.from(position).toString("hex")));
      };
      return app.node(nodeId).run(claim, note, { readOnly: true });
    };
    for (const endMs = app.clock.nowMs() + 25_000; app.clock.nowMs() < endMs; await app.pass(100))
      await routes.withReplica("apple", read, { ...STALE, deadlineMs: 30_000 });
    const hashed = new Set([Buffer.from(positionOf("xxh64", "apple")).toString("hex")]);
    expect([...positions.values()]).toEqual([hashed, hashed, hashed]);
  },
);
