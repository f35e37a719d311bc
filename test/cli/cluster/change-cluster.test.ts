// `cadastre cluster add`, promote, remove and replace against servers that keep their members.
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { failed, ok } from "../../../src/common/base/result.ts";
import type * as api from "../../../src/common/wire/api.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { FakeDirectory, listedServer } from "../commands/fake-directory.ts";
import { runVerb, type VerbRun } from "../commands/run-verb.ts";

/** A cluster in memory: one server leads both groups, and the others tell that. */
class FakeCluster {
  readonly calls: string[] = [];
  /** Refusals of ChangeMembers, oldest first; then it works. */
  readonly refusals: api.Refusal[] = [];
  leader = 1;
  endpoints: readonly string[] = ["s1:1", "s2:1"];
  /** Whom the root's last removal was asked of. */
  askedLast: number | undefined;
  /** It never takes over. */
  unfit: number | undefined;
  /** It answers, and hands nothing on. */
  mute: number | undefined;
  unfitSays: api.Refusal = refusal("UNCERTAIN", "it stays");
  /** Another one leads the root. */
  rootLeader: number | undefined;
  /** Nobody leads any group. */
  isLeaderless = false;
  /** So often a group shows server 4 by an entry that is lost then. */
  looksUntilLost = 0;
  /** Server 5 is one of another cluster, where it is called 2. */
  isFiveForeign = false;
  /** Why a server takes no part that is not in the cluster yet. */
  newcomer = "notAdded";
  /** Server 2 lets this many calls time out. */
  timeoutsLeft = 0;
  spentMs = 0;
  readonly #ids = new Set([1, 2, 3]);
  readonly #members = new Map<number, api.Membership>();

  constructor() {
    for (const group of [0, 1]) this.#members.set(group, membership([1, 2, 3]));
  }

