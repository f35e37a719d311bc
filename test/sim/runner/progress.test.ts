/**
 * What a run demands once all has healed can accuse: in runs that are right, the one thing is done
 * that must not be, and the run fails by the number of that property.
 */

import { expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { ROOT, SHARD } from "../../kit/virtual/cluster.ts";
import { unsettledGroups } from "../properties/convergence.ts";
import { type Moment, runSeed } from "../run-seed.ts";
import { SeedFailure } from "./seed-failure.ts";
import type { SimServer } from "../servers/sim-server.ts";
import { drawShape, type Shape } from "../shape.ts";
import type { SimWorld } from "../world.ts";

const MODE = "safety";

/** The first seed of three servers whose members stay, without much to do, and as is asked. */
function seedOf(isFitting: (shape: Shape) => boolean = () => true): number {
  for (let seed = 1; ; seed++) {
    const shape = drawShape(Prng.fromSeed(seed), { mode: MODE });
    const isCalm = shape.servers === 3 && shape.membersEveryMs === 0 && shape.ownersAreBound;
    const hasStores = !shape.faults.includes("storeFault") && !shape.faults.includes("ownerCopy");
    const isQuick = shape.requestEveryMs === 300 && shape.readEveryMs >= 400;
    if (isCalm && hasStores && !shape.lastFault && isQuick && isFitting(shape)) return seed;
  }
}

/** How the run fails in which this harm was done. */
async function accusation(
  when: Moment,
  harm: (world: SimWorld) => void,
  seed: number = seedOf(),
): Promise<string> {
  try {
    await runSeed(seed, { mode: MODE, plant: { when, harm } });
  } catch (error) {
    if (error instanceof SeedFailure) return error.what;
    throw error;
  }
  return "none";
}

function leaderOf(world: SimWorld): SimServer {
  return world.shardLeader() ?? expect.fail("nobody leads in a healthy cluster");
}

/** One that leads no group. */
function idleOf(world: SimWorld): SimServer {
  const isIdle = ({ process }: SimServer): boolean =>
    [ROOT, SHARD].every((group) => {
      const { root, shards } = process?.core?.groups ?? expect.fail("it runs");
      const access = group === ROOT ? root : shards.get(group)?.access;
      return access?.replica.core.role !== "leader";
    });
  return world.servers.all.find(isIdle) ?? expect.fail("two groups have two leaders at most");
}

function shardOf({ process }: SimServer) {
  return process?.core?.groups.shards.get(SHARD)?.access.replica ?? expect.fail("it runs");
}

function cutOff({ network, servers }: SimWorld, from: SimServer): void {
  for (const { id } of servers.all) {
    if (id === from.id) continue;
    network.cut(id, from.id, "silent");
    network.cut(from.id, id, "silent");
  }
}

test("23: a leader that changes though nothing is broken", async () => {
  const what = await accusation("steady", (world) => {
    void shardOf(leaderOf(world)).transferLeadership();
  });
  expect(what).toContain("property 23: a leader changes");
}, 120_000);

test("24: links that stay cut, so that nobody is served", async () => {
  const what = await accusation("healed", (world) => {
    for (const server of world.servers.all) cutOff(world, server);
  });
  expect(what).toContain("property 24: all has healed, but");
}, 120_000);

test("25: a server that does not catch up while writes go on", async () => {
  const what = await accusation("steady", (world) => cutOff(world, idleOf(world)));
  expect(what).toMatch(/property 25: server \d in group \d to \d+.* can't catch up/);
}, 120_000);

test("26: an office that is still being moved", async () => {
  const what = await accusation("settled", (world) => {
    const [leader, follower] = [leaderOf(world), idleOf(world)];
    world.network.cut(follower.id, leader.id, "silent");
    void shardOf(leader).transferLeadership(shardOf(follower).self);
  });
  expect(what).toBe("property 26: what was begun does not end in group 1");
}, 120_000);

test("26: a server that froze while it moved its office is not waited for", async () => {
  const unsettled: string[][] = [];
  await accusation("steady", (world) => {
    const leader = leaderOf(world);
    world.network.cut(leader.id, idleOf(world).id, "silent");
    void shardOf(leader).transferLeadership(shardOf(idleOf(world)).self);
    world.clock.after(10, () => {
      unsettled.push(unsettledGroups(world));
      leader.clock.pause();
      unsettled.push(unsettledGroups(world));
      world.onBug(new Error("enough was seen"));
    });
  });
  expect(unsettled).toEqual([["group 1"], []]);
}, 120_000);

test("27: an owner that lives and loses what it holds", async () => {
  const what = await accusation("steady", (world) => {
    // All of them: one alone may hold only what was just handed over, whose lapses are excused.
    for (const owner of world.processes) {
      for (const { address } of world.servers.all) world.channels.cut(owner, address, "silent");
    }
  });
  expect(what).toMatch(/property 27: .* in a healthy cluster: expired/);
}, 120_000);

test("28: servers that go on following one that stands still", async () => {
  const what = await accusation("settled", (world) => leaderOf(world).clock.pause());
  expect(what).toMatch(/property 28: .*server \d follows \d.*, which stands still/);
}, 120_000);

test("29: a log that is never shortened again", async () => {
  const isTight = ({ storage, raftBounds }: Shape): boolean =>
    storage.checkpointBytesMin === 200 && raftBounds.logHeldBytesMax === 2_000;
  const what = await accusation(
    "healed",
    (world) => {
      for (const server of world.servers.all) {
        if (server.process !== undefined) shardOf(server).snapshots.applied = () => {};
      }
    },
    seedOf(isTight),
  );
  expect(what).toMatch(/property 29: too much is kept: server \d, group 1: \d+ bytes of log/);
}, 120_000);
