// Suggestions about servers, shards and restores.
import { expect } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { backupOf, restore } from "../../directory/backup/support.ts";
import type { Desk, Scenario } from "./desk.ts";

const TWO_SHARDS = { count: 1, shards: 2 };

/** Restores a backup in which the dead node a owns the one range of kv. */
async function restored(desk: Desk, options: string): Promise<void> {
  const { cluster } = desk.placed;
  await desk.keyspace(`${options} --placement auto`, "a");
  const backup = await backupOf(cluster);
  await desk.placed.kill("a");
  await restore(cluster, backup);
  await desk.placed.pass(2_000);
}

export const SERVER_SCENARIOS: readonly Scenario[] = [
  {
    kind: "status",
    claim: "etcd's endpoint health: it gives the verdict",
    async play(desk) {
      await desk.placed.pass(3_000);
      expect(await desk.follow(await desk.read("endpoint health"))).toMatch(/healthy/i);
    },
  },
  {
    kind: "cluster members",
    claim: "etcd's member list: it shows the servers",
    async play(desk) {
      expect(await desk.follow(await desk.read("member list"))).toContain("server-1:1");
    },
  },
  {
    kind: "cluster --help",
    claim: "etcd's member: it lists the verbs",
    async play(desk) {
      expect(await desk.follow(await desk.read("member"))).toContain("promote");
    },
  },
  {
    kind: "cluster add",
    claim: "etcd's member add: the server is a member",
    async play(desk) {
      desk.placed.cluster.join(2 as ServerId);
      await desk.follow(await desk.read("member add"), "server-2:1");
      expect(await desk.must("cluster members")).toContain("server-2:1");
    },
  },
  {
    kind: "cluster promote",
    claim: "etcd's member promote: the server votes",
    async play(desk) {
      desk.placed.cluster.join(2 as ServerId);
      await desk.must("cluster add server-2:1");
      await desk.placed.pass(2_000);
      const changed = await desk.follow(await desk.read("member promote"), "2 -o json");
      const voters = { voterServerIds: [1, 2] };
      expect(JSON.parse(changed)).toMatchObject({ groups: [voters, voters] });
    },
  },
  {
    kind: "cluster remove",
    claim: "etcd's member remove: the server is gone",
    cluster: { count: 3 },
    async play(desk) {
      await desk.placed.pass(3_000);
      await desk.follow(await desk.read("member remove"), "3");
      desk.serverIds = desk.serverIds.slice(0, 2);
      expect(await desk.must("cluster members")).not.toContain("server-3:1");
    },
  },
  {
    kind: "cluster transfer-leader",
    claim: "etcd's move-leader: another server leads",
    cluster: { count: 3 },
    async play(desk) {
      await desk.placed.pass(3_000);
      const before = await desk.field("leaderServerId", "status");
      await desk.follow(await desk.read("move-leader"), "--group 0");
      expect(await desk.field("leaderServerId", "status")).not.toBe(before);
    },
  },
  {
    kind: "certs init --dir",
    claim: "certs issue without an authority: it succeeds",
    async play(desk) {
      const issue = "certs issue n1 --dir certs --role node --host n1";
      await desk.follow(await desk.read(issue));
      expect((await desk.type(issue)).exitCode).toBe(0);
    },
  },
  {
    kind: "backup resume --overrule",
    claim: "status with a false witness: grants go on",
    async play(desk) {
      const { placed } = desk;
      await desk.keyspace("--data shared", "a");
      const { cluster, lineage } = placed.cluster.root;
      const epochs = [{ keyspace: "kv", key: new Uint8Array(), epoch: 1e6, group: 1 }];
      const seen = { clusterId: cluster?.clusterId, lineage, epochs };
      const owner = { nodeId: "a", incarnation: 1 };
      await placed.error(placed.client.ownership.openSession({ owner, group: 1, seen }));
      await desk.follow(await desk.read("status"));
      await desk.join("b");
      await desk.must("grant --range RANGE --to b --hand-over");
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "node remove --accept-data-loss",
    claim: "a grant after a restore without a node: the cluster stops waiting for it",
    async play(desk) {
      await restored(desk, "--data local");
      await desk.must("backup resume --owners-stopped");
      await desk.join("b");
      await desk.placed.pass(5_000);
      await desk.confirm(await desk.read("grant --range RANGE --to b --has-data"));
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "shard enable",
    claim: "shard list: new keyspaces use the other shard",
    cluster: TWO_SHARDS,
    async play(desk) {
      await desk.keyspace("");
      await desk.confirm(await desk.read("shard list"));
      expect(await desk.field("group", "keyspace create next")).toBe("2");
    },
  },
  {
    kind: "shard enable --yes",
    claim: "a keyspace in the second shard: it can be created",
    cluster: TWO_SHARDS,
    async play(desk) {
      await desk.follow(await desk.read("keyspace create kv --shard 2"));
      expect(await desk.field("group", "keyspace create kv --shard 2")).toBe("2");
    },
  },
  {
    kind: "shard list",
    claim: "an unknown shard: it shows the known ones",
    cluster: TWO_SHARDS,
    async play(desk) {
      await desk.must("shard enable --yes");
      const listed = await desk.follow(await desk.read("keyspace create kv --shard 9"));
      expect(listed).toMatch(/^ *1 .*\n *2 /m);
    },
  },
  {
    kind: "backup resume --owners-stopped",
    claim: "status after a restore: ranges are granted without the wait",
    async play(desk) {
      await restored(desk, "--data none --lease 10m");
      await desk.follow(await desk.read("status"));
      await desk.join("b");
      await desk.expectServed({ b: 1 });
    },
  },
  {
    kind: "backup resume --accept-data-loss",
    claim: "status after a restore without a node: the cluster stops waiting for it",
    async play(desk) {
      await restored(desk, "--data local");
      await desk.must("backup resume --owners-stopped");
      await desk.join("b");
      await desk.follow(await desk.read("status"));
      await desk.placed.pass(5_000);
      expect(await desk.read("status")).not.toContain("backup resume");
    },
  },
];
