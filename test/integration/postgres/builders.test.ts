// Transactions inside the work: those of the real query builders, and those written as SQL.
import { drizzle } from "drizzle-orm/node-postgres";
import knex from "knex";
import { Kysely, PostgresDialect, sql } from "kysely";
import type pg from "pg";
import { describe, expect, test } from "vitest";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { admin, newPool, operation, outcome, range } from "./database.ts";

type Run = (text: string) => PromiseLike<unknown>;
type Level = "read committed" | "serializable";
type Nest = (
  client: pg.PoolClient,
  body: (run: Run) => Promise<unknown>,
  level?: Level,
) => Promise<unknown>;

const BUILDERS: Record<string, Nest> = {
  Drizzle: (client, body, isolationLevel) =>
    drizzle(client).transaction(
      (tx) => body((text) => tx.execute(text)),
      isolationLevel && { isolationLevel },
    ),
  Kysely: (client, body, level) => {
    const lent = { query: client.query.bind(client), release() {} };
    const pool = { connect: () => Promise.resolve(lent), end: () => Promise.resolve() };
    const plain = new Kysely({ dialect: new PostgresDialect({ pool }) }).transaction();
    return (level ? plain.setIsolationLevel(level) : plain).execute((tx) =>
      body((text) => sql.raw(text).execute(tx)),
    );
  },
  Knex: (connection, body, isolationLevel) =>
    knex({ client: "pg" }).transaction((tx) => body((text) => tx.raw(text)), {
      connection,
      ...(isolationLevel && { isolationLevel }),
    }),
};
const OWNER = range("-", 5);
const insert = (key: string) => `INSERT INTO counters VALUES ('${key}')`;
const running =
  (...texts: string[]) =>
  async (run: Run) => {
    for (const text of texts) await run(text);
  };
const decline = () => Promise.reject(new Error("declined"));

async function keys(): Promise<string> {
  const { rows } = await admin.query<{ key: string }>("TABLE counters ORDER BY key");
  return rows.map(({ key }) => key).join();
}

