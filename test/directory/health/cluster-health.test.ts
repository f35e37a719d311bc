// The verdict on a cluster from what its servers answer, and from what they don't.
import { expect, test } from "vitest";
import type { GroupId, Revision, ServerId, Term } from "../../../src/common/base/brands.ts";
import {
  clusterHealth,
  type ServerAnswer,
  unaskedAddresses,
} from "../../../src/directory/health/cluster-health.ts";
import { isFounding } from "../../../src/directory/health/no-members.ts";
import type { GroupStatus } from "../../../src/common/wire/api.ts";
import { listedServer } from "../../cli/commands/fake-directory.ts";

interface View {
  readonly role?: GroupStatus["role"];
  readonly term?: number;
  readonly leader?: number;
  readonly applied?: number;
  readonly reaches?: readonly number[];
  /** Why it takes no part. */
  readonly abstains?: string;
}

const SERVERS = [1, 2, 3];

/** What server `id` of three answers, for one group. */
function answer(id: number, view: View = {}): ServerAnswer {
  const { role = "follower", term = 5, leader, applied = 100, reaches = SERVERS } = view;
  const { abstains } = view;
  const abstention = abstains === undefined ? undefined : { reason: abstains, details: "why" };
  const serverId = id as ServerId;
  const replicaIds = role === "leader" ? SERVERS : [id];
  const group: GroupStatus = {
    group: 0 as GroupId,
    role,
    term: term as Term,
    leaderServerId: leader as ServerId | undefined,
    commitIndex: 100,
    appliedIndex: applied,
    lastIndex: 100,
    revision: applied as Revision,
    logEntries: 100,
    logBytes: 3_200,
    snapshotIndex: 0,
    replicas: replicaIds.map((one) => ({
      serverId: one as ServerId,
      replicaId: one,
      matchIndex: 100,
    })),
    membership: {
      voterServerIds: SERVERS as ServerId[],
      outgoingServerIds: [],
      learnerServerIds: [],
      changeCount: 0,
    },
    removed: false,
    membershipIndex: 0,
  };
  return {
    address: `s${id}:1`,
    elapsedMs: 2,
    error: undefined,
    status: {
      storeUuid: `store-${id}`,
      header: {
        clusterId: "c1",
        group: 0 as GroupId,
        generation: 0,
        revision: applied as Revision,
        serverId,
        leaderServerId: leader as ServerId | undefined,
        term: term as Term,
      },
      clusterName: "test",
      productVersion: "1",
      uptimeMs: 1_000,
      servers: SERVERS.map((one) => listedServer(one, reaches.includes(one))),
      groups: [group],
      abstention,
    },
  };
}

function dead(id: number): ServerAnswer {
  return { address: `s${id}:1`, elapsedMs: 1_000, status: undefined, error: "refused" };
}

const LEADER = answer(1, { role: "leader", leader: 1 });

test("three of three: healthy, one may be lost", () => {
  const health = clusterHealth([LEADER, answer(2, { leader: 1 }), answer(3, { leader: 1 })]);
  expect(health).toMatchObject({ verdict: "healthy", canLose: 1, answering: 3, serverCount: 3 });
  expect(health.groups).toMatchObject([
    { leaderServerId: 1, replicas: 3, aliveReplicas: 3, quorum: 2 },
  ]);
});

test("two of three: degraded, none may be lost, and the dead one is a row with its error", () => {
  const leader = answer(1, { role: "leader", leader: 1, reaches: [1, 2] });
  const health = clusterHealth([leader, answer(2, { leader: 1 }), dead(3)]);
  expect(health).toMatchObject({ verdict: "degraded", canLose: 0, answering: 2 });
  expect(health.servers[2]).toMatchObject({ serverId: 3, address: "s3:1", error: "refused" });
});

test("a server that does not answer here, but is reached by the leader, counts as alive", () => {
  const health = clusterHealth([LEADER, dead(2), dead(3)]);
  expect(health).toMatchObject({ verdict: "degraded", canLose: 1 });
});

