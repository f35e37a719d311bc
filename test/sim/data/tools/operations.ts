/** What operators do to nodes that copy with their own tool. The cluster may reject any of it. */

import { type Bytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import {
  MOVE_STEPS,
  type MoveStep,
} from "../../../../src/directory/machine/shard/moves/records.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { restore } from "../../../directory/backup/support.ts";
import { there } from "../../../kit/there.ts";
import { cut, FAULT_MS, lasting } from "../faults.ts";
import { BOUNDS, KEYS, LEASE_MS } from "../layout.ts";
import { SERVERS } from "../links.ts";
import { drain, insist, lookUp, move, moveShard, reshape } from "../operations.ts";
import { rejectionOf } from "../rejection.ts";
import { type Scene, soon, TOOL_FAULTS } from "./faults.ts";
import { isToolNode, SHARED, TOOL_SCRATCH, TOOLS } from "./layout.ts";

const NODES_MAX = 5;
export const STRUCK_STEPS = ["copy", "catchUp", "handOver", "cutover", "settle"] as const;
const SUDDEN_FAULTS = ["kill", "kill", "pause", "cut from everything", "server fault"];

type Started = Awaited<ReturnType<typeof move>>;

/** Each works on the range of a key. */
export const TOOL_OPERATIONS: Readonly<
  Record<string, (scene: Scene, key: string) => Promise<unknown>>
> = {
  move: (scene, key) => moveAway(scene, key),
  abort: async (scene, key) => {
    const { world } = scene;
    const started = await moveAway(scene, key);
    await reaches(scene, started, world.prng.pick(["copy", "catchUp", "handOver"]));
    await world.pass(world.between(0, scene.nodes.stepMs));
    await world.cadastre.client.moves.abortMove({ group: started.group, moveId: started.moveId });
  },
  "withdrawn hand-over": async (scene, key) => {
    const { world } = scene;
    await reaches(scene, await moveAway(scene, key), "handOver");
    await world.pass(world.between(0, scene.nodes.stepMs));
    const range = await lookUp(world, TOOLS, key);
    const { ownership } = world.cadastre.client;
    await ownership.withdrawSuccessor({ group: range.group, ...expectedOf(range) });
  },
  reversal: async (scene, key) => {
    const { group, moveId } = await moveAway(scene, key, 3_000);
    await scene.world.pass(scene.world.between(500, 2_500));
    await scene.world.cadastre.client.moves.reverseMove({ group, moveId });
  },
  // A node gets a range back while it still has its retired copy, or just after dropping it.
  "moves to and fro": async (scene, key) => {
    const { world } = scene;
    const ids = [strangerTo(scene, key), ownerOf(scene, key)];
    for (const toNodeId of [...ids, ...ids]) {
      const settleMs = world.prng.pick([50, 5_000]);
      await rejectionOf(move(world, key, { toNodeId, settleMs }, TOOLS));
      await soon(world, () => ownerOf(scene, key) === toNodeId, 1_000);
      await world.pass(world.between(100, 700));
    }
  },
  "fault at a step": async (scene, key) => {
    const { events, prng } = scene.world;
    const step = prng.pick(STRUCK_STEPS);
    // A quick move skips the steps between its start and its hand-over.
    scene.nodes.stepMs = Math.max(step === "copy" ? 600 : 30, scene.nodes.stepMs);
    if (step === "copy" || step === "catchUp") scene.nodes.catchUpMs = 1_200;
    const started = await moveAway(scene, key, 300);
    const ends = [ownerOf(scene, key), started.toNodeId];
    if (!(await reaches(scene, started, step))) return;
    const name = prng.pick(SUDDEN_FAULTS);
    const id = prng.pick(ends);
    events.act(`fault at ${step}`, `${name} (${id})`);
    await there(TOOL_FAULTS[name])(scene, id, prng.pick(FAULT_MS));
  },
  // The copy outlasts its receiver's process, and goes on under the same stamp.
  "restart of a receiver": async (scene, key) => {
    const { nodes, world } = scene;
    nodes.stepMs = Math.max(30, nodes.stepMs);
    const started = await moveAway(scene, key, 300);
    await reaches(scene, started, "handOver");
    await world.pass(world.between(0, nodes.stepMs));
    await there(TOOL_FAULTS[world.prng.pick(["kill", "leave"])])(scene, started.toNodeId, 50);
  },
  // A position in a hash keyspace has eight bytes.
  "move of hashed keys": ({ nodes, world }, key) =>
    move(world, key.repeat(8), { toNodeId: world.prng.pick(nodes.ids) }, TOOL_SCRATCH),
  drain: (scene, key) => drain(scene.world, ownerOf(scene, key)),
  "joining node": async (scene, key) => {
    const { nodes, world } = scene;
    if (nodes.ids.length >= NODES_MAX) return;
    const toNodeId = nodes.add();
    await world.pass(world.between(0, 1_000));
    await move(world, key, { toNodeId }, TOOLS);
  },
  "range split or merge": async ({ world }, key) => {
    await reshape(world, TOOLS, key, true);
    await world.pass(world.between(100, 2_000));
    if (world.prng.chance(0.6)) await reshape(world, TOOLS, key, true);
  },
  "shard split": ({ world: { cadastre, prng } }) => {
    const key = utf8ToBytes(prng.pick(BOUNDS));
    return cadastre.client.keyspaces.splitShard({ keyspace: TOOLS, key, enable: true });
  },
  "shard move": ({ world }) => moveShard(world),
};

/** The owner of a key, or any node if it has none. */
export function ownerOf({ nodes, world }: Scene, key: string): string {
  return world.map.rangeOf(TOOLS, key)?.owner?.nodeId ?? there(nodes.ids[0]);
}

function strangerTo(scene: Scene, key: string): string {
  return scene.world.prng.pick(scene.nodes.ids.filter((id) => id !== ownerOf(scene, key)));
}

/** Another move of the range is often under way, so the operator asks a few times. */
export async function moveAway(scene: Scene, key: string, settleMs = 50) {
  for (let left = 3; ; left--) {
    const toNodeId = strangerTo(scene, key);
    const starting = move(scene.world, key, { toNodeId, settleMs }, TOOLS);
    if ((await rejectionOf(starting)) === undefined || left === 0)
      return { ...(await starting), toNodeId };
    await scene.world.pass(500);
  }
}

/** Waits until the move is at that step or beyond it, and returns whether it is at that step. */
export async function reaches(
  { world }: Scene,
  started: Started,
  step: MoveStep,
): Promise<boolean> {
  const present = (): MoveStep => {
    world.map.check();
    const unfinished = world.map.shards.get(started.group)?.moves.unfinished() ?? [];
    return [...unfinished].find(({ moveId }) => moveId === started.moveId)?.step ?? "done";
  };
  await soon(world, () => MOVE_STEPS.indexOf(present()) >= MOVE_STEPS.indexOf(step), 3_000, 3);
  return present() === step;
}

/** Asks for a move between the two kinds of node, and resolves to the rejection. */
export async function moveToOtherKind({ nodes, world }: Scene) {
  const range = await lookUp(world, SHARED, world.prng.pick(KEYS));
  const others = isToolNode(range.owner?.nodeId ?? "") ? world.nodeIds : nodes.ids;
  const to = { group: range.group, toNodeId: world.prng.pick(others) };
  return await rejectionOf(world.cadastre.client.moves.startMove({ ...expectedOf(range), ...to }));
}

/**
 * A node that owns nothing loses its store, while it has retired copies or receives a range. It
 * comes back empty, or another node replaces it. No other fault may stop an owner meanwhile.
 */
export async function loseSpareDisk(scene: Scene, key: string): Promise<void> {
  const { nodes, world } = scene;
  const { events, map, prng } = world;
  const id = strangerTo(scene, key);
  const holds = (): boolean => {
    map.check();
    const slots = [...map.shards.values()]
      .flatMap(({ keyspaces }) => keyspaces.toValues())
      .flatMap(({ ranges }) => [...ranges.values()]);
    return slots.some(({ holder, record: { owner, successor } }) =>
      [holder, owner, successor].some((one) => one?.nodeId === id),
    );
  };
  await drain(world, id, async () => void (await soon(world, () => !holds(), 8_000, 100)));
  if (prng.chance(0.7)) {
    await rejectionOf(move(world, key, { toNodeId: id }, TOOLS));
    await world.pass(world.between(0, 2 * nodes.stepMs));
  }
  await world.inTurn(id, async () => {
    if (holds()) return;
    const restart = nodes.strike(id, "killed");
    const isReplaced = prng.chance(0.4);
    events.act(isReplaced ? "lost spare disk" : "emptied spare store", id);
    nodes.emptyStore(id);
    if (!isReplaced) return await lasting(world, prng.pick(FAULT_MS), restart);
    world.lostIds.add(id);
    nodes.add();
    const { ownership } = world.cadastre.client;
    await insist(world, () => ownership.removeNode({ nodeId: id }), "NOT_FOUND");
  });
}

/**
 * The servers die amid a move, and stay down until every lease has run out. The operator accepts no
 * loss, and names no node, although the backup may not know them all.
 */
export function restoreAmidMove(scene: Scene, backup: Bytes, key: string): Promise<void> {
  const { nodes, world } = scene;
  const { cluster, events, prng } = world;
  return world.inTurn(SERVERS, async () => {
    const step = prng.pick(STRUCK_STEPS);
    await rejectionOf(moveAway(scene, key).then((started) => reaches(scene, started, step)));
    for (const id of cluster.ids) world.strikeServer(id, "killed");
    await world.pass(LEASE_MS + 500);
    events.act("restore");
    nodes.guards.onRestore();
    const { generation } = nodes.guards;
    const lateList = prng.chance(0.6) ? sendOldList(scene, key) : undefined;
    await restore(cluster, backup, { generation, ownersStopped: true });
    await lateList;
  });
}

/** The key's last owner reaches no server for a while, and an old list of its spans arrives. */
async function sendOldList({ nodes, world }: Scene, key: string): Promise<void> {
  const { cluster, events, prng } = world;
  const epochAt = (id: string): number =>
    nodes.processes.get(id)?.node.heartbeat.rangeOf(TOOLS, utf8ToBytes(key))?.epoch ?? 0;
  const id = there(nodes.ids.toSorted((a, b) => epochAt(b) - epochAt(a))[0]);
  const { listingBeat } = nodes.machineOf(id);
  if (listingBeat === undefined) return;
  events.act("list from before a restore", id);
  const isolation = cut(world, 7_000, [{ from: [id], to: [SERVERS] }]);
  for (let left = 3; left > 0; left--) {
    await world.pass(1_000);
    const close = (): void => line.close();
    // The beat is already in the network, so the node's cut does not stop it.
    const line = nodes.lines.dial("network", prng.pick(cluster.ids), {
      onMessage: close,
      onEnd: close,
    });
    line.send(listingBeat);
  }
  await isolation;
}
