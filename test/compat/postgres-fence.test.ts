// A fence that the real release 0.3.0 has installed and filled, and goes on using.
import { pathToFileURL } from "node:url";
import pg from "pg";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { FENCE_SQL, postgresFence } from "../../src/library/postgres/index.ts";
import { releasedBuild } from "../kit/processes/builds.ts";
import { until } from "../kit/processes/waiting.ts";
import {
  admin,
  countOf,
  expectInTurn,
  hold,
  increment,
  newPool,
  operation,
  outcome,
  range,
  request,
  server,
  untilBackends,
} from "../integration/postgres/database.ts";
import { startPostgres } from "../library/postgres/server.ts";
import { processWarnings } from "../kit/warnings.ts";
import {
  testRefusals,
  testRoundTrips,
  testRoutes,
} from "../integration/postgres/operation-cases.ts";

const { root } = await releasedBuild("0.3.0");
const released = (await import(pathToFileURL(`${root}/dist/postgres/index.js`).href)) as {
  FENCE_SQL: string;
  postgresFence: typeof postgresFence;
};
const OWNER = range("-", 5, { clusterId: "a" });
const STRANGER = range("-", 5, { clusterId: "b" });
const pay = (operationId: string, caller = "outside:ann") =>
  operation({ ...OWNER, operationId, route: "POST /pay", caller });
const isMigrated = async () => (await countOf("pg_tables WHERE tablename = 'installation'")) === 1;

let warnings: string[] = [];
beforeEach(() => void (warnings = processWarnings()));

test("the first transaction migrates, and both releases share results and marks", async () => {
  const old = released.postgresFence(newPool());
  await old.transaction(pay("old'\\"), increment);
  await admin.query("UPDATE cadastre.marks SET raised_at = now() - interval '2 h'");
  await expectInTurn(
    [range("-", 4), "STALE_EPOCH"],
    [pay("old'\\"), 1],
    [{ ...pay("new"), operationAgeMs: 3_600_000 }, 2],
    [STRANGER, "CLUSTER_MISMATCH"],
  );
  expect(await old.transaction(pay("new"), increment)).toBe(2);
  expect(await released.postgresFence(newPool()).transaction(range("-", 6), increment)).toBe(3);
  await expectInTurn([OWNER, "STALE_EPOCH"], [range("-", 7), 4]);
  expect(await outcome(old.transaction(range("-", 6), increment))).toBe("STALE_EPOCH");
  expect(warnings).toEqual([]);
});

test("a frozen owner delays the migration, but not its own eviction", async () => {
  const commit = await hold(released.postgresFence(newPool(), { timeoutMs: 2 ** 30 }), pay("x"));
  const fence = postgresFence(newPool(), { graceMs: 1 });
  expect([await fence.transaction(range("-", 9), increment), await commit()]).toEqual([
    1,
    "TRANSIENT",
  ]);
  expect(warnings).toEqual([expect.stringContaining("a long transaction")]);
  const later = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 60_000);
  onTestFinished(() => later.mockRestore());
  await fence.transaction(range("-", 9), increment);
  expect(await isMigrated()).toBe(true);
});

test("a schema that 0.3.0 has created again is migrated again", async () => {
  const fence = postgresFence(newPool());
  await fence.transaction(OWNER, increment);
  await admin.query("DROP SCHEMA cadastre CASCADE");
  await released.postgresFence(newPool()).transaction(OWNER, increment);
  expect([await fence.transaction(OWNER, increment), await isMigrated()]).toEqual([3, true]);
  await expectInTurn([{ ...pay("dropped"), operationAgeMs: 3_600_000 }, "EXPIRED_ID"]);
});

test("a blocked migration fails no transaction under a short statement timeout", async () => {
  const commit = await hold(released.postgresFence(newPool()), request(OWNER, "held"));
  const fence = postgresFence(newPool({ statement_timeout: 400 }));
  expect([await outcome(fence.transaction(OWNER, increment)), await commit()]).toEqual([1, 1]);
  expect(warnings).toEqual([expect.stringContaining("a long transaction")]);
});

test("a fence does not wait until the migrations of others have ended", async () => {
  await released.postgresFence(newPool()).transaction(OWNER, increment);
  await admin.query("BEGIN; SELECT pg_advisory_xact_lock(hashtextextended('cadastre.install', 0))");
  onTestFinished(async () => void (await admin.query("ROLLBACK")));
  await expectInTurn([OWNER, 2]);
});

