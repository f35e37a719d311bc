// The fence against a real PostgreSQL, with chosen epochs and interleavings. Times of NEVER show
// that a test does not pass because some other timeout has helped.
import { randomBytes } from "node:crypto";
import type pg from "pg";
import { describe, expect, test } from "vitest";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { planOf } from "../../../src/library/postgres/options.ts";
import {
  admin,
  countOf,
  expectInTurn,
  hold,
  increment,
  newPool,
  outcome,
  range,
  request,
  untilBackends,
} from "./database.ts";
import { processWarnings } from "../../kit/warnings.ts";
import { testAgeMargin, testRefusals, testRoundTrips, testRoutes } from "./operation-cases.ts";

const NEVER = 2 ** 30;
const STALE = "STALE_EPOCH";
const [OLD, NEW] = [range("-", 5), range("-", 9)];
const socketOf = (client: pg.PoolClient) => (client as unknown as pg.Client).connection.stream;

describe("high-water marks", () => {
  test("a split copies the mark, and each side then has its own", () =>
    expectInTurn(
      [OLD, 1],
      [range("-m", 4), STALE],
      [request(range("m-", 9), "z"), 2],
      [request(OLD, "l"), 3],
      [request(OLD, "m"), STALE],
      [OLD, STALE],
      [range("-m", 5), 4],
      [range("-", 1, { keyspace: "kv2" }), 5],
    ));

  test("a merge fences the lower side's token, and deletes its row", async () => {
    const [left, right] = [range("-m", 5), range("m-", 9)];
    await expectInTurn([left, 1], [right, 2], [NEW, 3], [left, STALE], [right, 4]);
    expect(await countOf("cadastre.marks WHERE epoch = 5")).toBe(0);
  });

  test("the longest bounds and a restored cluster's epochs are compared exactly", () => {
    const [long, high] = [randomBytes(2048).toString("hex").slice(1), 2 ** 53 - 1];
    const [left, right] = [`${long}a-${long}b`, `${long}b-${long}c`];
    return expectInTurn(
      [range(left, high), 1],
      [range(right, 5), 2],
      [range(left, high - 1), STALE],
    );
  });

  test("a recreated keyspace fences all of the old one, and shares no results with it", () =>
    expectInTurn(
      [request(OLD, "k", "x"), 1],
      [request(range("-m", 12, { epochFloor: 7 }), "k", "x"), 2],
      [range("m-", 7), STALE],
      [range("m-", 8, { epochFloor: 7 }), 3],
    ));

  test("a read-only transaction cannot write, and raises the mark although it fails", async () => {
    const read = postgresFence(newPool()).transaction({ ...NEW, readOnly: true }, increment);
    await expect(read).rejects.toMatchObject({ code: "25006" });
    await expectInTurn([OLD, STALE]);
  });
});

describe.each(["read committed", "repeatable read", "serializable"])("under %s", (level) => {
  const options = `-c default_transaction_isolation=${level.replace(" ", "\\ ")}`;
  const newFence = () => postgresFence(newPool({ options }), { graceMs: NEVER, timeoutMs: NEVER });

  test("concurrent repeats install the schema and run the work once", async () => {
    const repeats = [1, 2, 3, 4].map(() =>
      newFence().transaction(request(OLD, "k", "x"), increment),
    );
    expect(await Promise.all(repeats)).toEqual([1, 1, 1, 1]);
    const fence = newFence();
    const commit = await hold(fence, request(OLD, "k", "y"));
    const repeat = fence.transaction(request(OLD, "k", "y"), increment);
    await untilBackends(1, "wait_event = 'transactionid'");
    expect([await commit(), await repeat]).toEqual([2, 2]);
  });

  test("an open transaction delays neither its own owner nor a neighbour", async () => {
    const fence = newFence();
    const commit = await hold(fence, request(range("-m", 5), "a"));
    expect(await fence.transaction(request(range("-m", 5)), increment)).toBe(1);
    expect(await fence.transaction(range("m-", 9), increment)).toBe(2);
    expect(await commit()).toBe(1);
  });

  test("a waiting successor stops new transactions, and reads what the open one commits", async () => {
    const fence = newFence();
    const commit = await hold(fence, request(OLD));
    const reads = [1, 2].map(() =>
      fence.transaction(NEW, async (client) => (await client.query("TABLE counters")).rowCount),
    );
    await untilBackends(2, "wait_event = 'PgSleep'");
    expect(await outcome(fence.transaction(OLD, increment))).toBe(STALE);
    expect(await Promise.all([commit(), ...reads])).toEqual([1, 1, 1]);
  });

  test("a snapshot from before the successor does not pass the check", async () => {
    const [fence, late] = [newFence(), newPool({ options, max: 1 })];
    await fence.transaction(OLD, increment);
    await late.query("BEGIN; SELECT 1");
    await fence.transaction(range("m-", 9), increment);
    const entered = late.query("SELECT cadastre.enter($1)", [planOf(OLD, {}, {}).headers]);
    await expect(entered).rejects.toMatchObject({
      code: level === "read committed" ? "YC001" : "40001",
    });
  });
});

