/**
 * The measuring program of route-cached.ts. The watch frames are made here, so no server takes part
 * and decoding them is not measured.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import v8 from "node:v8";
import vm from "node:vm";
import type { Incarnation, Revision } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { ok } from "../../../src/common/base/result.ts";
import type * as grpc from "../../../src/library/client/grpc/index.ts";
import type * as clientLibrary from "../../../src/library/client/index.ts";
import { calledServices } from "../../kit/faults/called-services.ts";
import type { RangeRecord, WatchFrame } from "../../../src/common/wire/api.ts";
import {
  change,
  changesFrame,
  header,
  progressFrame,
  record,
  refuse,
  snapshotFrame,
} from "../../library/client/support.ts";
import { fromBuild, serveSteps } from "../clusters/build-program.ts";

type RouteCache = clientLibrary.RouteCache;

const NODES = 1_000;
const FRAME_RANGES = 2_000;
/** Far more than the processor's caches hold the leaves of. */
const PROBES = 200_000;
const KEY_WORDS = 6;
const CHANGES = 2_000;
/** As after years of renewals, which makes ids and revisions long. */
const FIRST_REVISION = 1_000_000_000;

export interface CacheSteps {
  /** Fills the cache, and answers the bytes for each range beside its key. */
  readonly load: (ranges: number) => Promise<number>;
  readonly peeksPerSecond: (forMs: number) => Promise<number>;
  readonly change: () => Promise<{ waitsMs: number[]; deltasMs: number[]; splitBytes: number }>;
}

const { Client } = await fromBuild<typeof clientLibrary>("client/index.js");
const { processClock, processTimers } = await fromBuild<typeof grpc>("client/grpc/index.js");

serveSteps(cacheSteps());

function cacheSteps(): CacheSteps {
  const prng = Prng.fromSeed(1);
  const probes = new Int32Array(PROBES * KEY_WORDS);
  let source: FrameSource;
  let cache: RouteCache;
  let rangeCount = 0;
  let emptyBytes = 0;
  const draw = (): number => prng.nextInteger(0, rangeCount - 1);
  const bytesEach = async (): Promise<number> =>
    ((await usedBytes()) - emptyBytes) / cache.stats().ranges - startOf(1).length;
  return {
    load: async (ranges) => {
      rangeCount = ranges;
      // Side by side, as a socket brings them: objects would push the map out of the CPU's caches.
      const bytes = Buffer.from(probes.buffer);
      for (let at = 0; at < bytes.length;) at += bytes.write(`${startOf(draw())}/object`, at);
      source = new FrameSource(ranges);
      const client = source.client();
      emptyBytes = await usedBytes();
      const opening = client.routes({ keyspace: "k" });
      await source.snapshot();
      cache = await opening;
      return bytesEach();
    },
    peeksPerSecond: async (forMs) => {
      await source.progress();
      return peeksPerSecond(cache, probes, forMs);
    },
    change: async () => {
      const few = probes.subarray(0, 10 * KEY_WORDS);
      const waitsMs = await waitsDuring(source.snapshot(), () => peekAll(cache, few));
      const deltasMs: number[] = [];
      for (let at = 0; at < CHANGES; at++) deltasMs.push(await source.change(draw(), at % 2 > 0));
      for (let at = 0; at < rangeCount / 10; at++) await source.change(draw(), true);
      return { waitsMs, deltasMs, splitBytes: await bytesEach() };
    },
  };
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

async function waitsDuring(work: Promise<void>, read: () => void): Promise<number[]> {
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
    return new Client({
      endpoints: ["here:1"],
      channels: (address) => ({ address, services, close: () => {} }),
      clock: processClock,
      timers: processTimers,
      prng: Prng.fromSeed(1),
    });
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
