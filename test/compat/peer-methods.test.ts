/**
 * The bytes between servers. Released servers and today's run in one virtual cluster, and one
 * server needs the others for everything that it is asked.
 */

import { expect, test } from "vitest";
import type { ServerId } from "../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../src/common/base/span.ts";
import * as today from "../../src/directory/server/process/server-core.ts";
import { backupOf, imageIn } from "../directory/backup/support.ts";
import {
  LAST_RELEASE,
  CLUSTER_VERSIONS,
  moduleOf,
  type Release,
  releasedBuild,
} from "../kit/processes/builds.ts";
import { LINEARIZABLE } from "../kit/virtual/calls.ts";
import { requestId, SHARD, VirtualCluster, WAIT } from "../kit/virtual/cluster.ts";

const CALLER = 7 as ServerId;
const PAGE = { pageSize: 0, pageToken: "" };
const AT = { keyspace: "a", key: utf8ToBytes("x") };
const CALLERS = ["today's server", "a released server"];
const CASES = CALLERS.map((caller) => [LAST_RELEASE, caller] as const);

async function coresFor(caller: string, callerId: ServerId, release: Release) {
  const file = "server/process/server-core.js";
  const released = moduleOf<typeof today>(await releasedBuild(release), file);
  const [ofCaller, ofOthers] = caller === CALLERS[0] ? [today, released] : [released, today];
  return (id: ServerId) => (id === callerId ? ofCaller : ofOthers).createServerCore;
}

async function mixed(
  caller: string,
  release: Release,
  options: ConstructorParameters<typeof VirtualCluster>[0] = {},
) {
  const coreOf = await coresFor(caller, CALLER, release);
  const cluster = new VirtualCluster({ count: 7, coreOf, ...options });
  await cluster.settled();
  expect([cluster.root.version, cluster.holders(1)]).toEqual([
    CLUSTER_VERSIONS[release],
    [1, 2, 3],
  ]);
  // These ranges fill several pages of a backup.
  const splitKeys = Array.from({ length: 400 }, (_, at) => utf8ToBytes(`${100 + at}`.padEnd(600)));
  for (const keyspace of ["a", "b"]) {
    await cluster.create(keyspace);
    const request = { keyspace, splitKeys, requestId: requestId(keyspace) };
    await cluster.answer(cluster.at(CALLER).keyspaces.defineRanges(request, WAIT));
  }
  return { ...cluster.at(CALLER), admin: cluster.at(CALLER).cluster, cluster };
}

test.each(CASES)(
  "%s: %s reads, watches and backs up the other release's shard",
  async (release, caller) => {
    const { admin, cluster, directory, keyspaces, ownership } = await mixed(caller, release, {
      integrity: { checkEveryMs: 1_000 },
    });
    const load = { keyspace: "a", limit: 0, askLeader: true };
    const answers = await cluster.result(
      Promise.all([
        directory.lookup({ ...AT, read: LINEARIZABLE }, WAIT),
        directory.getHistory(AT, WAIT),
        keyspaces.listKeyspaces(PAGE, WAIT),
        ownership.getLoad(load, WAIT),
        admin.getStatus({ linearizableGroup: SHARD }, WAIT),
        directory.lookup({ ...AT, read: { kind: "atLeast", revision: (2 ** 44) as never } }, WAIT),
      ]),
    );
    expect(answers).toMatchObject([
      { value: { header: { group: 1, serverId: CALLER } } },
      { value: { keyspace: "a" } },
      { value: { keyspaces: [{ rangeCount: 401 }, { rangeCount: 401 }] } },
      { value: { isLeader: true } },
      { value: { groups: [{ group: 0 }, { group: 1 }] } },
      { error: { reason: "INVALID" } },
    ]);

    const watch = { keyspace: "a", span: WHOLE_SPAN, severalShards: true } as never;
    const frames = directory.watch(watch, {})[Symbol.asyncIterator]();
    for (let count = 0; count < 5; count++) {
      expect(await cluster.result(frames.next())).toMatchObject({ value: { ok: true } });
    }
    await frames.return?.();
    await cluster.until(() => cluster.ids.every((id) => cluster.core(id).watches() === 0), 100);

    const image = await imageIn(await backupOf(cluster, CALLER));
    expect(image.shards.map(({ state }) => state.rangesById.size)).toEqual([802]);
    expect(cluster.core(CALLER).safetyMetrics().digests[0]?.counts.match).toBeGreaterThan(0);
  },
);

test.each(CASES)(
  "%s: %s recovers a shard from a survivor of the other release",
  async (release, caller) => {
    const rangeCounts: number[] = [];
    const { admin, cluster } = await mixed(caller, release, {
      backupPortsOf: () => ({
        wallNowMs: () => 0,
        onDiverged: () => {},
        replaceStore: async ({ image }) => {
          rangeCounts.push(...image.shards.map(({ state }) => state.rangesById.size));
        },
      }),
    });
    for (const id of [2, 3, 4, 5]) cluster.crash(id as ServerId);
    await cluster.clock.advance(3_000);
    const request = { apply: true, ownersStopped: true, acceptDataLoss: false, waitForNodes: [] };
    await cluster.answer(admin.recover(request as never, WAIT));
    expect(rangeCounts).toEqual([802]);
  },
);

test.each(CASES)(
  "%s: %s relays reads of an unplaced shard that it has left",
  async (release, caller) => {
    const gone = 3 as ServerId;
    const cluster = new VirtualCluster({ count: 3, coreOf: await coresFor(caller, gone, release) });
    await cluster.create("a");
    const change = { addServerIds: [], promoteServerIds: [], removeServerIds: [gone] };
    const request = { ...change, group: SHARD, asOf: 0, dryRun: false };
    const leader = cluster.at(await cluster.leader(SHARD));
    await cluster.answer(leader.cluster.changeMembers(request, WAIT));
    const { shards } = cluster.core(gone).groups;
    await cluster.until(() => shards.get(SHARD)?.access.replica.core.isPast === true);
    expect(cluster.root.shardPlacements.size).toBe(0);
    const { directory } = cluster.at(gone);
    const answers = Promise.all([
      directory.lookup({ ...AT, read: LINEARIZABLE }, WAIT),
      directory.getRange({ rangeId: "1.999.0", read: LINEARIZABLE }, WAIT),
    ]);
    expect(await cluster.result(answers)).toMatchObject([
      { value: { header: { group: 1, serverId: gone }, route: {} } },
      { error: { reason: "NOT_FOUND", field: "range_id" } },
    ]);
  },
);
