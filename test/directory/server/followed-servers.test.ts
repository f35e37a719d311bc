// Whom a server talks to follows the root's list, and is kept for its next process.
import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../src/common/base/brands.ts";
import type { ServerEntry, ServerList } from "../../../src/directory/machine/root/types.ts";
import { ClusterServers } from "../../../src/directory/server/groups/cluster-servers.ts";
import { followServers } from "../../../src/directory/server/process/followed-servers.ts";
import { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { configOf } from "../../kit/virtual/cluster.ts";

const FAREWELL_MS = 1_000;
const IDS = [1, 2, 3] as ServerId[];

function listed(revision: number, removed: readonly number[]): ServerList {
  const servers = IDS.map((serverId): ServerEntry => {
    const address = `server-${serverId}`;
    return {
      serverId,
      grpcAddress: `${address}:1`,
      peerAddress: `${address}:2`,
      httpAddress: `${address}:3`,
      storeUuid: "",
      isBorn: true,
      isLeaving: removed.includes(serverId),
      isRemoved: removed.includes(serverId),
    };
  });
  return { revision: revision as Revision, servers };
}

class Bench {
  readonly clock = new VirtualClock();
  readonly servers = new ClusterServers(configOf(1 as ServerId, IDS));
  readonly written: number[] = [];
  peers: number[] = [];
  end: () => void = () => {};

  follow(): void {
    this.end = followServers({
      servers: this.servers,
      file: { write: ({ revision }) => this.written.push(revision) },
      timers: this.clock,
      setPeers: (peers) => {
        this.peers = peers.map(({ serverId }) => serverId);
      },
      farewellMs: FAREWELL_MS,
    });
  }
}

test("a removed server is talked to for a while, and then no more", async () => {
  const bench = new Bench();
  bench.follow();
  expect(bench.peers).toEqual([]);
  bench.servers.learn(listed(5, [3]));
  expect(bench.peers).toEqual([1, 2, 3]);
  await bench.clock.advance(FAREWELL_MS - 1);
  bench.servers.learn(listed(6, [2, 3]));
  await bench.clock.advance(FAREWELL_MS - 1);
  expect(new Set(bench.peers)).toEqual(new Set([1, 2, 3]));
  await bench.clock.advance(1);
  expect(bench.peers).toEqual([1]);
  expect(bench.written).toEqual([5, 6]);
});

test("what was known before is followed at once, and the end ends the farewells", async () => {
  const bench = new Bench();
  bench.servers.learn(listed(5, [3]));
  bench.follow();
  expect(bench.peers).toEqual([1, 2, 3]);
  bench.end();
  await bench.clock.advance(2 * FAREWELL_MS);
  expect(bench.peers).toEqual([1, 2, 3]);
});

test("what is learnt after the end is neither followed nor written", () => {
  const bench = new Bench();
  bench.follow();
  bench.end();
  bench.servers.learn(listed(5, [3]));
  expect([bench.peers, bench.written]).toEqual([[], []]);
});