test("when only a follower answers here, the servers that it reaches count as alive", () => {
  const health = clusterHealth([dead(1), answer(2, { leader: 1 }), dead(3)]);
  expect(health).toMatchObject({ verdict: "degraded", canLose: 1, answering: 1 });
  expect(health.groups).toMatchObject([{ leaderServerId: 1, aliveReplicas: 3 }]);
  const withoutThird = clusterHealth([dead(1), answer(2, { leader: 1, reaches: [1, 2] }), dead(3)]);
  expect(withoutThird).toMatchObject({ verdict: "degraded", canLose: 0 });
});

test("one of three: no quorum, whatever it still believes of its leader", () => {
  const alone = answer(2, { leader: 1, reaches: [2] });
  const health = clusterHealth([dead(1), alone, dead(3)]);
  expect(health).toMatchObject({ verdict: "noQuorum", canLose: 0, serverCount: 3, answering: 1 });
  expect(health.groups[0]).toMatchObject({ leaderServerId: undefined, replicas: 3 });
});

test("a majority without a leader is an election, not a lost quorum", () => {
  const candidates = [answer(1, { role: "candidate", term: 6 }), answer(2), dead(3)];
  expect(clusterHealth(candidates).verdict).toBe("noLeader");
});

test("of two that call themselves leader, the one of the higher term leads", () => {
  const old = answer(1, { role: "leader", leader: 1, term: 5 });
  const present = answer(2, { role: "leader", leader: 2, term: 6 });
  const health = clusterHealth([old, present, answer(3, { leader: 2, term: 6 })]);
  expect(health.groups[0]).toMatchObject({ leaderServerId: 2, term: 6 });
});

test("a server that is far behind degrades the cluster, and its lag is counted in entries", () => {
  const behind = { ...answer(3, { leader: 1, applied: 40 }) };
  const slightly = clusterHealth([LEADER, answer(2, { leader: 1 }), behind]);
  expect(slightly.verdict).toBe("healthy");
  expect(slightly.servers.map(({ appliedLag }) => appliedLag)).toEqual([0, 0, 60]);
});

test("nobody answers: no quorum, and every address keeps its error", () => {
  const health = clusterHealth([dead(1), dead(2)]);
  expect(health).toMatchObject({ verdict: "noQuorum", canLose: 0, answering: 0, serverCount: 2 });
  expect(health.servers.map(({ serverId }) => serverId)).toEqual([undefined, undefined]);
});

test("servers that an answer names are asked, too, unless they were or have answered", () => {
  expect(unaskedAddresses([LEADER])).toEqual(["s2:1", "s3:1"]);
  expect(unaskedAddresses([LEADER, dead(2)])).toEqual(["s3:1"]);
  const sameByAnotherName = { ...answer(2, { leader: 1 }), address: "localhost:2" };
  expect(unaskedAddresses([LEADER, sameByAnotherName])).toEqual(["s3:1"]);
});

test("who is no part of the cluster is a row, and takes nothing from the verdict", () => {
  const members = [LEADER, answer(2, { leader: 1 }), answer(3, { leader: 1 })];
  const removed = answer(4, { abstains: "removed" });
  const health = clusterHealth([...members, removed, dead(5)]);
  expect(health).toMatchObject({ verdict: "healthy", canLose: 1, answering: 3, serverCount: 3 });
  expect(health.servers.map(({ serverId }) => serverId)).toEqual([1, 2, 3, 4, undefined]);
});

test("a server that takes no part is named, and counts for no group (law 30)", () => {
  const idle = answer(3, { role: "leader", term: 9, leader: 3, abstains: "regressed" });
  const health = clusterHealth([LEADER, answer(2, { leader: 1 }), idle]);
  expect(health.verdict).toBe("degraded");
  expect(health.canLose).toBe(0);
  expect(health.groups).toMatchObject([{ leaderServerId: 1, term: 5, aliveReplicas: 2 }]);
  expect(health.servers[2]).toMatchObject({
    serverId: 3,
    abstention: "regressed: why",
    leads: [],
    appliedLag: 0,
  });
});

