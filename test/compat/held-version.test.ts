/**
 * Below the newest cluster version, today's servers store only what an older release would have
 * (law 37). Its state machines follow today's logs here, and must come to the same bytes.
 */

import { expect, test } from "vitest";
import type { LogIndex, LogTimeMs, Term } from "../../src/common/base/brands.ts";
import { type Bytes, bytesToHex, EMPTY_BYTES, utf8ToBytes } from "../../src/common/base/bytes.ts";
import { Prng } from "../../src/common/base/prng.ts";
import * as generation from "../../src/directory/backup/generation.ts";
import * as load from "../../src/directory/backup/load.ts";
import { expectedOf } from "../../src/library/client/expected-range.ts";
import type { EntryMeta, GroupMachine } from "../../src/directory/machine/group.ts";
import * as root from "../../src/directory/machine/root/machine.ts";
import * as shard from "../../src/directory/machine/shard/machine.ts";
import { MemoryStore } from "../../src/testing/index.ts";
import { backupOf, nextOf } from "../directory/backup/support.ts";
import { ROOT, SHARD, VirtualCluster } from "../kit/virtual/cluster.ts";
import { VirtualNodes } from "../kit/virtual/nodes.ts";
import { randomCommand } from "../directory/machine/root/random-commands.ts";
import { GROUP } from "../directory/machine/shard/harness.ts";
import { MoveHarness } from "../directory/machine/shard/moves/harness.ts";
import { randomStep } from "../directory/machine/shard/moves/random-steps.ts";
import { RandomRun } from "../directory/machine/shard/random/random-run.ts";
import { holding } from "../directory/server/held-cluster.ts";
import { there } from "../kit/there.ts";
import {
  LAST_OF_OLDER_VERSION,
  CLUSTER_VERSIONS,
  moduleOf,
  releasedBuild,
} from "../kit/processes/builds.ts";

type Machine = GroupMachine<unknown, unknown, unknown>;

type Old = typeof root & typeof shard & typeof load & typeof generation;

const MODULES = [
  "machine/root/machine",
  "machine/shard/machine",
  "backup/load",
  "backup/generation",
];
/** The releases that a held cluster can go back to. */
const EARLIER = await Promise.all(
  [LAST_OF_OLDER_VERSION].map(async (release) => {
    const build = await releasedBuild(release);
    const old = Object.assign(
      {},
      ...MODULES.map((name) => moduleOf<object>(build, `${name}.js`)),
    ) as Old;
    return { release, old, held: CLUSTER_VERSIONS[release] };
  }),
);

/** Applies an entry, and returns its encoded answer and the digest of the state after it. */
function outcomeOf(machine: Machine, meta: EntryMeta, payload: Bytes | undefined): string[] {
  const request = payload && machine.decodeRequest(payload);
  if (request?.ok === false) throw new Error(`entry ${meta.index}: ${request.error}`);
  const { answer } = machine.apply(meta, request?.value);
  const answered = answer === undefined ? EMPTY_BYTES : machine.encodeAnswer(answer);
  return [bytesToHex(answered), machine.digest()];
}

function follower(today: Machine, earlier: Machine) {
  return (meta: EntryMeta, payload: Bytes | undefined): void => {
    const expected = outcomeOf(earlier, meta, payload);
    expect(outcomeOf(today, meta, payload), `entry ${meta.index}`).toEqual(expected);
  };
}

function shardFollower(old: Old): ReturnType<typeof follower> {
  return follower(new shard.ShardMachine(GROUP), new old.ShardMachine(GROUP));
}

test.each(EARLIER)("$release: random commands of the root have the same effect", ({ old }) => {
  for (let seed = 1; seed <= 5; seed++) {
    const [prng, machine] = [Prng.fromSeed(seed), new root.RootMachine()];
    const follow = follower(machine, new old.RootMachine());
    for (let at = 1; at <= 200; at++) {
      const meta = { index: at as LogIndex, term: 1 as Term, timeMs: at as LogTimeMs };
      follow(meta, machine.encodeRequest({ requestId: undefined, command: randomCommand(prng) }));
    }
  }
});

