// The alerts and panels in promtool, on what seven servers export in virtual time. Keyspace "wide"
// is split: one range is in shard 1, on servers 4 to 6, and three are in shard 3, on 1 to 3.
import { expect, test } from "vitest";
import { metricsText } from "../../../src/directory/admin/metrics.ts";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { clusterStatus } from "../../../src/directory/server/features/cluster/status.ts";
import { adminPort, readVerdict } from "../../../src/directory/server/process/admin-port.ts";
import { dashboardQueries } from "../../deploy/monitoring.ts";
import { VirtualCluster } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import { type Check, evaluate, firing, type Samples } from "./promtool.ts";

async function start(): Promise<{ cluster: VirtualCluster; placed: VirtualNodes }> {
  const cluster = new VirtualCluster({ count: 7, shards: 2, tracksLinks: true });
  const placed = new VirtualNodes(cluster);
  await cluster.create("manual", 2);
  await placed.create({ partitions: undefined, splitAt: ["g", "m", "t"] }, "wide");
  await cluster.settled();
  await cluster.split("wide", "g");
  for (const group of [1, 2, 3]) {
    await cluster.settled();
    expect((await cluster.move(group, group === 1 ? [4, 5, 6] : [1, 2, 3])).ok).toBe(true);
  }
  await cluster.settled();
  await placed.join("a", { keyspaces: ["wide"] });
  await placed.until({ a: 4 });
  return { cluster, placed };
}

/** Lets the cluster settle, and repeats one scrape of these targets for the half hour. */
async function scrape(
  cluster: VirtualCluster,
  targets: readonly number[] = cluster.ids,
): Promise<Samples> {
  await cluster.clock.advance(20_000);
  const samples: Record<string, string> = {};
  for (const id of targets as ServerId[]) {
    const text = cluster.runningIds.includes(id) ? `${await exported(cluster, id)}up 1` : "up 0";
    for (const [, name, labels = "", value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      samples[`${name}{job="cadastre",instance="${id}",${labels}}`] = `${value}x30`;
    }
  }
  return samples;
}

async function exported(cluster: VirtualCluster, id: ServerId): Promise<string> {
  const core = cluster.core(id);
  const verdict = await cluster.result(readVerdict(core.services));
  const port = adminPort({
    core,
    facts: { fatalError: undefined },
    drain: new AbortController().signal,
    clock: cluster.clock,
    status: () => clusterStatus(core.groups, core.clusterFacts),
    syncHistogram: () => undefined,
    snapshotSends: () => ({ active: 0, results: {}, sentBytes: 0 }),
  });
  return metricsText({ ...port.metrics(), verdict });
}

function filled(query: string): string {
  return query.replaceAll("$job", "cadastre").replaceAll("$__rate_interval", "5m");
}

function panel(title: string, target = 0): string {
  return filled(there(dashboardQueries(title)[target]));
}

function stat(title: string, value: number): Check {
  return [panel(title), { "{}": value }];
}

/** The four ranges of "manual" never have an owner. */
function ranges(unowned: number): Check[] {
  return [
    stat("Unowned ranges", 4 + unowned),
    [panel("Ranges"), { '{keyspace="manual"}': 4, '{keyspace="wide"}': 4 }],
    [panel("Ranges", 1), { '{keyspace="manual"}': 4, '{keyspace="wide"}': unowned }],
  ];
}

function oneNode(state: string): Check {
  return [`(${panel("Storage nodes")}) > 0`, { [`{state="${state}"}`]: 1 }];
}

test("a healthy cluster fires nothing, and the panels count everything once", async () => {
  const { cluster } = await start();
  // Virtual servers have no process, disk, certificate or router. compose.test.ts has those.
  const absent = /process_|nodejs_|log_sync|certificate|denials|router/;
  const queries = dashboardQueries().filter((query) => !absent.test(query));
  evaluate(await scrape(cluster), [
    firing(""),
    ...ranges(0),
    oneNode("up"),
    stat("Servers up", 7),
    stat("Groups without a leader", 0),
    [`sum(${panel("Groups led")})`, { "{}": 4 }],
    ...queries.map((query): Check => [`group(${filled(query)})`, { "{}": 1 }]),
  ]);
  evaluate(await scrape(cluster, [1, 2, 3, 4, 5, 6]), [firing("ServersNotScraped")]);
  evaluate({}, [firing("NoTargets"), [panel("Groups without a leader"), {}]]);
});

test("unowned ranges add up over shards, and a cut-off replica does not hide them", async () => {
  const { cluster, placed } = await start();
  cluster.cutOff(2 as ServerId);
  await placed.kill("a");
  evaluate(await scrape(cluster), [
    firing("RangesUnowned NodeDown NoLeader ServerImpaired"),
    ...ranges(4),
    oneNode("down"),
    stat("Groups without a leader", 0),
    ['group by (subject) (ALERTS{alertname="CadastreServerImpaired"})', { '{subject="2"}': 1 }],
  ]);
});

test("a shard without a quorum is reported, and hides no unowned range of another", async () => {
  const { cluster, placed } = await start();
  for (const id of [5, 6]) cluster.crash(id as ServerId);
  await placed.kill("a");
  evaluate(await scrape(cluster), [
    firing("ProcessDown QuorumLost NoLeader ServerImpaired RangesUnowned"),
    ...ranges(3),
    stat("Groups without a leader", 1),
  ]);
});

test("a shard is missed when all its servers vanish together with their targets", async () => {
  const { cluster } = await start();
  for (const id of [4, 5, 6]) cluster.crash(id as ServerId);
  evaluate(await scrape(cluster, cluster.runningIds), [
    firing("ServersNotScraped QuorumLost ShardSilent ServerImpaired"),
    stat("Groups without a leader", 1),
  ]);
});
