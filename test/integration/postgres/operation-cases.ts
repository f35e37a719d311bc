// What an operation id belongs to, and what a transaction costs. These tests run on the present
// schema, and on that of release 0.3.0.
import type pg from "pg";
import { expect, test } from "vitest";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { SWEEP } from "../../../src/library/postgres/sql/operations.ts";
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
  untilBackends,
} from "./database.ts";

const HOUR_MS = 3_600_000;
const pay = () => operation({ route: "POST /pay", caller: "outside:ann" });
const refund = () => operation({ route: "POST /refund", caller: "outside:bob" });

async function passHours(hours: number): Promise<void> {
  await admin.query(
    `UPDATE cadastre.operations SET expires_at = expires_at - interval '${hours} h'`,
  );
  await admin.query(SWEEP);
}

export function testRoutes(): void {
  test("each route has its own result and caller", () =>
    expectInTurn(
      [pay(), 1],
      [refund(), 2],
      [operation({ route: "" }), 3],
      [pay(), 1],
      [refund(), 2],
      [operation(), 1],
      [{ ...refund(), caller: "outside:ann" }, "EXPIRED_ID"],
    ));

  test("a result without a route matches every route", () =>
    expectInTurn([operation(), 1], [pay(), 1], [refund(), 1]));

  test("a second route's result outlasts the first one's retention, and then expires", async () => {
    await expectInTurn([pay(), 1]);
    await passHours(23);
    await expectInTurn([refund(), 2]);
    await passHours(23);
    await expectInTurn([refund(), 2]);
    await passHours(2);
    expect(await countOf("cadastre.operations")).toBe(0);
  });

  test.each(["read committed", "serializable"] as const)(
    "overlapping routes run once each under %s",
    async (isolation) => {
      const fence = postgresFence(newPool(), { isolation });
      const commit = await hold(fence, pay());
      const others = [refund(), refund(), pay(), { ...pay(), caller: "outside:bob" }].map((one) =>
        outcome(fence.transaction(one, increment)),
      );
      await untilBackends(4, "wait_event = 'transactionid'");
      expect(await Promise.all([commit(), ...others])).toEqual([1, 2, 2, 1, "EXPIRED_ID"]);
    },
  );

  test("an id of the application's own has no route, caller or age, and may hold any character", async () => {
    const fence = postgresFence(newPool());
    const own = { operationId: "'\\$$;--$&", scope: "é\\'\n$$" };
    expect(
      await fence.transaction({ ...pay(), operationAgeMs: 99 * HOUR_MS }, increment, own),
    ).toBe(1);
    expect(await fence.transaction(refund(), increment, own)).toBe(1);
  });

  test.each(["before", "after"])(
    "a caller who sends that id %s it shares nothing",
    async (when) => {
      const fence = postgresFence(newPool());
      const turns = [
        () => fence.transaction(refund(), increment),
        () => fence.transaction({ ...pay(), operationId: "y" }, increment, { operationId: "x" }),
      ];
      const outcomes = [];
      for (const turn of when === "before" ? turns : turns.toReversed())
        outcomes.push(await turn());
      expect(outcomes).toEqual([1, 2]);
    },
  );

  test("a caller cannot tie the application's id to a route by sending it too", async () => {
    const fence = postgresFence(newPool());
    const outcomes = [];
    for (const more of [{}, { route: "POST /pay?again" }, { operationId: "y" }, refund()]) {
      const paid = fence.transaction({ ...pay(), ...more }, increment, { operationId: "x" });
      outcomes.push(await outcome(paid));
    }
    expect(outcomes).toEqual([1, 1, 1, "EXPIRED_ID"]);
  });
}

/** The caller of a nested write begins with a digest of its handler's caller. */
const FOR_ANN = `library:for-${"a".repeat(22)}`;

export function testRefusals(): void {
  test.each([
    ["outside:ann", "outside:ann", 1],
    ["outside:ann", "library:ann", 1],
    ["library:ann", "library:bob", 1],
    ["library:ann", "library:none", "EXPIRED_ID"],
    [`${FOR_ANN}-old`, `${FOR_ANN}-new`, 1],
    ["library:old", `${FOR_ANN}-new`, 1],
    [`${FOR_ANN}-old`, `library:for-${"b".repeat(22)}-old`, "EXPIRED_ID"],
    ["outside:ann", undefined, 1],
    [undefined, "outside:ann", 1],
    ["outside:ann", "outside:none", "EXPIRED_ID"],
    ["outside:ann", "library:bob", "EXPIRED_ID"],
    ["library:ann", "outside:bob", "EXPIRED_ID"],
    ["outside:none", "outside:none", 1],
    ["library:none", "outside:none", "EXPIRED_ID"],
    ["outside:none", "library:none", "EXPIRED_ID"],
  ])("after caller %s, caller %s gets %s", (first, second, expected) =>
    expectInTurn(
      [{ ...pay(), caller: first }, 1],
      [{ ...pay(), caller: second }, expected],
      [refund(), 2],
    ),
  );

  test.each([
    ["credentials", { ...pay(), caller: "outside:bob" }],
    ["age", { ...refund(), operationAgeMs: 2 * HOUR_MS }],
  ])("a refusal for %s says so, and runs nothing", async (cause, repeat) => {
    const fence = postgresFence(newPool(), { retentionMs: HOUR_MS });
    await fence.transaction(pay(), increment);
    if ((await countOf("pg_tables WHERE tablename = 'installation'")) > 0) {
      await admin.query("UPDATE cadastre.installation SET results_since = '-infinity'");
    }
    await expect(fence.transaction(repeat, () => expect.unreachable())).rejects.toMatchObject({
      refusal: { reason: "EXPIRED_ID", metadata: { cause } },
      statusCode: 409,
      headers: { "cadastre-outcome": "unknown", "cadastre-reason": "EXPIRED_ID" },
    });
    await expectInTurn(
      [{ ...pay(), operationAgeMs: 99 * HOUR_MS }, 1],
      [{ ...refund(), operationAgeMs: 2 * HOUR_MS }, 2],
    );
  });
}

export function testAgeMargin(): void {
  test("a repeat's way to the owner counts as a second of its age", async () => {
    const fence = postgresFence(newPool(), { retentionMs: HOUR_MS });
    await fence.transaction(range("-", 5), increment);
    await admin.query("UPDATE cadastre.installation SET results_since = '-infinity'");
    const repeat = (operationAgeMs: number) =>
      outcome(fence.transaction(operation({ operationAgeMs }), increment));
    expect([await repeat(HOUR_MS - 999), await repeat(HOUR_MS - 60_000)]).toEqual([
      "EXPIRED_ID",
      2,
    ]);
  });
}

export function testRoundTrips(): void {
  test("one statement takes four round trips once the epoch is raised", async () => {
    let trips = 0;
    const pool = newPool().on("connect", (client) => {
      (client as unknown as pg.Client).connection.on("readyForQuery", () => trips++);
    });
    const [fence, owner] = [postgresFence(pool), range("-", 5, { clusterId: "a" })];
    await fence.transaction(owner, increment);
    for (const context of [
      owner,
      request(owner),
      { ...pay(), ...owner },
      { ...refund(), ...owner },
    ]) {
      trips = 0;
      await fence.transaction(context, increment);
      expect(trips).toBe(4);
    }
  });
}
