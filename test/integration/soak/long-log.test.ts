/**
 * A long life in a short time: renewals and grants through three real servers until the log has
 * been compacted many times over. Disk and memory stay bounded, and so does the log that a restart
 * reads. SOAK_REQUESTS=5000000 is the long form.
 */

import { readdir, stat } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Revision } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { CONFIG_DEFAULTS } from "../../../src/directory/server/config/schema.ts";
import type { Descriptor, GrantItem, Owner, RenewRequest } from "../../../src/common/wire/api.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { residentBytes } from "../../kit/processes/usage.ts";
import { pace } from "../../kit/processes/waiting.ts";
import type { Pipe } from "../../bench/load/pipe.ts";
import { openRawPipe } from "../../bench/load/raw-pipe.ts";
import { SENT_AGAIN } from "../../kit/sent-again.ts";

const REQUESTS = Number(process.env["SOAK_REQUESTS"] ?? 40_000);
/** The short form compacts as often as the long one does with the usual bounds. */
const STORAGE = { checkpointBytesMin: 16_384, logTrailingBytes: 16_384 };
const IS_SHORT = REQUESTS < 100_000;
const CONFIG = IS_SHORT ? { storage: STORAGE } : {};
const SHARD = 1 as never;
const KEYSPACE = "long";
/** The next checkpoint waits for as much log as the last one's file has: a small state, then. */
const RANGES = IS_SHORT ? 200 : 2_000;
/** They hold half of the ranges, and renew. The other half changes hands. */
const OWNERS = 100;
/** In flight from each kind of client. */
const RENEWERS = 256;
const GRANTERS = 16;
const CALL_TIMEOUT_MS = 10_000;
/** Whoever is granted what changes hands renews now and then, too: sessions last ten minutes. */
const SESSION_RENEWED_EVERY_MS = 10_000;
/** Of all ten, how many are grants and releases; the rest are renewals. */
const GRANTS_IN_TEN = 8;
const SAMPLES = 20;
const PATIENCE = { timeout: 30_000 };
/**
 * Per server: two write buffers of LevelDB, the kept log twice (before and after a compaction of
 * its files), snapshots old and new.
 */
const DISK_BYTES_MAX = 256 * 2 ** 20;
/** Per server, in all. */
const MEMORY_BYTES_MAX = 640 * 2 ** 20;
/**
 * Beyond what it took after a quarter, and after half. The watch history has its 100,000 revisions
 * after a million requests, and the log's tail its bytes: before that, growth says nothing.
 */
const MEMORY_GROWTH_BYTES_MAX = 160 * 2 ** 20;
const LATE_GROWTH_BYTES_MAX = 96 * 2 ** 20;
/** Of each server. */
const CHECKPOINTS_MIN = 3;

interface Sample {
  readonly requests: number;
  readonly seconds: number;
  readonly diskBytes: readonly number[];
  readonly memoryBytes: readonly number[];
}

test(
  `${REQUESTS} renewals and grants: disk and memory stay bounded, a restart reads little`,
  async () => {
    const cluster = await RealCluster.start(3, CONFIG);
    const load = new Load(cluster);
    try {
      await load.prepare();
      const samples = await load.run();
      const checkpoints = await load.checkpoints();
      // A leader may keep more of its log, for a follower that it has sent a snapshot.
      const id = (await cluster.leaderOf(SHARD)) === 2 ? 3 : 2;
      // A restart's time is mostly that of starting a process, so its work is bounded instead.
      await expect.poll(() => logShareOf(cluster, id), PATIENCE).toBeLessThan(1);
      const startedAtMs = performance.now();
      await cluster.kill(id);
      await cluster.startServer(id);
      await cluster.waitReady([id]);
      const restartMs = performance.now() - startedAtMs;
      process.stdout.write(
        `${table(samples)}\n${checkpoints.join(" ")} checkpoints; ` +
          `server ${id} killed and ready again: ${restartMs.toFixed(0)} ms\n`,
      );
      expect(Math.min(...checkpoints)).toBeGreaterThanOrEqual(CHECKPOINTS_MIN);
      await expect.poll(() => logShareOf(cluster, id), PATIENCE).toBeLessThan(1);
      const baseIndex = () => cluster.metric(id, `cadastre_log_base_index{group="1"}`);
      await expect.poll(async () => (await baseIndex()) ?? 0, PATIENCE).toBeGreaterThan(0);
      const early = samples[SAMPLES / 4] as Sample;
      const half = samples[SAMPLES / 2] as Sample;
      for (const { diskBytes, memoryBytes } of samples) {
        expect(Math.max(...diskBytes)).toBeLessThan(DISK_BYTES_MAX);
        memoryBytes.forEach((bytes, at) => {
          expect(bytes).toBeLessThan(MEMORY_BYTES_MAX);
          expect(bytes - (early.memoryBytes[at] ?? 0)).toBeLessThan(MEMORY_GROWTH_BYTES_MAX);
          expect(bytes - (half.memoryBytes[at] ?? 0)).toBeLessThan(LATE_GROWTH_BYTES_MAX);
        });
      }
    } finally {
      load.stop();
    }
  },
  REQUESTS + 240_000,
);

