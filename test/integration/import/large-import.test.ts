/**
 * A large map through the real thing: 200,000 ranges by `cadastre import`, whole or not at all,
 * also when the leader is killed in the middle.
 */

import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { bytesToUtf8, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Client } from "../../../src/library/client/client.ts";
import type { RangeRecord } from "../../../src/common/wire/api.ts";
import { generateMapLines } from "../../fixtures/generate-map.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";

const RANGES = 200_000;
const SHARD = 1;

interface Line {
  readonly start: string | null;
  readonly end: string | null;
  readonly owner: string;
}

let cluster: RealCluster;
let client: Client;
let file: string;
let lines: Line[];

beforeAll(async () => {
  cluster = await RealCluster.start(3);
  client = realClient(cluster.endpoints, "large-import");
  lines = linesOf(RANGES);
  file = path.join(cluster.dir, "map with spaces.jsonl");
  await writeMap(lines);
});

afterAll(() => client.close());

test("a generated map of 200,000 ranges is imported, and every range is where it was put", async () => {
  const { code, stderr } = await runImport("whole");
  expect(stderr).toContain("staged 200,000 of 200,000 ranges");
  expect(code).toBe(0);
  expect(await rangeCount("whole")).toBe(RANGES);
  for (let at = 0; at < RANGES; at += 9_973) await expectRoute("whole", lines[at]);
  await expectRoute("whole", lines.at(-1));
});

test("a leader that is killed during an import leaves the old map or the new one", async () => {
  let killing: Promise<void> | undefined;
  const { code, stderr } = await runImport("killed", (staged) => {
    if (staged < RANGES / 3) return;
    killing ??= killLeader();
  });
  await killing;
  const count = await rangeCount("killed");
  expect(killing, stderr).toBeDefined();
  if (code === 0) {
    expect(count).toBe(RANGES);
    await expectRoute("killed", lines[RANGES >> 1]);
  } else {
    // An election can last longer than the last call may take: then nobody knows yet.
    const isUnknown = stderr.includes("it may have been applied");
    if (!isUnknown) expect(stderr).toContain("nothing changed");
    expect(isUnknown ? [1, RANGES] : [1]).toContain(count);
  }
});

test("50,000 ranges with long keys are listed and watched within a client's defaults", async () => {
  const long = (key: string | null): string | null => key?.padEnd(100, "x") ?? null;
  const map = linesOf(50_000).map((line) => {
    return { ...line, start: long(line.start), end: long(line.end) };
  });
  await writeMap(map);
  expect(await runImport("long")).toMatchObject({ code: 0 });
  const starts = map.map(({ start }) => start ?? "");
  const listed: RangeRecord[] = [];
  for await (const record of client.scan({ keyspace: "long", pageSize: 10_000 })) {
    listed.push(record);
  }
  expect(listed.map(startOf)).toEqual(starts);
  for await (const frame of client.watch({ keyspace: "long" })) {
    if (frame.kind !== "snapshot") throw new Error("a watch begins with what there is");
    expect(frame.ranges.map(startOf)).toEqual(starts);
    break;
  }
});

function startOf({ descriptor }: RangeRecord): string | undefined {
  return bytesToUtf8(descriptor.span.startKey);
}

function linesOf(ranges: number): Line[] {
  const generated = generateMapLines({ ranges, owners: 4, seed: 7 });
  return Array.from(generated, (line) => JSON.parse(line) as Line);
}

async function writeMap(map: readonly Line[]): Promise<void> {
  await writeFile(file, map.map((line) => `${JSON.stringify(line)}\n`).join(""));
}

async function killLeader(): Promise<void> {
  const leader = await cluster.leaderOf(SHARD);
  if (leader === undefined) throw new Error("there is no leader to kill");
  await cluster.kill(leader);
  await cluster.startServer(leader);
}

async function rangeCount(keyspace: string): Promise<number> {
  const { keyspaces } = await client.keyspaces.listKeyspaces({}, { deadlineMs: 20_000 });
  return keyspaces.find(({ name }) => name === keyspace)?.rangeCount ?? 0;
}

async function expectRoute(keyspace: string, line: Line | undefined): Promise<void> {
  const key = utf8ToBytes(line?.start ?? "");
  const { route } = await client.directory.lookup({ keyspace, key });
  expect(route.intendedNodeId).toBe(line?.owner);
  expect(route.descriptor.span.startKey).toEqual(key);
  const end = line?.end === null ? undefined : utf8ToBytes(line?.end ?? "");
  expect(route.descriptor.span.endKey).toEqual(end);
}

async function runImport(
  keyspace: string,
  onStaged: (rows: number) => void = () => {},
): Promise<{ code: number | null; stderr: string }> {
  const words = ["import", file, "--keyspace", keyspace, "--format", "jsonl", "--apply"];
  const endpoints = cluster.endpoints.join(",");
  const onOutput = (): void => {
    const last = [...verb.stderr().matchAll(/staged ([\d,]+) of/g)].at(-1)?.[1];
    if (last !== undefined) onStaged(Number(last.replaceAll(",", "")));
  };
  const verb = start(BINARY, [...words, "--endpoints", endpoints], { onOutput });
  return { code: (await verb.ended).code, stderr: verb.stderr() };
}
