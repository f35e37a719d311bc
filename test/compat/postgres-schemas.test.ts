// A fence that a real release from 0.4.0 on has installed and filled, and goes on using. Its
// results expire by the wall clock, so the release writes them anew for each test.
import { beforeEach, describe, expect, test } from "vitest";
import * as today from "../../src/library/postgres/index.ts";
import {
  admin,
  countOf,
  expectInTurn,
  increment,
  newPool,
  operation,
  outcome,
  range,
} from "../integration/postgres/database.ts";
import {
  testRefusals,
  testRoundTrips,
  testRoutes,
} from "../integration/postgres/operation-cases.ts";
import { moduleOf, releasedBuild } from "../kit/processes/builds.ts";
import { processWarnings } from "../kit/warnings.ts";

const v4 = moduleOf<typeof today>(await releasedBuild("0.4.0"), "postgres/index.js");
const v5 = moduleOf<typeof today>(await releasedBuild("0.5.0"), "postgres/index.js");
const v6 = moduleOf<typeof today>(await releasedBuild("0.6.0"), "postgres/index.js");
const v7 = moduleOf<typeof today>(await releasedBuild("0.7.0"), "postgres/index.js");
const OWNER = range("-", 5, { clusterId: "a" });
const PAY = operation({ ...OWNER, route: "POST /pay?try=1", caller: "outside:ann" });
const REFUND = { ...PAY, route: "POST /refund" };
const SCOPE = { scope: "charge" };

describe.each([
  { release: "0.4.0", released: v4, schema: 2 },
  { release: "0.5.0", released: v5, schema: 3 },
  { release: "0.6.0", released: v6, schema: 3 },
  { release: "0.7.0", released: v7, schema: 4 },
])("with the rows of $release", ({ released, schema }) => {
  async function filled() {
    const old = released.postgresFence(newPool());
    for (const context of [PAY, REFUND]) await old.transaction(context, increment);
    await old.transaction(PAY, increment, SCOPE);
    expect(await countOf(`cadastre.installation WHERE version = ${schema}`)).toBe(1);
    return old;
  }

  test.each([
    ["the first transaction", "SELECT"],
    ["FENCE_SQL", today.FENCE_SQL],
  ])("%s keeps the marks, the binding, the results and their callers", async (_, sql) => {
    const warnings = processWarnings();
    await filled();
    await admin.query(sql);
    await expectInTurn(
      [range("-", 4), "STALE_EPOCH"],
      [range("-", 5, { clusterId: "b" }), "CLUSTER_MISMATCH"],
      [PAY, 1],
      [REFUND, 2],
      [{ ...PAY, caller: "outside:bob" }, "EXPIRED_ID"],
      [OWNER, 4],
    );
    expect(await today.postgresFence(newPool()).transaction(PAY, increment, SCOPE)).toBe(3);
    expect(warnings).toEqual([]);
  });

  test("that release replays today's results, and each fences the other", async () => {
    const [old, fence] = [await filled(), today.postgresFence(newPool())];
    const next = { ...PAY, operationId: "next" };
    for (const one of [fence, old, released.postgresFence(newPool())]) {
      expect(await one.transaction(next, increment)).toBe(4);
      expect(await one.transaction(next, increment, SCOPE)).toBe(5);
    }
    await old.transaction(range("-", 6), increment);
    await expectInTurn([OWNER, "STALE_EPOCH"], [range("-", 7), 7]);
    expect(await outcome(old.transaction(range("-", 6), increment))).toBe("STALE_EPOCH");
  });
});

describe("for a role that may not change the schema of 0.4.0", () => {
  // Each fence warns that it could not migrate.
  beforeEach(() => void processWarnings());
  beforeEach(() =>
    admin.query(`${v4.FENCE_SQL} GRANT USAGE ON SCHEMA cadastre TO app;
      GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA cadastre TO app`),
  );

  describe("routes", testRoutes);
  describe("refused repeats", testRefusals);
  describe("cost", testRoundTrips);
});
