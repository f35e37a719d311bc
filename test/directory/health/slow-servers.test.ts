// The verdict and readiness while servers are slow or half connected, on idle virtual servers.
import { expect, test } from "vitest";
import { isReady } from "../../../src/directory/admin/checks.ts";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { clusterStatus } from "../../../src/directory/server/features/cluster/status.ts";
import { adminPort } from "../../../src/directory/server/process/admin-port.ts";
import { createServerCore } from "../../../src/directory/server/process/server-core.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { FakeDirectory } from "../../cli/commands/fake-directory.ts";
import { runVerb } from "../../cli/commands/run-verb.ts";
import { followerAndLeader } from "../../kit/virtual/calls.ts";
import { VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { pass } from "../../kit/virtual/time.ts";

const [ONE, TWO, THREE] = [1, 2, 3] as unknown as [ServerId, ServerId, ServerId];

class Gray extends VirtualCluster {
  static async start(): Promise<Gray> {
    const faults = { tripMs: (_from: number, _to: number) => 0, pauseMs: (_id: number) => 0 };
    const cluster = new Gray(faults);
    await cluster.clock.advance(15_000);
    return cluster;
  }

  /** Calls between servers take `tripMs`, and each tick comes `pauseMs` late. */
  readonly faults;

  constructor(faults: { tripMs(from: number, to: number): number; pauseMs(id: number): number }) {
    super({
      tracksLinks: true,
      clockOf: (id, clock) => ({
        nowMs: () => clock.nowMs(),
        after: (ms, run) => clock.after(ms, run),
        soon: (run) => clock.soon(run),
        afterReading: (run) =>
          faults.pauseMs(id) > 0
            ? void clock.after(faults.pauseMs(id), run)
            : clock.afterReading(run),
      }),
      coreOf: (id) => (options) =>
        createServerCore({
          ...options,
          forwarder: {
            forward: async (to, call) => {
              const ms = faults.tripMs(id, to);
              if (ms > 0) await pass(options.timers, Math.min(ms, call.timeoutMs));
              if (ms < call.timeoutMs) return options.forwarder.forward(to, call);
              return { kind: "failed", outcome: "unknown", reason: "deadlineExceeded" };
            },
          },
        }),
    });
    this.faults = faults;
  }

  async verdictAt(id: ServerId) {
    const answer = await this.answer(this.core(id).services.directory.getVerdict({}, WAIT));
    return {
      ...answer,
      listed: answer.problems.map(({ kind, subject }) => `${kind} ${subject}`),
      canLose: Math.min(...answer.groups.map((one) => one.aliveReplicas - one.quorum)),
    };
  }

  get readyIds(): ServerId[] {
    return this.runningIds.filter((id) => {
      const core = this.core(id);
      const port = adminPort({
        core,
        facts: { fatalError: undefined },
        drain: new AbortController().signal,
        clock: this.clock,
        status: () => clusterStatus(core.groups, core.clusterFacts),
        syncHistogram: () => undefined,
        snapshotSends: () => ({ active: 0, results: {}, sentBytes: 0 }),
      });
      return isReady(port.health());
    });
  }

  /** Runs `status` where only one server can be dialled, and only at another address. */
  statusThrough(services: ApiServices, ...flags: string[]) {
    const servers = { "forward:1": services };
    return this.result(runVerb(new FakeDirectory(), ["status", ...flags], { servers }));
  }
}

test.each(["leader", "follower"] as const)("the hung disk of an idle %s is named", async (role) => {
  const cluster = await Gray.start();
  const id = (await followerAndLeader(cluster))[role];
  cluster.setSyncMs(id, 60_000);
  await cluster.clock.advance(10_000);
  for (const asked of cluster.ids) {
    const verdict = await cluster.verdictAt(asked);
    expect(verdict).toMatchObject({ verdict: "degraded", listed: [`diskHung ${id}`], canLose: 0 });
    expect(verdict.problems[0]?.cause).toMatch(
      /not returned for [\d.]+s, against 1ms on the other/,
    );
  }
  expect(cluster.readyIds).toEqual(cluster.ids.filter((one) => one !== id));
  expect((await cluster.statusThrough(cluster.core(ONE).services)).out).toContain(
    `degraded: the disk of server ${id} hangs\n3 of 3 servers answer; it cannot lose another`,
  );
  cluster.setSyncMs(id, 1);
  await cluster.clock.advance(65_000);
  expect(await cluster.verdictAt(id)).toMatchObject({ listed: [], canLose: 1 });
  expect(cluster.readyIds).toEqual(cluster.ids);
});

test("a follower that turns reads away for its slow disk is not ready", async () => {
  const cluster = await Gray.start();
  const { follower } = await followerAndLeader(cluster);
  cluster.setSyncMs(follower, 1_000);
  await cluster.clock.advance(20_000);
  expect(cluster.readyIds).toEqual(cluster.ids.filter((one) => one !== follower));
});

test("the quorum is back with the first quick sync after all disks hung", async () => {
  const cluster = await Gray.start();
  for (const id of cluster.ids) cluster.setSyncMs(id, 12_000);
  await cluster.clock.advance(10_000);
  expect((await cluster.verdictAt(ONE)).listed).toContain("noQuorum 0");
  for (const id of cluster.ids) cluster.setSyncMs(id, 1);
  await cluster.clock.advance(8_500);
  expect((await cluster.verdictAt(ONE)).listed.join()).not.toMatch(/noQuorum|diskHung/);
});

test.each([
  [[1, 1, 150], []],
  [[1, 1, 400], ["diskSlow 3"]],
  [[100, 150, 300], []],
  [
    [1, 2_000, 2_000],
    ["diskSlow 2", "diskSlow 3"],
  ],
  [[400, 450, 500], ["clusterSlow disks"]],
  [
    [300, 300, 3_000],
    ["diskSlow 3", "clusterSlow disks"],
  ],
])("syncs of %j ms give %j", async (times, listed) => {
  const cluster = await Gray.start();
  for (const id of cluster.ids) cluster.setSyncMs(id, times[id - 1] ?? 0);
  await cluster.clock.advance(25_000);
  expect(await cluster.verdictAt(ONE)).toMatchObject({ listed, canLose: 1 });
});

test.each([6_000, 9_000, 25_000])("syncs of %i ms are named without a gap", async (ms) => {
  const cluster = await Gray.start();
  cluster.setSyncMs(THREE, ms);
  await cluster.clock.advance(9_000);
  for (let second = 0; second < 30; second++) {
    await cluster.clock.advance(1_000);
    expect((await cluster.verdictAt(ONE)).listed).toEqual(["diskHung 3"]);
  }
});

test("a cluster that is slow alike stays healthy and ready", async () => {
  const cluster = await Gray.start();
  for (const id of cluster.ids) cluster.setSyncMs(id, 500);
  cluster.faults.tripMs = () => 500;
  for (let second = 0; second < 30; second++) {
    await cluster.clock.advance(1_000);
    expect(cluster.readyIds).toEqual(cluster.ids);
  }
  expect(await cluster.verdictAt(TWO)).toMatchObject({
    verdict: "healthy",
    listed: ["clusterSlow disks", "clusterSlow links"],
  });
});

test.each([300, 2_000])("round trips of %i ms to one server blame only it", async (ms) => {
  const cluster = await Gray.start();
  cluster.faults.tripMs = (from, to) => (from === 3 || to === 3 ? ms : 0);
  await cluster.clock.advance(20_000);
  for (const id of cluster.ids) {
    const { listed } = await cluster.verdictAt(id);
    expect(listed.filter((one) => !one.startsWith("shardSilent"))).toEqual(["linkSlow 3"]);
  }
});

test("a server that keeps pausing is named, and its disk and links are not", async () => {
  const cluster = await Gray.start();
  cluster.faults.pauseMs = (id) => (id === 3 ? 400 : 0);
  await cluster.clock.advance(20_000);
  const { listed, problems } = await cluster.verdictAt(ONE);
  expect(listed).toEqual(["serverStalls 3"]);
  expect(problems[0]?.cause).toMatch(/blocked for 4\d\dms at a time .* against 0%/);
});

test("a partial cut names both ends, calls neither dead, and leaves no server to lose", async () => {
  const cluster = await Gray.start();
  const { follower, leader } = await followerAndLeader(cluster);
  const ends = cluster.ids.filter((id) => id !== leader);
  for (const id of ends) if (id !== follower) cluster.network.cut(follower, id);
  await cluster.clock.advance(10_000);
  for (const id of cluster.ids) {
    const { canLose, listed } = await cluster.verdictAt(id);
    expect(listed.slice(0, 2)).toEqual(ends.map((end) => `linkCut ${end}`));
    expect(canLose).toBe(0);
  }
});

test("a server that gets no Raft messages is named, although it answers calls", async () => {
  const cluster = await Gray.start();
  cluster.deafen(THREE);
  await cluster.clock.advance(20_000);
  expect(await cluster.verdictAt(ONE)).toMatchObject({ listed: ["linkCut 3"], canLose: 0 });
  cluster.undeafen(THREE);
  await cluster.clock.advance(15_000);
  expect(await cluster.verdictAt(ONE)).toMatchObject({ listed: [], canLose: 1 });
});

test("a frozen server is out of service, although it keeps its connections", async () => {
  const cluster = await Gray.start();
  const { follower, leader } = await followerAndLeader(cluster);
  cluster.freeze(follower);
  await cluster.clock.advance(3_000);
  expect(await cluster.verdictAt(leader)).toMatchObject({
    listed: [`serverDown ${follower}`],
    canLose: 0,
  });
});

test("a dead server is only dead, and its restart blames no link", async () => {
  const cluster = await Gray.start();
  cluster.crash(THREE);
  await cluster.clock.advance(20_000);
  expect((await cluster.verdictAt(ONE)).listed).toEqual(["serverDown 3"]);
  cluster.restart(THREE);
  for (let step = 0; step < 20; step++) {
    await cluster.clock.advance(200);
    expect((await cluster.verdictAt(ONE)).listed).toEqual([]);
  }
});

test.each(["relays", "is older"])("status through one server that %s", async (release) => {
  const cluster = await Gray.start();
  const own = cluster.core(ONE).services;
  const getStatus: typeof own.cluster.getStatus = async (_request, context) => {
    const told = await own.cluster.getStatus({}, context);
    return told.ok ? { ok: true, value: { ...told.value, vitals: undefined } } : told;
  };
  const services = release === "relays" ? own : { ...own, cluster: { ...own.cluster, getStatus } };
  const { out } = await cluster.statusThrough(services);
  expect(out).toMatch(/^healthy: 3 of 3 servers answer; it can lose 1 more server\nnote: server 2/);
  expect(out).toMatch(
    release === "relays" ? /^3 .* 0\.0\.0 .*through server 1$/m : /^3 .*as other servers report$/m,
  );
  cluster.crash(THREE);
  await cluster.clock.advance(5_000);
  expect((await cluster.statusThrough(services, "-o", "json")).json()).toMatchObject({
    verdict: "degraded",
    cause: "server 3 is out of service",
    canLose: 0,
    servers: [{ running: true }, { running: true }, { running: false }],
  });
});

test("the status of a server that is no member is not relayed", async () => {
  const cluster = await Gray.start();
  const asked = cluster.core(ONE).services.cluster.getStatus({ ofServerId: 9 as ServerId }, WAIT);
  expect(await cluster.result(asked)).toMatchObject({ error: { reason: "NOT_FOUND" } });
});
