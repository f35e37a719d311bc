/**
 * What a storage node pays for each request: the guard admits it, and is asked again before the
 * result leaves. No server takes part.
 */

import type { Epoch, GroupId, Incarnation, Revision } from "../../../src/base/brands.ts";
import { utf8ToBytes } from "../../../src/base/bytes.ts";
import type { Admission } from "../../../src/fence/guard/admission.ts";
import { EpochMap } from "../../../src/fence/epochs/epoch-map.ts";
import { admit, type GuardRequest, type GuardWorld } from "../../../src/fence/guard/guard.ts";
import { LeaseKeeper } from "../../../src/fence/leases/lease.ts";
import { OwnerClock } from "../../../src/fence/process/owner-clock.ts";
import type { Header, RangeRecord } from "../../../src/wire/api.ts";
import type { Finding, Scenario, Sizes } from "../bench.ts";
import { atMost, type Measured, overRounds } from "../report/results.ts";

const RANGES = 1_000;
const KEYSPACE = "bench";
const OWNER = { nodeId: "n1", incarnation: 1 as Incarnation };
const GROUP = 1 as GroupId;
const EPOCH = 5 as Epoch;
const LEASE_MS = 600_000;
/** Between two looks at the time; the heap is not collected meanwhile. */
const BATCH = 10_000;
const WARM_UP_BATCHES = 50;

export const guardCheck: Scenario = {
  name: "guard-check",
  rows: [
    {
      name: "guard-check",
      what: "a request of one key of 1,000 ranges: admit, still held, finish",
      unit: "us",
      floor: atMost(1),
    },
    {
      name: "guard-check-heap",
      what: "the same: allocated for each request",
      unit: "bytes",
      floor: atMost(1),
    },
    {
      name: "guard-check-heap-floor",
      what: "control: nothing but Date.now(), once for each of the two checks (law 18)",
      unit: "bytes",
    },
  ],
  runAlone: ({ sizes }) => Promise.resolve(measure(sizes)),
};

function measure({ measureMs, rounds, warmUpMs }: Sizes): readonly Finding[] {
  const world = heldWorld();
  const requests = requestsOf();
  const run = (batch: () => void): readonly Reading[] => {
    // The compiler needs some time of its own, and on a busy machine gets little.
    for (let at = 0; at < WARM_UP_BATCHES; at++) batch();
    runFor(warmUpMs, batch);
    return Array.from({ length: rounds }, () => runFor(measureMs / 4, batch));
  };
  const readings = run(() => checkAll(world, requests));
  const floor = bytesOf(run(readWallClock));
  const nowMs = world.clock.nowMs();
  const still = { ...world, clock: { nowMs: () => nowMs } };
  const stillBytes = bytesOf(run(() => checkAll(still, requests))).value;
  return [
    {
      ours: overRounds(readings.map(({ us }) => us)),
      peer: undefined,
      note: "processor time, by the owner's real clock",
    },
    {
      ours: bytesOf(readings),
      peer: undefined,
      note: `by the owner's real clock; ${stillBytes.toFixed(0)} bytes by one that stands still`,
    },
    { ours: floor, peer: undefined, note: "the engine allocates the number that it answers" },
  ];
}

interface Reading {
  readonly us: number;
  readonly bytes: number;
}

function bytesOf(readings: readonly Reading[]): Measured {
  return overRounds(readings.map(({ bytes }) => bytes));
}

function readWallClock(): void {
  for (let at = 0; at < 2 * BATCH; at++) {
    if (Date.now() < 0) throw new Error("it is after 1970");
  }
}

/**
 * Batches until the time is up. Processor time counts, because others may want the processor, too;
 * and of the bytes the median.
 */
function runFor(limitMs: number, batch: () => void): Reading {
  const startMs = performance.now();
  const heap: number[] = [];
  let busyUs = 0;
  do {
    const heapBefore = process.memoryUsage().heapUsed;
    const before = process.cpuUsage();
    batch();
    const { system, user } = process.cpuUsage(before);
    busyUs += system + user;
    heap.push((process.memoryUsage().heapUsed - heapBefore) / BATCH);
  } while (performance.now() - startMs < limitMs);
  const bytes = overRounds(heap).value;
  return { us: busyUs / (heap.length * BATCH), bytes };
}

function checkAll(world: GuardWorld, requests: readonly GuardRequest[]): void {
  let reuse: Admission | undefined;
  for (let at = 0; at < BATCH; at++) {
    const admitted = admit(world, requests[at % requests.length] as GuardRequest, reuse);
    if (!admitted.ok) throw new Error(admitted.error.message);
    reuse = admitted.value;
    if (!reuse.assertStillHeld().ok) throw new Error("the range is held");
    reuse.finish();
  }
}

/** All ranges of a keyspace, held by a lease that outlasts the run. */
function heldWorld(): GuardWorld {
  const clock = new OwnerClock();
  const keeper = new LeaseKeeper(OWNER, GROUP);
  const nowMs = clock.nowMs();
  const header = { group: GROUP, revision: EPOCH as number as Revision } as Header;
  const ranges = Array.from({ length: RANGES }, (_, at) => rangeAt(at));
  const accepted = ranges.map(({ descriptor }) => ({ ...descriptor, epoch: EPOCH }));
  const whole = { first: true, last: true, afterCompaction: false } as const;
  const frame = { kind: "snapshot", header, ranges, ...whole } as const;
  keeper.step({ kind: "frame", nowMs, frame: { ...frame, resumeToken: new Uint8Array(0) } });
  keeper.step({ kind: "accepted", nowMs, ranges: accepted });
  const sent = keeper.renewal(nowMs);
  if (sent === undefined) throw new Error("there is a view");
  const terms = { durationMs: LEASE_MS, renewIntervalMs: LEASE_MS / 3, servesOn: false };
  const durations = [{ keyspace: KEYSPACE, ...terms }];
  keeper.step({ kind: "renewed", nowMs, sent, answer: { header, durations, changes: [] } });
  const epochs = new EpochMap();
  return {
    nodeId: OWNER.nodeId,
    clock,
    epochs: {
      remember: () => Promise.resolve(),
      highWater: (keyspace, span) => epochs.highWater(keyspace, span),
      lowWater: (keyspace, span) => epochs.lowWater(keyspace, span),
    },
    groups: [{ keeper }],
    isOpen: () => true,
    catchUp: () => false,
    askDirectory: () => undefined,
    onAffine: () => {},
  };
}

function rangeAt(at: number): RangeRecord {
  const startKey = at === 0 ? new Uint8Array(0) : keyOf(at);
  const endKey = at === RANGES - 1 ? undefined : keyOf(at + 1);
  return {
    descriptor: {
      rangeId: `1.2.${at}`,
      keyspace: KEYSPACE,
      span: { startKey, endKey },
      epoch: EPOCH,
      owner: OWNER,
      replicas: [],
      descriptorRevision: EPOCH as number as Revision,
      group: GROUP,
    },
    successor: undefined,
    handOverRevision: 0 as Revision,
    intendedNodeId: undefined,
    acceptedEpoch: 0 as Epoch,
    mustHoldEpoch: 0 as Epoch,
    overlapMs: 0,
    untrustedNodeId: undefined,
    wish: undefined,
  };
}

function requestsOf(): readonly GuardRequest[] {
  // A prime stride: the next request is for another range.
  return Array.from({ length: RANGES }, (_, at) => {
    return { keyspace: KEYSPACE, key: keyOf((at * 389) % RANGES), epoch: EPOCH };
  });
}

function keyOf(at: number): Uint8Array {
  return utf8ToBytes(`user/${String(at).padStart(8, "0")}`);
}
