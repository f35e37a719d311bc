// What the release stored opens whole: test/compat/data, written by record-data.ts.
import { cpSync, readFileSync } from "node:fs";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect, mapFile } from "../../src/library/client/grpc/index.ts";
import type { Client, RouteCache, RouteEvent } from "../../src/library/client/index.ts";
import { FencedTable } from "../../src/cli/demo/fenced-table.ts";
import { type Epoch, openEpochFile, openNodeData } from "../../src/library/fence/index.ts";
import { TODAY } from "../kit/processes/builds.ts";
import { freshFolder } from "../kit/processes/cleanups.ts";
import { until, WAIT_MS } from "../kit/processes/waiting.ts";
import { DevCluster } from "./dev-cluster.ts";
import {
  BASE_PORT,
  DATA,
  directoryContents,
  epochsOf,
  type Expected,
  KEYS,
  spanOf,
  toJson,
} from "./stored-contents.ts";

const expected = JSON.parse(readFileSync(path.join(DATA, "expected.json"), "utf8")) as Expected;

/** Opening changes the files, so every test works on a copy. */
function copyOf(name: string): string {
  const copy = path.join(freshFolder(), name);
  cpSync(path.join(DATA, name), copy, { recursive: true });
  return copy;
}

function asJson(value: unknown): unknown {
  return JSON.parse(toJson(value));
}

function routesIn(cache: RouteCache): unknown {
  const routes = KEYS.map((key) => [key, cache.peek(Buffer.from(key))?.descriptor] as const);
  return asJson(Object.fromEntries(routes));
}

test("a storage node's directory keeps its uuid and its epochs", async () => {
  const data = await openNodeData(copyOf("runner"));
  onTestFinished(() => data.close());
  expect({ dataUuid: data.dataUuid, epochs: epochsOf(data, "shared") }).toEqual(expected.node);
});

test("a demo node's table keeps its values and its epochs", async () => {
  const table = await FencedTable.open(path.join(copyOf("demo"), "values"));
  onTestFinished(() => table.close());
  expect(epochsOf(table, "local")).toEqual(expected.values.epochs);
  for (const key of KEYS) {
    const token = { keyspace: "local", span: spanOf(key), epoch: expected.values.epoch as Epoch };
    const value = await table.get(token, Buffer.from(key));
    expect(value).toEqual({ ok: true, value: Buffer.from(`${key}-value`) });
  }
});

test("an epoch file opens with the mark that was kept of it", async () => {
  const { dataUuid, epochs, mark } = expected.epochFile;
  const file = await openEpochFile({ dataDir: copyOf("epoch-file"), mark });
  expect([file.dataUuid, epochsOf(file, "local")]).toEqual([dataUuid, epochs]);
});

describe("a dev cluster whose servers have a checkpoint and a log", { timeout: WAIT_MS }, () => {
  let cluster: DevCluster;
  let client: Client;

  beforeAll(async () => {
    cluster = await DevCluster.start(TODAY, copyOf("dev"), BASE_PORT);
    client = connect(cluster.endpoints, { defaultDeadlineMs: WAIT_MS });
  }, 2 * WAIT_MS);
  afterAll(() => client.close());

  test("every server answers with all keyspaces, ranges, nodes and sessions", async () => {
    for (const endpoint of cluster.endpoints) {
      const own = connect([endpoint], { defaultDeadlineMs: WAIT_MS });
      onTestFinished(() => own.close());
      expect(asJson(await directoryContents(own))).toMatchObject(expected.directory);
      expect((await own.cluster.getStatus()).abstention).toBeUndefined();
    }
  });

  test("a saved route map routes at once, and its watch resumes", async () => {
    const events: RouteEvent[] = [];
    const store = mapFile(copyOf("local.map"));
    const onEvent = (event: RouteEvent): void => void events.push(event);
    const cache = await client.routes({ keyspace: "local", store, onEvent });
    onTestFinished(() => cache.close());
    expect(cache.stats()).toMatchObject({ watchAgeMs: undefined, lookups: 0 });
    expect(routesIn(cache)).toMatchObject(expected.routes);
    await until(() => cache.stats().watchAgeMs !== undefined, "the watch is heard", WAIT_MS);
    expect(routesIn(cache)).toMatchObject(expected.routes);
    expect(events).toEqual([]);
  });

  test("a repeated request gets its stored answer", async () => {
    const again = await client.ownership.grant(expected.grant.request);
    expect(asJson(again)).toMatchObject({ ...expected.grant.answer, replayed: true });
  });

  test("a staged import can be committed", async () => {
    const commit = { keyspace: "staged", importId: "half", rowCount: 2 };
    expect(await client.keyspaces.commitImport(commit)).toMatchObject({ rangeCount: 2 });
  });

  test("a node id is still bound to its data directory", async () => {
    const node = { nodeId: "runner", addresses: ["runner:1"], zone: "a", labels: {}, capacity: 0 };
    const stranger = client.ownership.register({ ...node, dataUuid: "0".repeat(32) });
    await expect(stranger).rejects.toMatchObject({ reason: "NODE_ID_TAKEN" });
    const again = await client.ownership.register({ ...node, dataUuid: expected.node.dataUuid });
    const before = expected.directory.nodes.find(({ nodeId }) => nodeId === "runner");
    expect(again.predecessor).toBe(before?.incarnation);
  });
});
