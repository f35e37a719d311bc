// A service in another language makes two transactions in one request, with the SQL routines.
import { beforeEach, describe, expect, test } from "vitest";
import * as today from "../../../src/library/postgres/index.ts";
import { planOf } from "../../../src/library/postgres/options.ts";
import { moduleOf, releasedBuild } from "../../kit/processes/builds.ts";
import { admin, countOf, increment, newPool, operation, range } from "./database.ts";

type Library = typeof today;
const RELEASES = { 1: "0.3.0", 2: "0.4.0", 3: "0.6.0", 4: "0.7.0" } as const;
const REQUEST = operation({ route: "POST /pay", caller: "outside:ann" });
const HEADERS = JSON.parse(planOf(REQUEST, {}, {}).headers) as object;

async function libraryOf(schema: keyof typeof RELEASES): Promise<Library> {
  return moduleOf<Library>(await releasedBuild(RELEASES[schema]), "postgres/index.js");
}

/** The manual's steps, on a connection of its own. Resolves with the count, or an SQLSTATE. */
async function transact(attempt?: string, { scope = "", end = "COMMIT", level = "" } = {}) {
  const headers = { ...HEADERS, "cadastre-attempt": attempt };
  const client = await newPool().connect();
  try {
    await client.query("CALL cadastre.raise_epoch($1)", [headers]);
    await client.query(`BEGIN ${level}`);
    const entered = await client.query<{ stored: string | null }>(
      "SELECT cadastre.enter($1, scope => $2) AS stored",
      [headers, scope],
    );
    const stored = entered.rows[0]?.stored ?? undefined;
    const result = stored ?? String(await increment(client));
    if (stored === undefined) await client.query("SELECT cadastre.finish($1)", [result]);
    await client.query(end);
    return result;
  } catch (error) {
    return (error as { code: string }).code;
  } finally {
    client.release(true);
  }
}

describe("on a new schema", () => {
  beforeEach(() => newPool().query(today.FENCE_SQL));

  test.each(["", "ISOLATION LEVEL SERIALIZABLE"])(
    "a second transaction is refused, also in a repeat, after BEGIN %s",
    async (level) => {
      const results = [];
      for (const attempt of ["a", "a", "b", "b"]) results.push(await transact(attempt, { level }));
      expect(results).toEqual(["1", "YC006", "1", "YC006"]);
    },
  );

  test("of two at once, one is refused", async () => {
    const results = await Promise.all([transact("a"), transact("a")]);
    expect(new Set(results)).toEqual(new Set(["1", "YC006"]));
  });

  test("a transaction may start again, and others may follow under their scopes", async () => {
    await transact("a", { end: "ROLLBACK" });
    expect([await transact("a"), await transact(undefined)]).toEqual(["1", "1"]);
    const scoped = () => transact("a", { scope: "refund" });
    expect([await scoped(), await scoped()]).toEqual(["2", "2"]);
  });

  test("the attempt is remembered as long as its result", async () => {
    await transact("a");
    expect(await countOf("cadastre.operations WHERE expires_at > now() + '23 h'")).toBe(2);
  });
});

test.each([1, 2, 3, 4] as const)(
  "schema %i gets the check, and its release goes on beside it",
  async (schema) => {
    const released = await libraryOf(schema);
    const running = released.postgresFence(newPool());
    expect(await running.transaction({ ...REQUEST }, increment)).toBe(1);
    await admin.query(today.FENCE_SQL);
    expect(await countOf("cadastre.installation WHERE version = 5")).toBe(1);
    expect([await transact("a"), await transact("a")]).toEqual(["1", "YC006"]);
    for (const fence of [running, released.postgresFence(newPool())])
      expect(await fence.transaction({ ...REQUEST }, increment)).toBe(1);
    expect(await running.transaction(range("-", 99), increment)).toBe(2);
    expect(await transact("b")).toBe("YC001");
  },
  120_000,
);
