// The fence's own waits on a pool with a short statement_timeout.
import { expect, onTestFinished, test, vi } from "vitest";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import {
  admin,
  hold,
  increment,
  newPool,
  operation,
  outcome,
  range,
  request,
  untilBackends,
} from "./database.ts";

const NEVER = 2 ** 30;
const hastyPool = () => newPool({ statement_timeout: 200, max: 1 });
const longer = (column: string) => `clock_timestamp() - ${column} > interval '700 ms'`;

test("a repeat waits for the first attempt, up to timeoutMs", async () => {
  const commit = await hold(postgresFence(newPool(), { timeoutMs: NEVER }), operation());
  const fence = postgresFence(hastyPool());
  const repeat = (timeoutMs: number) => fence.transaction(operation(), increment, { timeoutMs });
  await expect(repeat(400)).rejects.toMatchObject({
    refusal: { reason: "TRANSIENT" },
    cause: { code: "55P03" },
  });
  const patient = outcome(repeat(NEVER));
  await untilBackends(1, `wait_event = 'transactionid' AND ${longer("query_start")}`);
  expect([await commit(), await patient]).toEqual([1, 1]);
});

test("a successor waits out its grace, and then evicts the earlier owner", async () => {
  const commit = await hold(postgresFence(newPool()), request(range("-", 5)));
  const next = postgresFence(hastyPool()).transaction(range("-", 6), increment);
  expect([await outcome(next), await commit()]).toEqual([1, "TRANSIENT"]);
});

test("an earlier owner still gets its grace", async () => {
  const commit = await hold(postgresFence(newPool()), request(range("-", 5)));
  const fence = postgresFence(hastyPool(), { graceMs: NEVER });
  const next = outcome(fence.transaction(range("-", 6), increment));
  await untilBackends(1, `wait_event = 'PgSleep' AND ${longer("backend_start")}`);
  expect([await commit(), await next]).toEqual([1, 2]);
});

test("a successor that may not evict gives up, and names the cause", async () => {
  const fence = postgresFence(hastyPool());
  await fence.transaction(range("-", 5), increment);
  const superuser = postgresFence(newPool({ user: "postgres" }), { timeoutMs: NEVER });
  await hold(superuser, request(range("-", 5)));
  const next = fence.transaction(range("-", 6), increment).catch(String);
  await untilBackends(1, "wait_event = 'PgSleep'");
  const later = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 16_000);
  onTestFinished(() => later.mockRestore());
  expect(await next).toMatch(/committed nothing.*statement_timeout.*pg_signal_backend/);
});

test("a result that cannot be stored in time is TRANSIENT", async () => {
  const fence = postgresFence(hastyPool(), { timeoutMs: 1_000 });
  await fence.transaction(operation({ route: "a" }), increment);
  await admin.query("BEGIN; SELECT FROM cadastre.operations FOR SHARE");
  onTestFinished(async () => void (await admin.query("ROLLBACK")));
  expect(await outcome(fence.transaction(operation({ route: "b" }), increment))).toBe("TRANSIENT");
});

test("timeoutMs bounds the work's statements, and the pool's timeout all others", async () => {
  const pool = hastyPool();
  const fence = postgresFence(pool, { timeoutMs: 1_500 });
  const work = (seconds: number) =>
    fence.transaction(range("-", 5), (client) => client.query("SELECT pg_sleep($1)", [seconds]));
  await expect(work(60)).rejects.toMatchObject({ code: "57014" });
  await work(0.3);
  await expect(pool.query("SELECT pg_sleep(1)")).rejects.toMatchObject({ code: "57014" });
});
