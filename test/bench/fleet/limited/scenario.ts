/**
 * Fleets whose servers have a CPU limit of twice what their idle leader uses. They lose the leader
 * in three ways, and come back from a slowdown and two pauses. etcd then gets the same limit.
 *
 * That is the same share of a core, and not twice etcd's own idle share. Recovery is sampled every
 * 0.5 s, so 0 means less than that. Messages are counted in the nodes' process: each call, ping,
 * dial and TLS handshake.
 */

import { there } from "../../../kit/there.ts";
import { type Finding, findingOf, type Scenario, type Setting } from "../../bench.ts";
import { withOwnCleanups } from "../../replication/own-cluster.ts";
import { atMost, type RowHead } from "../../report/results.ts";
import { median } from "../../statistics.ts";
import { KINDS, type Messages } from "../messages.ts";
import { LIBRARY_NODES } from "../real-nodes.ts";
import { etcdRig, ourRig, type Rig, type Shape } from "./rigs.ts";
import {
  type Fault,
  type Idle,
  measureIdle,
  runTrial,
  settle,
  SIGNALS,
  totalOf,
  type Trial,
} from "./trials.ts";

const HEARTBEAT_NODES = new URL("heartbeats-program.ts", import.meta.url);
const SMALL: Shape = { nodeCount: 150, withTls: false, program: LIBRARY_NODES };
const FLEETS: Readonly<Record<string, Shape>> = {
  "fleet-limited": SMALL,
  "fleet-limited-tls": { ...SMALL, withTls: true },
  "fleet-limited-500": { ...SMALL, nodeCount: 500 },
  "fleet-limited-500-tls": { ...SMALL, nodeCount: 500, withTls: true },
  "fleet-limited-heartbeat": { ...SMALL, withTls: true, program: HEARTBEAT_NODES },
};
/** Linux counts CPU time in steps of 10 ms, so the short form can measure none at all. */
const SHARE_MIN = 0.01;
const against = "etcd";

interface Run {
  readonly idle: Idle;
  readonly share: number;
  readonly trials: readonly Trial[];
}

/** A row shows the worst of its faults. */
interface Column extends Omit<RowHead, "name"> {
  readonly suffix: string;
  readonly isOf: (fault: Fault) => boolean;
  readonly figure: (trial: Trial, run: Run) => number;
}

const COLUMNS: readonly Column[] = [
  {
    suffix: "",
    what: "nodes that lose a lease to a killed, frozen or stopped leader",
    unit: "nodes",
    against,
    floor: atMost(0),
    isOf: (fault) => fault in SIGNALS,
    figure: ({ lapsedNodes }) => lapsedNodes,
  },
  {
    suffix: "-recovery",
    what: "after a slowdown or a pause, until all ranges are served; 60 means not at all",
    unit: "s",
    against,
    floor: atMost(10),
    aim: atMost(1),
    isOf: (fault) => fault === "slowed" || fault === "paused",
    figure: ({ recoveryS }) => recoveryS,
  },
  {
    suffix: "-stall",
    what: "after a pause of 90 s, which ends every session, until all ranges are served",
    unit: "s",
    against,
    isOf: (fault) => fault === "stalled",
    figure: ({ recoveryS }) => recoveryS,
  },
  {
    suffix: "-moved",
    what: "ranges that go to another node",
    unit: "ranges",
    aim: atMost(0),
    isOf: () => true,
    figure: ({ moved }) => moved,
  },
  {
    suffix: "-messages",
    what: "messages of the nodes in the busiest 10 s",
    unit: "x idle",
    against,
    floor: atMost(5),
    aim: atMost(2),
    isOf: () => true,
    figure: ({ messages }, { idle }) => totalOf(messages) / Math.max(1, totalOf(idle.messages)),
  },
];

export function limitedFleets(faults: readonly Fault[]): Scenario[] {
  const columns = COLUMNS.filter(({ isOf }) => faults.some(isOf));
  return Object.entries(FLEETS).map(([name, shape]) => ({
    name,
    rows: columns.map(({ suffix, what, isOf: _isOf, figure: _figure, ...head }, at) => ({
      ...head,
      name: `${name}${suffix}`,
      what: `${at === 0 ? `${titleOf(shape)} on limited servers` : "the same"}: ${what}`,
    })),
    runAlone: async (setting): Promise<Finding[]> => {
      const run = (start: typeof etcdRig, share?: number): Promise<Run> =>
        withOwnCleanups(setting, async (own) =>
          runFaults(own, await start(own, sized(own, shape)), { name, faults, share }),
        );
      const ours = await run(ourRig);
      const peer = setting.withPeer ? [await run(etcdRig, ours.share)] : [];
      return columns.map(({ isOf, figure, ...head }) => {
        const trialsOf = ({ trials }: Run) => trials.filter(({ fault }) => isOf(fault));
        const worst = (one: Run) => Math.max(...trialsOf(one).map((trial) => figure(trial, one)));
        const each = trialsOf(ours).map((one) => `${one.fault} ${round(figure(one, ours))}`);
        return findingOf(
          { ours: [ours], peer: "against" in head ? peer : [] },
          worst,
          each.join(", "),
        );
      });
    },
  }));
}

