// The disk of an agent of docs/examples/redis-node. Redis frees space only by rewriting its log,
// and a rewrite needs as much room as the data.
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, statfsSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { outputOf, startProgram } from "../../../kit/processes/child.ts";
import { freshFolder } from "../../../kit/processes/cleanups.ts";
import { RealCluster } from "../../../kit/processes/cluster.ts";
import { quietWindow, until, WAIT_MS } from "../../../kit/processes/waiting.ts";
import {
  copyRedisExample,
  onOwnDisk,
  pythonPathOf,
  RedisSite,
  type SiteOptions,
} from "./redis-site.ts";

const MIB = 2 ** 20;
/** An agent looks at its disk every 5 s. */
const TWO_LOOKS_MS = 11_000;
const example = await copyRedisExample();

async function withOneNode(options: SiteOptions) {
  const cluster = await RealCluster.start(1);
  onTestFinished(() => cluster.stop());
  const site = new RedisSite(example, cluster, options);
  await site.createKeyspace("--partitions=1");
  const folder = `/proc/${(await site.start("n1")).pid}/cwd/n1.redis`;
  const routes = await site.cadastre.routes("fruit");
  /** Writes one MiB, which Redis cannot compress, under each of the numbers. */
  const write = async (from: number, to: number): Promise<void> => {
    for (let key = from; key < to; key++) {
      const request = { method: "PUT", body: randomBytes(MIB), deadlineMs: WAIT_MS };
      expect((await routes.request(`${key}`, request)).status).toBe(200);
    }
  };
  const usedMiB = (): number => {
    const { bavail, blocks, bsize } = statfsSync(folder);
    return ((blocks - bavail) * bsize) / MIB;
  };
  const problems = async (): Promise<string[]> =>
    (await site.cadastre.client.directory.getVerdict({})).problems.map(({ kind }) => kind);
  return { folder, problems, site, usedMiB, write };
}

test("status warns while a rewrite still fits, and none is begun that does not", async () => {
  const { folder, problems, usedMiB, write } = await withOneNode({ diskMiB: 200 });
  await write(0, 20);
  await quietWindow(TWO_LOOKS_MS);
  expect(await problems()).toEqual([]);

  // That leaves 150 MiB free, which is far above the reserve of 64 MiB.
  await write(20, 50);
  await until(async () => (await problems()).includes("diskLow"), "a warning", 2 * TWO_LOOKS_MS);
  expect(200 - usedMiB()).toBeGreaterThan(50);

  // A rewrite would now fill the disk, and Redis exits when it cannot append a write.
  await write(50, 170);
  await quietWindow(TWO_LOOKS_MS);
  await write(170, 171);
  expect(readFileSync(`${folder}/redis.log`, "utf8")).not.toMatch(/error/i);
}, 180_000);

test("no rewrite is begun that the writes of its time would leave no room for", async () => {
  const script = path.join(import.meta.dirname, "busy_log.py");
  const [program, ...words] = onOwnDisk([example.python, script], 200);
  const options = { cwd: freshFolder(), env: pythonPathOf(example) };
  const info = await outputOf(startProgram(program, [...words, "n1"], options));
  expect(info).toContain("aof_rewrites:0");
});

test("a node gives back the space of overwritten values, and all of it when drained", async () => {
  const { site, usedMiB, write } = await withOneNode({ diskMiB: 300 });
  for (let round = 0; round < 4; round++) await write(0, 10);
  await until(() => usedMiB() < 30, "the old values are gone", 2 * TWO_LOOKS_MS);
  await site.start("n2");
  await site.verbs.must("node drain n1 --wait", "--timeout", "120s");
  await until(() => usedMiB() < 1, "the disk is empty", 2 * TWO_LOOKS_MS);
}, 180_000);

test("a node states half of its spare room, because a copy needs its size twice", async () => {
  const { site, write } = await withOneNode({ diskMiB: 100 });
  await write(0, 20);
  const statedMiB = async (): Promise<number> =>
    Number(/([\d.]+) MiB free/.exec((await site.verbs.run("status")).stdout)?.[1]);
  await expect.poll(statedMiB, { timeout: 2 * TWO_LOOKS_MS }).toBeCloseTo((100 - 2 * 20) / 2, 0);
}, 180_000);

test("an agent deletes the file of a rewrite that was cut short", async () => {
  const { folder, site } = await withOneNode({});
  writeFileSync(`${folder}/temp-rewriteaof-1.aof`, "half a rewrite");
  await site.agent("n1").stop("SIGKILL");
  const { pid } = await site.start("n1");
  expect(existsSync(`/proc/${pid}/cwd/n1.redis/appendonlydir`)).toBe(true);
  expect(existsSync(`/proc/${pid}/cwd/n1.redis/temp-rewriteaof-1.aof`)).toBe(false);
});
