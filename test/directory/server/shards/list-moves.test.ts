/** ListMoves without a shard, as the JSON API and clients in other languages send it. */

import { expect, test } from "vitest";
import { ROOT_GROUP } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { mergePages } from "../../../../src/directory/server/features/moves/moves.ts";
import type { Move } from "../../../../src/common/wire/api.ts";
import { MoverWorld } from "../../../library/replication/world.ts";

test("it lists the moves of every shard", async () => {
  const world = await MoverWorld.start("ab");
  const { keyspaces, moves } = world.cadastre.client;
  await world.split("m");
  await keyspaces.splitShard({ keyspace: "kv", key: utf8ToBytes("m"), enable: true });
  await world.until(async () => (await world.rangeOf("m")).group === 2);
  const started = [await world.startMove("b"), await world.startMove("b", { key: "m" })];
  for (const keyspace of [undefined, "kv"]) {
    const listed = await moves.listMoves({ group: ROOT_GROUP, keyspace });
    expect(new Set(listed.moves.map(({ rangeId }) => rangeId))).toEqual(
      new Set(started.map(({ rangeId }) => rangeId)),
    );
  }
});

test("a page does not end between two moves of one id", () => {
  const moves = Array.from({ length: 100 }, (_, at) => ({ moveId: at + 1 }) as Move);
  const page = mergePages([1, 2, 3].map(() => ({ moves, hasMore: false })));
  expect([page.moves.length, page.moves.at(-1)?.moveId, page.hasMore]).toEqual([201, 67, true]);
});