test.each(EARLIER)(
  "$release: random grants, renewals, splits and imports have the same effect",
  ({ held, old }) => {
    for (let seed = 1; seed <= 5; seed++) {
      const [run, follow] = [new RandomRun(seed, held), shardFollower(old)];
      for (let at = 0; at < 300; at++) {
        const { meta, request } = run.step();
        follow(meta, request && run.shard.machine.encodeRequest(request));
      }
    }
  },
);

test.each(EARLIER)(
  "$release: random moves, aborts and changes of copies have the same effect",
  ({ old }) => {
    for (let seed = 1; seed <= 8; seed++) {
      const [prng, harness, follow] = [Prng.fromSeed(seed), new MoveHarness(), shardFollower(old)];
      const { machine } = harness;
      const apply = machine.apply.bind(machine);
      machine.apply = (meta, request) => {
        follow(meta, request && machine.encodeRequest(request));
        return apply(meta, request);
      };
      const { rangeId } = there(harness.ranges(harness.keyspace("kv"))[0]);
      for (const id of "abcde") harness.boot(id);
      harness.own(rangeId, "a");
      if (seed % 4 > 0) harness.require(seed % 4);
      const late: (() => unknown)[] = [];
      for (let turn = 0; turn < 200; turn++) {
        randomStep(harness, prng, late);
        const moves = [...harness.moves.unfinished(), ...harness.moves.finished.values()];
        if (moves.length > 0 && prng.chance(0.05))
          harness.apply({ kind: "abortMove", moveId: prng.pick(moves).moveId });
      }
    }
  },
);

/** Today's nodes and client use everything that makes the servers write by themselves. */
async function busyHeldCluster(held: number): Promise<VirtualCluster> {
  const cluster = new VirtualCluster({
    coreOf: holding(() => held),
    integrity: { checkEveryMs: 5_000 },
  });
  const placed = new VirtualNodes(cluster);
  const { keyspaces, moves, ownership } = placed.client;
  for (const id of "abcd") await placed.join(id, { mover: new MemoryStore() });
  await placed.create({ data: "local", partitions: 4, replicas: 3, minInSync: 2 });
  await placed.create({ partitions: 2 }, "other");
  await placed.pass(5_000);
  const terms = { keyspace: "kv", leaseDurationMs: 4_000, renewIntervalMs: 1_000 };
  await placed.run(keyspaces.updateKeyspace({ ...terms, minInSync: 1, repairAfterMs: 1_000 }));
  const { descriptor } = there((await placed.ranges())[1]);
  const split = { range: expectedOf(descriptor), splitKey: utf8ToBytes("P"), atOnce: true };
  await placed.run(ownership.splitRange({ group: descriptor.group, ...split }));
  await placed.run(moves.startCheck({ data: true }));
  await placed.kill("d");
  const leader = await cluster.leader(SHARD);
  cluster.crash(leader);
  await placed.pass(8_000);
  cluster.restart(leader);
  await placed.join("e", { mover: new MemoryStore() });
  await placed.run(keyspaces.deleteKeyspace({ keyspace: "other", force: true }));
  await placed.pass(8_000);
  const copies = (await placed.ranges()).map((one) => one.descriptor.replicas.length);
  expect([cluster.root.version, Math.min(...copies), copies.length]).toEqual([held, 3, 5]);
  return cluster;
}

test.each(EARLIER)(
  "$release reads the logs and the backup of a held cluster, and restores alike",
  async ({ held, old }) => {
    const cluster = await busyHeldCluster(held);
    for (const group of [ROOT, SHARD]) {
      const machine: Machine =
        group === ROOT ? new root.RootMachine() : new shard.ShardMachine(group);
      const earlier = group === ROOT ? new old.RootMachine() : new old.ShardMachine(group);
      const follow = follower(machine, earlier);
      const entries = cluster.entries(await cluster.leader(group), group);
      expect(entries[0]?.index).toBe(1);
      for (const { kind, payload, ...meta } of entries)
        follow(
          { ...meta, isSuccession: kind === "succession" },
          kind === "command" ? payload : undefined,
        );
    }
    const backup = await backupOf(cluster);
    const restoredBy = async (build: typeof load & typeof generation): Promise<string[]> => {
      const image = build.imageOf((await build.loadBackup([backup])).machines);
      build.beginGeneration(image, nextOf(image));
      return [image.root, ...image.shards].map((machine) => machine.digest());
    };
    expect(await restoredBy({ ...load, ...generation })).toEqual(await restoredBy(old));
  },
);
