/** Storage nodes, workers, route caches, routers and readiness while a shard is dead (law 41). */

import { expect, test, vi } from "vitest";
import { isReady } from "../../../../../src/directory/admin/checks.ts";
import type { ServerId } from "../../../../../src/common/base/brands.ts";
import { ok } from "../../../../../src/common/base/result.ts";
import { expectedOf } from "../../../../../src/library/client/expected-range.ts";
import { RouterShards } from "../../../../../src/directory/router/shards.ts";
import { routerSurface } from "../../../../../src/directory/router/surface.ts";
import {
  adminPort,
  type AdminPortOptions,
} from "../../../../../src/directory/server/process/admin-port.ts";
import { servingGroups } from "../../../../../src/directory/server/process/serving.ts";
import { MemoryStore } from "../../../../../src/testing/index.ts";
import { requestId, SHARD, SHORT_LEASES, WAIT } from "../../../../kit/virtual/cluster.ts";
import { there } from "../../../../kit/there.ts";
import { grantItem } from "../../../../kit/values.ts";
import { DEAD, FAULTS, Outage } from "./outage.ts";

const NEVER = new AbortController().signal;
const PAGE = { pageSize: 0, pageToken: "" };

test.each(FAULTS)("nodes fail over, join and leave, and routes open, with $name", async (fault) => {
  const outage = await Outage.start(fault);
  const { placed } = outage;
  await placed.kill("a");
  await placed.until({ b: 12 }, 11_000);
  const joined = await outage.timed(() =>
    placed.cadastre.join({ keyspaces: "all", id: "c", address: "c:1", dataDir: "c" }),
  );
  placed.nodes.set("c", joined.value);
  expect(joined.tookMs).toBeLessThan(fault.limitMs);
  const opened = await outage.timed(() => outage.client().routes({ keyspace: "kv" }));
  expect(opened.tookMs).toBeLessThan(fault.limitMs);
  const left = await outage.timed(() => there(placed.nodes.get("b")).leave());
  expect(left.tookMs).toBeLessThan(fault.limitMs + 2_000);
  await placed.until({ c: 12 }, 1_000);
});

test("a route cache serves the healthy half of a split keyspace", async () => {
  const outage = await Outage.start(DEAD);
  const { placed } = outage;
  const opened = await outage.timed(() => outage.client().routes({ keyspace: "wide" }));
  expect(opened.tookMs).toBeLessThan(1_000 + DEAD.limitMs);
  const routes = opened.value;
  const range = await outage.range("wide", "x");
  const items = [grantItem(range, { nodeId: "a" })];
  await placed.run(
    placed.client.ownership.grant({ group: range.group, items, onlyUnowned: false }),
  );
  await placed.pass(500);
  // A key of the dead half must not share a lookup with it.
  routes.withOwner("a", () => Promise.resolve(ok(1))).catch(() => {});
  const { tookMs } = await outage.timed(() => routes.withOwner("x", () => Promise.resolve(ok(1))));
  expect(tookMs).toBeLessThan(DEAD.limitMs);
  expect(routes.peek("x")).toBeDefined();
});

function startStore({ placed }: Outage, id: string): Promise<unknown> {
  return placed.join(id, { mover: new MemoryStore(), keyspaces: ["copied"] });
}

/** Node c owns both ranges of "copied", and d has their copies. The upper one has left shard 1. */
async function copyAndSplit(outage: Outage): Promise<void> {
  const { cluster, placed } = outage;
  const { keyspaces, ownership } = placed.client;
  for (const id of "ab") await placed.run(there(placed.nodes.get(id)).leave());
  const settings = {
    ...SHORT_LEASES,
    dataKind: "local",
    replicas: 2,
    minInSync: 1,
    placement: "auto",
  } as const;
  await placed.run(keyspaces.createKeyspace({ ...settings, name: "copied", shard: SHARD }));
  const range = expectedOf(await outage.range("copied", "x"));
  await placed.run(ownership.splitRange({ group: SHARD, range, splitKey: Buffer.from("m") }));
  await startStore(outage, "c");
  await placed.pass(5_000);
  await placed.run(placed.client.keyspaces.pauseBalancer({ durationMs: 600_000 }));
  await startStore(outage, "d");
  await placed.pass(10_000);
  await cluster.split("copied", "m");
  await cluster.settled();
  await cluster.move(4, [1, 2, 3]);
  await cluster.settled();
}

test("replicas fail over and are repaired while the shard that made their range is dead", async () => {
  const outage = await Outage.start(DEAD, copyAndSplit);
  await outage.placed.kill("c");
  await startStore(outage, "e");
  await outage.placed.pass(40_000);
  const { replicas } = await outage.range("copied", "x");
  expect(replicas).toMatchObject(["d", "e"].map((nodeId) => ({ nodeId, inSync: true })));
});

test("an owner asks a healthy shard where an unreachable replica is", async () => {
  const { placed } = await Outage.start(DEAD, copyAndSplit);
  await placed.kill("d");
  await placed.pass(4_000);
  const getCopy = vi.spyOn(placed.client.moves, "getCopy");
  await placed.pass(3_000);
  expect(new Set(getCopy.mock.calls.map(([{ group }]) => group))).toEqual(new Set([4]));
});

test("commands that wait for a dead shard do not count as overload", async () => {
  const { cluster } = await Outage.start(DEAD);
  const core = cluster.core(4 as ServerId);
  const serving = servingGroups(core, { clock: cluster.clock } as unknown as AdminPortOptions);
  const { access } = there(core.groups.shards.get(SHARD));
  vi.spyOn(access, "queueDelayMs", "get").mockReturnValue(2_000);
  expect(serving.proposalDelayMs()).toBeLessThan(100);
  cluster.restart(5 as ServerId);
  await cluster.leader(SHARD);
  expect(serving.proposalDelayMs()).toBe(2_000);
});

