import { symlinkSync } from "node:fs";
import { expect, test } from "vitest";
import type { DurableStep } from "../../../src/directory/replica/ports.ts";
import type { StorageError } from "../../../src/common/disk/errors.ts";
import { openLogStore } from "../../../src/directory/storage/log/log-store.ts";
import { NodeFileStore } from "../../../src/common/disk/node-files.ts";
import { SnapshotFiles } from "../../../src/directory/storage/snapshots/snapshot-files.ts";
import {
  entryOf,
  groupOf,
  hardStateOf,
  positionOf,
  replicaOf,
  stepOf,
} from "../../kit/conformance/log-steps.ts";
import {
  createStore,
  EXPECTED,
  NO_TIMERS,
  openStore,
  storageErrorOf,
  submitAndWait,
} from "../../directory/storage/level-harness.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { until } from "../../kit/processes/waiting.ts";
import { latch } from "../../kit/virtual/time.ts";
import { type SmallDisk, withSmallDisk } from "./small-disk.ts";

const MIB = 2 ** 20;

test("a disk that runs full ends the store, and after it was freed all that was told is there", async () => {
  await withSmallDisk(true, async ({ dir, failure, grow }) => {
    await createStore(dir, [replicaOf(0)]);
    const fatal: StorageError[] = [];
    const failed = latch();
    const onFatal = (error: StorageError): void => {
      fatal.push(error);
      failed.open();
    };
    const { store } = await openLogStore({ dir, expect: EXPECTED, timers: NO_TIMERS, onFatal });
    await submitAndWait(store, stepOf({ hardState: hardStateOf(1) }));
    let told = 0;
    let index = 0;
    const submit = (): Promise<void> =>
      submitAndWait(store, stepOf({ entries: [megabyte(++index)] })).then(() => {
        told = index;
      });
    while (fatal.length === 0) await Promise.race([submit(), failed.opened]);
    expect(fatal.map(({ code }) => code)).toEqual([failure]);
    expect(told).toBeGreaterThan(2);
    const toldBefore = told;
    grow();
    const vote: DurableStep = { ...stepOf({ hardState: hardStateOf(2, 3) }), onDurable: refuse };
    store.submit(vote);
    store.submit(stepOf({ entries: [megabyte(index + 1)], onDurable: refuse }));
    await store.close();
    expect([told, fatal.length]).toEqual([toldBefore, 1]);
    const opened = await openStore(dir);
    const [replica] = opened.replicas;
    expect(replica?.hardState).toEqual(hardStateOf(1));
    expect([told, told + 1]).toContain(replica?.entries.length);
    await submitAndWait(opened.store, stepOf({ hardState: hardStateOf(2, 3) }));
    await opened.store.close();
  });
});

test("a table that does not fit is reported as a full disk, although LevelDB deletes it", async (context) => {
  await withSmallDisk(true, async ({ dir, failure, grow }) => {
    context.skip(failure !== "diskFull", "this user may not mount a file system");
    await createStore(dir, [replicaOf(0)]);
    const { store } = await openStore(dir);
    const entries = [1, 2, 3, 4, 5, 6, 7].map(megabyte);
    await submitAndWait(store, stepOf({ hardState: hardStateOf(1), entries }));
    await store.close();
    // An open copies the write-ahead log into a table, and the disk cannot hold both.
    await storageErrorOf(openStore(dir), "diskFull");
    grow();
    const opened = await openStore(dir);
    expect(opened.replicas[0]?.entries.length).toBe(entries.length);
    await opened.store.close();
  });
});

test("a snapshot that fills the disk is given up, and the log store goes on", async () => {
  await withSmallDisk(true, async ({ dir, failure }) => {
    await createStore(dir, [replicaOf(0)]);
    const { store } = await openStore(dir);
    const snapshots = new SnapshotFiles({ files: new NodeFileStore(dir), dir, clusterId: "c" });
    await submitAndWait(store, stepOf({ hardState: hardStateOf(1), entries: [megabyte(1)] }));
    const name = { group: groupOf(0), position: positionOf(1, 1) };
    const writer = snapshots.create(name);
    const write = async (): Promise<void> => {
      for (let piece = 0; piece < 64; piece++) await writer.append(new Uint8Array(MIB));
      await writer.publish();
    };
    await storageErrorOf(write(), failure);
    await writer.abort();
    expect(await new NodeFileStore(dir).list("snapshots")).toEqual([]);
    await submitAndWait(store, stepOf({ entries: [megabyte(2)] }));
    await store.close();
    const opened = await openStore(dir);
    expect(opened.replicas[0]?.entries.length).toBe(2);
    await opened.store.close();
  });
});

test("a server whose disk is full ends and says why; the others go on, and it comes back", async () => {
  const cluster = await RealCluster.prepare(3);
  try {
    await withSmallDisk(false, async (disk) => {
      try {
        await fillOneOf(cluster, disk);
      } finally {
        // Nothing may use the disk when it is taken away.
        await cluster.kill(3);
      }
    });
  } finally {
    await cluster.stop();
  }
});

async function fillOneOf(cluster: RealCluster, disk: SmallDisk): Promise<void> {
  symlinkSync(disk.dir, cluster.dataDir(3));
  for (const id of [1, 2, 3]) await cluster.startServer(id);
  await cluster.waitReady();
  const client = realClient(cluster.endpoints, "full-disk");
  const change = (name: string): Promise<unknown> =>
    client.keyspaces.createKeyspace({ name, ...KEYSPACE });
  await change("before");
  disk.fill(cluster.pid(3));
  // LevelDB has the rest of its present block in hand: a few changes may still fit.
  for (let at = 0; cluster.isRunning(3) && at < 2_000; at++) await change(`meanwhile-${at}`);
  await until(() => !cluster.isRunning(3));
  const said =
    disk.failure === "diskFull" ? /no space is left for/ : /reading or writing .* failed/;
  expect(cluster.output.join("")).toMatch(said);
  await change("without-it");
  expect(await cluster.get(3, "/livez")).toBeUndefined();
  disk.grow();
  await cluster.startServer(3);
  await cluster.waitReady([3]);
  await change("with-it");
  await until(async () => {
    const applied = await Promise.all([1, 2, 3].map((id) => appliedAt(cluster, id)));
    return new Set(applied).size === 1;
  });
  client.close();
}

const KEYSPACE = {
  kind: "range",
  hashFunction: undefined,
  leaseMode: "exclusive",
  dataKind: "none",
  leaseDurationMs: 10_000,
  renewIntervalMs: 3_000,
} as const;

/** Which index each group is applied to on a server. */
async function appliedAt(cluster: RealCluster, id: number): Promise<string> {
  const response = await cluster.get(id, "/v1/status");
  const status = (await response?.json()) as { groups: { appliedIndex: string }[] } | undefined;
  return status?.groups.map(({ appliedIndex }) => appliedIndex).join() ?? "no answer";
}

function megabyte(index: number): DurableStep["entries"][number] {
  return { ...entryOf(index, 1), payload: new Uint8Array(MIB).fill(index) };
}

function refuse(): never {
  return expect.unreachable("told after a failure");
}
