// Every server's console shows the load, although only the shard's leader receives the reports.
import { expect, test, vi } from "vitest";
import { electedCluster, register } from "../../../kit/virtual/calls.ts";
import { WAIT } from "../../../kit/virtual/cluster.ts";

test("a follower fetches the leader's load on request, and says so if it cannot", async () => {
  const { cluster, follower } = await electedCluster([]);
  const ask = (askLeader: boolean) =>
    cluster.answer(
      cluster.at(follower).ownership.getLoad({ keyspace: "demo", limit: 0, askLeader }, WAIT),
    );
  expect(await ask(false)).toMatchObject({ isLeader: false });
  expect(await ask(true)).toMatchObject({ isLeader: true, header: { serverId: follower } });
  cluster.cutOff(follower);
  expect(await ask(true)).toMatchObject({ isLeader: false });
});

test("the leader is not asked for a caller that has left", async () => {
  const { cluster, follower } = await electedCluster([]);
  await register(cluster, follower, "a");
  const { ownership } = cluster.at(follower);
  const isAbandoned = vi.fn(() => true);
  const left = { ...WAIT, isAbandoned };
  const load = ownership.getLoad({ keyspace: "demo", limit: 0, askLeader: true }, left);
  expect(await cluster.answer(load)).toMatchObject({ isLeader: false });
  for (const allowPartial of [false, true]) {
    isAbandoned.mockClear();
    await cluster.result(ownership.describeNode({ nodeId: "a", allowPartial }, left));
    expect(isAbandoned, `with allowPartial ${allowPartial}`).toHaveBeenCalled();
  }
});
