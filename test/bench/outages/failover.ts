/**
 * How long nobody is served after the leader is gone: killed outright, or paused, as by a stall
 * that does not end. From the signal to the answer of the next grant, which the public client
 * library makes; for the peer, of the next Put, tried at one surviving member after the other.
 * And how long it takes to have another lead on purpose, the next grant included, and how long
 * writes pause while the leader stops gracefully or a dead server is replaced.
 */

import { ITEMS_MAX } from "../../../src/common/wire/limits.ts";
import type { Bench, Finding, Scenario } from "../bench.ts";
import { callEtcd, KV } from "../clusters/etcd-api.ts";
import type { EtcdCluster, EtcdMember } from "../clusters/etcd-cluster.ts";
import { keyOf } from "../writes/names.ts";
import { SHARD } from "../clusters/our-cluster.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { atMost, type RowHead, type Measured } from "../report/results.ts";
import { median, percentile, spreadOf } from "../statistics.ts";
import { maintenancePauses } from "./maintenance.ts";

const RANGES = 1_000;
const LEASES = 2 * ITEMS_MAX;
const GIVE_UP_MS = 30_000;
const PUT_TIMEOUT_MS = 100;
const PUT_PAUSE_MS = 5;
const WHO_ASKS = "ours asked by the client library as ever, the peer only at its survivors";

const ROWS: readonly RowHead[] = [
  {
    name: "failover",
    what: "leader killed, until the next grant is acknowledged, p50",
    unit: "s",
    against: "etcd Put from grpc-js",
    floor: atMost(0.3, "peer"),
    aim: atMost(0.05, "peer"),
  },
  {
    name: "failover-p99",
    what: "leader killed, until the next grant, p99",
    unit: "s",
    against: "etcd Put from grpc-js",
    floor: atMost(1.5),
  },
  {
    name: "failover-paused",
    what: "leader frozen, until the next grant is acknowledged, p50",
    unit: "s",
    against: "etcd Put from grpc-js",
    floor: atMost(1, "peer"),
    aim: atMost(0.4, "peer"),
  },
  {
    name: "failover-paused-p99",
    what: "leader frozen, until the next grant, p99",
    unit: "s",
    against: "etcd Put from grpc-js",
  },
  {
    name: "failover-planned",
    what: "leadership moved on request, and the next grant acknowledged, p50",
    unit: "s",
    floor: atMost(0.1),
  },
  {
    name: "failover-leases",
    what: `leader killed while ${LEASES} ranges are owned, until the next grant, the quickest`,
    unit: "s",
    floor: atMost(0.5),
  },
  {
    name: "failover-stopped",
    what: "leader stopped with SIGTERM: longest pause of a writer, p50",
    unit: "s",
    floor: atMost(0.4),
  },
  {
    name: "failover-replaced",
    what: "a dead server is replaced by a new one: longest pause of a writer",
    unit: "s",
    floor: atMost(1.5),
  },
];

export const failover: Scenario = {
  name: "failover",
  rows: ROWS,
  run: measure,
};

type Way = "SIGKILL" | "SIGSTOP";

interface Outages {
  readonly ours: number[];
  readonly peer: number[];
}

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const { kills, pauses } = bench.sizes;
  const findings: Finding[] = [];
  for (const [way, count] of [
    ["SIGKILL", kills],
    ["SIGSTOP", pauses],
  ] as const) {
    const outages = await takeTurns(bench, way, count);
    const note = `${count} times, p99 of so few is the longest; ${WHO_ASKS}`;
    findings.push(outageFinding(outages, note, (seconds) => median(seconds)));
    findings.push(outageFinding(outages, note, (seconds) => percentile(seconds, 0.99)));
  }
  const planned: Outages = { ours: [], peer: [] };
  for (let turn = 1; turn <= kills; turn++) planned.ours.push(await ourOutage(bench, "planned"));
  findings.push(outageFinding(planned, `${kills} times`, (seconds) => median(seconds)));
  const pool = await bench.pool(RANGES + LEASES);
  await pool.refill();
  for (let owned = 0; owned < LEASES; owned += ITEMS_MAX) await pool.takeOwned(ITEMS_MAX);
  const leased: Outages = { ours: [], peer: [] };
  for (let turn = 1; turn <= kills; turn++) leased.ours.push(await ourOutage(bench, "SIGKILL"));
  findings.push(outageFinding(leased, `${kills} times`, (seconds) => Math.min(...seconds)));
  await pool.refill();
  const { stopped, replaced } = await maintenancePauses(bench);
  findings.push(outageFinding({ ours: stopped, peer: [] }, `${kills} times`, median));
  findings.push(outageFinding({ ours: [replaced], peer: [] }, "once", median));
  return findings;
}

