/** What operators do in the data simulation. The cluster may reject any of it. */

import { type Bytes, concatBytes, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { CALL, ONE, restore } from "../../directory/backup/support.ts";
import { BOUNDS, KEYS, KEYSPACE, LEASE_MS, PLAIN } from "./layout.ts";
import { SERVERS } from "./links.ts";
import { rejectionOf } from "./rejection.ts";
import type { DataWorld } from "./world.ts";

/** Repeats a call until it succeeds, or is rejected for a reason that means it is done. */
export async function insist(
  world: DataWorld,
  call: () => Promise<unknown>,
  doneReason?: string,
): Promise<void> {
  for (;;) {
    const rejection = await rejectionOf(call());
    if (rejection === undefined || rejection.reason === doneReason) return;
    world.events.say(`the operator will try again: ${rejection.message}`);
    await world.pass(1_000);
  }
}

export async function lookUp(world: DataWorld, keyspace: string, key: string): Promise<Descriptor> {
  return (await world.cadastre.client.directory.lookup({ keyspace, key })).route.descriptor;
}

export async function handOver(
  world: DataWorld,
  keyspace = PLAIN,
  nodeIds = world.nodeIds,
): Promise<void> {
  const range = await lookUp(world, keyspace, world.prng.pick(KEYS));
  await world.pass(world.between(0, 30));
  const items = [
    { ...expectedOf(range), nodeId: world.prng.pick(nodeIds), incarnation: undefined },
  ];
  const { ownership } = world.cadastre.client;
  await ownership.grant({ group: range.group, items, onlyUnowned: false, handOver: true });
}

export async function move(
  world: DataWorld,
  key = world.prng.pick(KEYS),
  choices: { toNodeId?: string; fromNodeId?: string; settleMs?: number } = {},
  keyspace = KEYSPACE,
) {
  const range = await lookUp(world, keyspace, key);
  const { group } = range;
  const to = { group, toNodeId: world.prng.pick(world.nodeIds), settleMs: 50, ...choices };
  const started = await world.cadastre.client.moves.startMove({ ...expectedOf(range), ...to });
  return { group, moveId: started.move.moveId };
}

/** Splits a range at one of the keys, or undoes that. */
export async function reshape(
  world: DataWorld,
  keyspace: string,
  key = world.prng.pick(KEYS.slice(1)),
  atOnce = false,
): Promise<void> {
  const left = await lookUp(world, keyspace, BOUNDS[KEYS.indexOf(key) - 1] ?? "a");
  const right = await lookUp(world, keyspace, key);
  const { ownership } = world.cadastre.client;
  const { group } = left;
  await (left.rangeId === right.rangeId
    ? ownership.splitRange({ group, atOnce, range: expectedOf(left), splitKey: utf8ToBytes(key) })
    : ownership.mergeRanges({ group, atOnce, left: expectedOf(left), right: expectedOf(right) }));
}

export async function moveShard({ cadastre, cluster, prng }: DataWorld): Promise<void> {
  const { keyspaces } = cadastre.client;
  const { group } = prng.pick((await keyspaces.listShards({})).shards);
  const servers = new Set([prng.pick(cluster.ids)]);
  while (servers.size < 3) servers.add(prng.pick(cluster.ids));
  await keyspaces.moveShard({ group, serverIds: [...servers] });
}

/** The operations of the mixed profile, each on the range of a key. */
export const OPERATIONS: Readonly<
  Record<string, (world: DataWorld, key: string) => Promise<unknown>>
> = {
  move,
  "move of a replica": async (world, key) => {
    const fromNodeId = world.prng.pick(world.holdersOf(key));
    await move(world, key, { fromNodeId, toNodeId: strangerTo(world, key) });
  },
  abort: async (world, key) => {
    const started = await move(world, key, { toNodeId: strangerTo(world, key) });
    await world.pass(world.between(0, 200));
    await world.cadastre.client.moves.abortMove(started);
  },
  reversal: async (world, key) => {
    const started = await move(world, key, { toNodeId: strangerTo(world, key), settleMs: 3_000 });
    await world.pass(world.between(500, 2_500));
    await world.cadastre.client.moves.reverseMove(started);
  },
  // The sender of the last copy has an earlier tenure in its log, and its link keeps breaking.
  "move there, back and on": async (world, key) => {
    const [first = "", second = strangerTo(world, key)] = world.holdersOf(key);
    await bringTo(world, key, second);
    await world.pass(1_500);
    await bringTo(world, key, first);
    const third = strangerTo(world, key);
    const noise = { nodeIds: [third], mishap: "reset", share: 0.15 } as const;
    world.links.noises.add(noise);
    await bringTo(world, key, third);
    world.links.noises.delete(noise);
  },
  "range split or merge": async (world, key) => {
    await reshape(world, KEYSPACE, key);
    await world.pass(world.between(100, 2_000));
    if (world.prng.chance(0.6)) await reshape(world, KEYSPACE, key);
  },
  "shard split": ({ cadastre, prng }) => {
    const key = utf8ToBytes(prng.pick(BOUNDS));
    return cadastre.client.keyspaces.splitShard({ keyspace: KEYSPACE, key, enable: true });
  },
  "shard move": moveShard,
  drain: (world, key) => drain(world, world.prng.pick(world.holdersOf(key))),
};

/** Drains a node while something happens, or else for a few seconds, and then undrains it. */
export async function drain(
  world: DataWorld,
  nodeId: string,
  meanwhile = (): Promise<void> => world.pass(world.between(500, 4_000)),
): Promise<void> {
  const { ownership } = world.cadastre.client;
  try {
    // An attempt that waits at a frozen server could take effect after the undrain.
    let rejection = await rejectionOf(ownership.drainNode({ nodeId }));
    while (rejection?.outcome === "unknown" && rejection.reason !== "EXPIRED_ID") {
      const { requestId } = rejection;
      await world.pass(100);
      rejection = await rejectionOf(ownership.drainNode({ nodeId, requestId }));
    }
    if (rejection !== undefined) throw rejection;
    await meanwhile();
  } finally {
    await insist(world, () => ownership.drainNode({ nodeId, undrain: true }), "NOT_FOUND");
  }
}

/** Keeps asking for a move until the node owns the key, for six seconds at most. */
async function bringTo(world: DataWorld, key: string, toNodeId: string): Promise<void> {
  const endMs = world.nowMs + 6_000;
  while (world.holdersOf(key)[0] !== toNodeId && world.nowMs < endMs) {
    await rejectionOf(move(world, key, { toNodeId }));
    await world.pass(200);
  }
}

function strangerTo(world: DataWorld, key: string): string {
  const strangers = world.nodeIds.filter((id) => !world.holdersOf(key).includes(id));
  return world.prng.pick(strangers.length > 0 ? strangers : world.nodeIds);
}

/** All servers must be running. undefined: the cluster cannot take a backup now. */
export async function backUp({ cluster, events }: DataWorld): Promise<Bytes | undefined> {
  const { readBackup } = cluster.core(ONE).services.cluster;
  const pages: Bytes[] = [];
  for (let backupId = "", isLast = false; !isLast;) {
    const page = await readBackup({ backupId, page: pages.length }, CALL);
    if (!page.ok) return undefined;
    ({ backupId, isLast } = page.value);
    pages.push(page.value.bytes);
  }
  events.act("backup");
  return concatBytes(...pages);
}

/** Once all nodes have reported, the operator overrules those that have a later keyspace. */
export async function chooseDeletedKeyspace(world: DataWorld): Promise<void> {
  const { cluster } = world.cadastre.client;
  await insist(world, async () => {
    while ((await cluster.getRestoreStatus({})).awaitedNodeIds.length > 0) await world.pass(500);
    const { witnessNodeIds: overruledNodeIds } = await cluster.getRestoreStatus({});
    if (overruledNodeIds === undefined) return;
    world.events.say(`* the operator overrules ${overruledNodeIds.join(", ")}`);
    await cluster.resumeGrants({ ownersStopped: false, acceptDataLoss: false, overruledNodeIds });
  });
}

/** The servers stay down until every lease has run out, so the old owners have stopped. */
export function restoreFrom(world: DataWorld, backup: Bytes, generation: number): Promise<void> {
  return world.inTurn(SERVERS, async () => {
    for (const id of world.cluster.ids) world.strikeServer(id, "killed");
    await world.pass(LEASE_MS + 500);
    world.events.act("restore");
    world.map.forget();
    await restore(world.cluster, backup, { generation, ownersStopped: true });
  });
}