describe.each(Object.entries(BUILDERS))("a transaction of %s", (_, nest) => {
  test("commits only with the work", async () => {
    const fence = postgresFence(newPool());
    const debit = (client: pg.PoolClient) => nest(client, running(insert("debit")));
    await expect(
      fence.transaction(operation(), (client) => debit(client).then(decline)),
    ).rejects.toThrow("declined");
    expect(await keys()).toBe("");
    await fence.transaction(operation(), debit);
    expect(await keys()).toBe("debit");
  });

  test("rolls back only its own writes", async () => {
    await postgresFence(newPool()).transaction(OWNER, async (client) => {
      await nest(client, running(insert("a")));
      await outcome(nest(client, running(insert("b"), "SELECT 1 / 0")));
      await nest(client, running(insert("c")));
    });
    expect(await keys()).toBe("a,c");
  });

  test.each([
    ["rolls back", decline, "overlapping", ""],
    ["rolls back a savepoint", running("SAVEPOINT s", "ROLLBACK TO s"), "overlapping", ""],
    ["commits", running(insert("d")), "done", "a,b,c,d"],
  ])(
    "drops no write of a parallel branch in silence when it %s",
    async (_how, body, said, kept) => {
      const writes = running(insert("a"), insert("b"), insert("c"));
      for (const isNested of [false, true]) {
        const both = postgresFence(newPool()).transaction(OWNER, async (client) => {
          const other = isNested ? nest(client, writes) : writes((text) => client.query(text));
          await Promise.allSettled([other, nest(client, body)]);
          return "done";
        });
        expect([await outcome(both), await keys()]).toEqual([expect.stringContaining(said), kept]);
        await admin.query("TRUNCATE counters");
      }
    },
  );

  test("may roll back parallel statements of its own", async () => {
    await postgresFence(newPool()).transaction(OWNER, async (client) => {
      await Promise.all([nest(client, running(insert("a"))), client.query(insert("b"))]);
      await client.query("SAVEPOINT s; ROLLBACK TO s");
      await outcome(nest(client, (run) => Promise.all([insert("c"), "SELECT 1 / 0"].map(run))));
    });
    expect(await keys()).toBe("a,b");
  });

  test("leaves the rest of the work fenced", async () => {
    const fence = postgresFence(newPool(), { graceMs: 1 });
    const stale = fence.transaction(OWNER, async (client) => {
      await nest(client, running(insert("early")));
      await fence.transaction(range("-", 9), (next) => next.query(insert("successor")));
      await nest(client, running(insert("late")));
    });
    expect([await outcome(stale), await keys()]).toEqual(["TRANSIENT", "successor"]);
  });

  test("is repeated after a conflict", async () => {
    await admin.query(insert("a"));
    const [fence, update] = [
      postgresFence(newPool(), { isolation: "serializable" }),
      "UPDATE counters SET count = 1",
    ];
    let attempts = 0;
    await fence.transaction(OWNER, async (client) => {
      if (++attempts === 1) await admin.query(update);
      await nest(client, running(update), "serializable");
      await nest(client, running(update), "read committed");
    });
    expect(attempts).toBe(2);
  });

  test("fails if it is stricter than the fence, overlaps a rollback, or comes too late", async () => {
    const [fence, write] = [postgresFence(newPool()), running(insert("a"))];
    const strict = fence.transaction(OWNER, (client) => nest(client, write, "serializable"));
    await expect(strict).rejects.toThrow("serializable");
    const both = fence.transaction(OWNER, (client) =>
      Promise.allSettled([nest(client, write), nest(client, decline)]),
    );
    await expect(both).rejects.toThrow("overlapping");
    const late = nest(await fence.transaction(OWNER, (client) => client), write);
    await expect(late).rejects.toThrow(/has ended|Failed query/);
    expect(await keys()).toBe("");
  });
});

test("a rollback does not drop a write that was sent before BEGIN had returned", async () => {
  const both = postgresFence(newPool()).transaction(OWNER, async (client) => {
    await Promise.all([client.query("BEGIN"), client.query(insert("b"))]);
    await client.query("ROLLBACK");
  });
  await expect(both).rejects.toThrow("overlapping");
});

test.each([
  "BEGIN; SELECT 1; COMMIT",
  "/* a /* b */ ' */ Start\nTransaction; -- it's\n END WORK;",
  "begin read only; commit and no chain",
  "BEGIN; SAVEPOINT s; ROLLBACK TO s; ABORT",
  String.raw`BEGIN; SELECT '\', E'\'', E'a''\'', 1 AS "'", $a$ $$ ' $a$, 2 AS b$c$; COMMIT`,
  "BEGIN; CREATE FUNCTION pg_temp.f() RETURNS int " +
    "BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END; END",
  "DO $$ BEGIN NULL; END; $$",
])("%j stays inside the fenced transaction", async (text) => {
  await postgresFence(newPool()).transaction(OWNER, async (client) => {
    await client.query(`${insert("; commit;")}; ${text}`);
    await client.query(insert("b"));
    expect(await keys()).toBe("");
  });
  expect(await keys()).toBe("; commit;,b");
});

test.each([
  ["COMMIT", "without your own BEGIN"],
  ["BEGIN", "left a transaction open"],
  ["BEGIN; COMMIT AND CHAIN", "chained or prepared"],
  ["PREPARE TRANSACTION 'p'", "chained or prepared"],
  ["BEGIN READ ONLY; DELETE FROM counters; COMMIT", "read-only"],
  ["TABLE missing", "does not exist"],
])("%j commits nothing", async (text, message) => {
  const failed = postgresFence(newPool()).transaction(OWNER, (client) =>
    client.query(`${insert("a")}; ${text}`),
  );
  expect(await outcome(failed)).toContain(message);
  expect(await keys()).toBe("");
});
