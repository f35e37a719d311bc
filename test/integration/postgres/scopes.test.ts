// A scope replaces the route, also for what the real releases have stored and go on storing.
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import * as today from "../../../src/library/postgres/index.ts";
import { moduleOf, releasedBuild } from "../../kit/processes/builds.ts";
import { processWarnings } from "../../kit/warnings.ts";
import {
  admin,
  countOf,
  increment,
  newPool,
  operation,
  outcome,
  untilBackends,
} from "./database.ts";
import { testRoundTrips, testRoutes } from "./operation-cases.ts";

type Library = typeof today;
const v3 = moduleOf<Library>(await releasedBuild("0.3.0"), "postgres/index.js");
const v4 = moduleOf<Library>(await releasedBuild("0.4.0"), "library/postgres/index.js");
const GRANTS = `GRANT USAGE ON SCHEMA cadastre TO app;
  GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA cadastre TO app`;
const OWN_ID = { operationId: "x" };

let warnings: string[] = [];
beforeEach(() => void (warnings = processWarnings()));

/** An owner that charges under one scope. Each number of an attempt gives another route. */
function owner(library: Library) {
  const fence = library.postgresFence(newPool());
  return (attempt: number, options: today.TransactionOptions = {}, more = {}, work = increment) => {
    const context = operation({ route: `POST /?try=${attempt}`, caller: "outside:ann", ...more });
    return outcome(fence.transaction(context, work, { scope: "charge", ...options }));
  };
}

describe.each([
  ["a schema that the owners migrate", "SELECT"],
  ["the schema of 0.3.0", v3.FENCE_SQL + GRANTS],
  ["the schema of 0.4.0", v4.FENCE_SQL + GRANTS],
])("on %s", (_, setup) => {
  beforeEach(() => admin.query(setup));

  test.each([
    ["0.3.0", v3],
    ["0.4.0", v4],
    ["this release", today],
  ])("a result of %s matches on every route", async (_name, library) => {
    const [first, next] = [owner(library), owner(today)];
    expect([await first(1), await next(2), await next(1), await first(1)]).toEqual([1, 1, 1, 1]);
    expect(await next(1, { scope: "refund" })).toBe(2);
  });

  test("the releases find a new result, and other credentials do not", async () => {
    const charge = owner(today);
    expect([await charge(1), await owner(v3)(2), await owner(v4)(1)]).toEqual([1, 1, 1]);
    expect(await charge(2, {}, { caller: "outside:bob" })).toBe("EXPIRED_ID");
  });

  test("each route that 0.4.0 has run keeps its own result", async () => {
    const [old, next] = [owner(v4), owner(today)];
    expect([await old(1), await old(2)]).toEqual([1, 2]);
    expect([await next(1), await next(2), await next(3)]).toEqual([1, 2, 1]);
  });

  test.each([
    [OWN_ID, {}],
    [{}, OWN_ID],
  ])("the application's id and a caller's stay apart (%#)", async (first, second) => {
    const charge = owner(today);
    expect([await owner(v4)(1, first), await charge(2, second)]).toEqual([1, 2]);
    expect([await charge(3, first), await charge(4, second)]).toEqual([1, 2]);
  });

  test.each(["read committed", "serializable"] as const)(
    "a retry waits for an open attempt under %s",
    async (isolation) => {
      const charge = owner(today);
      let retry: Promise<unknown> | undefined;
      const first = await charge(1, { isolation }, {}, async (client) => {
        retry ??= charge(2, { isolation });
        await untilBackends(1, "wait_event = 'transactionid'");
        return increment(client);
      });
      expect([first, await retry]).toEqual([1, 1]);
    },
  );
});

test("the migration corrects a running owner of 0.4.0, and waits for no transaction or subscriber", async () => {
  const [old, next] = [owner(v4), owner(today)];
  await admin.query("CREATE PUBLICATION everything FOR ALL TABLES");
  onTestFinished(async () => void (await admin.query("DROP PUBLICATION everything")));
  await old(1, { scope: "open" }, {}, async (client) => (await next(1), increment(client)));
  expect([await old(2), await old(2, { scope: "open" }), warnings]).toEqual([1, 2, []]);
});

test("the routines of 0.4.0 are replaced again if they return, whatever the table says", async () => {
  const charge = owner(today);
  await charge(1);
  await newPool().query(`DROP SCHEMA cadastre CASCADE; ${v4.FENCE_SQL}
    UPDATE cadastre.installation SET version = 3`);
  expect([await owner(v4)(1), await charge(2)]).toEqual([2, 2]);
});

describe("a role that may not migrate the schema of 0.4.0", () => {
  beforeEach(() => admin.query(v4.FENCE_SQL + GRANTS));

  describe("routes", testRoutes);
  describe("cost", testRoundTrips);

  test("is told what is missing, and still records when the results begin", async () => {
    await admin.query("TRUNCATE cadastre.installation");
    expect([await owner(today)(1), await countOf("cadastre.installation")]).toEqual([1, 1]);
    expect(warnings).toEqual([expect.stringMatching(/permission denied.*a scope.*FENCE_SQL/)]);
    await admin.query(today.FENCE_SQL);
    expect([await owner(v4)(2), await owner(today)(3), warnings.length]).toEqual([1, 1, 1]);
  });
});
