// Every server's console shows the load, although only the shard's leader receives the reports.
import { expect, test } from "vitest";
import { electedCluster } from "../../kit/virtual/calls.ts";
import { WAIT } from "../../kit/virtual/cluster.ts";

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