function outageFinding(
  { ours, peer }: Outages,
  note: string,
  figure: (seconds: readonly number[]) => number,
): Finding {
  const measured = (seconds: readonly number[]): Measured => ({
    value: figure(seconds),
    spread: spreadOf(seconds),
  });
  return { ours: measured(ours), peer: peer.length === 0 ? undefined : measured(peer), note };
}

async function takeTurns(bench: Bench, way: Way, count: number): Promise<Outages> {
  const outages: Outages = { ours: [], peer: [] };
  for (let turn = 1; turn <= count; turn++) {
    const ours = await ourOutage(bench, way);
    outages.ours.push(ours);
    let beside = "";
    if (bench.peer !== undefined) {
      const theirs = await peerOutage(bench.peer, way, bench.sizes.settleMs);
      outages.peer.push(theirs);
      beside = `, etcd ${theirs.toFixed(3)} s`;
    }
    bench.say(`failover: ${way} ${turn} of ${count}: ${ours.toFixed(3)} s${beside}`);
  }
  return outages;
}

async function ourOutage(bench: Bench, way: Way | "planned"): Promise<number> {
  const { ours, sizes } = bench;
  const pool = await bench.pool(RANGES);
  const client = ours.newClient(`bench-failover-${process.hrtime.bigint()}`);
  const grantOne = async (): Promise<void> => {
    const { item } = await pool.takeOne();
    const request = { group: SHARD, items: [item], onlyUnowned: true };
    await client.ownership.grant(request, { deadlineMs: GIVE_UP_MS });
  };
  // So that the client knows the leader, as one does that is at work.
  await grantOne();
  await grantOne();
  const leader = await ours.leader();
  if (way !== "planned") process.kill(leader.pid, way);
  const startedAtMs = performance.now();
  try {
    if (way === "planned") await ours.moveLeader(leader);
    await grantOne();
  } finally {
    if (way === "SIGSTOP") process.kill(leader.pid, "SIGCONT");
  }
  const seconds = (performance.now() - startedAtMs) / 1_000;
  if (way === "SIGKILL") await ours.restart(leader.id);
  else await ours.waitCaughtUp();
  client.close();
  await delay(sizes.settleMs);
  return seconds;
}

async function peerOutage(etcd: EtcdCluster, way: Way, settleMs: number): Promise<number> {
  const leader = await etcd.leader();
  const survivors = etcd.members.filter((member) => member !== leader);
  leader.process.child.kill(way);
  const startedAtMs = performance.now();
  try {
    await putSomewhere(survivors);
  } finally {
    if (way === "SIGSTOP") leader.process.child.kill("SIGCONT");
  }
  const seconds = (performance.now() - startedAtMs) / 1_000;
  if (way === "SIGKILL") await etcd.restart(leader);
  else await etcd.waitReady();
  await delay(settleMs);
  return seconds;
}

async function putSomewhere(members: readonly EtcdMember[]): Promise<void> {
  const request = { key: keyOf(0), value: keyOf(0) };
  const startedAtMs = performance.now();
  for (let attempt = 0; performance.now() - startedAtMs < GIVE_UP_MS; attempt++) {
    const member = members[attempt % members.length];
    if (member === undefined) break;
    const answer = await callEtcd(member.client, KV.Put, request, PUT_TIMEOUT_MS).catch(noAnswer);
    if (answer !== undefined) return;
    await delay(PUT_PAUSE_MS);
  }
  throw new Error(`etcd has taken no write for ${GIVE_UP_MS} ms`);
}

function noAnswer(): undefined {
  return undefined;
}