/** The server's log, as a share of one interval between checkpoints and the tail behind it. */
async function logShareOf(cluster: RealCluster, id: number): Promise<number> {
  const { checkpointBytesMin, logTrailingBytes } = IS_SHORT ? STORAGE : CONFIG_DEFAULTS.storage;
  // The snapshot may have come from the leader, so the metric of checkpoints would not do.
  const folder = path.join(cluster.dataDir(id), "snapshots");
  const files = await Promise.all(
    (await readdir(folder)).map((one) => stat(path.join(folder, one))),
  );
  const intervalBytes = Math.max(checkpointBytesMin, ...files.map(({ size }) => size));
  const logBytes = (await cluster.metric(id, `cadastre_log_bytes{group="1"}`)) ?? Infinity;
  return logBytes / (intervalBytes + logTrailingBytes);
}

type GrantedRange = Pick<Descriptor, "rangeId" | "epoch" | "descriptorRevision">;

class Load {
  readonly #cluster: RealCluster;
  readonly #clients: readonly Client[];
  readonly #owners: Owner[] = [];
  /** To the leader, by hand: a client library would take more of the processors than a server. */
  readonly #pipes: Pipe[] = [];
  /** The owners hold their ranges from here on. */
  #heldAt = 0 as Revision;
  /** That change hands. */
  #ranges: readonly GrantedRange[] = [];
  #done = 0;
  #renewals = 0;
  #grants = 0;
  /** By what they said. */
  readonly #failures = new Map<string, number>();

  constructor(cluster: RealCluster) {
    this.#cluster = cluster;
    this.#clients = [0, 1, 2, 3].map((at) => realClient(cluster.endpoints, `long-${at}`));
  }