describe("a stuck owner", () => {
  const STUCK: Record<string, [string, (client: pg.PoolClient) => unknown]> = {
    "between statements": ["ClientRead", () => {}],
    "in a statement": ["PgSleep", (client) => client.query("SELECT pg_sleep(1000)")],
    "in a protocol message": ["ClientRead", (client) => socketOf(client).write("Q\0\0\0\x20SEL")],
    "in a large result": [
      "ClientWrite",
      (client) => client.query("SELECT repeat('x', 9999) FROM generate_series(1, 9999)"),
    ],
  };
  test.each(Object.entries(STUCK))(
    "%s is evicted, with those queued behind it",
    async (_, [event, stick]) => {
      const fence = postgresFence(newPool(), { graceMs: 20, timeoutMs: NEVER });
      const queued: Promise<unknown>[] = [];
      let successor: unknown;
      const stuck = fence.transaction(request(OLD), async (client) => {
        await increment(client);
        const untilEvicted = (one: pg.PoolClient) =>
          increment(one).then(() => one.query("SELECT pg_sleep(1000)"));
        queued.push(...[1, 2, 3].map(() => outcome(fence.transaction(OLD, untilEvicted))));
        await untilBackends(3, "wait_event_type = 'Lock'");
        socketOf(client).pause();
        void outcome(Promise.resolve(stick(client)));
        await untilBackends(1, `wait_event = '${event}' AND backend_xid IS NOT NULL`);
        successor = await outcome(fence.transaction(range("a-m", 9), increment));
        socketOf(client).resume();
      });
      expect([await outcome(stuck), successor]).toEqual(["TRANSIENT", 1]);
      expect(await Promise.all(queued)).toEqual(["TRANSIENT", "TRANSIENT", "TRANSIENT"]);
    },
  );

  test("that the successor may not terminate is ended by its timeout", async () => {
    const fence = postgresFence(newPool(), { graceMs: 1 });
    await fence.transaction(OLD, increment);
    const commit = await hold(
      postgresFence(newPool({ user: "postgres" }), { timeoutMs: 1500 }),
      OLD,
    );
    expect([await fence.transaction(NEW, increment), await commit()]).toEqual([2, "TRANSIENT"]);
  });
});

describe("routes", testRoutes);
describe("refused repeats", testRefusals);
describe("age", testAgeMargin);
describe("cost", testRoundTrips);

describe("operations", () => {
  test("a result belongs to one keyspace and key, at every owner", () =>
    expectInTurn(
      [request(OLD, "k", "x"), 1],
      [request(range("a-m", 9), "k", "x"), 1],
      [request(OLD, "k", "x"), STALE],
      [{ ...request(NEW, "j", "x"), position: Buffer.from("k") }, 2],
      [request(NEW, "", "x"), 3],
      [{ ...NEW, operationId: "x" }, 4],
      [{ ...range("m-", 11), operationId: "x" }, 4],
      [request(range("-", 9, { keyspace: "other" }), "k", "x"), 5],
    ));

  test("a request's second write needs a scope", async () => {
    const [fence, context] = [postgresFence(newPool()), request(OLD)];
    await fence.transaction(context, increment);
    await expect(fence.transaction(context, increment)).rejects.toThrow("its own scope");
    expect(await fence.transaction(context, increment, { scope: "second" })).toBe(2);
    expect(await fence.transaction(context, () => "read", { readOnly: true })).toBe("read");
  });

  test("it also needs one through another fence of the same pool", async () => {
    const [pool, context] = [newPool(), request(OLD)];
    const write = () => postgresFence(pool).transaction(context, increment);
    await write();
    await expect(write()).rejects.toThrow("already has a transaction");
  });

  test("results keep the types of pg's rows", async () => {
    const fence = postgresFence(newPool());
    const row = { at: new Date(7), bytes: Buffer.of(0, 255), more: [2n ** 70n, NaN, "\0i1\ud800"] };
    for (const [at, value] of [undefined, null, "", 0, row].entries()) {
      const options = { operationId: `${at}` };
      expect(await fence.transaction(OLD, () => value, options)).toEqual(value);
      expect(await fence.transaction(OLD, increment, options)).toEqual(value);
    }
  });

  test("expired results are deleted, and others stay", async () => {
    const fence = postgresFence(newPool());
    await fence.transaction(request(OLD), increment, { retentionMs: 1 });
    await fence.transaction(request(OLD, "k", "kept"), increment);
    while ((await countOf("cadastre.operations")) > 1) await fence.transaction(OLD, () => {});
    expect(await fence.transaction(request(OLD, "k", "kept"), increment)).toBe(2);
  });
});