test("a server that returns lets a holder answer for a shard that it has yet to hear of", async () => {
  const outage = await Outage.start(DEAD);
  const { cluster } = outage;
  const { group, owner } = await outage.range("kv", "position");
  cluster.restart(5 as ServerId);
  const report = { owner: there(owner), group, marks: [], isLast: true };
  const { header } = await cluster.answer(cluster.at(5).ownership.reportEpochs(report, WAIT));
  // Its own placeholder of the shard is at revision 0.
  expect([header.group, header.revision > 0]).toEqual([group, true]);
});

test("a worker gets its partition numbers, and a new keyspace avoids the dead shard", async () => {
  const { cluster, placed } = await Outage.start(DEAD, (one) => one.cluster.create("more", 3));
  for (const id of ["a", "b"]) await placed.run(there(placed.nodes.get(id)).leave());
  await placed.create({ partitions: 3 }, "jobs");
  const seen = new Set<number | undefined>();
  await placed.run(
    placed.cadastre.work("jobs", ({ partition }) => void seen.add(partition), { id: "w" }),
  );
  await cluster.until(() => seen.size === 3);
  expect(seen).toEqual(new Set([0, 1, 2]));
});

test("a creation is a repeat of itself after the dead shard has returned", async () => {
  const { cluster, placed } = await Outage.start(DEAD);
  const request = {
    requestId: requestId("twice", cluster.root.revision),
    name: "twice",
    ...SHORT_LEASES,
  } as const;
  const create = () => cluster.answer(cluster.at(7).keyspaces.createKeyspace(request, WAIT));
  await create();
  cluster.restart(5 as ServerId);
  await placed.pass(3_000);
  expect(await create()).toMatchObject({ replayed: true });
});

test("routers stay ready, and give a partial list only to those who ask for one", async () => {
  const routers: RouterShards[] = [];
  const add = (outage: Outage): Promise<void> => {
    const { clock } = outage.cluster;
    const { signal } = new AbortController();
    const router = new RouterShards({ client: outage.client(), clock, timers: clock, signal });
    routers.push(router);
    void router.run();
    return clock.advance(2_000);
  };
  const outage = await Outage.start(DEAD, add);
  await add(outage);
  const { cluster } = outage;
  const whole = [];
  for (const shards of routers) {
    const checks = routerSurface({ shards, maxStalenessMs: 2_000, signal: NEVER }).readiness();
    expect(checks.flatMap(({ problem }) => problem ?? [])).toEqual([]);
    const { listKeyspaces, lookup } = shards.reads;
    const read = { kind: "local", maxStalenessMs: 2_000 } as const;
    for (const keyspace of ["map", "wide"])
      await cluster.answer(lookup({ keyspace, key: Buffer.from("x"), read }, WAIT));
    expect(shards.lookups).toEqual({ cache: 2, directory: 0 });
    expect(
      await cluster.answer(listKeyspaces({ ...PAGE, allowPartial: true }, WAIT)),
    ).toMatchObject({ unavailableGroups: [1], staleness: undefined });
    whole.push(await cluster.result(listKeyspaces(PAGE, WAIT)));
  }
  expect(whole).toMatchObject([
    { value: { unavailableGroups: undefined, staleness: { revisions: 0 } } },
    { error: { message: "shard 1 does not answer; retry, or set allow_partial" } },
  ]);
});

test("the last server of a dead shard is ready until it loses the root", async () => {
  const { cluster, placed } = await Outage.start(DEAD);
  const core = cluster.core(4 as ServerId);
  const options = { core, clock: cluster.clock, drain: NEVER, facts: {} };
  const port = adminPort(options as unknown as AdminPortOptions);
  expect(isReady(port.health())).toBe(true);
  cluster.cutOff(4 as ServerId);
  await placed.pass(4_000);
  expect(isReady(port.health())).toBe(false);
});

test("a partial listing names a shard whose servers hang, within one attempt", async () => {
  const outage = await Outage.start({ ...DEAD, isDead: false });
  const { cluster } = outage;
  for (const id of cluster.holders(1)) cluster.freeze(id);
  const { listKeyspaces } = outage.client().keyspaces;
  await cluster.result(listKeyspaces({ skipCounts: true }, { deadlineMs: 50 }));
  expect(
    await cluster.result(listKeyspaces({ allowPartial: true }, { deadlineMs: 2_000 })),
  ).toMatchObject({ unavailableGroups: [1] });
});

test("an error names the dead shard, also if the last attempt reached no server", async () => {
  const outage = await Outage.start(DEAD);
  const { cluster, placed } = outage;
  cluster.clock.after(3_000, () => cluster.crash(7 as ServerId));
  const { message } = await placed.error(outage.client().ownership.removeNode({ nodeId: "a" }));
  expect(message).toContain("shard 1 was unavailable");
});

test("a worker waits for its partition number while half of its keyspace is dead", async () => {
  const { cluster, placed } = await Outage.start(DEAD, ({ placed: { client }, cluster: all }) =>
    all.result(client.keyspaces.updateKeyspace({ keyspace: "wide", placement: "auto" })),
  );
  for (const id of ["a", "b"]) await placed.kill(id);
  const seen = new Set<number | undefined>();
  await placed.run(
    placed.cadastre.work("wide", ({ partition }) => void seen.add(partition), { id: "w" }),
  );
  await placed.pass(15_000);
  cluster.restart(5 as ServerId);
  await cluster.until(() => seen.has(0) && seen.has(1));
  expect(seen).toEqual(new Set([0, 1, 2, 3]));
});