  async prepare(): Promise<void> {
    const [admin] = this.#clients as [Client];
    const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
    const lease = { leaseDurationMs: 600_000, renewIntervalMs: 1_000 } as const;
    await admin.keyspaces.createKeyspace({ name: KEYSPACE, ...kind, dataKind: "none", ...lease });
    const splitKeys = Array.from({ length: RANGES - 1 }, (_, at) =>
      utf8ToBytes(`k${String(at + 1).padStart(6, "0")}`),
    );
    await admin.keyspaces.defineRanges({ keyspace: KEYSPACE, splitKeys });
    for (let at = 0; at < OWNERS; at++) this.#owners.push(await registered(admin, `n${at}`));
    const { ranges } = await admin.directory.listRanges({ keyspace: KEYSPACE, pageSize: RANGES });
    const descriptors = ranges.map(({ descriptor }) => descriptor);
    const held = descriptors.splice(0, RANGES / 2);
    const items = held.map((range, at) => grantItem(range, this.#owners[at % OWNERS] as Owner));
    const { header } = await admin.ownership.grant({ group: SHARD, items, onlyUnowned: true });
    this.#heldAt = header.revision;
    this.#ranges = descriptors;
  }

  async run(): Promise<Sample[]> {
    const leader = (await this.#cluster.leaderOf(SHARD)) ?? 1;
    const address = this.#cluster.endpoints[leader - 1] as string;
    for (const _ of this.#clients) {
      this.#pipes.push(await openRawPipe(address, METHODS.ownership.renew.path, CALL_TIMEOUT_MS));
    }
    const samples: Sample[] = [];
    const startedAtMs = performance.now();
    const workers = [
      ...Array.from({ length: RENEWERS }, (_, at) => this.#renewLoop(at)),
      ...Array.from({ length: GRANTERS }, (_, at) => this.#grantLoop(at)),
    ];
    while (this.#done < REQUESTS) {
      if (this.#done >= (samples.length * REQUESTS) / SAMPLES) {
        samples.push(await this.#sample((performance.now() - startedAtMs) / 1_000));
      }
      await pace(100);
    }
    await Promise.all(workers);
    samples.push(await this.#sample((performance.now() - startedAtMs) / 1_000));
    const failed = [...this.#failures].map(([what, times]) => `${times} ${what}`).join(", ");
    process.stdout.write(
      `${this.#renewals} renewals and ${this.#grants} grants and releases in ` +
        `${((performance.now() - startedAtMs) / 1_000).toFixed(0)} s, failed: ${failed}\n`,
    );
    return samples;
  }

  /** Taken of the shard by each server. */
  async checkpoints(): Promise<number[]> {
    const series = `cadastre_checkpoints_total{group="1",result="taken"}`;
    const ids = this.#cluster.servers.map(({ id }) => id);
    return await Promise.all(ids.map(async (id) => (await this.#cluster.metric(id, series)) ?? 0));
  }

  stop(): void {
    for (const one of [...this.#clients, ...this.#pipes]) one.close();
  }

  /** What its owner holds never changes, so that one view of it is good for all renewals. */
  async #renewLoop(worker: number): Promise<void> {
    const pipe = this.#pipes[worker % this.#pipes.length] as Pipe;
    const renewal = renewalOf(this.#owners[worker % OWNERS] as Owner, this.#heldAt);
    const request = METHODS.ownership.renew.encodeRequest(renewal);
    while (this.#done < REQUESTS) {
      const error = await new Promise<Error | undefined>((resolve) => {
        pipe.call(request, resolve);
      });
      if (error === undefined) {
        this.#renewals++;
        this.#done++;
      } else {
        const times = this.#failures.get(error.message) ?? 0;
        this.#failures.set(error.message, times + 1);
      }
    }
  }

  /** Each worker has ranges and an owner of its own: all are granted to it, and released. */
  async #grantLoop(worker: number): Promise<void> {
    const client = this.#clients[worker % this.#clients.length] as Client;
    const owner = await registered(client, `g${worker}`);
    let free = this.#ranges.filter((_, at) => at % GRANTERS === worker);
    let renewedAtMs = performance.now();
    while (this.#done < REQUESTS) {
      // They keep their share of the whole, no more.
      if (this.#grants * 10 > this.#done * GRANTS_IN_TEN) {
        await pace(5);
        continue;
      }
      const items = free.map((range) => grantItem(range, owner));
      const granted = await client.ownership.grant({ group: SHARD, items, onlyUnowned: true });
      this.#count(granted.outcomes.length);
      const ranges = granted.outcomes.map(({ rangeId, range }) => ({
        rangeId,
        epoch: range.descriptor.epoch,
      }));
      const { header } = await client.ownership.release({ owner, group: SHARD, ranges });
      this.#count(ranges.length);
      const { revision } = header;
      free = ranges.map((range) => ({ ...range, descriptorRevision: revision }));
      if (performance.now() - renewedAtMs < SESSION_RENEWED_EVERY_MS) continue;
      renewedAtMs = performance.now();
      await client.ownership.renew(renewalOf(owner, revision));
    }
  }

  #count(grants: number): void {
    this.#grants += grants;
    this.#done += grants;
  }

  async #sample(seconds: number): Promise<Sample> {
    const ids = this.#cluster.servers.map(({ id }) => id);
    return {
      requests: this.#done,
      seconds,
      diskBytes: await Promise.all(ids.map((id) => folderBytes(this.#cluster.dataDir(id)))),
      memoryBytes: ids.map((id) => residentBytes(this.#cluster.pid(id))),
    };
  }
}

async function registered({ ownership }: Client, nodeId: string): Promise<Owner> {
  const { incarnation } = await ownership.register({
    nodeId,
    dataUuid: Buffer.from(nodeId.padEnd(16, ".")).toString("hex"),
    addresses: ["127.0.0.1:1"],
    zone: "",
    labels: {},
    capacity: 0,
  });
  const owner = { nodeId, incarnation };
  await ownership.openSession({ owner, group: SHARD });
  return owner;
}

function grantItem(range: GrantedRange, { nodeId }: Owner): GrantItem {
  const { rangeId, epoch: expectedEpoch, descriptorRevision: expectedDescriptorRevision } = range;
  return { rangeId, nodeId, expectedEpoch, expectedDescriptorRevision, incarnation: undefined };
}

function renewalOf(owner: Owner, asOf: Revision): RenewRequest {
  return { owner, group: SHARD, asOf, except: [], ...SENT_AGAIN };
}

/** Files may go while they are counted. */
async function folderBytes(folder: string): Promise<number> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const sizes = await Promise.all(
    entries.map(async (entry) => {
      if (!entry.isFile()) return 0;
      const { size } = await stat(path.join(entry.parentPath, entry.name)).catch(() => ({
        size: 0,
      }));
      return size;
    }),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}

function table(samples: readonly Sample[]): string {
  const mib = (bytes: readonly number[]): string =>
    bytes.map((one) => (one / 2 ** 20).toFixed(0).padStart(5)).join("");
  const rows = samples.map(
    ({ requests, seconds, diskBytes, memoryBytes }) =>
      `${String(requests).padStart(9)} ${seconds.toFixed(0).padStart(6)} ` +
      `${mib(diskBytes)} ${mib(memoryBytes)}`,
  );
  return [" requests      s  disk MiB       resident MiB", ...rows].join("\n");
}
