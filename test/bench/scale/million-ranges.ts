/**
 * A million owned ranges: memory and restart time against etcd with as many keys, and the growth of
 * each large operation from a map of a tenth the size. Memory is measured with real storage nodes.
 * For the rest, servers have a 512 MB heap limit, and two simulated nodes own half of the ranges
 * each. They renew default leases, and keep no view of their ranges.
 */

import { LEASE_MS_DEFAULT, renewMsMax } from "../../../src/common/wire/limits.ts";
import type { Finding, Scenario, Setting } from "../bench.ts";
import { COMMITS } from "../../kit/processes/builds.ts";
import { callEtcd, KV, TXN_OPERATIONS } from "../clusters/etcd-api.ts";
import { EtcdCluster } from "../clusters/etcd-cluster.ts";
import { OurCluster, SHARD } from "../clusters/our-cluster.ts";
import { RenewalLoad } from "../leases/renewal-load.ts";
import { memoryMbOf } from "../../kit/processes/usage.ts";
import { delay, eventually, secondsOf } from "../../kit/processes/waiting.ts";
import { atMost, overRounds, type RowHead } from "../report/results.ts";
import { inParallel, makeKeyspace } from "../writes/grant-pool.ts";
import { keyOf } from "../writes/names.ts";
import { BASELINE, withRealNodes, withReleasedNodes } from "./million-ranges-nodes.ts";

const HEAP_LIMIT = "--max-old-space-size=512";
const KEYSPACE = "large";
const STEP_TIMEOUT_MS = 120_000;
const POLL_MS = 50;
const SHARD_LABEL = `group="${SHARD}"`;
/** About what a range record holds beside its start key. */
const ETCD_VALUE = Buffer.alloc(64, "v");

interface Footprint {
  readonly residentMb: number;
  readonly restartS: number;
}

interface Reading {
  readonly restartS: number;
  readonly importS: number;
  readonly failoverS: number;
  readonly checkpointS: number;
  readonly peakMb: number;
  readonly elections: number;
  readonly lapses: number;
}

const GROWTH = [
  ["import", "importS", "s", "import, until simulated nodes own every range"],
  ["failover", "failoverS", "s", "a node with half of the ranges expires, until all are owned"],
  ["checkpoint", "checkpointS", "s", "one checkpoint"],
  ["restart-growth", "restartS", "s", "how the restart time grows with the ranges"],
  ["peak", "peakMb", "MB", "largest resident memory of a server at any time"],
] as const;

const ROWS: readonly RowHead[] = [
  {
    name: "million-ranges",
    what: "1,000,000 owned ranges: resident memory of the largest server",
    unit: "MB",
    against: "etcd with as many keys",
    floor: atMost(0.7, "peer"),
    aim: atMost(0.35, "peer"),
  },
  {
    name: "million-ranges-nodes",
    what: "1,000,000 ranges: import, until real nodes own them all",
    unit: "s",
    against: `${BASELINE} (${COMMITS[BASELINE]})`,
    floor: atMost(0.6, "peer"),
    aim: atMost(0.2, "peer"),
  },
  {
    name: "million-ranges-restart",
    what: "restart of a follower with 1,000,000 ranges",
    unit: "s",
    against: "etcd with as many keys",
    floor: atMost(1, "peer"),
    aim: atMost(0.3, "peer"),
  },
  ...GROWTH.map(([name, , unit, what]) => ({
    name: `million-ranges-${name}`,
    what,
    unit,
    against: "a tenth of the ranges",
    floor: atMost(12, "peer"),
  })),
  {
    name: "million-ranges-elections",
    what: "elections during the whole scenario",
    unit: "elections",
    floor: atMost(0),
  },
  {
    name: "million-ranges-lapses",
    what: "leases that lapsed on running nodes",
    unit: "leases",
    floor: atMost(0),
  },
];