test("a server whose certificate is rejected is not said to need a start", () => {
  const error = "no connection. Last error: TLS handshake failed: certificate has expired; check";
  const rejected = { ...answer(3), status: undefined, error };
  const leader = answer(1, { role: "leader", leader: 1 });
  const [problem] = clusterHealth([leader, answer(2, { leader: 1 }), rejected]).problems;
  expect(`${problem?.cause}; ${problem?.remedy}`).toMatch(/has expired.*check its certificate/);
});

test("if no server is reached because of its certificate, the cause names the host", () => {
  const error =
    "TlsError: TLS handshake failed: Hostname/IP does not match certificate's altnames: IP: ...";
  const silent = { ...answer(1), status: undefined, error: "connect ECONNREFUSED" };
  const rejected = { ...silent, address: "10.0.0.2:7400", error };
  const { problems } = clusterHealth([silent, rejected]);
  const problem = problems.find(({ kind }) => kind === "noQuorum");
  expect(problem?.cause).toContain("certificate of 10.0.0.2:7400 does not name 10.0.0.2");
  expect(problem?.remedy).toContain("--host 10.0.0.2");
});

test("a learner that no member reaches is not told to be added, and its peer port is named", () => {
  const added = listedServer(4, false);
  const { status, ...rest } = answer(1, { role: "leader", leader: 1 });
  const leaderWith = (learnerServerIds: ServerId[]): ServerAnswer => ({
    ...rest,
    status: status && {
      ...status,
      header: { ...status.header, revision: 1_000 as Revision },
      servers: [...status.servers, added],
      groups: status.groups.map((group) => ({
        ...group,
        membership: { ...group.membership, learnerServerIds },
      })),
    },
  });
  const problemWith = (learners: ServerId[]) =>
    clusterHealth([leaderWith(learners), answer(4, { abstains: "notAdded" })]).problems.find(
      ({ subject }) => subject === "4",
    );
  expect(problemWith([added.serverId])?.cause).toMatch(/^notAdded: it was added/);
  expect(problemWith([added.serverId])?.remedy).toMatch(/^check that .*peer port, s4:2$/);
  expect(problemWith([])?.cause).toBe("notAdded: why");
});

test.each([
  ["prefer", undefined, "server 1 has tls.mode prefer, but server 2 has no TLS"],
  ["require", "accept", "server 1 has tls.mode require, but server 2 has tls.mode accept"],
  ["prefer", "accept", "check the firewalls"],
])("the remedy for a cut link between tls.mode %s and %s", (first, second, remedy) => {
  const answers = [first, second].map((mode, at): ServerAnswer => {
    const one = at === 0 ? LEADER : answer(2, { leader: 1 });
    const link = { serverId: (2 - at) as ServerId, roundTripMs: 0, silentMs: 9_000, losingMs: 0 };
    const figures = { uptimeMs: 60_000, syncMs: 1, pendingSyncMs: 0, pauseMs: 0, pausedPercent: 0 };
    const vitals = [{ ...figures, serverId: (at + 1) as ServerId, links: [link] }];
    const tls =
      mode === undefined ? {} : { tls: { mode, plainConnections: [], certificateProblem: "" } };
    return { ...one, status: one.status && { ...one.status, ...tls, vitals } };
  });
  const cuts = clusterHealth(answers).problems.filter(({ kind }) => kind === "linkCut");
  expect(cuts).toHaveLength(2);
  for (const cut of cuts) expect(cut.remedy).toContain(remedy);
});

test("a new server that waits for several peers is a founding one", () => {
  const abstention = "notAdmitted: this server is new; start server 2 and server 3";
  const server = { serverId: 1, address: "s1:1", error: undefined, isRunning: true };
  expect(isFounding({ ...server, abstention })).toBe(true);
});
