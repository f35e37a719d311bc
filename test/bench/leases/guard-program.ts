/** The measuring program of guard-check.ts. */

import type * as grpc from "../../../src/library/client/grpc/index.ts";
import type * as fence from "../../../src/library/fence/index.ts";
import { fromBuild, serveSteps } from "../clusters/build-program.ts";
import { median } from "../statistics.ts";
import { type BenchSeat, holdRanges } from "./bench-seat.ts";

/** Between two looks at the time; the heap is not collected meanwhile. */
const BATCH = 10_000;
const WARM_UP_BATCHES = 50;

interface Reading {
  readonly us: number;
  readonly bytes: number;
}

export interface GuardSteps {
  readonly hold: (endpoints: readonly string[], name: string, ranges: number) => Promise<void>;
  readonly check: (forMs: number) => Promise<Reading>;
  readonly readClocks: (forMs: number) => Promise<Reading>;
}

const libraries = {
  ...(await fromBuild<typeof grpc>("client/grpc/index.js")),
  ...(await fromBuild<typeof fence>("fence/index.js")),
};
let held: BenchSeat;

serveSteps<GuardSteps>({
  hold: async (...args) => {
    held = await holdRanges(libraries, ...args);
  },
  check: (forMs) => Promise.resolve(runFor(forMs, () => checkAll(held))),
  readClocks: (forMs) => Promise.resolve(runFor(forMs, readWallClock)),
});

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
  for (let at = 0; at < WARM_UP_BATCHES; at++) batch();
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
  const bytes = median(heap);
  return { us: busyUs / (heap.length * BATCH), bytes };
}

function checkAll({ seat, requests }: BenchSeat): void {
  let reuse: fence.Admission | undefined;
  for (let at = 0; at < BATCH; at++) {
    // A prime stride: the next request is for a distant range.
    const request = requests[(at * 389) % requests.length] as fence.GuardRequest;
    const admitted = seat.guard(request, reuse);
    if (!admitted.ok) throw new Error(admitted.error.message);
    reuse = admitted.value;
    if (!reuse.assertStillHeld().ok) throw new Error("the range is not held");
    reuse.finish();
  }
}