export const millionRanges: Scenario = { name: "million-ranges", rows: ROWS, runAlone: measure };

async function measure(setting: Setting): Promise<readonly Finding[]> {
  const { largeRanges } = setting.sizes;
  const real = await withRealNodes(setting, largeRanges);
  const etcd = setting.withPeer ? await etcdFootprint(setting, largeRanges) : undefined;
  const finding = (ours: number, peer?: number): Finding => ({
    ours: overRounds([ours]),
    peer: peer === undefined ? undefined : overRounds([peer]),
    note: "",
  });
  const memory: Finding = {
    ...finding(real.residentMb, etcd?.residentMb),
    note: `${largeRanges} ranges, real nodes: ${real.nodeCount}`,
  };
  if (setting.isForPage) return [memory];
  const released = await withReleasedNodes(setting, largeRanges);
  const small = await onOwnCluster(setting, Math.ceil(largeRanges / 10));
  const large = await onOwnCluster(setting, largeRanges);
  return [
    memory,
    finding(real.ownedS, released?.ownedS),
    finding(large.restartS, etcd?.restartS),
    ...GROWTH.map(([, field]) => finding(large[field], small[field])),
    finding(real.elections + small.elections + large.elections),
    finding(real.lapses + small.lapses + large.lapses),
  ];
}

async function onOwnCluster(setting: Setting, ranges: number): Promise<Reading> {
  const { cleanups, profiles, sizes } = setting;
  const cluster = await OurCluster.start(cleanups, [HEAP_LIMIT, ...profiles.nodeOptions]);
  const timed = async (what: string, work: () => Promise<number>): Promise<number> => {
    const seconds = await work();
    const resident = cluster.pids.map((pid) => memoryMbOf(pid, "VmRSS").toFixed(0)).join(", ");
    setting.say(`million-ranges: ${ranges}: ${what} ${seconds.toFixed(2)} s; ${resident} MB`);
    return seconds;
  };
  const profiled = (what: string, work: () => Promise<number>): Promise<number> =>
    timed(what, () => profiles.during(`${what}-${ranges}`, cluster, work));
  const largestPeakMb = (): number =>
    Math.max(...cluster.pids.map((pid) => memoryMbOf(pid, "VmHWM")));
  const termsBefore = await cluster.terms();
  const leader = await cluster.leader();
  const leaseDurationMs = Math.min(LEASE_MS_DEFAULT, sizes.ownerLeaseMs);
  const terms = { leaseDurationMs, renewIntervalMs: renewMsMax(leaseDurationMs) };
  const shape = { name: KEYSPACE, nodes: 2, rangesPerNode: Math.ceil(ranges / 2), ...terms };
  const load = new RenewalLoad(cluster, leader.grpc, shape);
  const close = cleanups.add(() => load.close());

  const importS = await profiled("import", () => secondsOf(() => load.acquire()));
  load.keepUp();
  await cluster.waitCaughtUp();
  await delay(sizes.settleMs);
  const failoverS = await profiled("failover", () => failOver(cluster, load));
  const peakBeforeMb = largestPeakMb();
  const restartS = await timed("restart", () => restartFollower(cluster));
  const checkpointS = await profiled("checkpoint", () => checkpoint(cluster));

  const expiries = (await cluster.metrics(leader))("cadastre_lease_expiries_total", SHARD_LABEL);
  const lapses = expiries - shape.rangesPerNode;
  const elections = (await cluster.terms()) - termsBefore;
  const peakMb = Math.max(peakBeforeMb, largestPeakMb());
  await close();
  await cluster.stop();
  return { importS, failoverS, restartS, checkpointS, peakMb, elections, lapses };
}

