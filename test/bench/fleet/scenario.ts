/**
 * A fleet of real nodes with default options. They join at once, take their ranges, idle, and live
 * through a killed leader. Then all are frozen until their leases have lapsed, and get their ranges
 * back. A fleet of a tenth of the size does the same afterwards.
 *
 * The servers run on one half of the cores and the nodes on the other. On two cores, the times to
 * join, serve and recover therefore wait for the one core that all nodes share.
 */

import { LEASE_MS_DEFAULT, renewMsMax } from "../../../src/common/wire/limits.ts";
import { cpuMsOf, memoryMbOf } from "../../kit/processes/usage.ts";
import { delay, secondsOf } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { type Finding, findingOf, type Scenario, type Setting } from "../bench.ts";
import { type OurCluster, SHARD } from "../clusters/our-cluster.ts";
import { importRanges } from "../leases/owned-ranges.ts";
import { coresBetween, readCpu } from "../load/load.ts";
import { onOwnCluster } from "../replication/own-cluster.ts";
import { atMost, type RowHead } from "../report/results.ts";
import { pin } from "./cores.ts";
import { prepareNodes, type RealNodes } from "./real-nodes.ts";

const KEYSPACE = "fleet";
const TERMS = { leaseDurationMs: LEASE_MS_DEFAULT, renewIntervalMs: renewMsMax(LEASE_MS_DEFAULT) };
const against = "100 nodes with 10,000";

const ROWS = [
  {
    name: "fleet",
    what: "1,000 real nodes join, take 100,000 ranges, idle and lose the leader: the servers' CPU",
    unit: "s",
    against,
    floor: atMost(15, "peer"),
    aim: atMost(10, "peer"),
  },
  { name: "fleet-failed-joins", what: "joins that failed", unit: "joins", floor: atMost(0) },
  { name: "fleet-lapses", what: "leases that lapsed", unit: "leases", floor: atMost(0) },
  { name: "fleet-join", what: "until all nodes have joined", unit: "s", against },
  { name: "fleet-served", what: "from then until all ranges are served", unit: "s", against },
  { name: "fleet-idle", what: "CPU of the shard's idle leader", unit: "% of a core", against },
  { name: "fleet-memory", what: "the largest resident memory of a server", unit: "MB", against },
  {
    name: "fleet-outage",
    what: "all nodes were frozen for 25 s: until all ranges are served again",
    unit: "s",
    against,
  },
  { name: "fleet-relapses", what: "leases that lapsed again", unit: "leases", floor: atMost(0) },
] as const satisfies readonly RowHead[];

type Reading = Readonly<Record<(typeof ROWS)[number]["name"], number>> & { readonly note: string };

export const fleet: Scenario = {
  name: "fleet",
  rows: ROWS,
  runAlone: async (setting): Promise<Finding[]> => {
    const withNodes = (count: number): Promise<Reading> =>
      onOwnCluster((own, cluster) => measure(own, cluster, count))(setting);
    const large = await withNodes(setting.sizes.fleetNodes);
    if (setting.isForPage) {
      return ROWS.map(({ name }) => findingOf({ ours: [large], peer: [] }, (one) => one[name]));
    }
    const small = await withNodes(Math.ceil(setting.sizes.fleetNodes / 10));
    return ROWS.map((row, at) =>
      "against" in row
        ? findingOf({ ours: [large], peer: [small] }, (one) => one[row.name], at ? "" : large.note)
        : findingOf({ ours: [large[row.name] + small[row.name]], peer: [] }, (sum) => sum),
    );
  },
};

async function measure(setting: Setting, cluster: OurCluster, nodeCount: number): Promise<Reading> {
  const { profiles, say, sizes } = setting;
  const ranges = nodeCount * sizes.rangesPerNode;
  await importRanges(cluster, { name: KEYSPACE, nodeIds: [], ranges, ...TERMS });
  const nodes = await prepareNodes(setting, cluster, nodeCount);
  pin("servers", cluster.pids);
  pin("nodes", Object.values(nodes.pids));
  const cpu = { servers: 0, notes: [] as string[] };
  const phase = async (name: string, pids: readonly number[], work: () => Promise<unknown>) => {
    const read = () => [pids, Object.values(nodes.pids)].map((all) => there(cpuMsOf(all)) / 1_000);
    const before = read();
    const seconds = await secondsOf(work);
    const [servers = 0, own = 0] = read().map((now, at) => now - there(before[at]));
    cpu.servers += servers;
    cpu.notes.push(`${name} ${servers.toFixed(1)} s`);
    const used = `CPU of the servers ${servers.toFixed(1)} s, of the nodes ${own.toFixed(1)} s`;
    say(`fleet: ${nodeCount} nodes: ${name} took ${seconds.toFixed(1)} s; ${used}`);
    return seconds;
  };
  const profiled = (name: string, work: () => Promise<unknown>): Promise<number> =>
    profiles.during(
      `fleet-${nodeCount}-${name}`,
      cluster,
      () => phase(name, cluster.pids, work),
      nodes.pids,
    );

  const failures: string[] = [];
  const joinS = await profiled("joining", async () => failures.push(...(await nodes.join())));
  if (failures.length > 0) say(`fleet: ${failures.length} joins failed, such as ${failures[0]}`);
  const servedS = await profiled("granting", async () => {
    await cluster.client.keyspaces.updateKeyspace({ keyspace: KEYSPACE, placement: "auto" });
    await nodes.untilServed(ranges);
  });
  const leader = await cluster.leader();
  let idleCores = 0;
  await profiled("idling", async () => {
    await delay(5 * sizes.measureMs);
    const before = readCpu({ leader: [leader.pid] });
    await delay(10 * sizes.measureMs);
    idleCores = there(coresBetween(before, readCpu({ leader: [leader.pid] }))["leader"]);
  });
  const memoryMb = Math.max(...cluster.pids.map((pid) => memoryMbOf(pid, "VmHWM")));

  const survivors = cluster.pids.filter((pid) => pid !== leader.pid);
  await phase("failing over", survivors, async () => {
    process.kill(leader.pid, "SIGKILL");
    await delay(sizes.faultMs);
    await nodes.untilServed(ranges);
  });
  // A grant may also expire before its node has begun to serve it.
  const metrics = await cluster.metrics(await cluster.leader());
  const expiries = metrics("cadastre_lease_expiries_total", `group="${SHARD}"`);
  const lapses = Math.max(expiries, (await nodes.read()).lapses);
  say(`fleet: ${nodeCount} nodes: ${failures.length} failed joins, ${lapses} lapses`);
  const outage = await measureOutage(nodes, ranges, sizes.faultMs);
  say(`fleet: ${nodeCount} nodes: the outage ended after ${outage.seconds.toFixed(1)} s`);
  return {
    fleet: cpu.servers,
    "fleet-failed-joins": failures.length,
    "fleet-lapses": lapses,
    "fleet-join": joinS,
    "fleet-served": servedS,
    "fleet-idle": 100 * idleCores,
    "fleet-memory": memoryMb,
    "fleet-outage": outage.seconds,
    "fleet-relapses": outage.relapses,
    note: cpu.notes.join(", "),
  };
}

async function measureOutage(nodes: RealNodes, ranges: number, frozenMs: number) {
  const expected = (await nodes.read()).lapses + (frozenMs > LEASE_MS_DEFAULT ? ranges : 0);
  await nodes.pauseFor(frozenMs);
  const seconds = await secondsOf(() => nodes.untilServed(ranges, expected));
  return { seconds, relapses: (await nodes.read()).lapses - expected };
}
