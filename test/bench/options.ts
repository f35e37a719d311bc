/** The command line of the benchmark, and the sizes of its three forms. */

import { existsSync } from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { isRelease, RELEASES } from "../kit/processes/builds.ts";
import { balance } from "./balance/scenario.ts";
import type { Scenario, Sizes } from "./bench.ts";
import { heartbeatFleet } from "./fleet/heartbeats.ts";
import { idle } from "./fleet/idle.ts";
import { limitedFleets, limitedIdle } from "./fleet/limited/scenario.ts";
import { type Fault, FAULTS } from "./fleet/limited/trials.ts";
import { fleet } from "./fleet/scenario.ts";
import { deploy } from "./outages/deploy.ts";
import { deployWarm } from "./outages/warm/scenario.ts";
import { failover } from "./outages/failover.ts";
import { grayFailures } from "./outages/gray/scenario.ts";
import { guardCheck } from "./leases/guard-check.ts";
import { GRANT_SCENARIOS } from "./writes/grants.ts";
import { lookupStream } from "./reads/lookup-streams.ts";
import { LOOKUP_SCENARIOS } from "./reads/lookups.ts";
import { massExpiry } from "./leases/mass-expiry.ts";
import { movePause } from "./outages/move-pause.ts";
import { nodeDrain, nodeFailover } from "./outages/node-changes.ts";
import { renewals, renewalsMillion } from "./leases/renewals.ts";
import { replicatedIdle } from "./replication/idle.ts";
import { rollingRestart } from "./replication/rolling-restart.ts";
import { replicatedWrites } from "./replication/writes.ts";
import { isOnPage } from "./report/layout.ts";
import { routeCached } from "./routing/route-cached.ts";
import { routedRequest } from "./routing/routed-request.ts";
import { stampede } from "./routing/stampede.ts";
import { watchFanout } from "./reads/watch-fanout.ts";
import { largeNode } from "./scale/large-node.ts";
import { millionRanges } from "./scale/million-ranges.ts";
import { rebalancePlan } from "./scale/rebalance-plan.ts";
import { shards } from "./scale/shards.ts";
import { proxyTier } from "./sidecar/proxy-tier.ts";
import { sidecar } from "./sidecar/scenario.ts";
import { serviceFailover } from "./sidecar/service-failover.ts";
import { starts } from "./starts/scenario.ts";
import { state } from "./state/in-node.ts";
import { sidecarState } from "./state/in-sidecar.ts";
import { OVERLOAD_SCENARIOS } from "./writes/overload.ts";
import { tlsCost } from "./writes/tls-cost.ts";

export const SCENARIOS: readonly Scenario[] = [
  ...GRANT_SCENARIOS,
  ...LOOKUP_SCENARIOS,
  lookupStream,
  ...OVERLOAD_SCENARIOS,
  tlsCost,
  starts,
  millionRanges,
  shards,
  largeNode,
  fleet,
  ...limitedFleets(FAULTS),
  limitedIdle,
  heartbeatFleet,
  idle,
  watchFanout,
  failover,
  grayFailures,
  renewals,
  renewalsMillion,
  massExpiry,
  guardCheck,
  routeCached,
  stampede,
  routedRequest,
  sidecar,
  proxyTier,
  nodeFailover,
  serviceFailover,
  nodeDrain,
  deploy,
  deployWarm,
  movePause,
  replicatedWrites,
  state,
  sidecarState,
  rollingRestart,
  rebalancePlan,
  balance,
  // Last, because building its copies takes longest.
  replicatedIdle,
];

/** What `--for-page` runs. The page's row of a limited fleet needs only two of its faults. */
const PAGE_SCENARIOS: readonly Scenario[] = [
  ...SCENARIOS.filter(({ name }) => !name.startsWith("fleet-limited")),
  ...limitedFleets(["slowed", "paused"]),
].filter(({ rows }) => rows.some(isOnPage));
const PAGE_ROUNDS = 3;