describe("failures", () => {
  const DEFERRED =
    "CREATE TEMP TABLE t (a int UNIQUE INITIALLY DEFERRED); INSERT INTO t VALUES (1), (1)";
  test.each<[string, (client: pg.PoolClient) => unknown]>([
    ["division by zero", (client) => client.query("SELECT 1 / 0")],
    ["went on after an SQL error", (client) => outcome(client.query("SELECT 1 / 0"))],
    ["has ended early", (client) => client.query("ROLLBACK")],
    ["do not call release", (client) => client.release()],
    ["exceeds 1 MiB", () => "x".repeat(2 ** 20)],
    ["Map or Set", () => new Map()],
    ["duplicate key", (client) => client.query(DEFERRED)],
    ["TRANSIENT", (client) => client.query("DO $$ BEGIN RAISE deadlock_detected; END $$")],
  ])("after %s nothing is committed, and a repeat runs", async (text, fail) => {
    const [fence, context] = [postgresFence(newPool({ max: 1 })), request(OLD)];
    const failed = fence.transaction(context, (one) => increment(one).then(() => fail(one)));
    expect(await outcome(failed)).toContain(text);
    expect(await fence.transaction(context, increment)).toBe(1);
  });

  test("a COMMIT whose answer is lost is uncertain, and its repeat gets the result", async () => {
    const pool = newPool().once("connect", (client: pg.PoolClient) => {
      const query = client.query.bind(client);
      const lossy = async (text: string, values: unknown[]) => {
        const result = await query(text, values);
        if (text !== "COMMIT") return result;
        socketOf(client).destroy();
        return query("SELECT 1");
      };
      Object.assign(client, { query: lossy });
    });
    const [fence, context] = [postgresFence(pool), request(OLD)];
    expect(await outcome(fence.transaction(context, increment))).toBe("UNCERTAIN");
    expect(await fence.transaction(context, () => "again")).toBe(1);
  });

  test("the fence survives a broken idle connection, and a database that refuses it", async () => {
    const pool = newPool();
    const fence = postgresFence(pool);
    await admin.query("ALTER ROLE app CONNECTION LIMIT 0");
    const refused = await outcome(fence.transaction(OLD, increment));
    await admin.query("ALTER ROLE app CONNECTION LIMIT -1");
    expect([refused, await fence.transaction(OLD, increment)]).toEqual(["TRANSIENT", 1]);
    const removed = new Promise((resolve) => void pool.once("remove", resolve));
    await admin.query(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'",
    );
    await removed;
    expect(await fence.transaction(OLD, increment)).toBe(2);
  });

  test("no client, setting or lock outlives its transaction", async () => {
    const pool = newPool({ max: 1 });
    const fence = postgresFence(pool, { isolation: "serializable", timeoutMs: 77_000 });
    const show =
      "SELECT current_setting('statement_timeout') a, current_setting('transaction_isolation') b";
    const { client, rows } = await fence.transaction(OLD, async (one) => ({
      client: one,
      rows: (await one.query<object>(show)).rows,
    }));
    expect(rows).toEqual([{ a: "77s", b: "serializable" }]);
    await expect(increment(client)).rejects.toThrow("the transaction has ended");
    expect((await pool.query(show)).rows).toEqual([{ a: "0", b: "read committed" }]);
    expect(await countOf("pg_locks WHERE locktype = 'advisory'")).toBe(0);
  });

  test("an unknown option is named, and the transaction runs", async () => {
    const warnings = processWarnings();
    const fence = postgresFence(newPool(), { retention: 5 } as object);
    expect(await fence.transaction(OLD, increment, { readonly: true } as object)).toBe(1);
    expect(warnings.join()).toMatch(/did you mean retentionMs.*did you mean readOnly/);
  });

  test("bad arguments are named", async () => {
    expect(() => postgresFence(admin as never)).toThrow("needs a pool");
    const fence = postgresFence(newPool());
    await expect(fence.transaction(undefined as never, increment)).rejects.toThrow("no fenceToken");
    await expect(fence.transaction(OLD, "SELECT 1" as never)).rejects.toThrow("not a function");
    for (const [name, value] of Object.entries({
      isolation: "x",
      timeoutMs: 0,
      scope: 1,
      operationId: "",
    })) {
      await expect(fence.transaction(OLD, increment, { [name]: value })).rejects.toThrow(
        `${name} is`,
      );
    }
  });
});
