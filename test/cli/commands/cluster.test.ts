// `cadastre cluster`: who is in the cluster, and moving a leadership.
import { expect, test } from "vitest";
import type { ServerId, Term } from "../../../src/common/base/brands.ts";
import { failed, ok, type Result } from "../../../src/common/base/result.ts";
import type * as api from "../../../src/common/wire/api.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { FakeDirectory, listedServer, refusal } from "./fake-directory.ts";
import { runVerb, type VerbRun } from "./run-verb.ts";

type Transfer = Result<api.TransferLeaderAnswer, api.Refusal>;

interface Server {
  readonly leads?: boolean;
  /** Whom it follows. */
  readonly leader?: number;
  readonly reaches?: readonly number[];
  readonly members?: Partial<api.Membership>;
  /** Why it takes no part. */
  readonly abstains?: string;
  /** What it answers to a transfer, and each later one. */
  readonly transfers?: Transfer[];
}

const asked: { readonly at: number; readonly request: api.TransferLeaderRequest }[] = [];

const THREE_VOTERS = { voterServerIds: [1, 2, 3] as ServerId[] };

/** One of three servers, with one group that may have a leader. */
function server(id: number, view: Server): ApiServices {
  const fake = new FakeDirectory();
  const { leads = false, leader = leads ? id : 1, reaches = [1, 2, 3], transfers = [] } = view;
  const { members = {}, abstains: reason } = view;
  const own = fake.status();
  const [group] = own.groups;
  if (group === undefined) throw new Error("the fake has a group");
  const match = [group.lastIndex, group.lastIndex - 2, group.lastIndex - 1_500];
  const replicas = match.map((matchIndex, at) => ({
    serverId: (at + 1) as ServerId,
    replicaId: at + 1,
    matchIndex,
  }));
  const status: api.ClusterStatus = {
    ...own,
    header: { ...own.header, serverId: id as ServerId },
    abstention: reason === undefined ? undefined : { reason, details: "why" },
    servers: [1, 2, 3].map((one) => listedServer(one, reaches.includes(one))),
    groups: [
      {
        ...group,
        role: leads ? "leader" : "follower",
        leaderServerId: leader as ServerId,
        membership: { ...group.membership, ...THREE_VOTERS, ...members },
        replicas: leads ? replicas : replicas.filter(({ serverId }) => serverId === id),
      },
    ],
  };
  fake.services.cluster.getStatus = () => Promise.resolve(ok(status));
  fake.services.cluster.transferLeader = (request) => {
    asked.push({ at: id, request });
    const next = transfers.length > 1 ? transfers.shift() : transfers[0];
    return Promise.resolve(next ?? failed(refusal("INTERNAL", "nobody expects this")));
  };
  return fake.services;
}

function moved(to: number): Transfer {
  const header = { ...new FakeDirectory().header(), group: 0 as never, term: 4 as Term };
  return ok({ header, leaderServerId: to as ServerId, elapsedMs: 84 });
}

function run(
  argv: readonly string[],
  servers: Readonly<Record<string, ApiServices>>,
): Promise<VerbRun> {
  asked.length = 0;
  return runVerb(new FakeDirectory(), argv, { servers, endpoints: ["s1:1"] });
}

const TWO_OF_THREE = {
  "s1:1": server(1, { leads: true, reaches: [1, 2] }),
  "s2:1": server(2, { reaches: [1, 2] }),
};

test("the members: servers with addresses, replicas with role and lag, dead ones as well", async () => {
  const screen = await run(["cluster", "members"], TWO_OF_THREE);
  expect(screen).toMatchObject({ exit: 0, err: "" });
  expect(screen.out).toBe(
    [
      "cluster test (c1)",
      "",
      "SERVER  GRPC  PEER  HTTP  REACHABLE",
      "1       s1:1  s1:2  s1:3  yes, 0ms",
      "2       s2:1  s2:2  s2:3  yes, 0ms",
      "3       s3:1  s3:2  s3:3  NO: s3:1 refuses connections",
      "",
      "GROUP   TERM  SERVER  ROLE      MEMBER    LAG",
      "0 root     3  1       leader    voter       0",
      "0 root     3  2       follower  voter       2",
      "0 root     3  3       -         voter   1,500",
      "",
    ].join("\n"),
  );
});

