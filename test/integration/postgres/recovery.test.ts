// The fence when its database changes under it: another cluster, a standby, or a dropped schema.
import pg from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { startPostgres } from "../../library/postgres/server.ts";
import {
  admin,
  expectInTurn,
  hold,
  increment,
  newPool,
  operation,
  outcome,
  range,
  server,
} from "./database.ts";

const [STALE, STRANGER, RESTORED] = ["STALE_EPOCH", "CLUSTER_MISMATCH", 2 ** 44];
const of = (clusterId: string | undefined, epoch: number, more: object = {}) =>
  range("-", epoch, { clusterId, ...more });
const rebind = (id: string, keyspace = "kv") =>
  newPool().query("CALL cadastre.rebind($1, $2)", [keyspace, id]);

describe("clusters", () => {
  test("a stranger is refused at every epoch, and fences nobody", () =>
    expectInTurn(
      [of("a", 5), 1],
      [of("b", 4), STRANGER],
      [of("b", 5), STRANGER],
      [of("b", 9, { epochFloor: 7 }), STRANGER],
      [of("a", 5), 2],
      [of("b", 1, { keyspace: "other" }), 3],
    ));

  test("of clusters that start together, one gets the keyspace", async () => {
    const fence = postgresFence(newPool());
    const all = ["a", "b", "c"].map((id) => outcome(fence.transaction(of(id, 5), increment)));
    expect((await Promise.all(all)).filter((one) => one !== STRANGER)).toEqual([1]);
  });

  test("a token without a cluster is judged by its epoch, and a stale one binds nothing", () =>
    expectInTurn(
      [of(undefined, 5), 1],
      [of("b", 4), STALE],
      [of("a", 5), 2],
      [of("b", 5), STRANGER],
      [of(undefined, 6), 3],
      [of("a", 5), STALE],
    ));

  test("a higher generation takes over all of the keyspace", () =>
    expectInTurn(
      [range("m-", 5, { clusterId: "a" }), 1],
      [range("-m", RESTORED, { clusterId: "b" }), 2],
      [range("m-", 5, { clusterId: "a" }), STALE],
      [of("b", 2 * RESTORED), 3],
      [of("c", 2 * RESTORED + 1), STRANGER],
    ));

  test("the refusal says how to rebind, which evicts the earlier cluster for good", async () => {
    const fence = postgresFence(newPool(), { timeoutMs: 2 ** 30 });
    const commit = await hold(fence, of("a", RESTORED));
    await expect(fence.transaction(of("b", 3), increment)).rejects.toThrow(
      /cluster a .* cluster b.*CALL cadastre.rebind\('kv', 'b'\)/,
    );
    await expect(rebind("b", "misspelt")).rejects.toThrow("keyspace is unknown");
    await rebind("b");
    expect(await commit()).toBe("TRANSIENT");
    expect(await outcome(fence.transaction(of("a", RESTORED), increment))).toBe(STRANGER);
    await expectInTurn([of("c", 1), STRANGER], [of("b", 3), 1]);
    await rebind("b");
    await expectInTurn([of("b", 2), STALE]);
    await rebind("a");
    await expectInTurn([of("a", RESTORED), 2]);
  });

  test("rebind clears the marks of an unnamed cluster after the new one has used other keys", async () => {
    await expectInTurn(
      [range("m-", 17), 1],
      [range("-m", 3, { clusterId: "b" }), 2],
      [range("m-", 4, { clusterId: "b" }), STALE],
    );
    await rebind("b");
    await expectInTurn([range("m-", 4, { clusterId: "b" }), 3]);
    await rebind("b");
    await expectInTurn([range("m-", 3, { clusterId: "b" }), STALE]);
  });

  test("a cluster that a restore has displaced does not come back after a rebind", async () => {
    await expectInTurn([of("a", RESTORED), 1], [of("b", 2 * RESTORED), 2]);
    await rebind("c");
    await expectInTurn([of("c", 3), 3], [of("a", RESTORED), STRANGER], [of("d", RESTORED), 4]);
  });

  test("deleting the marks frees the keyspace", async () => {
    await expectInTurn([of("a", 5), 1]);
    await admin.query("DELETE FROM cadastre.marks");
    await expectInTurn([of("b", 1), 2], [of("a", 5), STRANGER]);
  });
});

describe("recovery", () => {
  test.each([
    "DROP SCHEMA cadastre CASCADE",
    "DELETE FROM cadastre.marks",
    "TRUNCATE cadastre.marks, cadastre.operations, cadastre.bindings, cadastre.installation",
  ])("no transaction fails after %s", async (sql) => {
    const fence = postgresFence(newPool());
    const three = () => Promise.all([1, 2, 3].map(() => fence.transaction(of("a", 5), increment)));
    await three();
    await admin.query(sql);
    expect(new Set(await three())).toEqual(new Set([4, 5, 6]));
    await expectInTurn([of("a", 4), STALE]);
  });

  test("a repeat whose result was dropped with the schema does not run again", async () => {
    const fence = postgresFence(newPool());
    await fence.transaction(operation(), increment);
    await admin.query("DROP SCHEMA cadastre CASCADE");
    const repeat = fence.transaction(operation({ operationAgeMs: 60_000 }), increment);
    expect(await outcome(repeat)).toBe("EXPIRED_ID");
    await admin.query("UPDATE cadastre.installation SET results_since = now() - interval '1 h'");
    await expectInTurn([operation({ operationId: "later", operationAgeMs: 60_000 }), 2]);
  });

  test("connections to a standby are discarded", async () => {
    await expectInTurn([of("a", 5), 1]);
    const standby = await startPostgres(server);
    onTestFinished(() => standby.stop());
    let port = 0;
    class Client extends pg.Client {
      constructor(config?: pg.ClientConfig) {
        super({ ...config, port });
      }
    }
    let count = 1;
    for (const [epoch, isolation] of [
      [5, undefined],
      [5, "serializable"],
      [6, undefined],
    ] as const) {
      const pool = newPool({ Client, idleTimeoutMillis: 0 });
      const fence = postgresFence(pool, { isolation });
      port = standby.port;
      expect(await outcome(fence.transaction(of("a", epoch), increment))).toBe("TRANSIENT");
      await Promise.all(Array.from({ length: 6 }, () => pool.query("SELECT 1")));
      port = server.port;
      expect(await fence.transaction(of("a", epoch), increment)).toBe(++count);
    }
  });
});

test("an owner from before a restore is told to join the restored cluster", async () => {
  const fence = postgresFence(newPool());
  await fence.transaction(range("-", 2 ** 44, { clusterId: "restored" }), increment);
  await expect(fence.transaction(range("-", 5, { clusterId: "lost" }), increment)).rejects.toThrow(
    /connect this owner to the restored cluster, or, only if .*rebind/,
  );
});
