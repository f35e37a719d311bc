/**
 * Many groups on one server, over real sockets: what they cost when nothing happens. Time is
 * stepped by hand, so that frames can be counted tick by tick.
 */

import { afterEach, expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import { volatileStanding } from "../../../src/directory/net/connect/standing.ts";
import { createPeerNetwork, type PeerNetwork } from "../../../src/directory/net/peer-network.ts";
import type { PeerStats } from "../../../src/directory/net/stream/peer-link.ts";
import { configurationOf } from "../../../src/directory/raft/configuration.ts";
import { replicaOf } from "../../../src/directory/replica/host.ts";
import type { LogStore } from "../../../src/directory/replica/ports.ts";
import {
  createServerCore,
  type ServerCore,
} from "../../../src/directory/server/process/server-core.ts";
import { systemClock, systemTimers } from "../../../src/directory/server/transport/system.ts";
import { MemoryLogStore } from "../../../src/testing/memory/memory-log-store.ts";
import { MemorySnapshotStore } from "../../../src/testing/memory/memory-snapshots.ts";
import { configOf } from "../../kit/virtual/cluster.ts";
import { NOT_LEADER, peerList, until } from "../../integration/net/support.ts";
import { QUIET } from "../../kit/values.ts";

const GROUPS = 64;
const SERVERS = [1, 2] as ServerId[];
/** Nothing is sent or ended because a busy machine let time pass between two ticks. */
const PATIENT = { keepAliveMs: 100_000, silenceMsMax: 600_000 };

interface Server {
  readonly core: ServerCore;
  readonly network: PeerNetwork;
  readonly stats: () => PeerStats;
}

const running: Server[] = [];

afterEach(async () => {
  for (const { core, network } of running.splice(0)) {
    core.host.stop();
    await network.close();
  }
});

async function startServer(
  self: ServerId,
  peers: Readonly<Record<number, string>>,
): Promise<Server> {
  const hosted: { core: ServerCore | undefined } = { core: undefined };
  const snapshots = new MemorySnapshotStore();
  const network = await createPeerNetwork({
    self,
    clusterId: "many-groups",
    standing: volatileStanding(`store ${self}`),
    listen: "127.0.0.1:0",
    peers: peerList(peers),
    events: {
      onEnvelope: (from, envelope) => hosted.core?.host.onEnvelope(from, envelope),
      onPeerReachable: () => {},
      onPeerUnreachable: () => {},
    },
    onForward: () => Promise.resolve(NOT_LEADER),
    snapshots,
    snapshotBytesPerSecond: 1e9,
    logger: QUIET,
    clock: systemClock,
    timers: systemTimers,
    tuning: PATIENT,
  });
  const configuration = configurationOf(SERVERS.map(replicaOf));
  const replicas = Array.from({ length: GROUPS }, (_, group) => ({
    group: group as GroupId,
    replicaId: replicaOf(self),
    configuration,
  }));
  const memory = new MemoryLogStore({ replicas });
  const core = createServerCore({
    config: configOf(self, SERVERS),
    loaded: memory.loaded(),
    store: prompt(memory),
    snapshotStore: snapshots,
    snapshotSource: network.snapshotSource,
    transport: network.transport,
    forwarder: network.forwarder,
    clock: systemClock,
    timers: systemTimers,
    logger: QUIET,
    seed: self,
    onHalt: (reason) => {
      throw new Error(reason);
    },
    productVersion: "0.0.0",
    isReachable: () => true,
    drain: new AbortController().signal,
  });
  hosted.core = core;
  const server = {
    core,
    network,
    stats: () => {
      const [stats] = network.stats();
      if (stats === undefined) throw new Error("there is one peer");
      return stats;
    },
  };
  running.push(server);
  return server;
}

/** All that one turn submits is one write, done soon after. */
function prompt(store: MemoryLogStore): LogStore {
  let isPlanned = false;
  return {
    submit: (step) => {
      store.submit(step);
      if (isPlanned) return;
      isPlanned = true;
      setImmediate(() => {
        isPlanned = false;
        store.completeAll();
      });
    },
    close: () => store.close(),
  };
}

/** Two servers; only the first ticks, so that it leads all groups. */
async function startLeaderOfAll(): Promise<{ leader: Server; follower: Server }> {
  const follower = await startServer(2 as ServerId, { 1: "127.0.0.1:1" });
  const leader = await startServer(1 as ServerId, { 2: follower.network.address });
  await until("they are connected", () => leader.stats().isReachable);
  const accesses = [
    leader.core.groups.root,
    ...[...leader.core.groups.shards.values()].map(({ access }) => access),
  ];
  await until("it leads all groups", () => {
    leader.core.tick();
    return accesses.every(({ replica }) => replica.core.isLeaderReady);
  });
  // What the new leaders had to write and to tell.
  for (let tick = 0; tick < 10; tick++) await tickOnce(leader, follower);
  return { leader, follower };
}

/** One tick of the leader, until all that follows from it has come back. */
async function tickOnce(leader: Server, follower: Server): Promise<void> {
  const before = leader.stats().messagesReceived;
  // Without leave to skip heartbeats, every group has one in every tick.
  leader.core.host.tick();
  await until("every group has an answer", () => {
    return leader.stats().messagesReceived >= before + GROUPS;
  });
  let last = -1;
  await until("nothing more comes", () => {
    const now = leader.stats().messagesReceived + follower.stats().messagesReceived;
    const isQuiet = now === last;
    last = now;
    return isQuiet;
  });
}

test("heartbeats of 64 idle groups leave in one frame per tick, and so do their answers", async () => {
  const { leader, follower } = await startLeaderOfAll();
  const before = [leader.stats(), follower.stats()];
  const ticks = 20;
  for (let tick = 0; tick < ticks; tick++) await tickOnce(leader, follower);
  const after = [leader.stats(), follower.stats()];
  const frames = after.map(({ framesSent }, at) => framesSent - (before[at]?.framesSent ?? 0));
  const messages = after.map(
    ({ messagesSent }, at) => messagesSent - (before[at]?.messagesSent ?? 0),
  );
  expect(frames).toEqual([ticks, ticks]);
  // More than one each only where a tick also starts a read round.
  for (const count of messages) expect(count).toBeGreaterThanOrEqual(ticks * GROUPS);
});
