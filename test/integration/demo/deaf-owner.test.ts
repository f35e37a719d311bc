// An operator gives a range to another node at once, and its old owner hears nothing of it (law
// 12): its lease still runs, so its guard admits. The epoch alone stops it, at the store.
import path from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { FencedTable } from "../../../src/cli/demo/fenced-table.ts";
import { type RunningNode, startNode } from "../../../src/cli/demo/node.ts";
import { KeyValueStub, serveKeyValue } from "../../../src/cli/demo/wire.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { ClientWays } from "../../chaos/client-ways.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";

const KEY = utf8ToBytes("apple");
/** The old lease must outlast the test. */
const LEASE = { leaseDurationMs: 600_000, renewIntervalMs: 1_000 };

/** Run at the end, the last one first. */
const closing: (() => unknown)[] = [];
const folder = freshFolder();
let cluster: RealCluster;
let operator: Client;
let ways: ClientWays;
let storeAddress: string;

beforeAll(async () => {
  cluster = await RealCluster.start(1);
  operator = realClient(cluster.endpoints, "operator");
  closing.push(() => operator.close());
  ways = await ClientWays.start(cluster.endpoints, Prng.fromSeed(1));
  closing.push(() => ways.close());
  const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
  await operator.keyspaces.createKeyspace({ name: "fruit", ...kind, dataKind: "shared", ...LEASE });
  await operator.keyspaces.defineRanges({ keyspace: "fruit", splitKeys: [] });

  const table = await FencedTable.open(path.join(folder, "store"));
  closing.push(() => table.close());
  storeAddress = await freeAddress();
  const store = await serveKeyValue(table, storeAddress);
  closing.push(() => store.forceShutdown());
});

afterAll(async () => {
  for (const close of closing.toReversed()) await close();
});

async function freeAddress(): Promise<string> {
  const [port] = await freePorts(1);
  return `127.0.0.1:${port}`;
}

interface Owner {
  readonly node: RunningNode;
  /** Writes there, whatever the directory says; answers what was refused. */
  put(value: string, epoch: Descriptor["epoch"]): Promise<string | undefined>;
}

async function startOwner(nodeId: string, directory: Client): Promise<Owner> {
  const address = await freeAddress();
  const dataDir = path.join(folder, nodeId);
  const node = await startNode({
    nodeId,
    address,
    dataDir,
    storeAddress,
    directory,
    keyspaces: "all",
  });
  const stub = new KeyValueStub(address);
  closing.push(async () => {
    stub.close();
    await node.close();
    directory.close();
  });
  let sequence = 0;
  const put: Owner["put"] = async (value, epoch) => {
    const span = { startKey: new Uint8Array(0), endKey: undefined };
    const claim = { keyspace: "fruit", nodeId, epoch, span };
    const operation = { clientId: `client-of-${nodeId}`, sequence: ++sequence };
    const write = { operation, key: KEY, value: utf8ToBytes(value) };
    for (;;) {
      const answer = await stub.put(claim, write, 10_000);
      if (answer.ok) return undefined;
      const { message, reason } = answer.error.refusal;
      if (reason !== "UNCERTAIN") return message;
    }
  };
  return { node, put };
}

/** Gives the range to a node; answers the epoch under which that serves it. */
async function give(nodeId: string, owner: Owner, nowWhy?: string): Promise<Descriptor["epoch"]> {
  const grant = async (): Promise<boolean> => {
    const { route } = await operator.directory.lookup({ keyspace: "fruit", key: KEY });
    const { descriptorRevision, epoch, group, rangeId } = route.descriptor;
    const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
    const items = [{ rangeId, ...expected, nodeId, incarnation: undefined }];
    const answer = await operator.ownership.grant({ group, items, onlyUnowned: false, nowWhy });
    return answer.outcomes[0]?.kind !== "successorRecorded";
  };
  await until(() => grant().catch(() => false));
  await until(() => owner.node.seat.isHeld("fruit", KEY));
  return (await operator.directory.lookup({ keyspace: "fruit", key: KEY })).route.descriptor.epoch;
}

test("an old owner that hears nothing of an immediate grant is stopped by the store", async () => {
  const deaf = await startOwner("n1", realClient(cluster.endpoints, "n1", ways.channels));
  const next = await startOwner("n2", realClient(cluster.endpoints, "n2"));
  const before = await give("n1", deaf);
  expect(await deaf.put("red", before)).toBeUndefined();

  const heal = ways.impose({ kind: "swallowed" });
  const now = await give("n2", next, "n1 is cut off");
  expect(await next.put("green", now)).toBeUndefined();

  expect(deaf.node.seat.isHeld("fruit", KEY)).toBe(true);
  expect(await deaf.put("black", before)).toBe(`stale epoch ${before}, current is ${now}`);

  heal();
  await until(() => !deaf.node.seat.isHeld("fruit", KEY));
  expect(await deaf.put("black", before)).toContain(`stale epoch ${before}, current is ${now};`);
});
