/**
 * A client's route cache with a million ranges: how fast it is read, how large it is, and how long
 * a change and a whole new snapshot keep its readers waiting. The frames are made here, so that no
 * server takes part, and decoding them is not measured.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import v8 from "node:v8";
import vm from "node:vm";
import type { Incarnation, Revision } from "../../../src/base/brands.ts";
import { utf8ToBytes } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { ok } from "../../../src/base/result.ts";
import type { RouteCache } from "../../../src/client/index.ts";
import { calledServices } from "../../../src/testing/called-services.ts";
import type { RangeRecord, WatchFrame } from "../../../src/wire/api.ts";
import {
  change,
  changesFrame,
  header,
  progressFrame,
  record,
  refuse,
  snapshotFrame,
} from "../../client/support.ts";
import { realClient } from "../../integration/support/clients.ts";
import type { Finding, Scenario, Sizes } from "../bench.ts";
import { atLeast, atMost, overRounds } from "../report/results.ts";
import { percentile } from "../statistics.ts";

const NODES = 1_000;
const FRAME_RANGES = 2_000;
/** Far more than the processor's caches hold the leaves of. */
const PROBES = 200_000;
const KEY_WORDS = 6;
const CHANGES = 2_000;
/** As after years of renewals, which makes ids and revisions long. */
const FIRST_REVISION = 1_000_000_000;

export const routeCached: Scenario = {
  name: "route-cached",
  rows: [
    {
      name: "route-cached",
      what: "peek of keys drawn evenly from all ranges, on one core",
      unit: "/s",
      floor: atLeast(2_000_000),
    },
    {
      name: "route-cached-size",
      what: "memory for each range, beside its key",
      unit: "bytes",
      floor: atMost(64),
    },
    {
      name: "route-cached-size-split",
      what: "the same after a tenth of the ranges was split, one by one",
      unit: "bytes",
      floor: atMost(64),
    },
    {
      name: "route-cached-delta",
      what: "a frame with a grant or a split is applied, p99",
      unit: "ms",
      floor: atMost(1),
    },
    {
      name: "route-cached-refresh",
      what: "a reader waits for its turn while a new snapshot is applied, p99",
      unit: "ms",
    },
  ],
  runAlone: ({ sizes }) => measure(sizes),
};

async function measure({ cachedRanges, measureMs, rounds }: Sizes): Promise<readonly Finding[]> {
  const source = new FrameSource(cachedRanges);
  const client = source.client();
  try {
    const emptyBytes = await usedBytes();
    const opening = client.routes({ keyspace: "k" });
    await source.snapshot();
    const cache = await opening;
    const bytesEach = async (): Promise<number> =>
      ((await usedBytes()) - emptyBytes) / cache.stats().ranges - startOf(1).length;
    const rangeBytes = await bytesEach();
    const prng = Prng.fromSeed(1);
    const draw = (): number => prng.nextInteger(0, cachedRanges - 1);
    // Side by side, as a socket brings them: as objects they would push the map out of the caches.
    const keys = Array.from({ length: PROBES }, () => `${startOf(draw())}/object`);
    const probes = new Int32Array(utf8ToBytes(keys.join("")).buffer);
    const rates: number[] = [];
    for (let round = 0; round <= rounds; round++) {
      rates.push(peeksPerSecond(cache, probes, Math.min(1_000, measureMs)));
      await source.progress();
    }
    const waitsMs = await waitsDuring(source.snapshot(), () =>
      peekAll(cache, probes.subarray(0, 10 * KEY_WORDS)),
    );
    const deltasMs: number[] = [];
    for (let one = 0; one < CHANGES; one++) deltasMs.push(await source.change(draw(), one % 2 > 0));
    for (let one = 0; one < cachedRanges / 10; one++) await source.change(draw(), true);
    const splitBytes = await bytesEach();
    const shape = `${cachedRanges} ranges of ${NODES} nodes, keys like ${startOf(1)}`;
    return [
      { ours: overRounds(rates.slice(1)), peer: undefined, note: `${shape}; processor time` },
      { ours: overRounds([rangeBytes]), peer: undefined, note: "heap and buffers, collected" },
      { ours: overRounds([splitBytes]), peer: undefined, note: `${cache.stats().ranges} ranges` },
      p99Of(deltasMs, `${CHANGES} frames`),
      p99Of(waitsMs, `every peek in ${waitsMs.length} turns had its route`),
    ];
  } finally {
    client.close();
  }
}

function p99Of(ms: readonly number[], note: string): Finding {
  const [p50, longest] = [0.5, 1].map((share) => percentile(ms, share).toFixed(2));
  const ours = overRounds([percentile(ms, 0.99)]);
  return { ours, peer: undefined, note: `${note}; p50 ${p50} ms, longest ${longest} ms` };
}