const FULL: Sizes = {
  warmUpRounds: 2,
  rounds: 5,
  warmUpMs: 250,
  measureMs: 1_500,
  ranges: 60_000,
  cachedRanges: 1_000_000,
  ownerLeaseMs: 10_000,
  kills: 5,
  pauses: 5,
  settleMs: 1_000,
  faultMs: 25_000,
  nodes: 1_000,
  rangesPerNode: 100,
  renewIntervalMs: 3_000,
  expiryLeaseMs: 12_000,
  overloadMs: 20_000,
  largeRanges: 1_000_000,
  replicatedRanges: 64,
  deployedNodes: 6,
  fleetNodes: 1_000,
  limitedNodesMax: Infinity,
  roomPercent: 200,
  idleNodes: 20,
  keyspaces: 500,
};

/** For tuning: about 20 s a scenario. */
const QUICK: Sizes = {
  ...FULL,
  rounds: 2,
  ranges: 30_000,
  kills: 2,
  pauses: 2,
  faultMs: 12_000,
  ownerLeaseMs: 3_000,
  overloadMs: 8_000,
  largeRanges: 100_000,
  fleetNodes: 200,
};

/** To see that everything works. Its numbers mean nothing. */
const SHORT: Sizes = {
  warmUpRounds: 0,
  rounds: 1,
  warmUpMs: 50,
  measureMs: 150,
  ranges: 6_000,
  cachedRanges: 5_000,
  ownerLeaseMs: 2_000,
  kills: 1,
  pauses: 1,
  settleMs: 50,
  faultMs: 300,
  nodes: 20,
  rangesPerNode: 5,
  renewIntervalMs: 500,
  expiryLeaseMs: 2_000,
  overloadMs: 300,
  largeRanges: 2_000,
  replicatedRanges: 5,
  deployedNodes: 2,
  fleetNodes: 10,
  limitedNodesMax: 3,
  roomPercent: 200,
  idleNodes: 2,
  keyspaces: 10,
};

const TIMEOUT_S = 600;
/** A timer cannot wait for much longer. */
const TIMEOUT_S_MAX = 2_000_000;

export const USAGE: string = [
  "usage: npm run bench -- [SCENARIO ...] [--vs etcd] [--json FILE] [--results FILE]",
  "                        [--rounds N] [--seconds N] [--kills N] [--nodes N] [--ranges N]",
  "                        [--large N] [--quick | --short] [--profile FOLDER] [--timeout N]",
  "                        [--fault NAME] [--room N] [--for-page]",
  "       npm run bench -- --page FILE",
  "",
  `scenarios: ${SCENARIOS.map(({ name }) => name).join(" ")} (all of them if none is named)`,
  "--vs etcd       the same load on a three-member etcd, in turns",
  "--vs RELEASE    the same on a release, such as 0.3.0, in turns; --vs may be repeated",
  "--vs FOLDER     the same on another checkout that has been built, in turns",
  "--json FILE     the results as JSON",
  "--results FILE  the results as a table",
  "--rounds N      recorded rounds of each contestant (5)",
  "--seconds N     measured in each round (1.5)",
  "--kills N       leaders or services killed (5)",
  "--nodes N       storage nodes that renew or join, watchers, and clients that route (1000)",
  "--ranges N      of each storage node that renews (100)",
  "--large N       ranges of the scenarios with a million (1000000)",
  `--fault NAME    of fleet-limited, only ${FAULTS.join(", ")}; may be repeated`,
  "--room N        CPU limit of its servers, in percent of what the idle leader uses (200)",
  `--timeout N     seconds after which a scenario counts as failed (${TIMEOUT_S})`,
  "--quick         smaller and shorter, for tuning: about 20 s a scenario",
  "--profile DIR   CPU profiles of servers and nodes in the last round, which they slow down",
  `--for-page      only the rows of the performance page, beside etcd, in ${PAGE_ROUNDS} rounds`,
  "--page FILE     runs nothing: writes a run's JSON to the performance page and the README",
  "--short         everything for a moment, to see that it works",
].join("\n");

