// What a server makes of twins, copies and servers that are only listed (decision 0104).
import { expect, test } from "vitest";
import { PeerLocation } from "../../../src/directory/net/connect/peer-location.ts";
import {
  heedRefusal,
  refusalByStores,
  volatileStanding,
} from "../../../src/directory/net/connect/standing.ts";
import {
  noteIfDisplaced,
  refusalOfCaller,
  refusalOfStranger,
} from "../../../src/directory/net/connect/strangers.ts";
import {
  NEW_CLUSTER_MS,
  watchWrongStarts,
} from "../../../src/directory/server/process/wrong-starts.ts";

/** Server 2, which knows the stores of servers 1 and 3. */
function serverTwo(more = {}) {
  const disowned: string[] = [];
  const standing = {
    ...volatileStanding("ours 2"),
    peerAddress: "s2:1",
    isAdmitted: () => true,
    isKnown: (peer) => peer <= 3,
    storeOf: (peer) => (peer <= 3 ? `ours ${peer}` : undefined),
    onDisowned: (what: string) => void disowned.push(what),
    ...more,
  };
  return { standing, disowned };
}

function helloOf(life: string, entryOfTwo = {}) {
  const servers = [1, 2, 3].map((serverId) => ({
    serverId,
    peerAddress: `s${serverId}:1`,
    storeUuid: `${life} ${serverId}`,
    isBorn: true,
    ...(serverId === 2 && entryOfTwo),
  }));
  const sender = { from: 1, to: 2, storeUuid: `${life} 1`, peerAddress: "s1:1", isJoined: false };
  return { ...sender, servers: { servers }, acknowledged: [] };
}

const NEW = { isAdmitted: () => false, storeOf: () => undefined };

test.each([
  ["a member", {}, helloOf("ours"), undefined],
  ["a twin", {}, helloOf("twin"), "clusterMismatch"],
  [
    "a twin that has not recorded this id",
    {},
    helloOf("twin", { storeUuid: "" }),
    "clusterMismatch",
  ],
  ["a cluster whose server has lost its disk here", NEW, helloOf("twin"), undefined],
  [
    "a cluster whose server has moved away",
    NEW,
    helloOf("twin", { peerAddress: "new:1" }),
    "clusterMismatch",
  ],
  [
    "a cluster whose server here was removed",
    NEW,
    helloOf("twin", { isRemoved: true }),
    "clusterMismatch",
  ],
])("the Hello of %s", (_, more, hello, reason) => {
  expect(refusalOfStranger(hello, serverTwo(more).standing, undefined)?.reason).toBe(reason);
});

test.each([
  [{}, "s1:1", undefined],
  [{ storeUuid: undefined, peerAddress: undefined }, "s1:1", undefined],
  [{ storeUuid: "twin 1" }, undefined, "otherStore"],
  [{ from: 4 }, undefined, "unknownPeer"],
  [{ peerAddress: "new:1" }, undefined, undefined],
  [{ peerAddress: "new:1" }, "s1:1", "runsElsewhere"],
])("a call with %o while the stream is at %s", (more, connectedAt, reason) => {
  const ids = { ...helloOf("ours"), ...more };
  expect(refusalOfCaller(ids, serverTwo().standing, connectedAt)?.reason).toBe(reason);
});

test("a stranger cannot quarantine a member, and a listed server is no founder", () => {
  const { standing, disowned } = serverTwo();
  const context = { standing, bootNonce: "now" };
  const acknowledged = [{ group: 0, term: 9, index: 9, voted: false, bootNonce: "then" }];
  heedRefusal(1, { reason: "otherStore", details: "" }, standing);
  expect(refusalByStores({ ...helloOf("twin"), acknowledged }, context)?.reason).toBe("otherStore");
  expect(refusalByStores({ ...helloOf("new"), from: 4 }, context)?.reason).toBe("notAdded");
  expect(disowned).toEqual([]);
  refusalByStores({ ...helloOf("ours"), acknowledged }, context);
  expect(disowned).toHaveLength(1);
});

function watched(serverCount: number, term: number, more = {}) {
  const { standing, disowned } = serverTwo({ opened: new Map([[0, { term }]]), ...more });
  const clock = { ms: 0, nowMs: () => clock.ms };
  const config = {
    server: { id: 2, dataDir: "/data" },
    cluster: { servers: { length: serverCount } },
  };
  const failures: Error[] = [];
  return {
    clock,
    disowned,
    failures,
    standing: watchWrongStarts(standing, config, clock, (why) => failures.push(why)),
  };
}

test.each([
  ["s2:1", true, 0],
  ["s2:1", false, 1],
  ["copy:1", true, 1],
])(
  "of two on one store, only the one in service stays: %s, met %s",
  (peerAddress, hasMet, exits) => {
    const { failures, standing } = watched(3, 1, {
      peerAddress,
      servers: () => helloOf("ours").servers,
    });
    if (hasMet) standing.onRemembered(3);
    standing.onRefusal(1, { reason: "runsElsewhere", details: "it runs" });
    expect(failures).toHaveLength(exits);
  },
);

test.each([
  [1, 0, NEW_CLUSTER_MS - 1, 1],
  [1, 0, NEW_CLUSTER_MS, 0],
  [1, 1, 0, 0],
  [3, 0, 0, 0],
])(
  "only a new sole founder yields its address: %i servers, term %i, %i ms",
  (count, term, ms, yields) => {
    const { clock, disowned, standing } = watched(count, term);
    clock.ms = ms;
    noteIfDisplaced(helloOf("twin"), standing);
    expect(disowned).toHaveLength(yields);
  },
);

test("a peer is looked for where it says it is, where the root says, and where it is listed", () => {
  const location = new PeerLocation("recorded", "listed");
  const attempts = () => Array.from({ length: 6 }, () => location.next()).slice(-3);
  expect(attempts()).toEqual(["recorded", "recorded", "listed"]);
  location.found("announced");
  expect(location.record("recorded")).toBe(false);
  expect(attempts()).toEqual(["announced", "announced", "listed"]);
  expect([location.record("announced"), location.record("later")]).toEqual([false, true]);
  expect(location.address).toBe("later");
});