  services(): Record<string, ApiServices> {
    const all = [1, 2, 3, 4, 5].map((id) => [`s${id}:1`, this.#server(id)] as const);
    return Object.fromEntries(all);
  }

  run(...argv: readonly string[]): Promise<VerbRun> {
    return runVerb(new FakeDirectory(), ["cluster", ...argv], {
      servers: this.services(),
      endpoints: this.endpoints,
      spentMs: () => this.spentMs,
    });
  }

  #server(id: number): ApiServices {
    const fake = new FakeDirectory();
    const cluster: ApiServices["cluster"] = {
      ...fake.services.cluster,
      getStatus: (_request, { timeoutMs }) => {
        if (id !== 2 || this.timeoutsLeft-- <= 0)
          return Promise.resolve(ok(this.#status(fake, id)));
        this.spentMs += timeoutMs;
        return Promise.resolve(failed(refusal("UNCERTAIN", "no answer")));
      },
      transferLeader: ({ group, toServerId }) => {
        const to = toServerId === undefined ? "" : ` to ${toServerId}`;
        this.calls.push(`s${id} transfers group ${group}${to}`);
        if (toServerId !== undefined && toServerId === this.unfit) {
          return Promise.resolve(failed(this.unfitSays));
        }
        this.leader = toServerId ?? [1, 2, 3].find((one) => one !== id) ?? 0;
        const header = fake.header();
        return Promise.resolve(
          ok({ header, leaderServerId: this.leader as ServerId, elapsedMs: 1 }),
        );
      },
      changeMembers: (request) => Promise.resolve(this.#change(fake, request)),
      putServer: ({ serverId, storeUuid }) => {
        if (id === this.mute) return Promise.resolve(failed(refusal("UNCERTAIN", "no answer")));
        this.calls.push(`root knows ${serverId} with "${storeUuid}"`);
        this.#ids.add(serverId);
        return Promise.resolve(ok({ header: fake.header() }));
      },
      listWatches: fake.services.cluster.listWatches,
      removeServer: ({ serverId }) => {
        this.calls.push(`root forgets ${serverId}`);
        this.askedLast = id;
        if (serverId > 5) return Promise.resolve(failed(refusal("NOT_FOUND", "it never was")));
        this.#ids.delete(serverId);
        return Promise.resolve(ok({ header: fake.header() }));
      },
    };
    return { ...fake.services, cluster };
  }

  #change(fake: FakeDirectory, request: api.ChangeMembersRequest) {
    const { group, addServerIds, promoteServerIds, removeServerIds, asOf, dryRun } = request;
    const next = this.refusals.shift();
    const words = [
      ...addServerIds.map((id) => `+${id}`),
      ...promoteServerIds.map((id) => `^${id}`),
      ...removeServerIds.map((id) => `-${id}`),
    ];
    const how = next === undefined ? (dryRun ? " dry" : "") : ` ${next.metadata["cause"] ?? ""}`;
    this.calls.push(`group ${group}: ${words.join(" ")} of ${asOf}${how}`);
    if (next !== undefined) return failed(next);
    const before = this.#members.get(group) ?? membership([]);
    const isOut = (id: ServerId): boolean => removeServerIds.includes(id);
    const after: api.Membership = {
      voterServerIds: [...before.voterServerIds.filter((id) => !isOut(id)), ...promoteServerIds],
      outgoingServerIds: [],
      learnerServerIds: [
        ...before.learnerServerIds.filter((id) => !isOut(id) && !promoteServerIds.includes(id)),
        ...addServerIds,
      ],
      changeCount: before.changeCount + (addServerIds.length > 0 ? 1 : 2),
    };
    if (!dryRun) this.#members.set(group, after);
    return ok({ header: fake.header(), membership: after });
  }

  #membershipNow({ group, commitIndex }: api.GroupStatus) {
    const own = this.#members.get(group) ?? membership([]);
    if (this.looksUntilLost-- <= 0) return { membership: own, membershipIndex: commitIndex };
    const begun = { ...own, learnerServerIds: [4 as ServerId], changeCount: 1 };
    return { membership: begun, membershipIndex: commitIndex + 1 };
  }

  #leaderOf({ group }: api.GroupStatus): number {
    return group === 0 ? (this.rootLeader ?? this.leader) : this.leader;
  }

  #status(fake: FakeDirectory, id: number): api.ClusterStatus {
    const own = fake.status();
    const isNew = !this.#ids.has(id);
    if (id === 5 && this.isFiveForeign) {
      return { ...own, header: { ...own.header, serverId: 2 as ServerId, clusterId: "other" } };
    }
    return {
      ...own,
      storeUuid: `store-${id}`,
      header: { ...own.header, serverId: id as ServerId },
      abstention: isNew ? { reason: this.newcomer, details: "it waits" } : undefined,
      servers: [...new Set([...this.#ids, id])].map((one) => listedServer(one, true)),
      groups: own.groups.map((group) => ({
        ...group,
        role:
          id === this.#leaderOf(group) && !this.isLeaderless
            ? ("leader" as const)
            : ("follower" as const),
        leaderServerId: this.#leaderOf(group) as ServerId,
        ...this.#membershipNow(group),
      })),
    };
  }
}

function membership(voters: readonly number[]): api.Membership {
  const voterServerIds = voters as readonly ServerId[];
  return { voterServerIds, outgoingServerIds: [], learnerServerIds: [], changeCount: 0 };
}

function stays(cause: string): api.Refusal {
  return refusal("MEMBERS_STAY", `it stays: ${cause}`, { metadata: { cause } });
}

test("a server is known to the root, with its store, before any group learns of it", async () => {
  const cluster = new FakeCluster();
  const run = await cluster.run("add", "s4:1");
  expect(run).toMatchObject({ exit: 0 });
  expect(cluster.calls).toEqual([
    'root knows 4 with "store-4"',
    "group 0: +4 of 0",
    "group 1: +4 of 0",
  ]);
  expect(run.out).toContain("Server 4 is added.");
  expect(run.out).toContain("group 0 root: voters 1, 2, 3, learning 4");
});

test("a membership that may still be taken back is none yet", async () => {
  const cluster = new FakeCluster();
  cluster.looksUntilLost = 30;
  const run = await cluster.run("add", "s4:1");
  expect(run).toMatchObject({ exit: 0 });
  expect(run.out).not.toContain("already done");
  expect(cluster.calls).toContain("group 0: +4 of 0");
  expect(cluster.calls).toContain("group 1: +4 of 0");
});

test("with --voter it waits for a learner that lags, and goes on", async () => {
  const cluster = new FakeCluster();
  await cluster.run("add", "s4:1");
  cluster.calls.length = 0;
  cluster.refusals.push(stays("lagging"), stays("notReady"));
  const run = await cluster.run("add", "s4:1", "--voter", "-o", "json");
  expect(run.exit).toBe(0);
  expect(cluster.calls).toEqual([
    'root knows 4 with ""',
    "group 0: ^4 of 1 lagging",
    "group 0: ^4 of 1 notReady",
    "group 0: ^4 of 1",
    "group 1: ^4 of 1",
  ]);
  expect(JSON.parse(run.out)).toMatchObject({
    serverId: 4,
    change: "added",
    groups: [
      { group: 0, unchanged: false, voterServerIds: [1, 2, 3, 4], learnerServerIds: [] },
      { group: 1, voterServerIds: [1, 2, 3, 4], changeCount: "3" },
    ],
  });
});

test("what would lose the quorum is refused with the arithmetic, and nothing else is tried", async () => {
  const cluster = new FakeCluster();
  cluster.refusals.push(stays("wouldLoseQuorum"));
  const run = await cluster.run("remove", "2");
  expect(run.exit).not.toBe(0);
  expect(run.err).toContain("it stays: wouldLoseQuorum");
  expect(cluster.calls).toEqual(["group 0: -2 of 0 wouldLoseQuorum"]);
});

test("a leader moves its office away before it is removed, and the root forgets it last", async () => {
  const cluster = new FakeCluster();
  expect((await cluster.run("remove", "1")).exit).toBe(0);
  expect(cluster.calls).toEqual([
    "group 0: -1 of 0 dry",
    "group 1: -1 of 0 dry",
    "s1 transfers group 0",
    "group 0: -1 of 0",
    "group 1: -1 of 0",
    "root forgets 1",
  ]);
});

test("a leader that has no part in the root makes room before its group takes somebody in", async () => {
  const cluster = new FakeCluster();
  await cluster.run("remove", "1", "--group", "0");
  await cluster.run("remove", "2", "--group", "0");
  [cluster.leader, cluster.rootLeader] = [1, 3];
  cluster.calls.length = 0;
  expect((await cluster.run("add", "s4:1")).exit).toBe(0);
  expect(cluster.calls).toEqual([
    'root knows 4 with "store-4"',
    "group 0: +4 of 4",
    "s1 transfers group 1 to 3",
    "group 1: +4 of 0",
  ]);
  await cluster.run("remove", "3", "--group", "1");
  const run = await cluster.run("add", "s5:1");
  expect(run.err).toContain("no reachable voter of group 1 shard is also in the root");
});

test.each([
  refusal("UNCERTAIN", "it stays"),
  refusal("LEADER_STAYS", "nobody is heard yet", { metadata: { cause: "notHeard" } }),
])(
  "whoever does not take over is passed over for the next that sees the root: %o",
  async (says) => {
    const cluster = new FakeCluster();
    cluster.unfitSays = says;
    await cluster.run("remove", "1", "--group", "0");
    [cluster.leader, cluster.rootLeader, cluster.unfit] = [1, 3, 2];
    cluster.calls.length = 0;
    expect((await cluster.run("add", "s4:1", "--group", "1")).exit).toBe(0);
    expect(cluster.calls.slice(1)).toEqual([
      "s1 transfers group 1 to 2",
      "s1 transfers group 1 to 3",
      "group 1: +4 of 0",
    ]);
  },
);

test("the root is asked through a server of every group, also where its leader has left one", async () => {
  const cluster = new FakeCluster();
  cluster.leader = 3;
  await cluster.run("remove", "1", "--group", "1");
  [cluster.leader, cluster.rootLeader] = [3, 1];
  expect((await cluster.run("remove", "2")).exit).toBe(0);
  expect(cluster.askedLast).toBe(3);
  const usual = new FakeCluster();
  await usual.run("remove", "2");
  expect(usual.askedLast).toBe(1);
});

test("a server that hands nothing on to the root is passed over for the next", async () => {
  const cluster = new FakeCluster();
  cluster.mute = 1;
  expect((await cluster.run("add", "s4:1")).exit).toBe(0);
  expect(cluster.calls[0]).toBe('root knows 4 with "store-4"');
});

test("a replacement takes the place of the old one in one step of each group (law 30)", async () => {
  const cluster = new FakeCluster();
  expect((await cluster.run("replace", "3", "s4:1")).exit).toBe(0);
  expect(cluster.calls).toEqual([
    'root knows 4 with "store-4"',
    "group 0: +4 of 0",
    "group 1: +4 of 0",
    "group 0: ^4 -3 of 1",
    "group 1: ^4 -3 of 1",
    "root forgets 3",
  ]);
});

test("a dry run asks what would come of it, and changes nothing", async () => {
  const cluster = new FakeCluster();
  const run = await cluster.run("remove", "2", "--dry-run");
  expect(run.out).toContain("Server 2 would be removed:");
  expect(cluster.calls).toEqual(["group 0: -2 of 0 dry", "group 1: -2 of 0 dry"]);
  cluster.calls.length = 0;
  await cluster.run("add", "s4:1", "--dry-run");
  expect(cluster.calls).toEqual(["group 0: +4 of 0 dry", "group 1: +4 of 0 dry"]);
});

test("a dry run shows the end of the command, not of its first step", async () => {
  const cluster = new FakeCluster();
  const added = await cluster.run("add", "s4:1", "--voter", "--dry-run");
  expect(added.out).toContain("group 1 shard: voters 1, 2, 3, 4\n");
  const replaced = await cluster.run("replace", "3", "s4:1", "--dry-run");
  expect(replaced.out).toContain("group 1 shard: voters 1, 2, 4\n");
  expect(cluster.calls.every((call) => call.endsWith(" dry"))).toBe(true);
});

test("what one group refuses is begun in none", async () => {
  const cluster = new FakeCluster();
  await cluster.run("remove", "3", "--group", "0");
  cluster.calls.length = 0;
  cluster.refusals.push(stays("wouldLoseQuorum"));
  expect((await cluster.run("remove", "3")).exit).not.toBe(0);
  expect((await cluster.run("remove", "1")).exit).toBe(0);
  expect(cluster.calls.slice(0, 3)).toEqual([
    "group 1: -3 of 0 wouldLoseQuorum",
    "group 0: -1 of 2 dry",
    "group 1: -1 of 0 dry",
  ]);
});

test("a server or a group that does not exist is refused before anything is begun", async () => {
  const cluster = new FakeCluster();
  const runs = [
    await cluster.run("remove", "9", "--dry-run"),
    await cluster.run("replace", "9", "s4:1", "--dry-run"),
    await cluster.run("promote", "9"),
    await cluster.run("remove", "2", "--group", "7"),
  ];
  expect(runs.map(({ exit }) => exit)).toEqual([3, 3, 3, 3]);
  expect(runs[0]?.err).toContain(
    "server 9 is not a member of the cluster; the members are: 1, 2, 3",
  );
  expect(runs[3]?.err).toContain("there is no group 7. Choose one of 0, 1");
  expect(cluster.calls).toEqual([]);
  expect((await cluster.run("replace", "9", "s4:1")).exit).toBe(3);
  expect(cluster.calls).toEqual(["root forgets 9"]);
});

test("a server of another cluster is refused: its id may be one of ours, and is left alone", async () => {
  const cluster = new FakeCluster();
  cluster.isFiveForeign = true;
  for (const command of [["add"], ["add", "--dry-run"], ["replace", "3"]]) {
    const run = await cluster.run(...command, "s5:1");
    expect(run).toMatchObject({ exit: 4 });
    expect(run.err).toContain("the server at s5:1 belongs to another cluster");
  }
  cluster.endpoints = ["s1:1", "s5:1"];
  const mixed = await cluster.run("remove", "3");
  expect(mixed.err).toContain("belong to different clusters");
  expect(cluster.calls).toEqual([]);
});

test("a server that cannot take part is not added, and what it says of itself is told", async () => {
  const cluster = new FakeCluster();
  cluster.newcomer = "missing";
  const run = await cluster.run("add", "s4:1");
  expect(run.err).toContain("server 4 cannot join (missing: it waits)");
  expect(cluster.calls).toEqual([]);
});

test("without leaders it says what it waits for, and gives up long before its time", async () => {
  const cluster = new FakeCluster();
  cluster.isLeaderless = true;
  const run = await cluster.run("remove", "2", "--timeout", "10m");
  expect(run.exit).toBe(5);
  const reason = "group 0 root has no leader: it needs 2 of its 3 voters, and 3 answer";
  expect(run.err).toContain(`waiting: ${reason}`);
  expect(run.err).toContain(`cadastre: ${reason}`);
});

test("a command that was interrupted is run again, and does what is left", async () => {
  const cluster = new FakeCluster();
  await cluster.run("remove", "2");
  cluster.calls.length = 0;
  const run = await cluster.run("remove", "2");
  expect(run.exit).toBe(0);
  expect(cluster.calls).toEqual(["root forgets 2"]);
  expect(run.out).toContain("(already done)");
});

test("one group alone can change its members, and the server stays in the cluster", async () => {
  const cluster = new FakeCluster();
  expect((await cluster.run("remove", "2", "--group", "1")).exit).toBe(0);
  expect(cluster.calls).toEqual(["group 1: -2 of 0 dry", "group 1: -2 of 0"]);
});

test("a server that was told of a first configuration is not added: it would count by that", async () => {
  const cluster = new FakeCluster();
  cluster.newcomer = "notAdmitted";
  const run = await cluster.run("add", "s4:1");
  expect(run.err).toContain("server 4 was not started with cluster.join");
  expect(cluster.calls).toEqual([]);
});

test("what is no address is a mistake in the command line", async () => {
  const run = await new FakeCluster().run("add", "s4");
  expect(run).toMatchObject({ exit: 2 });
  expect(run.err).toContain("Give host:port");
});

test("a server cannot replace itself", async () => {
  const run = await new FakeCluster().run("replace", "4", "s4:1");
  expect(run.err).toContain("server 4 cannot replace itself");
});

test.each(["replace 2 s4:1", "add s4:1 --voter", "remove 2"])(
  "%s waits only once for a server that hangs",
  async (line) => {
    const cluster = new FakeCluster();
    cluster.timeoutsLeft = Infinity;
    expect((await cluster.run(...line.split(" "))).exit).toBe(0);
    expect(cluster.spentMs).toBe(2_000);
  },
);

test("a server that hung once is asked again when it has become the leader", async () => {
  const cluster = new FakeCluster();
  cluster.timeoutsLeft = 1;
  expect((await cluster.run("replace", "1", "s4:1")).exit).toBe(0);
  expect(cluster.leader).toBe(2);
});
