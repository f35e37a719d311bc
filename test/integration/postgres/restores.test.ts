// The fence and restored clusters: trials, and two restores into one generation.
import { describe, expect, test } from "vitest";
import { TRIAL_ID_PREFIX } from "../../../src/common/base/trial-cluster.ts";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { admin, countOf, expectInTurn, increment, newPool, range } from "./database.ts";

const [REFUSED, RESTORED] = ["CLUSTER_MISMATCH", 2 ** 44];
const [TRIAL, FIRST, SECOND] = [`${TRIAL_ID_PREFIX}01`, "1".repeat(32), "2".repeat(32)];
const real = (epoch: number, more: object = {}) => range("-", epoch, { clusterId: "a", ...more });
const trial = (more: object = {}) =>
  range("-", RESTORED + 5, { clusterId: TRIAL, generationId: FIRST, ...more });
const rebind = (id: string) => newPool().query("CALL cadastre.rebind('kv', $1)", [id]);

describe("a trial", () => {
  test.each(["a", undefined])("stays out of all of the database of cluster %s", (clusterId) =>
    expectInTurn(
      [real(5, { clusterId }), 1],
      [trial(), REFUSED],
      [trial({ keyspace: "other" }), REFUSED],
      [real(5, { clusterId }), 2],
      [real(6, { clusterId, keyspace: "other" }), 3],
    ),
  );

  test("is refused by the routines too, and migrates nothing", async () => {
    await expectInTurn([real(5), 1]);
    const headers = {
      "cadastre-cluster": TRIAL,
      "cadastre-keyspace": "kv",
      "cadastre-span": "-",
      "cadastre-epoch": RESTORED,
    };
    const raised = newPool().query("CALL cadastre.raise_epoch($1)", [headers]);
    await expect(raised).rejects.toMatchObject({ code: "YC002" });
    await admin.query("DROP FUNCTION cadastre.version_5");
    await expectInTurn([trial(), REFUSED]);
    expect(await countOf("pg_proc WHERE proname = 'version_5'")).toBe(0);
  });

  test("uses an empty database, and a copy after the call that its refusal names", async () => {
    await expectInTurn([trial(), 1], [trial({ keyspace: "other" }), 2]);
    await admin.query("DROP SCHEMA cadastre CASCADE");
    await expectInTurn([real(5), 3], [real(5, { keyspace: "other" }), 4]);
    await expect(postgresFence(newPool()).transaction(trial(), increment)).rejects.toThrow(
      `only if this is a copy, run CALL cadastre.rebind('kv', '${TRIAL}')`,
    );
    await rebind(TRIAL);
    await expectInTurn(
      [trial(), 5],
      [trial({ keyspace: "new" }), 6],
      [trial({ keyspace: "other" }), REFUSED],
    );
  });
});

describe("a second restore into a generation", () => {
  const of = (generationId: string | undefined, epoch: number, more: object = {}) =>
    real(RESTORED + epoch, { generationId, ...more });

  test("is refused at every epoch, and fences nobody", async () => {
    await expectInTurn(
      [of(FIRST, 5), 1],
      [of(SECOND, 4), REFUSED],
      [of(SECOND, 5), REFUSED],
      [of(SECOND, 6), REFUSED],
      [of(FIRST, 5), 2],
      [of(undefined, 5), 3],
    );
    const refused = postgresFence(newPool()).transaction(
      of(SECOND, 5, { clusterId: "b" }),
      increment,
    );
    await expect(refused).rejects.toThrow("restore again with --generation 2 or higher");
    await expectInTurn([of(SECOND, RESTORED + 5), 4], [of(FIRST, 5), "STALE_EPOCH"]);
  });

  test("is noticed if the first one's owner learns its id late", () =>
    expectInTurn([of(undefined, 5), 1], [of(FIRST, 5), 2], [of(SECOND, 5), REFUSED]));

  test("is not suspected in a cluster that rebind has let in", async () => {
    await expectInTurn([of(FIRST, 5), 1]);
    await rebind("b");
    await expectInTurn([of(SECOND, 3, { clusterId: "b" }), 2], [of(FIRST, 5), REFUSED]);
  });
});
