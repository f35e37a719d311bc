// The code blocks of the pages on PostgreSQL, run as they are written.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { beforeEach, expect, test } from "vitest";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { codeBlocks } from "../../docs/markdown.ts";
import { postgresProgram } from "../../library/postgres/server.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { admin, increment, newPool, range, request, server } from "./database.ts";

const page = ["docs/build/fencing.md", "docs/reference/postgres.md"]
  .map((file) => readFileSync(path.join(ROOT, file), "utf8"))
  .join("");
const blocks = codeBlocks(page).map(({ body }) => body);
const blockWith = (text: string): string => blocks.find((body) => body.includes(text)) ?? "";
const [install, grants, protocol] = [blockWith("| psql"), blockWith("GRANT"), blockWith(".enter(")];
const library = blockWith("postgresFence(");
const HEADERS = {
  keyspace: "kv",
  key: "k%2f",
  position: "6b2f",
  span: "61-",
  epoch: "5",
  operation: "x",
};

function run(program: string, args: string[], input: string, PGUSER = "app"): string {
  const PATH = `${path.dirname(postgresProgram("psql"))}:${process.env["PATH"]}`;
  const env = { ...server.env, PATH, PGUSER };
  const { stderr, stdout } = spawnSync(program, args, { cwd: ROOT, env, input, encoding: "utf8" });
  return (stdout + stderr).trim();
}

function psql(changes: object, result = "1", sql = protocol): string {
  const entries = Object.entries({ ...HEADERS, ...changes });
  const headers = Object.fromEntries(entries.map(([name, value]) => [`cadastre-${name}`, value]));
  const variables = [
    `headers=${JSON.stringify(headers)}`,
    `result=${result}`,
    "ON_ERROR_STOP=1",
    "VERBOSITY=verbose",
  ];
  return run("psql", ["-XqAt", "-Pnull=NULL", ...variables.map((one) => `-v${one}`)], sql);
}

beforeEach(async () => {
  expect(run("sh", [], install, "postgres")).toBe("DO");
  await admin.query(`${grants} REVOKE CREATE ON DATABASE postgres FROM app`);
});

test("the SQL shares its results and its marks with the library", async () => {
  expect([psql({}, "41"), psql({}, "42")]).toEqual(["NULL", "41"]);
  const fence = postgresFence(newPool());
  expect(await fence.transaction(request(range("-", 9), "k/", "x"), increment)).toBe(41);
  expect(psql({})).toContain("YC001: epoch 5 of keyspace kv is stale");
});

test("the SQL names a missing step or a bad header", () => {
  expect(psql({}, "1", protocol.replace(/^CALL.*/, ""))).toContain("has not been raised");
  const bad = {
    keyspace: undefined,
    key: undefined,
    epoch: "x",
    span: "62-61",
    position: "60",
    operation: "a b",
    cluster: "a b",
    route: "/pay",
    caller: "me",
    age: "-1",
  };
  expect(psql({ operation: "x".repeat(129) })).toContain("22023: cadastre-operation is");
  for (const [name, value] of Object.entries(bad)) {
    expect(psql({ [name]: value })).toContain(`22023: cadastre-${name} is`);
  }
});

test("the SQL has a code for each refusal, and rebinds a keyspace", () => {
  expect(psql({ cluster: "a", caller: "outside:none" })).toBe("NULL");
  expect(psql({ caller: "outside:other" })).toContain("YC003");
  expect(psql({ operation: "y", age: "3600000" })).toContain("YC004");
  const stranger = { cluster: "NEW_CLUSTER_ID", epoch: "1", operation: "z" };
  expect(psql(stranger)).toContain("YC002");
  expect([psql({}, "", blockWith(".rebind(")), psql(stranger)]).toEqual(["", "NULL"]);
});

test("the SQL refuses a repeat that is older than the retention given to finish", async () => {
  await admin.query("UPDATE cadastre.installation SET results_since = '-infinity'");
  const brief = protocol.replace(":'result'", "$&, retention_ms => 1000");
  expect(psql({ age: "2000" }, "1", brief)).toContain("YC004");
  expect(psql({ age: "2000" })).toBe("NULL");
});

test.each([
  ["increment", "increment(context)"],
  ["withDrizzle", "withDrizzle(context, (db) => db.execute(ADD).then(countOf))"],
  ["withKysely", "withKysely(context, (db) => db.executeQuery(raw(ADD)).then(countOf))"],
  ["withKnex", "withKnex(context, (db) => db.raw(ADD).then(countOf))"],
])("the example %s counts", (name, call) => {
  const program = `${[...new Set([library, blockWith(name)])].join("\n")}
    const { raw } = (await import("kysely")).CompiledQuery;
    const ADD = "INSERT INTO counters SELECT count(*), count(*) + 1 FROM counters RETURNING count";
    const countOf = ({ rows }) => rows[0].count;
    const fenceToken = { keyspace: "kv", epoch: 1, span: { startKey: Buffer.of() } };
    const context = { fenceToken, key: "k" };
    console.log(await ${call}, await ${call});
    process.exit();`;
  expect(run(process.execPath, ["--input-type=module"], program)).toBe("1 2");
});
