// The figures on the console's page of servers.
import { expect, test } from "vitest";
import { serverFigures, serverState } from "../../../src/directory/console/model/servers.tsx";
import { statusOf } from "./statuses.ts";

const LEADER = statusOf(1, { group: 0, role: "leader" }, { role: "leader" });

test("a server's lag is that of its worst group, measured against the leader's commit", () => {
  const behind = statusOf(
    2,
    { group: 0, appliedIndex: "97" },
    { commitIndex: "60", appliedIndex: "58" },
  );
  expect([...serverFigures([LEADER, behind])]).toEqual([
    [1, { version: "0.1.0", uptimeMs: 1_000, lag: 0 }],
    [2, { version: "0.2.0", uptimeMs: 2_000, lag: 42 }],
  ]);
});

test("the answer of a server that does not relay is not shown for the one that was asked", () => {
  expect([...serverFigures([LEADER, LEADER]).keys()]).toEqual([1]);
});

test("the lag is unknown without an answer from the leader of the newest term", () => {
  expect(serverFigures([statusOf(2, {})]).get(2)?.lag).toBeUndefined();
  expect(serverFigures([LEADER, statusOf(2, { term: "3" })]).get(1)?.lag).toBeUndefined();
});

test("a quarantined server has a version and an uptime, but no lag", () => {
  const inactive = { ...statusOf(2, {}), abstention: { reason: "regressed", details: "" } };
  expect(serverFigures([LEADER, inactive]).get(2)).toEqual({ version: "0.2.0", uptimeMs: 2_000 });
});

test.each([
  ["disowned", "its store was at term 0: this server is quarantined", "quarantined"],
  ["notAdded", "run `cadastre cluster add`", "inactive (notAdded)"],
])(
  "a server that is %s blames itself, and not the peers that reject it",
  (reason, details, own) => {
    const status = { ...statusOf(2, {}), abstention: { reason, details } };
    const cluster = { status, health: undefined, statusAsOfMs: undefined };
    expect(serverState(cluster, { serverId: 2, reachable: true })).toBe(own);
    expect(serverState(cluster, { serverId: 1, reachable: false })).toBe("unknown");
  },
);

test("an old status tells the state of no server", () => {
  const cluster = { status: LEADER, health: undefined, statusAsOfMs: 1 };
  expect(serverState(cluster, { serverId: 1, reachable: true })).toBe("unknown");
});
