/** A fleet that holds all its leases, on Cadastre or on etcd, with each side on its own cores. */

import { LEASE_MS_DEFAULT, renewMsMax } from "../../../../src/common/wire/limits.ts";
import { there } from "../../../kit/there.ts";
import type { Setting } from "../../bench.ts";
import { EtcdCluster } from "../../clusters/etcd-cluster.ts";
import { issueCertificates, OurCluster } from "../../clusters/our-cluster.ts";
import { importRanges } from "../../leases/owned-ranges.ts";
import { pin } from "../cores.ts";
import { prepareNodes, type RealNodes } from "../real-nodes.ts";

const KEYSPACE = "fleet";
const RANGES_PER_NODE = 10;
const TERMS = { leaseDurationMs: LEASE_MS_DEFAULT, renewIntervalMs: renewMsMax(LEASE_MS_DEFAULT) };
const ETCD_HOLDERS = new URL("etcd-program.ts", import.meta.url);

export interface Shape {
  readonly nodeCount: number;
  readonly withTls: boolean;
  /** Plays Cadastre's nodes. */
  readonly program: URL;
}

export interface Rig {
  readonly name: string;
  readonly nodes: RealNodes;
  readonly nodeCount: number;
  /** What the nodes serve when all is well. */
  readonly ranges: number;
  readonly pids: () => readonly number[];
  /** Of the shard, which gets the renewals. */
  readonly leaderPid: () => Promise<number>;
  /** Replaces this process of a server, whatever state it is in. */
  readonly restart: (pid: number) => Promise<void>;
}

export async function ourRig(
  setting: Setting,
  { nodeCount, withTls, program }: Shape,
): Promise<Rig & { readonly cluster: OurCluster }> {
  const { cleanups, profiles } = setting;
  const cluster = await OurCluster.start(cleanups, profiles.nodeOptions, { withTls });
  const ranges = nodeCount * RANGES_PER_NODE;
  await importRanges(cluster, { name: KEYSPACE, nodeIds: [], ranges, ...TERMS });
  const nodes = await prepareNodes(setting, cluster, nodeCount, program);
  await joinApart(setting, nodes, cluster.pids);
  await cluster.client.keyspaces.updateKeyspace({ keyspace: KEYSPACE, placement: "auto" });
  await nodes.untilServed(ranges);
  return {
    name: "Cadastre",
    cluster,
    nodes,
    nodeCount,
    ranges,
    pids: () => cluster.pids,
    leaderPid: async () => (await cluster.leader()).pid,
    restart: (pid) => cluster.restart(there(cluster.servers.find((one) => one.pid === pid)).id),
  };
}

export async function etcdRig(setting: Setting, { nodeCount, withTls }: Shape): Promise<Rig> {
  const tlsOf = withTls ? await issueCertificates(setting.cleanups) : undefined;
  const etcd = await EtcdCluster.start(setting.cleanups, tlsOf);
  const place = { endpoints: etcd.addresses, tls: tlsOf?.("admin") };
  const nodes = await prepareNodes(setting, place, nodeCount, ETCD_HOLDERS);
  await joinApart(setting, nodes, etcd.pids);
  return {
    name: "etcd",
    nodes,
    nodeCount,
    ranges: nodeCount,
    pids: () => etcd.pids,
    leaderPid: async () => (await etcd.leader()).process.pid,
    restart: (pid) => etcd.restart(there(etcd.members.find((one) => one.process.pid === pid))),
  };
}

/** The joins are spread over a renewal interval, so that the renewals are spread too. */
async function joinApart({ sizes }: Setting, nodes: RealNodes, serverPids: readonly number[]) {
  pin("servers", serverPids);
  pin("nodes", Object.values(nodes.pids));
  const [failure] = await nodes.join((sizes.settleMs / 1_000) * TERMS.renewIntervalMs);
  if (failure !== undefined) throw new Error(`a join has failed: ${failure}`);
}
