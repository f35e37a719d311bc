/**
 * The part of million-ranges.ts with real storage nodes: the planner spreads an imported map over
 * `cadastre node run` processes, which watch, store, accept and renew every range. The servers and
 * the leases have their default options, and servers and nodes are of the same build.
 */

import { LEASE_MS_DEFAULT, renewMsMax } from "../../../src/common/wire/limits.ts";
import { releasedBuild } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { memoryMbOf } from "../../kit/processes/usage.ts";
import { delay, eventually, secondsOf } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import type { Setting } from "../bench.ts";
import { OurCluster, SHARD } from "../clusters/our-cluster.ts";
import { SUBJECT } from "../clusters/subject.ts";
import { Profiles } from "../clusters/profiles.ts";
import { importRanges } from "../leases/owned-ranges.ts";

/** The budget is a share of the time that this release takes. */
export const BASELINE = "0.3.0";

const KEYSPACE = "large";
const RANGES_PER_NODE = 100_000;
const TERMS = { leaseDurationMs: LEASE_MS_DEFAULT, renewIntervalMs: renewMsMax(LEASE_MS_DEFAULT) };
const STEP_TIMEOUT_MS = 600_000;
const POLL_MS = 500;

export interface NodesReading {
  readonly nodeCount: number;
  readonly ownedS: number;
  readonly residentMb: number;
  readonly elections: number;
  readonly lapses: number;
}

/** undefined: in the short form, and without the git history. */
export async function withReleasedNodes(
  setting: Setting,
  ranges: number,
): Promise<NodesReading | undefined> {
  if (!setting.withRelease) return undefined;
  const build = await releasedBuild(BASELINE).catch((error: Error) => {
    setting.say(`the release is SKIPPED: ${error.message}`);
  });
  if (build === undefined) return undefined;
  const say = (line: string): void => setting.say(`${line} (release ${BASELINE})`);
  const profiles = new Profiles(undefined, say);
  return withRealNodes({ ...setting, profiles, say }, ranges, build.binary);
}

export async function withRealNodes(
  setting: Setting,
  ranges: number,
  binary: string = SUBJECT.binary,
): Promise<NodesReading> {
  const { cleanups, profiles, say } = setting;
  const cluster = await OurCluster.start(cleanups, profiles.nodeOptions, { binary });
  const nodeCount = Math.ceil(ranges / RANGES_PER_NODE);
  const nodes = startNodes(setting, cluster, nodeCount, binary);
  const until = (what: string, isDone: () => boolean | Promise<boolean>) =>
    eventually(what, STEP_TIMEOUT_MS, async () => {
      await delay(POLL_MS);
      const ended = nodes.find((node) => !node.isRunning());
      if (ended !== undefined) throw new Error(`a node has ended: ${ended.output()}`);
      return (await isDone()) || undefined;
    });
  await until("the nodes have sessions", () =>
    nodes.every((node) => /session open|renewed/.test(node.output())),
  );
  const termsBefore = await cluster.terms();
  const leader = await cluster.leader();
  const metric = async (name: string) => (await cluster.metrics(leader))(name, `group="${SHARD}"`);

  const own = (): Promise<number> =>
    secondsOf(async () => {
      await importRanges(cluster, { name: KEYSPACE, nodeIds: [], ranges, ...TERMS });
      await cluster.client.keyspaces.updateKeyspace({ keyspace: KEYSPACE, placement: "auto" });
      await until("all are owned", async () => (await metric("cadastre_unowned_ranges")) === 0);
    });
  const profiled = { node: there(nodes[0]?.child.pid) };
  const ownedS = await profiles.during("nodes", cluster, own, profiled);
  await until(
    "the nodes renew all ranges",
    () => nodes.reduce((sum, node) => sum + renewedCount(node), 0) >= ranges,
  );
  await cluster.waitCaughtUp();
  const resident = cluster.pids.map((pid) => Math.round(memoryMbOf(pid, "VmRSS")));
  say(`million-ranges: ${ranges}: real nodes ${ownedS.toFixed(2)} s; ${resident.join(", ")} MB`);
  const lapses = await metric("cadastre_lease_expiries_total");
  const elections = (await cluster.terms()) - termsBefore;
  // After SIGTERM they would hand every range over.
  await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
  await cluster.stop();
  return { nodeCount, ownedS, residentMb: Math.max(...resident), elections, lapses };
}

function startNodes(
  { cleanups, profiles }: Setting,
  cluster: OurCluster,
  length: number,
  binary: string,
): Running[] {
  const NODE_OPTIONS = [process.env["NODE_OPTIONS"] ?? "", ...profiles.nodeOptions].join(" ");
  const folder = temporaryFolder("nodes", cleanups);
  const endpoints = `--endpoints=${cluster.endpoints.join()}`;
  return Array.from({ length }, (_, at) => {
    const args = ["node", "run", `n${at}`, `--data-dir=${folder}/${at}`, endpoints];
    args.push(`--keyspace=${KEYSPACE}`);
    return start(binary, args, { cleanups, env: { NODE_OPTIONS }, ipc: true, keepsTail: true });
  });
}

/** The ranges of its last renewal, or 0 if it has printed much since. */
function renewedCount(node: Running): number {
  const count = [...node.output().matchAll(/renewed +([\d,]+) range/g)].at(-1)?.[1] ?? "0";
  return Number(count.replaceAll(",", ""));
}
