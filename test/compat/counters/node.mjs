// A storage node with counters, on the library of any build: node.mjs ROOT ENDPOINTS ID PORT DIR [URL]
// POST increments a key and answers with the count, PUT stores the body, and GET reads. The data is
// in cadastre/level, or with a URL in PostgreSQL. visits.ts describes the keyspace with state.
import { once } from "node:events";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const [root, endpoints, id, port, dataDir, databaseUrl] = process.argv.slice(2);
const require = createRequire(`${root}/package.json`);
const load = (name) => import(pathToFileURL(require.resolve(name)).href);

async function onState({ body, key, state }, { headers, method }) {
  if ("x-all" in headers) {
    const { rows } = await state.list();
    const texts = rows.map(({ name, value }) => [name, String(value)]);
    return { body: JSON.stringify(Object.fromEntries(texts)) };
  }
  let count = Number((await state.get("count")) ?? 0);
  if (method === "PUT") state.setAlarm(Number(body));
  if (method === "POST") {
    state.put("count", String(++count));
    state.put(`visit/${count} é`, key);
  }
  return { body: String(count) };
}

async function onAlarm({ state }) {
  state.put("rung", String(Number((await state.get("rung")) ?? 0) + 1));
}

async function onLevel() {
  const options = { logBytes: Number(process.env.COUNTERS_LOG_BYTES) || undefined };
  const store = await (await load("cadastre/level")).openLevelStore(`${dataDir}/values`, options);
  const handler = async (context, request) => {
    if (context.keyspace === "visits") return onState(context, request);
    const { method } = request;
    if (method === "GET") return { body: await store.get(context) };
    if (method === "PUT") return store.put(context, context.body);
    return store.update(context, (old) => {
      const value = String(Number(old ?? 0) + 1);
      return { value, result: { body: value } };
    });
  };
  return { handler, mover: store };
}

async function onPostgres() {
  const { Pool } = await import("pg");
  const { postgresFence } = await load("cadastre/postgres");
  const fence = postgresFence(new Pool({ connectionString: databaseUrl }));
  const upsert = "ON CONFLICT (key) DO UPDATE SET value";
  const statements = {
    GET: "SELECT value FROM kv WHERE key = $1",
    PUT: `INSERT INTO kv VALUES ($1, $2) ${upsert} = $2`,
    POST: `INSERT INTO kv VALUES ($1, '1') ${upsert} = kv.value::integer + 1 RETURNING value`,
  };
  const handler = (context, { method }) =>
    fence.transaction(context, async (client) => {
      const values = method === "PUT" ? [context.key, String(context.body)] : [context.key];
      return { body: (await client.query(statements[method], values)).rows[0]?.value ?? "" };
    });
  return { handler };
}

const { handler, mover } = await (databaseUrl === undefined ? onLevel() : onPostgres());
const cadastre = (await load("cadastre")).connect(endpoints);
// Releases up to 0.6.0 lack the word "all", and serve all keyspaces without it.
const keyspaces = /^0\.[0-6]\./.test(require("./package.json").version) ? undefined : "all";
const node = await cadastre.join({ id, address: `127.0.0.1:${port}`, keyspaces, dataDir, mover });
node.on("warning", ({ message }) => process.stderr.write(`${message}\n`));
const listener = node.http(handler, { repeatable: databaseUrl !== undefined });
// Releases up to 0.6.0 have no alarms.
if (mover && process.env.COUNTERS_KEEP_ALARMS === undefined) node.alarm?.(onAlarm);

createServer((request, response) => {
  // With this header, the node dies when the write is committed and only its answer is missing.
  if ("x-die" in request.headers) {
    const end = response.end.bind(response);
    response.end = (...args) =>
      response.statusCode === 200 ? process.kill(process.pid, "SIGKILL") : end(...args);
  }
  listener(request, response);
}).listen(Number(port), "127.0.0.1", () => process.stdout.write("listening\n"));

await once(process, "SIGTERM");
await cadastre.close();
await mover?.close();
process.exit(0);
