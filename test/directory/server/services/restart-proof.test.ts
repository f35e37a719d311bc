// Which starts of a storage node prove that its previous process is dead (law 13).
import { expect, test } from "vitest";
import { clusterWith, freshId } from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";

test.each([
  { before: true, now: true, proven: true },
  { before: true, now: undefined, proven: false },
  { before: undefined, now: true, proven: false },
  { before: undefined, now: undefined, proven: false },
])("only two locks that survive a backup make a proof: %o", async ({ before, now, proven }) => {
  const cluster = await clusterWith();
  const { ownership } = cluster.at(await cluster.leader(SHARD));
  const register = (startCount: number, lockSurvivesClose: boolean | undefined) => {
    const start = { bootId: "b".repeat(32), lockFile: "8:77", startCount, lockSurvivesClose };
    const node = { nodeId: "a", dataUuid: "0".repeat(32), addresses: ["a:1"], zone: "" };
    const request = { requestId: freshId(), ...node, labels: {}, capacity: 0, start };
    return cluster.answer(ownership.register(request, WAIT));
  };
  await register(1, before);
  expect((await register(2, now)).proven).toBe(proven);
});