test("a server that answers and takes no part is no follower, and the row says why", async () => {
  const idle = { ...TWO_OF_THREE, "s3:1": server(3, { abstains: "disowned" }) };
  const { out } = await run(["cluster", "members"], idle);
  expect(out).toContain("3       s3:1  s3:2  s3:3  yes, 0ms; INACTIVE: disowned\n");
  expect(out).toContain("0 root     3  3       -         voter   1,500\n");
});

test("a server that only its peers reach is told from a dead one", async () => {
  const screen = await run(["cluster", "members"], { "s1:1": server(1, { leads: true }) });
  expect(screen.out).toContain(
    "2       s2:1  s2:2  s2:3  reachable by its peers only: s2:1 refuses connections",
  );
});

test("an error is not told with the address that its row has already", async () => {
  const silent = server(2, {});
  const error = refusal("TRANSIENT", "s2:1: no answer from this server");
  const cluster = { ...silent.cluster, getStatus: () => Promise.resolve(failed(error)) };
  const servers = { "s1:1": server(1, { leads: true }), "s2:1": { ...silent, cluster } };
  const screen = await run(["cluster", "members"], servers);
  expect(screen.out).toContain("s2:3  reachable by its peers only: no answer from this server\n");
});

test("members as JSON: indexes are strings, and null is what nobody here knows", async () => {
  const known = await run(["cluster", "members", "-o", "json"], TWO_OF_THREE);
  expect(known.json()).toMatchObject({
    clusterId: "c1",
    servers: [
      { serverId: 1, reachable: true, error: null },
      { serverId: 2, reachable: true },
      { serverId: 3, reachable: false, reachedByPeers: false, answerMs: null },
    ],
    groups: [
      {
        group: 0,
        leaderServerId: 1,
        term: "3",
        replicas: [
          { serverId: 1, role: "leader", membership: "voter", lag: "0" },
          { serverId: 2, role: "follower", membership: "voter", lag: "2" },
          { serverId: 3, role: null, membership: "voter", lag: "1500" },
        ],
      },
    ],
  });
  const leaderless = await run(["cluster", "members", "-o", "json"], {
    "s1:1": server(1, { leader: 2, reaches: [1] }),
  });
  expect(leaderless.json()).toMatchObject({
    groups: [
      {
        leaderServerId: null,
        replicas: [
          { serverId: 1, role: "follower", membership: null, matchIndex: null, lag: null },
        ],
      },
    ],
  });
});

test("without any answer both verbs end with 5 and say why", async () => {
  for (const verb of [["members"], ["transfer-leader", "--group", "0"]]) {
    const dead = await run(["cluster", ...verb], {});
    expect(dead).toMatchObject({ exit: 5, out: "" });
    expect(dead.err).toBe(
      "cadastre: no server answers (s1:1 refuses connections). Check the endpoints, and that " +
        "the servers are running.\n",
    );
  }
});

test("the leader is found and asked, whichever server the endpoint is", async () => {
  const servers = {
    "s1:1": server(1, { leader: 2 }),
    "s2:1": server(2, { leads: true, transfers: [moved(3)] }),
    "s3:1": server(3, { leader: 2 }),
  };
  const screen = await run(["cluster", "transfer-leader", "--group", "0", "--to", "3"], servers);
  expect(screen).toMatchObject({
    exit: 0,
    err: "",
    out: "Group 0 root: server 3 leads instead of 2, ready after 84ms, in term 4.\n",
  });
  expect(asked).toEqual([{ at: 2, request: { group: 0, toServerId: 3 } }]);
  const any = await run(["cluster", "transfer-leader", "--group", "0", "-o", "json"], servers);
  expect(any.json()).toMatchObject({
    group: 0,
    fromServerId: 2,
    toServerId: null,
    leaderServerId: 3,
    elapsedMs: "84",
    header: { term: "4" },
  });
});