export interface BenchOptions {
  readonly scenarios: readonly Scenario[];
  readonly withPeer: boolean;
  /** The other builds that run in turns: releases, and the folders of checkouts. */
  readonly releases: readonly string[];
  readonly isShort: boolean;
  readonly isForPage: boolean;
  readonly jsonFile: string | undefined;
  readonly resultsFile: string | undefined;
  readonly profileFolder: string | undefined;
  readonly pageFile: string | undefined;
  /** For each scenario. */
  readonly timeoutMs: number;
  readonly sizes: Sizes;
}

/** What is wrong with the command line, in a line. */
export class UsageError extends Error {}

export function parseOptions(args: readonly string[]): BenchOptions {
  const { values, positionals } = parse(args);
  const { vs = [], short: isShort = false, "for-page": isForPage = false } = values;
  const folders = vs.filter((name) => name !== "etcd" && !isRelease(name));
  const unknown = folders.find((folder) => !existsSync(path.join(folder, "dist/.stamp")));
  if (unknown !== undefined) {
    const choices = `one of etcd, ${RELEASES.join(", ")}, or the folder of a built checkout`;
    throw new UsageError(`--vs ${unknown}: give ${choices}`);
  }
  const narrowed = values.fault === undefined ? [] : limitedFleets(values.fault.map(toFault));
  const offered = isForPage ? PAGE_SCENARIOS : SCENARIOS;
  const scenarios = positionals.map((name) => {
    const found = [...narrowed, ...offered].find((scenario) => scenario.name === name);
    if (found === undefined) throw new UsageError(`there is no scenario ${name}`);
    return found;
  });
  const base = isShort ? SHORT : values.quick === true ? QUICK : FULL;
  const rounds = isForPage ? Math.min(base.rounds, PAGE_ROUNDS) : base.rounds;
  const sizes: Sizes = {
    ...base,
    rounds: count("rounds", values.rounds) ?? rounds,
    measureMs: (count("seconds", values.seconds) ?? base.measureMs / 1_000) * 1_000,
    kills: count("kills", values.kills) ?? base.kills,
    nodes: count("nodes", values.nodes) ?? base.nodes,
    fleetNodes: count("nodes", values.nodes) ?? base.fleetNodes,
    rangesPerNode: count("ranges", values.ranges) ?? base.rangesPerNode,
    roomPercent: count("room", values.room) ?? base.roomPercent,
    largeRanges: count("large", values.large) ?? base.largeRanges,
  };
  return {
    scenarios: scenarios.length === 0 ? offered : scenarios,
    withPeer: isForPage || vs.includes("etcd"),
    releases: [...RELEASES.filter((release) => vs.includes(release)), ...folders],
    isShort,
    isForPage,
    jsonFile: values.json,
    resultsFile: values.results,
    profileFolder: values.profile,
    pageFile: values.page,
    timeoutMs: 1_000 * Math.min(count("timeout", values.timeout) ?? TIMEOUT_S, TIMEOUT_S_MAX),
    sizes,
  };
}

function parse(args: readonly string[]) {
  const text = { type: "string" } as const;
  try {
    return parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        vs: { type: "string", multiple: true },
        json: text,
        results: text,
        rounds: text,
        seconds: text,
        kills: text,
        nodes: text,
        ranges: text,
        large: text,
        fault: { type: "string", multiple: true },
        room: text,
        timeout: text,
        profile: text,
        page: text,
        "for-page": { type: "boolean" },
        quick: { type: "boolean" },
        short: { type: "boolean" },
      },
    });
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

function toFault(name: string): Fault {
  const found = FAULTS.find((fault) => fault === name);
  if (found === undefined) throw new UsageError(`--fault ${name}: give ${FAULTS.join(", ")}`);
  return found;
}

function count(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 1) return value;
  throw new UsageError(`--${flag} ${text}: must be a whole number from 1`);
}