test("a published schema is left to its operator, and the documented steps keep it replicating", async () => {
  const replica = await startPostgres();
  const subscriber = new pg.Client(replica.url);
  onTestFinished(async () => {
    await subscriber.query("DROP SUBSCRIPTION IF EXISTS everything");
    await subscriber.end().then(() => replica.stop());
    await admin.query("DROP PUBLICATION IF EXISTS everything");
  });
  await subscriber.connect();
  await newPool().query(released.FENCE_SQL);
  await admin.query("CREATE PUBLICATION everything FOR ALL TABLES");
  await subscriber.query(
    `${released.FENCE_SQL} CREATE TABLE counters (key text PRIMARY KEY, count integer)`,
  );
  await subscriber.query(
    `CREATE SUBSCRIPTION everything CONNECTION '${server.url}' PUBLICATION everything`,
  );
  const untilCopied = (rows: string) =>
    until(async () => (await subscriber.query(`SELECT FROM ${rows}`)).rowCount === 1, rows);
  await expectInTurn([pay("1"), 1]);
  await untilCopied("counters WHERE count = 1");
  expect(warnings).toEqual([expect.stringMatching(/logical replication.*FENCE_SQL/)]);

  await subscriber.query(`${FENCE_SQL} TRUNCATE cadastre.installation`);
  await admin.query(FENCE_SQL);
  await subscriber.query("ALTER SUBSCRIPTION everything REFRESH PUBLICATION");
  await expectInTurn([pay("2"), 2], [STRANGER, "CLUSTER_MISMATCH"]);
  for (const rows of ["counters WHERE count = 2", "cadastre.bindings", "cadastre.installation"]) {
    await untilCopied(rows);
  }
});

test("the schema's owner keeps its access when a superuser migrates", async () => {
  await newPool().query(released.FENCE_SQL);
  await admin.query(FENCE_SQL);
  await expectInTurn([OWNER, 1], [STRANGER, "CLUSTER_MISMATCH"]);
});

describe("with only the grants that 0.3.0 asked for", () => {
  beforeEach(() =>
    admin.query(`${released.FENCE_SQL} GRANT USAGE ON SCHEMA cadastre TO app;
      GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA cadastre TO app`),
  );

  describe("routes", testRoutes);
  describe("refused repeats", testRefusals);
  describe("cost", testRoundTrips);

  test("the fence warns once, and what it stores is valid for 0.3.0 and after the migration", async () => {
    const refund = () => ({ ...pay("x"), route: "POST /refund" });
    await newPool().query(FENCE_SQL);
    await expectInTurn([pay("x"), 1], [refund(), 2], [range("-", 4), "STALE_EPOCH"]);
    expect(await released.postgresFence(newPool()).transaction(pay("x"), increment)).toBe(1);
    await admin.query(FENCE_SQL);
    await expectInTurn(
      [refund(), 2],
      [pay("x", "outside:bob"), "EXPIRED_ID"],
      [STRANGER, "CLUSTER_MISMATCH"],
    );
    expect(warnings).toEqual([expect.stringMatching(/permission denied.*clusters.*FENCE_SQL/)]);
  });

  test("no transaction of either release fails during a migration", async () => {
    const [old, done] = [released.postgresFence(newPool()), new AbortController()];
    const commit = await hold(old, request(OWNER, "held"));
    let count = 0;
    const writers = [old, old, postgresFence(newPool())].map(async (fence, at) => {
      for (let epoch = 1; !done.signal.aborted; epoch++, count++) {
        const owner = range("-", epoch, { keyspace: `kv${at}`, clusterId: "a" });
        await fence.transaction({ ...request(owner), route: "POST /" }, increment);
      }
    });
    await until(() => count > 20, "the writers have begun");
    const migrated = newPool({ user: "postgres" }).query(FENCE_SQL);
    await untilBackends(2, "wait_event = 'relation'");
    expect(await commit()).toBe(1);
    await migrated;
    const enough = count + 20;
    await until(() => count > enough, "the writers go on").finally(() => done.abort());
    await Promise.all(writers);
    await expectInTurn([OWNER, count + 1], [STRANGER, "CLUSTER_MISMATCH"]);
  });
});
