/** Watches across shard splits, at servers and routers: no change is lost or repeated (law 21). */

import { expect, test } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import { compareBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { ok } from "../../../../src/common/base/result.ts";
import { spansOverlap, WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import type { Descriptor } from "../../../../src/common/wire/api.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { follow, KEYS, keyspace, PATIENT, scanned, splittable } from "./world.ts";

const SEEDS = Array.from({ length: Number(process.env["SPAN_SEEDS"] ?? 4) }, (_, at) => at + 1);
const span = { startKey: utf8ToBytes("d"), endKey: utf8ToBytes("h") };

/** The sort is stable, so each range's changes stay in their order. */
function byKey(descriptors: readonly Descriptor[]) {
  return descriptors.toSorted((a, b) => compareBytes(a.span.startKey, b.span.startKey));
}

test.each(SEEDS)("seed %i: clients race splits and crashes", { timeout: 120_000 }, async (seed) => {
  const { after, client, cluster, grant, routed, run, split } = await splittable({
    seed,
    peerDelayMs: 2,
  });
  const prng = Prng.fromSeed(seed);
  const below = (limit: number) => Math.floor(prng.nextFraction() * limit);
  const watchers = [client, routed].flatMap((one) =>
    [{}, { keyspace }, { keyspace, span }].map((input) => ({ input, ...follow(one, input) })),
  );
  const ofNode = follow(client, { nodeId: "n1" });
  const caches = [await run(client.routes({ keyspace })), await run(routed.routes({ keyspace }))];
  const polled = await run(
    routed.routes({ keyspace, watch: false, lookups: "local", refreshEveryMs: 200 }),
  );
  await cluster.until(() => watchers.every(({ frames }) => frames.length > 0));
  const granted = await run(Promise.all(KEYS.map((key) => grant(key, "n2"))));
  for (const key of KEYS) await run(polled.withOwner(key, async () => ok(key)));

  const racing = new AbortController();
  const repeat = async (step: (round: number) => Promise<unknown>) => {
    for (let round = 0; !racing.signal.aborted; round++) {
      await step(round);
      await after(below(150));
    }
  };
  const work = Promise.all([
    ...KEYS.map((key) =>
      repeat(async (round) => granted.push(await grant(key, `n${1 + (round % 2)}`))),
    ),
    repeat(async () => expect(await scanned(client, 3)).toHaveLength(KEYS.length)),
    repeat(async () => {
      const { routes } = await routed.directory.lookupBatch({ keyspace, keys: KEYS }, PATIENT);
      expect(routes).toHaveLength(KEYS.length);
    }),
  ]);
  for (const [at, key] of ["e", "g", "c"].entries()) {
    const victim = await cluster.leader(below(at + 2) as GroupId);
    const splitting = split(key);
    // Half of the crashes fall into the few entries around the fence.
    const isCommitted = () => cluster.core(victim).groups.rootState.split?.phase === "committed";
    if (below(2) === 0) await cluster.until(isCommitted);
    await cluster.clock.advance(below(30));
    cluster.crash(victim);
    await cluster.clock.advance(below(2_000));
    cluster.restart(victim);
    await run(splitting);
  }
  racing.abort();
  await run(work);
  granted.push(
    await run(grant("c", (await run(scanned(client)))[2]?.owner?.nodeId === "n1" ? "n2" : "n1")),
  );
  const resumed = follow(client, { keyspace, resumeToken: watchers[1]?.frames[0]?.resumeToken });
  await cluster.clock.advance(12_000);

  const map = await run(scanned(client));
  expect(map.map(({ group }) => group)).toEqual([1, 1, 4, 4, 2, 2, 3, 3]);
  for (const watcher of watchers) {
    const isWatched = (one: Descriptor) => spansOverlap(one.span, watcher.input.span ?? WHOLE_SPAN);
    expect(watcher.snapshots()).toHaveLength(1);
    expect(byKey(watcher.changed())).toEqual(byKey(granted.filter(isWatched)));
    expect(watcher.map()).toEqual(map.filter(isWatched));
  }
  expect(byKey(resumed.changed())).toEqual(byKey(granted));
  expect(ofNode.map()).toEqual(map.filter(({ owner }) => owner?.nodeId === "n1"));
  for (const cache of [...caches, polled]) {
    expect(KEYS.map((key) => cache.peek(key)?.epoch)).toEqual(map.map(({ epoch }) => epoch));
  }
});

test("a snapshot is the whole map, also when only one shard's history is gone", async () => {
  const history = { changesMax: 4, revisionsMax: 4 };
  const { client, cluster, grant, routed, run, split } = await splittable({ history });
  const snapshotOf = async (watcher: ReturnType<typeof follow>) => {
    await cluster.clock.advance(1_000);
    const [snapshot, ...more] = watcher.snapshots();
    expect(more).toEqual([]);
    expect(snapshot?.ranges.map(({ descriptor }) => descriptor)).toEqual(
      await run(scanned(client)),
    );
    return snapshot;
  };
  const beforeSplit = await snapshotOf(follow(client, { keyspace }));
  await run(split("e", "g", "c"));
  const afterSplit = await snapshotOf(follow(routed, { keyspace, withAddresses: true }));
  expect(afterSplit?.addresses).toHaveLength(8);
  for (const [key, from] of [
    ["h", afterSplit],
    ["a", beforeSplit],
  ] as const) {
    for (const node of [1, 2, 1, 2, 1, 2]) await run(grant(key, `n${node}`));
    const anew = await snapshotOf(follow(client, { keyspace, resumeToken: from?.resumeToken }));
    expect(anew?.afterCompaction).toBe(true);
  }
});

test("a watch of one shard stays there, and hears of a split at once whatever its node", async () => {
  const { client, cluster, grant, run, split } = await splittable();
  const input = { group: SHARD, nodeId: "n1" };
  const early = follow(client, input);
  await run(split("e"));
  await run(grant("h"));
  const late = follow(client, input);
  await cluster.clock.advance(50);
  for (const { changed, frames } of [early, late]) {
    const notice = { keyspace, group: 2, span: { startKey: utf8ToBytes("e") } };
    expect(frames.flatMap(({ handedOn = [] }) => handedOn)).toMatchObject([notice]);
    expect(changed()).toEqual([]);
  }
});

test("a released library's watch is denied before it passes the split", async () => {
  const { cluster, router, run, split } = await splittable();
  await cluster.until(() => router.liveShards.hasMap);
  const leader = await cluster.leader(SHARD);
  const flags = {
    failIfCompacted: false,
    everyRevision: false,
    withAddresses: false,
    promptProgress: true,
  };
  const request = {
    keyspace,
    span: WHOLE_SPAN,
    nodeId: undefined,
    resumeToken: undefined,
    ...flags,
  };
  const revisions: number[] = [];
  const endings = () =>
    Promise.all(
      [cluster.at(leader).directory, router].map(async ({ watch }) => {
        for await (const frame of watch(request, {})) {
          if (!frame.ok) return frame.error.reason;
          revisions.push(frame.value.header.revision);
        }
        return undefined;
      }),
    );
  const before = endings();
  await run(split("e"));
  expect([...(await run(before)), ...(await run(endings()))]).toEqual(Array(4).fill("DENIED"));
  const [fence] = cluster.core(leader).groups.shards.get(SHARD)?.state.handedOn ?? [];
  expect(Math.max(...revisions)).toBeLessThan(fence?.revision ?? 0);
});

test("a deleted keyspace's watch ends after every shard has retired its ranges", async () => {
  const { client, cluster, routed, run, split } = await splittable();
  await run(split("e"));
  const watchers = [client, routed].map((one) => follow(one, { keyspace }));
  await cluster.until(() => watchers.every(({ map }) => map().length === KEYS.length));
  const ended = Promise.allSettled(watchers.map((watcher) => watcher.ended));
  await run(client.keyspaces.deleteKeyspace({ keyspace }));
  for (const one of await run(ended))
    expect(one).toMatchObject({ reason: { reason: "NOT_FOUND" } });
  expect(watchers.flatMap(({ map }) => map())).toEqual([]);
});
