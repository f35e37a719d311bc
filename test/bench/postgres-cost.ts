// The database's processor time for a one-statement transaction, with and without the fence.
// It needs Linux and PostgreSQL: node --import ./test/typescript.mjs test/bench/postgres-cost.ts
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import pg from "pg";
import { digestOf } from "../../src/library/request/operation.ts";
import type { Epoch } from "../../src/common/base/brands.ts";
import { type FencedContext, postgresFence } from "../../src/library/postgres/index.ts";
import { releasedBuild } from "../kit/processes/builds.ts";
import { startPostgres } from "../library/postgres/server.ts";
import { median } from "./statistics.ts";

const [ROUNDS, TRANSACTIONS, RANGES] = [15, 500, 64];
const { root } = await releasedBuild("0.3.0");
const released = (await import(`${root}/dist/postgres/index.js`)) as {
  postgresFence: typeof postgresFence;
};
const server = await startPostgres();

function contextOf(at: number, isRequest?: boolean): FencedContext {
  const position = Buffer.of(at);
  const span = { startKey: position, endKey: Buffer.of(at + 1) };
  const fenceToken = { keyspace: "kv", span, epoch: 5 as Epoch, clusterId: "c".repeat(32) };
  if (!isRequest) return { fenceToken };
  const origin = { operationId: randomUUID(), route: "POST /", caller: `outside:${digestOf("")}` };
  return { fenceToken, position, keyBytes: position, ...origin };
}

async function prepare(name: string, create?: typeof postgresFence, isRequest?: boolean) {
  const admin = new pg.Pool({ connectionString: server.url });
  await admin.query(`CREATE DATABASE postgres_${name}`);
  await admin.end();
  const pool = new pg.Pool({
    connectionString: `${server.url}_${name}`,
    max: 1,
    idleTimeoutMillis: 0,
  });
  await pool.query("CREATE TABLE counters (key integer PRIMARY KEY, count integer)");
  const { rows } = await pool.query<{ pid: number }>("SELECT pg_backend_pid() AS pid");
  const usedUs = () =>
    parseInt(readFileSync(`/proc/${rows[0]?.pid}/schedstat`, "utf8"), 10) / 1_000;
  const text = "INSERT INTO counters VALUES ($1, 1) ON CONFLICT (key) DO UPDATE SET count = 2";
  const fence = create?.(pool);
  const samples: number[] = [];
  const measure = async () => {
    const beforeUs = usedUs();
    for (let count = 0; count < TRANSACTIONS; count++) {
      const at = count % RANGES;
      const work = async (client: pg.Pool | pg.PoolClient) =>
        (await client.query(text, [at])).rowCount;
      await (fence?.transaction(contextOf(at, isRequest), work) ?? work(pool));
    }
    samples.push((usedUs() - beforeUs) / TRANSACTIONS);
  };
  return { name, pool, samples, measure };
}

const cases = [
  await prepare("unfenced"),
  await prepare("worker_released", released.postgresFence),
  await prepare("worker", postgresFence),
  await prepare("request_released", released.postgresFence, true),
  await prepare("request", postgresFence, true),
];
for (let round = 0; round < ROUNDS; round++) for (const { measure } of cases) await measure();
for (const { name, pool, samples } of cases) {
  process.stdout.write(`${name}: ${median(samples).toFixed(0)} µs\n`);
  await pool.end();
}
await server.stop();
