// Servers come and go under load (law 30, Raft §6), by the operator's verbs and in virtual time.
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { Stage } from "../../docs/commands/stage.ts";
import { VirtualClients } from "../../kit/virtual/clients.ts";
import { ROOT, SHARD } from "../../kit/virtual/cluster.ts";
import { pass } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";

/** The longest election timeout of the usual configuration, and what a call takes beside it. */
const GAP_MS_MAX = 1_200 + 300;
const NODE = { dataUuid: "0".repeat(32), addresses: ["n:1"], zone: "", labels: {}, capacity: 0 };

/** Writes all the time. `stop` checks that no write failed, or waited for more than an election. */
async function startWriter(stage: Stage) {
  const { cluster } = stage.placed;
  await stage.placed.create();
  const clients = new VirtualClients(cluster);
  let client = clients.client("writer");
  const gapsMs: number[] = [];
  let isWriting = true;
  const writing = (async () => {
    while (isWriting) {
      const startMs = cluster.clock.nowMs();
      await pass(cluster.clock, 20);
      await client.ownership.register({ ...NODE, nodeId: `n${gapsMs.length % 5}` });
      gapsMs.push(cluster.clock.nowMs() - startMs);
    }
  })();
  return {
    /** The writer and the operator use these servers from now on. */
    follow: (ids: readonly ServerId[]): void => {
      stage.serverIds = ids;
      client = clients.client(`writer-${ids.join("-")}-${gapsMs.length}`, ids);
    },
    forgetGaps: (): void => void gapsMs.fill(0),
    stop: async (): Promise<void> => {
      isWriting = false;
      await cluster.result(writing);
      expect(gapsMs.length).toBeGreaterThan(50);
      expect(Math.max(...gapsMs)).toBeLessThan(GAP_MS_MAX);
    },
  };
}

function untilRemoved({ placed: { cluster } }: Stage, id: ServerId): Promise<void> {
  return cluster.until(() => cluster.core(id).clusterFacts.abstention()?.reason === "removed");
}

test("a cluster grows from one to three and five and shrinks to three, and writes go on", async () => {
  const stage = new Stage({ count: 1 });
  const { cluster } = stage.placed;
  const writer = await startWriter(stage);
  for (const id of [2, 3, 4, 5] as ServerId[]) {
    cluster.join(id);
    const added = await stage.must(`cluster add server-${id}:1 --voter -o json`);
    const voters = { voterServerIds: cluster.runningIds };
    expect(JSON.parse(added)).toMatchObject({ groups: [voters, voters] });
    writer.follow(cluster.runningIds);
  }
  const leader = await cluster.leader(SHARD);
  for (const gone of [leader, there(cluster.runningIds.find((id) => id !== leader))]) {
    await stage.must(`cluster remove ${gone}`);
    await untilRemoved(stage, gone);
    cluster.crash(gone);
    writer.follow(cluster.runningIds);
  }
  await cluster.clock.advance(2_000);
  await writer.stop();
});

test("a server that was removed while it was away disturbs nobody, and says what it is", async () => {
  const stage = new Stage({});
  const { cluster } = stage.placed;
  const [first, second, gone] = cluster.ids as [ServerId, ServerId, ServerId];
  const leadershipsAt = (id: ServerId) => {
    const { root, shards } = cluster.core(id).groups;
    const accesses = [root, there(shards.get(SHARD)).access];
    return accesses.map(({ leaderServerId, replica }) => [leaderServerId, replica.core.term]);
  };
  const writer = await startWriter(stage);
  cluster.freeze(gone);
  await cluster.clock.advance(4_000);
  writer.forgetGaps();
  await stage.must(`cluster remove ${gone}`);
  writer.follow([first, second]);
  // One leadership each, and pinned: nobody moves one meanwhile.
  await stage.type(`cluster transfer-leader --group ${ROOT} --to ${first}`);
  await stage.type(`cluster transfer-leader --group ${SHARD} --to ${second}`);
  await cluster.clock.advance(100);
  const before = leadershipsAt(first);
  expect(before.map(([leader]) => leader)).toEqual([first, second]);
  cluster.thaw(gone);
  await untilRemoved(stage, gone);
  await cluster.clock.advance(3_000);
  expect([first, second].map(leadershipsAt)).toEqual([before, before]);
  await writer.stop();
});