test("who leads no more is not the end: the leader is looked for again, but not for ever", async () => {
  const gone = failed({
    ...refusal("TRANSIENT", "server 1 does not lead group 0: ask its leader, server 2"),
    metadata: { cause: "notLeader" },
  });
  const again = { "s1:1": server(1, { leads: true, transfers: [gone, moved(2)] }) };
  const second = await run(["cluster", "transfer-leader", "--group", "0"], again);
  expect([second.exit, asked.length]).toEqual([0, 2]);
  const never = { "s1:1": server(1, { leads: true, transfers: [gone] }) };
  const third = await run(["cluster", "transfer-leader", "--group", "0"], never);
  expect([third.exit, asked.length]).toEqual([5, 3]);
  expect(third.err).toContain("server 1 does not lead group 0: ask its leader, server 2");
});

test("an outcome that is not known is told, and nothing is asked twice", async () => {
  const lost = failed(refusal("UNCERTAIN", "s1:1 gave no answer"));
  const servers = { "s1:1": server(1, { leads: true, transfers: [lost] }) };
  const screen = await run(["cluster", "transfer-leader", "--group", "0"], servers);
  expect([screen.exit, asked.length]).toEqual([5, 1]);
  expect(screen.err).toBe(
    "cadastre: s1:1 gave no answer (it may have been applied). Check whether it was applied " +
      "before you retry.\n",
  );
});

test("what cannot be moved is refused on one line with what to do", async () => {
  const stays = failed(
    refusal("LEADER_STAYS", "server 1, which leads group 0, does not hear server 2; see that"),
  );
  const servers = { "s1:1": server(1, { leads: true, transfers: [stays] }) };
  const cases: [string[], number, string][] = [
    [["--group", "0", "--to", "1"], 4, "server 1 already leads group 0. Name another server"],
    [["--group", "7"], 3, "there is no group 7. Choose one of 0."],
    [["--group", "0", "--to", "2"], 4, "server 1, which leads group 0, does not hear server 2"],
    [["--group", "x"], 2, "Give a group from 0"],
    [["--to", "2"], 2, "--group"],
  ];
  for (const [options, exit, text] of cases) {
    const screen = await run(["cluster", "transfer-leader", ...options], servers);
    expect([options, screen.exit, screen.out]).toEqual([options, exit, ""]);
    expect(screen.err).toContain(text);
    expect(screen.err.trim().split("\n")).toHaveLength(1);
  }
  expect(asked).toEqual([]);
  const silent = { "s1:1": server(1, { leader: 2 }) };
  const screen = await run(["cluster", "transfer-leader", "--group", "0"], silent);
  expect(screen.exit).toBe(5);
  expect(screen.err).toContain("server 2 leads group 0 but is unreachable from here (s2:1 refuses");
  const none = { "s1:1": server(1, { leader: 2, reaches: [1] }) };
  const leaderless = await run(["cluster", "transfer-leader", "--group", "0"], none);
  expect([leaderless.exit, leaderless.err]).toEqual([
    5,
    "cadastre: group 0 has no leader now. Try again when `cadastre status` shows one.\n",
  ]);
});

test("when an election came between, the answer says who leads, with exit 4", async () => {
  const servers = { "s1:1": server(1, { leads: true, transfers: [moved(3), moved(1)] }) };
  const other = await run(["cluster", "transfer-leader", "--group", "0", "--to", "2"], servers);
  expect(other.exit).toBe(4);
  expect(other.out).toContain("server 3 leads instead of 1");
  expect(other.err).toContain("an election made a different server the leader");
  const same = await run(["cluster", "transfer-leader", "--group", "0"], servers);
  expect([same.exit, same.out.includes("server 1 leads again")]).toEqual([4, true]);
});
