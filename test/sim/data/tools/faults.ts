/**
 * The faults of nodes that copy with their own tool. Each resolves when it is over, and any number
 * of them may overlap.
 */

import { there } from "../../../kit/there.ts";
import { bothWays, cut, FAULTS, lasting } from "../faults.ts";
import { SERVERS } from "../links.ts";
import type { DataWorld } from "../world.ts";
import type { ToolNodes } from "./nodes.ts";

export const COPY_MISHAPS = ["lost", "reset", "late", "repeated"] as const;
const LEAVE_MS = 3_000;

export interface Scene {
  readonly world: DataWorld;
  readonly nodes: ToolNodes;
}

/** `id` is the node that is struck, for `ms`. */
type ToolFault = (scene: Scene, id: string, ms: number) => Promise<void>;

export const TOOL_FAULTS: Readonly<Record<string, ToolFault>> = {
  kill: (scene, id, ms) => stop(scene, id, ms),
  "kill of all nodes": async (scene, _id, ms) => {
    await Promise.all(scene.nodes.ids.map((id) => stop(scene, id, scene.world.between(0, ms))));
  },
  pause: ({ nodes, world }, id, ms) =>
    world.inTurn(id, () => lasting(world, ms, nodes.strike(id, "frozen"))),
  leave: ({ nodes, world }, id, ms) =>
    world.inTurn(id, async () => {
      const process = there(nodes.processes.get(id));
      world.events.say(`node ${id} leaves`);
      for (const state of ["leaving", "stopped"] as const) {
        process.node.heartbeat.leave(state);
        await soon(world, () => process.isDead, state === "leaving" ? LEAVE_MS : 300);
      }
      if (process.node.heartbeat.exit === "closed") world.events.count("clean stop");
      await lasting(world, ms, nodes.strike(id, "killed"));
    }),
  "cut from peers": ({ nodes, world }, id, ms) => cut(world, ms, bothWays([id], nodes.ids)),
  "cut from servers": ({ world }, id, ms) => cut(world, ms, bothWays([id], [SERVERS])),
  "cut from everything": ({ nodes, world }, id, ms) =>
    cut(world, ms, bothWays([id], [...nodes.ids, SERVERS])),
  "one-way cut": ({ nodes, world }, id, ms) => {
    const peers = nodes.ids.filter(() => world.prng.chance(0.6));
    return cut(world, ms, [world.prng.pick(bothWays([id], peers))]);
  },
  "one-way cut from servers": ({ world }, id, ms) =>
    cut(world, ms, [world.prng.pick(bothWays([id], [SERVERS]))]),
  "bad beats": async ({ nodes: { lines }, world }, _id, ms) => {
    const share = (): number => world.prng.pick([0, 0.05, 0.2]);
    const noise = { lost: share() / 2, late: share(), repeated: 2 * share() };
    lines.noise = noise;
    await world.pass(2 * ms);
    if (lines.noise === noise) lines.noise = undefined;
  },
  "bad copy messages": async ({ nodes, world }, id, ms) => {
    const { links, prng } = world;
    const nodeIds = prng.pick([[id], nodes.ids]);
    const share = (): number => prng.pick([0, 0.05, 0.3]);
    const noises = COPY_MISHAPS.map((mishap) => ({ nodeIds, mishap, share: share() }));
    for (const noise of noises) links.noises.add(noise);
    await world.pass(2 * ms);
    for (const noise of noises) links.noises.delete(noise);
  },
  "very late copies": async ({ nodes, world }, id, ms) => {
    for (let left = 3; left > 0; left--) {
      await nodes.wires.replayCopy(id);
      await world.pass(ms / 3);
    }
  },
  // The store carries out orders that an earlier process of its node has given it.
  "late drops": async ({ nodes, world }, _id, ms) => {
    await world.pass(ms);
    for (const id of nodes.ids)
      if (nodes.machineOf(id).store.repeatDrops() > 0) world.events.act("drop replayed", id);
  },
  "slow store": async ({ nodes, world }, id, ms) => {
    nodes.machineOf(id).slowMs = world.prng.pick([30, 200, 1_500]);
    await world.pass(ms);
    nodes.machineOf(id).slowMs = 0;
  },
  "unready ranges": flagged("isUnready"),
  "no free space": flagged("isFull"),
  "server fault": ({ world }, id, ms) => there(FAULTS["server fault"])(world, id, ms, ""),
};

function flagged(flag: "isUnready" | "isFull"): ToolFault {
  return async ({ nodes, world }, id, ms) => {
    nodes.machineOf(id)[flag] = true;
    await world.pass(2_000 + ms);
    nodes.machineOf(id)[flag] = false;
  };
}

function stop({ nodes, world }: Scene, id: string, ms: number): Promise<void> {
  return world.inTurn(id, () => lasting(world, ms, nodes.strike(id, "killed")));
}

/** Waits only so long, because a fault may keep it from happening. Returns whether it has. */
export async function soon(
  world: DataWorld,
  hasHappened: () => boolean,
  limitMs: number,
  stepMs = 20,
): Promise<boolean> {
  const endMs = world.nowMs + limitMs;
  while (!hasHappened() && world.nowMs < endMs) await world.pass(stepMs);
  return hasHappened();
}
