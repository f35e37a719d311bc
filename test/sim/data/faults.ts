/**
 * The faults of the mixed profile. Each resolves when it is over. Any number of `FAULTS` may
 * overlap, with at most one of `DISK_FAULTS`.
 */

import type { DiskFailure } from "./disk.ts";
import { LEASE_MS } from "./layout.ts";
import { type Cut, MISHAPS, SERVERS } from "./links.ts";
import { insist } from "./operations.ts";
import type { DataWorld } from "./world.ts";

/** `id` is the storage node that is struck, for `ms`, while clients are busy around `key`. */
export type Fault = (world: DataWorld, id: string, ms: number, key: string) => Promise<void>;

export const FAULT_MS = [50, 400, 1_200, 2_500, LEASE_MS + 1_000, 2 * LEASE_MS + 1_000];

export const FAULTS: Readonly<Record<string, Fault>> = {
  kill: (world, id, ms) => stop(world, id, ms),
  reboot: (world, id, ms) => stop(world, id, ms, () => world.diskOf(id).boots++),
  "kill of all nodes": async (world, _id, ms) => {
    await Promise.all(world.nodeIds.map((id) => stop(world, id, world.between(0, ms))));
  },
  // Each owner dies with writes that only some of its copies have, or none.
  "failovers in a row": async (world, _id, _ms, key) => {
    for (let left = world.between(2, 3); left > 0; left--) {
      const [owner = "", ...others] = world.holdersOf(key);
      await Promise.all([
        cut(world, 450, [{ from: [owner], to: others.filter(() => world.prng.chance(0.7)) }]),
        world.pass(400).then(() => stop(world, owner, LEASE_MS + 200)),
      ]);
      await world.pass(world.prng.pick([0, 300, 1_500]));
    }
  },
  leave: (world, id, ms) =>
    world.inTurn(id, async () => {
      world.events.say(`node ${id} leaves`);
      await world.processes.get(id)?.node?.leave({ timeoutMs: 3_000 });
      await lasting(world, ms, world.strikeNode(id, "killed"));
    }),
  pause: (world, id, ms) =>
    world.inTurn(id, () => lasting(world, ms, world.strikeNode(id, "frozen"))),
  "cut from peers": (world, id, ms) => cut(world, ms, bothWays([id], world.nodeIds)),
  "cut from everything": (world, id, ms) =>
    cut(world, ms, bothWays([id], [...world.nodeIds, SERVERS])),
  "one-way cut": (world, id, ms) => {
    const peers = world.nodeIds.filter(() => world.prng.chance(0.6));
    return cut(world, ms, [world.prng.pick(bothWays([id], peers))]);
  },
  "one-way cut from servers": (world, id, ms) =>
    cut(world, ms, [world.prng.pick(bothWays([id], [SERVERS]))]),
  "bad frames": async (world, id, ms) => {
    const { links, prng } = world;
    const nodeIds = prng.pick([[id], world.nodeIds]);
    const noises = MISHAPS.map((mishap) => ({ nodeIds, mishap, share: prng.pick([0, 0.03, 0.2]) }));
    for (const noise of noises) links.noises.add(noise);
    await world.pass(ms);
    for (const noise of noises) links.noises.delete(noise);
  },
  "slow store": async (world, id, ms) => {
    world.diskOf(id).slowMs = world.prng.pick([30, 200, 1_500]);
    await world.pass(ms);
    world.diskOf(id).slowMs = 0;
  },
  "server fault": (world, _id, ms) =>
    world.inTurn(SERVERS, async () => {
      const { cluster, prng } = world;
      const ids = prng.chance(0.2) ? cluster.ids : [prng.pick(cluster.ids)];
      const fault = prng.pick(["killed", "frozen"] as const);
      await Promise.all(ids.map((id) => lasting(world, ms, world.strikeServer(id, fault))));
    }),
};

export const DISK_FAULTS: Readonly<Record<string, Fault>> = {
  "full store": failing("full"),
  "broken store": failing("broken"),
  "flaky store": failing("flaky"),
  "store that throws after writing": failing("unsure"),
  "emptied store": (world, id, ms) =>
    stop(world, id, ms, () => world.diskOf(id).rollBack(0, ["store"])),
  "rolled-back store": rolledBack(["store"]),
  "rolled-back disk": rolledBack(["store", "directory"]),
  "lost disk": (world, id, ms) =>
    world.inTurn(id, async () => {
      world.strikeNode(id, "killed");
      world.lostIds.add(id);
      world.diskOf(id).rollBack(0, ["store", "directory"]);
      await world.pass(ms);
      world.pacer.inBackground(world.start(`${id[0]}${world.lostIds.size}`));
      const { ownership } = world.cadastre.client;
      const remove = () => ownership.removeNode({ nodeId: id, acceptDataLoss: true });
      await insist(world, remove, "NOT_FOUND");
    }),
};

function failing(failure: DiskFailure): Fault {
  return async (world, id, ms) => {
    world.diskOf(id).failure = failure;
    await world.pass(ms);
    world.diskOf(id).failure = undefined;
  };
}

function rolledBack(parts: readonly ("store" | "directory")[]): Fault {
  return (world, id, ms) =>
    stop(world, id, ms, () => {
      const toMs = world.nowMs - world.between(0, world.prng.pick([500, 5_000, world.nowMs]));
      world.events.say(`disk ${id} goes back to ${toMs.toFixed(0)}`);
      world.diskOf(id).rollBack(toMs, parts);
    });
}

function stop(world: DataWorld, id: string, ms: number, meanwhile?: () => unknown): Promise<void> {
  return world.inTurn(id, () => {
    const restart = world.strikeNode(id, "killed");
    meanwhile?.();
    return lasting(world, ms, restart);
  });
}

/** Does not wait for a restarted node to join, so the next fault can strike it while it does. */
export async function lasting(
  world: DataWorld,
  ms: number,
  undo: () => Promise<void>,
): Promise<void> {
  await world.pass(ms);
  world.pacer.inBackground(undo());
  await world.pass(world.between(1, 50));
}

export function bothWays(some: readonly string[], others: readonly string[]): Cut[] {
  return [
    { from: some, to: others },
    { from: others, to: some },
  ];
}

export async function cut(world: DataWorld, ms: number, cuts: readonly Cut[]): Promise<void> {
  world.events.say(`cut ${cuts.map(({ from, to }) => `${from.join()}>${to.join()}`).join(" ")}`);
  for (const one of cuts) world.links.cuts.add(one);
  await world.pass(ms);
  for (const one of cuts) world.links.cuts.delete(one);
}