/** From the expiry of one node's leases until the planner has granted them all to the other. */
async function failOver(cluster: OurCluster, load: RenewalLoad): Promise<number> {
  const leader = await cluster.leader();
  const until = (what: string, metric: string, test: (value: number) => boolean) =>
    eventually(what, STEP_TIMEOUT_MS, async () => {
      await delay(POLL_MS);
      return test((await cluster.metrics(leader))(metric, SHARD_LABEL)) || undefined;
    });
  await cluster.client.keyspaces.updateKeyspace({ keyspace: KEYSPACE, placement: "auto" });
  load.dropNode();
  await until("the leases have expired", "cadastre_lease_expiries_total", (count) => count > 0);
  return secondsOf(() => until("all are owned", "cadastre_unowned_ranges", (left) => left === 0));
}

async function restartFollower(cluster: OurCluster): Promise<number> {
  await cluster.waitCaughtUp();
  const follower = await cluster.follower();
  process.kill(follower.pid, "SIGKILL");
  return secondsOf(() => cluster.restart(follower.id));
}

/**
 * No call asks for a checkpoint, so this fills the log with imports that it aborts, until the
 * leader has taken one of the whole map. Answers how long the leader says that it took.
 */
async function checkpoint(cluster: OurCluster): Promise<number> {
  const { keyspaces } = cluster.client;
  const leader = await cluster.leader();
  const keyspace = "filler";
  await makeKeyspace(cluster.client, keyspace, 1);
  const rows = Array.from({ length: 60 }, (_, at) => ({
    startKey: Buffer.alloc(at === 0 ? 0 : 4_000, at),
    intendedNodeId: undefined,
  }));
  const read = async () => {
    const metrics = await cluster.metrics(leader);
    const of = (name: string): number => metrics(`cadastre_${name}`, SHARD_LABEL);
    const [count, seconds] = [of("checkpoints_total"), of("checkpoint_seconds_total")];
    return { count, seconds, index: of("snapshot_index"), applied: of("applied_index") };
  };
  const first = await read();
  let [before, last] = [first, first];
  return eventually("a checkpoint is taken", STEP_TIMEOUT_MS, async () => {
    const id = { keyspace, importId: `filler-${last.applied}` };
    await keyspaces.stageImport({ ...id, part: 0, rows });
    await keyspaces.abortImport(id);
    const now = await read();
    if (now.count > last.count) before = last;
    last = now;
    if (now.index < first.applied || now.count === before.count) return undefined;
    return (now.seconds - before.seconds) / (now.count - before.count);
  });
}

async function etcdFootprint({ cleanups, sizes, say }: Setting, keys: number): Promise<Footprint> {
  const etcd = await EtcdCluster.start(cleanups);
  const leader = await etcd.leader();
  const firsts = Array.from({ length: keys / TXN_OPERATIONS + 1 }, (_, at) => at * TXN_OPERATIONS);
  const putFrom = async (first: number): Promise<void> => {
    const length = Math.min(TXN_OPERATIONS, keys - first);
    const put = (at: number) => ({ put: { key: keyOf(first + at), value: ETCD_VALUE } });
    const success = Array.from({ length }, (_, at) => put(at));
    await callEtcd(leader.client, KV.Txn, { success }, STEP_TIMEOUT_MS);
  };
  await inParallel(firsts, putFrom, 8);
  await delay(sizes.settleMs);
  const residentMb = Math.max(...etcd.pids.map((pid) => memoryMbOf(pid, "VmRSS")));
  const follower = etcd.members.find((member) => member !== leader) ?? leader;
  follower.process.child.kill("SIGKILL");
  const restartS = await secondsOf(async () => {
    await etcd.restart(follower);
    // A linearizable read returns once the member has caught up.
    await eventually("the member serves", STEP_TIMEOUT_MS, () =>
      callEtcd(follower.client, KV.Range, { key: keyOf(0) }, STEP_TIMEOUT_MS).catch(() => {}),
    );
  });
  say(`million-ranges: etcd: restart ${restartS.toFixed(2)} s; ${residentMb.toFixed(0)} MB`);
  await etcd.stop();
  return { residentMb, restartS };
}