export const limitedIdle: Scenario = {
  name: "fleet-limited-idle",
  rows: [
    {
      name: "fleet-limited-idle",
      what: "CPU of the idle leader with 150 nodes",
      unit: "% of a core",
      against: "etcd with as many leases",
      floor: atMost(2.5, "peer"),
      aim: atMost(1, "peer"),
    },
    {
      name: "fleet-limited-idle-node",
      what: "CPU time of those nodes, for each renewal",
      unit: "us",
    },
  ],
  runAlone: (setting) => withOwnCleanups(setting, measureIdleFleets),
};

/** Both fleets are measured over the same seconds, so that they meet the same noise. */
async function measureIdleFleets(setting: Setting): Promise<Finding[]> {
  const { profiles, say, sizes } = setting;
  const shape = sized(setting, SMALL);
  const ours = await ourRig(setting, shape);
  const rigs = [ours, ...(setting.withPeer ? [await etcdRig(setting, shape)] : [])];
  const leaders = await Promise.all(rigs.map((rig) => rig.leaderPid()));
  const measure = () =>
    Promise.all(rigs.map((rig, at) => measureIdle(setting, rig, there(leaders[at]))));
  await settle(setting);
  const rounds: Idle[][] = [];
  for (let left = sizes.rounds; left > 0; left--) {
    const profiled = () =>
      profiles.during("fleet-limited-idle", ours.cluster, measure, ours.nodes.pids);
    const idles = await (left === 1 ? profiled() : measure());
    for (const [at, idle] of idles.entries()) {
      say(`fleet-limited-idle: ${rigs[at]?.name}: ${idleText(idle, shape.nodeCount)}`);
    }
    rounds.push(idles);
  }
  const [own, peer] = [rounds.map(([one]) => there(one)), rounds.flatMap(([, one]) => one ?? [])];
  const note = `${round(median(own.map(({ messages }) => totalOf(messages))))} messages a second`;
  const usOf = ({ nodes, messages }: Idle) => (1e6 * nodes) / Math.max(1, messages.renewals);
  return [
    findingOf({ ours: own, peer }, ({ leader }) => 100 * leader, note),
    findingOf({ ours: own, peer: [] }, usOf),
  ];
}

/** Without a `share`, the limit follows from this fleet's own idle leader. */
async function runFaults(
  setting: Setting,
  rig: Rig,
  plan: { name: string; faults: readonly Fault[]; share: number | undefined },
): Promise<Run> {
  const say = (line: string): void => setting.say(`${plan.name}: ${rig.name}: ${line}`);
  const leaderPid = await rig.leaderPid();
  await settle(setting);
  const idle = await measureIdle(setting, rig, leaderPid);
  const share = plan.share ?? Math.max(SHARE_MIN, (idle.leader * setting.sizes.roomPercent) / 100);
  say(`${idleText(idle, rig.nodeCount)}; the limit is ${round(100 * share)} %`);
  const trials: Trial[] = [];
  for (const [at, fault] of plan.faults.entries()) {
    const { trial, repair } = await runTrial(setting, rig, fault, share);
    const back = `${trial.hasRecovered ? "back" : "NOT BACK"} after ${round(trial.recoveryS)} s`;
    const lost = `${trial.lapsedNodes} nodes lost leases, ${trial.moved} ranges moved`;
    const sent = messagesText(trial.messages, rig.nodeCount);
    say(`${fault}: ${lost}${fault in SIGNALS ? "" : `, ${back}`}; ${sent}`);
    trials.push(trial);
    if (at < plan.faults.length - 1) await repair();
  }
  return { idle, share, trials };
}

function sized({ sizes }: Setting, shape: Shape): Shape {
  return { ...shape, nodeCount: Math.min(shape.nodeCount, sizes.limitedNodesMax) };
}

function titleOf({ nodeCount, program, withTls }: Shape): string {
  const kind = program === HEARTBEAT_NODES ? "Heartbeat nodes" : "nodes";
  return `${nodeCount} ${kind}${withTls ? " with TLS" : ""}`;
}

function idleText({ leader, nodes, messages }: Idle, nodeCount: number): string {
  const cpu = `CPU of the leader ${round(100 * leader)} %, of the nodes ${round(100 * nodes)} %`;
  return `idle: ${cpu}; ${messagesText(messages, nodeCount)}`;
}

function messagesText(messages: Messages, nodeCount: number): string {
  const parts = KINDS.map((kind) => `${round((10 * messages[kind]) / nodeCount)} ${kind}`);
  return `a node's messages in 10 s: ${parts.join(", ")}`;
}

function round(value: number): number {
  return Number(value.toFixed(1));
}
