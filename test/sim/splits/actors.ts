/** What operators and applications do at random while shards split. Each is one operation. */

import { utf8ToBytes } from "../../../src/base/bytes.ts";
import { expectedOf } from "../../../src/client/expected-range.ts";
import type { Descriptor } from "../../../src/wire/api.ts";
import { KEYSPACE, type MoveWorld } from "../moves/move-world.ts";

/** Placed by hand, without data. The other keyspace is placed automatically, with local data. */
export const PLAIN = "plain";
export const NODE_IDS = ["a", "b", "c"];
export const BOUNDS = ["e", "j", "o", "t"];
export const KEYS = ["b", "g", "l", "q", "v"];

export async function lookUp(world: MoveWorld, keyspace: string, key: string): Promise<Descriptor> {
  return (await world.cadastre.client.directory.lookup({ keyspace, key })).route.descriptor;
}

export async function handOver(world: MoveWorld, key = world.prng.pick(KEYS)): Promise<void> {
  const range = await lookUp(world, PLAIN, key);
  await world.pass(world.between(0, 30));
  const items = [
    { ...expectedOf(range), nodeId: world.prng.pick(NODE_IDS), incarnation: undefined },
  ];
  const { ownership } = world.cadastre.client;
  await ownership.grant({ group: range.group, items, onlyUnowned: false, handOver: true });
}

export async function move(world: MoveWorld): Promise<void> {
  const range = await lookUp(world, KEYSPACE, world.prng.pick(KEYS));
  const to = { group: range.group, toNodeId: world.prng.pick(NODE_IDS), settleMs: 50 };
  await world.cadastre.client.moves.startMove({ ...expectedOf(range), ...to });
}

/** Splits a range at one of the keys, or undoes that. */
export async function reshape(world: MoveWorld): Promise<void> {
  const at = world.between(1, KEYS.length - 1);
  const key = KEYS[at] ?? "";
  const left = await lookUp(world, PLAIN, BOUNDS[at - 1] ?? "");
  const right = await lookUp(world, PLAIN, key);
  const { ownership } = world.cadastre.client;
  const { group } = left;
  await (left.rangeId === right.rangeId
    ? ownership.splitRange({ group, range: expectedOf(left), splitKey: utf8ToBytes(key) })
    : ownership.mergeRanges({ group, left: expectedOf(left), right: expectedOf(right) }));
}

export async function moveShard({ cadastre, cluster, prng }: MoveWorld): Promise<void> {
  const { keyspaces } = cadastre.client;
  const { group } = prng.pick((await keyspaces.listShards({})).shards);
  const servers = new Set([prng.pick(cluster.ids)]);
  while (servers.size < 3) servers.add(prng.pick(cluster.ids));
  await keyspaces.moveShard({ group, serverIds: [...servers] });
}
