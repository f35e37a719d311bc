// What a server believes of what its peers tell.
import { expect, test } from "vitest";
import type { Revision, ServerId } from "../../../src/common/base/brands.ts";
import type { ServerList } from "../../../src/directory/machine/root/types.ts";
import { refusalByStores } from "../../../src/directory/net/connect/standing.ts";
import { ClusterServers } from "../../../src/directory/server/groups/cluster-servers.ts";
import { Participation } from "../../../src/directory/server/process/participation.ts";
import { standingOf } from "../../../src/directory/server/process/serving.ts";
import type { OpenedLogStore } from "../../../src/directory/storage/log/log-store.ts";
import { recordingLogger } from "../../integration/net/support.ts";
import { configOf } from "../../kit/virtual/cluster.ts";

const BORN = [1, 2, 3] as ServerId[];

function listOf(life: string): ServerList {
  const servers = BORN.map((serverId) => ({
    serverId,
    grpcAddress: `${serverId}:1`,
    peerAddress: `${serverId}:2`,
    httpAddress: `${serverId}:3`,
    storeUuid: `${life} ${serverId}`,
    isBorn: true,
    isLeaving: false,
    isRemoved: false,
  }));
  return { revision: 9_000 as Revision, servers };
}

const STORE = {
  dir: "/data",
  identity: { clusterId: "c", serverId: 2, storeUuid: "new 2" },
  memory: { storeOf: (peer: ServerId) => `new ${peer}`, isRemembered: () => true },
  isJoined: false,
  replicas: [],
} as unknown as OpenedLogStore;

function participationOf(onRemoved = (): void => {}): Participation {
  return new Participation({
    others: [],
    isJoining: false,
    isAdmitted: true,
    admit: () => Promise.resolve(),
    logger: recordingLogger(),
    onDistrust: () => {},
    onRemoved,
  });
}

test("a cluster that was made anew does not believe who remembers the one before it", () => {
  const servers = new ClusterServers(configOf(2 as ServerId, BORN));
  const participation = participationOf();
  const standing = standingOf(STORE, participation, servers);
  const hello = { from: 3 as ServerId, storeUuid: "new 3", isJoined: false, acknowledged: [] };
  standing.onServers(listOf("old"));
  expect(refusalByStores(hello, { standing, bootNonce: "beef" })).toBeUndefined();
  standing.onServers(listOf("new"));
  expect(servers.list?.servers[0]?.storeUuid).toBe("new 1");
});

test("a server that hears from the others that it was removed believes them (law 30)", () => {
  let stops = 0;
  const servers = new ClusterServers(configOf(2 as ServerId, BORN));
  const participation = participationOf(() => stops++);
  const standing = standingOf(STORE, participation, servers);
  const list = listOf("new");
  standing.onServers(list);
  expect(participation.abstention).toBeUndefined();
  const without = list.servers.map((one) => ({ ...one, isRemoved: one.serverId === 2 }));
  standing.onServers({ revision: 9_001 as Revision, servers: without });
  expect(participation.abstention?.reason).toBe("removed");
  expect(stops).toBe(1);
});
