/**
 * Faults that kill nothing outright: how many leases they cost, and how long no write is
 * acknowledged. Each contestant meets each fault with a new cluster and its default settings.
 *
 * strace delays the syncs of both systems, and a proxy before each server forgets the clients'
 * connections. A lease is lost when its holder has to give it up. Cadastre's client may have fewer
 * connections to lose than etcd's, which use all members.
 */

import type { Finding, Scenario, Setting } from "../../bench.ts";
import { Cleanups } from "../../../kit/processes/cleanups.ts";
import { delay, eventually } from "../../../kit/processes/waiting.ts";
import { atMost, type Measured, overRounds, type RowHead } from "../../report/results.ts";
import { spreadOf } from "../../statistics.ts";
import { etcdRig } from "./etcd-rig.ts";
import { ourRig } from "./our-rig.ts";
import { LEASES, type Rig, SETUP_MS, slowDisk } from "./rig.ts";

const WRITE_EVERY_MS = 200;
/** A shorter time between two acknowledgements is slow service, and no outage. */
const GAP_MS_MIN = 1_000;
/** A round of both contestants takes over three minutes. */
const ROUNDS_MAX = 2;

interface Fault {
  readonly name: string;
  readonly what: string;
  /** Calls `begin` when the outage may begin, and rejects unless the fault has taken effect. */
  readonly inject: (rig: Rig, cleanups: Cleanups, begin: () => void) => Promise<unknown>;
}

const FAULTS: readonly Fault[] = [
  {
    name: "slow-leader",
    what: "the leader's disk takes 2 s a sync",
    inject: async (rig, cleanups, begin) => {
      const disk = slowDisk(await rig.leaderPid(), 2_000, cleanups);
      begin();
      await disk.expectFelt();
    },
  },
  {
    name: "slow-disks",
    what: "all disks take 400 ms a sync, and the leader is killed",
    inject: async (rig, cleanups, begin) => {
      const disks = new Map(rig.pids.map((pid) => [pid, slowDisk(pid, 400, cleanups)]));
      await Promise.all([...disks.values()].map((disk) => disk.expectFelt()));
      const leader = await rig.leaderPid();
      begin();
      process.kill(leader, "SIGKILL");
      // It is not gone while strace holds one of its threads.
      disks.get(leader)?.detach();
    },
  },
  {
    name: "forgotten",
    what: "the clients' open connections are forgotten, and new ones work",
    inject: ({ proxies }, _cleanups, begin) => {
      begin();
      for (const proxy of proxies) proxy.forget();
      return eventually("something is swallowed", SETUP_MS, () =>
        proxies.find(({ swallowedBytes }) => swallowedBytes > 0),
      );
    },
  },
];

const LOST = { unit: "leases", against: "etcd", floor: atMost(0) };

export const grayFailures: Scenario = {
  name: "gray-failures",
  rows: [
    { name: "gray-failures", what: `leases lost in the three faults below`, ...LOST },
    ...FAULTS.flatMap(({ name, what }): RowHead[] => [
      { name: `gray-${name}`, what: `${what}: leases lost, of ${LEASES}`, ...LOST },
      {
        name: `gray-${name}-outage`,
        what: `${what}: time without a write`,
        unit: "s",
        against: "etcd Put from grpc-js",
        aim: atMost(1, "peer"),
      },
    ]),
  ],
  runAlone: measure,
};

interface Harm {
  readonly lost: number;
  readonly outageS: number;
}

/** By contestant, and then by round. */
type Harms = readonly (readonly Harm[])[];

async function measure(setting: Setting): Promise<readonly Finding[]> {
  const { say, sizes, withPeer } = setting;
  const rounds = setting.isForPage ? 1 : Math.min(sizes.rounds, ROUNDS_MAX);
  const contestants = Object.entries({ Cadastre: ourRig, etcd: etcdRig }).slice(
    0,
    withPeer ? 2 : 1,
  );
  const byFault: Harms[] = [];
  for (const fault of FAULTS) {
    const harms = contestants.map((): Harm[] => []);
    for (let round = 1; round <= rounds; round++) {
      for (const [at, [name, start]] of contestants.entries()) {
        const harm = await suffer(setting, start, fault);
        harms[at]?.push(harm);
        const words = `${harm.lost} leases lost, ${harm.outageS.toFixed(1)} s without a write`;
        say(`gray-failures: ${fault.name}: round ${round} of ${rounds}: ${name} ${words}`);
      }
    }
    byFault.push(harms);
  }
  const note = `${rounds} times ${sizes.faultMs / 1_000} s; leases of the worst round`;
  const finding = ([ours = [], peer]: number[][], figure: typeof overRounds): Finding => ({
    ours: figure(ours),
    peer: peer && figure(peer),
    note,
  });
  const pick = (harms: Harms, field: keyof Harm): number[][] =>
    harms.map((side) => side.map((harm) => harm[field]));
  const totals = contestants.map((_, at) =>
    Array.from({ length: rounds }, (_one, round) =>
      byFault.reduce((sum, harms) => sum + (harms[at]?.[round]?.lost ?? 0), 0),
    ),
  );
  return [
    finding(totals, worstOf),
    ...byFault.flatMap((harms) => [
      finding(pick(harms, "lost"), worstOf),
      finding(pick(harms, "outageS"), overRounds),
    ]),
  ];
}

function worstOf(values: readonly number[]): Measured {
  return { value: Math.max(...values), spread: spreadOf(values) };
}

async function suffer(
  { cleanups: outer, sizes }: Setting,
  start: (cleanups: Cleanups) => Promise<Rig>,
  fault: Fault,
): Promise<Harm> {
  const cleanups = new Cleanups();
  const end = outer.add(() => cleanups.run());
  try {
    const rig = await start(cleanups);
    await rig.write();
    const acknowledgedMs: number[] = [];
    // On a schedule, so that a write that hangs does not hide the return of the service.
    const timer = setInterval(() => {
      rig.write().then(
        () => acknowledgedMs.push(performance.now()),
        () => {},
      );
    }, WRITE_EVERY_MS);
    cleanups.add(() => clearInterval(timer));
    await delay(sizes.settleMs);
    if (rig.lostLeases() > 0) throw new Error("a lease was lost before the fault");
    let startMs = 0;
    await fault.inject(rig, cleanups, () => (startMs = performance.now()));
    const endMs = startMs + sizes.faultMs;
    await delay(endMs - performance.now());
    return { lost: rig.lostLeases(), outageS: outageMs(acknowledgedMs, startMs, endMs) / 1_000 };
  } finally {
    await end();
  }
}

/** The sum of the long gaps between acknowledgements, with those at the start and at the end. */
export function outageMs(
  acknowledgedMs: readonly number[],
  startMs: number,
  endMs: number,
): number {
  let [sumMs, lastMs] = [0, startMs];
  for (const atMs of [...acknowledgedMs.filter((ms) => ms > startMs && ms < endMs), endMs]) {
    if (atMs - lastMs > GAP_MS_MIN) sumMs += atMs - lastMs;
    lastMs = atMs;
  }
  return sumMs;
}
