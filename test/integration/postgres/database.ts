// A PostgreSQL server for one test file, with an unprivileged role, and hand-made contexts.
import { randomUUID } from "node:crypto";
import pg from "pg";
import { afterAll, beforeEach, expect, onTestFinished } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import type { Rejection } from "../../../src/index.ts";
import {
  type FencedContext,
  type PostgresFence,
  postgresFence,
} from "../../../src/library/postgres/index.ts";
import { startPostgres } from "../../library/postgres/server.ts";
import { until } from "../../kit/processes/waiting.ts";

export const server = await startPostgres();
export const admin = new pg.Client(server.url);
await admin.connect();
await admin.query(`CREATE ROLE app LOGIN; GRANT CREATE ON DATABASE postgres TO app;
  CREATE TABLE counters (key text PRIMARY KEY, count integer); GRANT ALL ON counters TO PUBLIC`);
beforeEach(() => admin.query("DROP SCHEMA IF EXISTS cadastre CASCADE; TRUNCATE counters"));
afterAll(() => admin.end().then(() => server.stop()));

export function newPool(config: pg.PoolConfig = {}): pg.Pool {
  const own = { host: "127.0.0.1", port: server.port, user: "app", database: "postgres" };
  const pool = new pg.Pool({ ...own, ...config });
  onTestFinished(() => pool.end());
  return pool;
}

/** `bounds` is written as "a-m", with nothing for an open end. */
export function range(bounds: string, epoch: number, more: object = {}): FencedContext {
  const [start = "", end] = bounds.split("-");
  const span = { startKey: Buffer.from(start), endKey: end ? Buffer.from(end) : undefined };
  return { fenceToken: { keyspace: "kv", span, epoch: epoch as Epoch, ...more } };
}

export function request(of: FencedContext, key = "k", id: string = randomUUID()): FencedContext {
  const bytes = Buffer.from(key);
  return { ...of, rangeId: "1.1.0", key, keyBytes: bytes, position: bytes, operationId: id };
}

/** Operation "x" on key "k", with a route, a caller or an age. */
export function operation(origin: Partial<FencedContext> = {}): FencedContext {
  return { ...request(range("-", 5), "k", "x"), ...origin };
}

export async function increment(client: pg.ClientBase, key = "k"): Promise<number | undefined> {
  const text = `INSERT INTO counters VALUES ($1, 1)
    ON CONFLICT (key) DO UPDATE SET count = counters.count + 1 RETURNING count`;
  return (await client.query<{ count: number }>(text, [key])).rows[0]?.count;
}

export async function countOf(rows: string): Promise<number> {
  return Number(
    (await admin.query<{ count: string }>(`SELECT count(*) FROM ${rows}`)).rows[0]?.count,
  );
}

export function untilBackends(count: number, where: string): Promise<void> {
  return until(async () => (await countOf(`pg_stat_activity WHERE ${where}`)) >= count, where);
}

/** The value, the reason of any release's rejection, or the text of another error. */
export function outcome(promise: Promise<unknown>): Promise<unknown> {
  return promise.catch(
    (error: unknown) => (error as Partial<Rejection>).refusal?.reason ?? String(error),
  );
}

export async function expectInTurn(...steps: [FencedContext, number | string][]): Promise<void> {
  const fence = postgresFence(newPool());
  const outcomes = [];
  for (const [context] of steps)
    outcomes.push(await outcome(fence.transaction(context, increment)));
  expect(outcomes).toEqual(steps.map(([, expected]) => expected));
}

/** Increments the context's key, and leaves the transaction open until the result is called. */
export async function hold(
  fence: PostgresFence<pg.PoolClient>,
  context: FencedContext,
): Promise<() => Promise<unknown>> {
  let resume: (() => void) | undefined;
  const ended = outcome(
    fence.transaction(context, async (client) => {
      const count = await increment(client, context.key);
      if (resume === undefined) await new Promise<void>((resolve) => (resume = resolve));
      return count;
    }),
  );
  onTestFinished(() => resume?.());
  await until(() => resume !== undefined, "the transaction is open");
  return () => (resume?.(), ended);
}