function peeksPerSecond(cache: RouteCache, probes: Int32Array, forMs: number): number {
  const before = process.cpuUsage();
  let peeks = 0;
  for (const endMs = performance.now() + forMs; peeks === 0 || performance.now() < endMs;) {
    peekAll(cache, probes);
    peeks += PROBES;
  }
  const { system, user } = process.cpuUsage(before);
  return (peeks * 1e6) / (user + system);
}

/** Reads what a request needs of each route. */
function peekAll(cache: RouteCache, probes: Int32Array): void {
  const words = new Int32Array(KEY_WORDS);
  const key = new Uint8Array(words.buffer);
  for (let at = 0; at < probes.length;) {
    for (let word = 0; word < KEY_WORDS; word++) words[word] = probes[at++] as number;
    const route = cache.peek(key);
    if (route?.address === undefined || route.epoch === 0) throw new Error("no route");
  }
}

async function waitsDuring(work: Promise<void>, read: () => void): Promise<readonly number[]> {
  const waitsMs: number[] = [];
  const done = new AbortController();
  void work.then(() => done.abort());
  while (!done.signal.aborted) {
    const beforeMs = performance.now();
    await nextTurn();
    waitsMs.push(performance.now() - beforeMs);
    read();
  }
  return waitsMs;
}

async function usedBytes(): Promise<number> {
  v8.setFlagsFromString("--expose-gc");
  const collect = vm.runInNewContext("gc") as () => void;
  // Buffers are freed some time after they were found dead.
  for (let pass = 0; pass < 3; pass++) {
    collect();
    await nextTurn();
  }
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

function startOf(range: number): string {
  return `tenant/${String(range * 37).padStart(10, "0")}`;
}

/** A directory that has one watch, and says when a frame was dealt with. */
class FrameSource {
  readonly #ranges: number;
  #revision = FIRST_REVISION;
  #onPull: () => void = () => {};
  #give: ((frame: WatchFrame) => void) | undefined;

  constructor(ranges: number) {
    this.#ranges = ranges;
  }

  client() {
    const keyspaces = [{ name: "k", leaseDurationMs: 10_000 }];
    const listed = ok({ header: header(), keyspaces, nextPageToken: "" });
    const next = () =>
      new Promise((resolve) => {
        this.#give = (frame) => resolve({ value: ok(frame) });
        this.#onPull();
      });
    const services = calledServices((_, method) => () => {
      if (method === "watch") return { [Symbol.asyncIterator]: () => ({ next }) };
      return Promise.resolve(method === "listKeyspaces" ? listed : refuse("DENIED"));
    });
    return realClient(["here:1"], "bench", (address) => ({ address, services, close: () => {} }));
  }

  async snapshot(): Promise<void> {
    const revision = ++this.#revision as Revision;
    const addresses = Array.from({ length: NODES }, (_, node) => {
      const owner = { nodeId: `node-${node}`, incarnation: 100_000 as Incarnation };
      return { owner, addresses: [`node-${node}:7600`], revision };
    });
    for (let from = 0; from < this.#ranges; from += FRAME_RANGES) {
      const end = Math.min(from + FRAME_RANGES, this.#ranges);
      const ranges: RangeRecord[] = [];
      for (let at = from; at < end; at++) {
        if (ranges.push(this.#range(at)) % 100 === 0) await nextTurn();
      }
      const marks = { first: from === 0, last: end === this.#ranges, addresses };
      await this.#send(snapshotFrame(revision, ranges, marks));
    }
  }

  progress(): Promise<number> {
    return this.#send(progressFrame(this.#revision));
  }

  change(at: number, isSplit: boolean): Promise<number> {
    const middle = `${startOf(at)}/m`;
    const id = `1.${++this.#revision}.0`;
    const parts = isSplit ? [{ end: middle }, { id, start: middle }] : [{}];
    const cause = isSplit ? "split" : "granted";
    const changes = parts.map((part) => change(cause, undefined, this.#range(at, part)));
    return this.#send(changesFrame([[this.#revision, changes]]));
  }

  #range(at: number, more = {}): RangeRecord {
    const start = at === 0 ? "" : startOf(at);
    const end = at === this.#ranges - 1 ? "" : startOf(at + 1);
    const owned = { epoch: this.#revision, node: `node-${at % NODES}`, incarnation: 100_000 };
    return record({ id: `1.${FIRST_REVISION}.${at}`, start, end, ...owned, ...more });
  }

  /** Answers how long it took until the next one was asked for, in ms. */
  async #send(frame: WatchFrame): Promise<number> {
    do await nextTurn();
    while (this.#give === undefined);
    const startMs = performance.now();
    await new Promise<void>((resolve) => {
      this.#onPull = resolve;
      this.#give?.(frame);
    });
    return performance.now() - startMs;
  }
}
