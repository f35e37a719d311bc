// A notes service with one SQLite file for each tenant, on the disk of the tenant's owner. A folder
// that all instances share has the durable data (see tenant.mjs). Before a planned hand-over, the
// next owner loads the range while the present one serves, so requests wait only for the catch-up.
//
//   node server.mjs 8031 shared
//   curl -d hello http://127.0.0.1:8031/tenants/acme/notes
import { mkdirSync, realpathSync, rmSync } from "node:fs";
import { connect } from "cadastre";
import { positionOf } from "cadastre/keys";
import express from "express";
import { isTenantName, Tenant, tenantNames } from "./tenant.mjs";

const port = Number(process.argv[2] ?? 8031);
const [id, address] = [`sqlite-${port}`, `127.0.0.1:${port}`];
const shared = realpathSync(process.argv[3] ?? "shared");
const local = `${id}.local`;

const cadastre = connect(process.env.CADASTRE_ENDPOINTS || "127.0.0.1:7400");
const { hashFunction } = await cadastre.ensureKeyspace("notes", { data: "shared", wait: true });
// A stop waits almost this long for the next owners to load. A supervisor must allow 10 s more.
const leaveTimeoutMs = 60_000;
const node = await cadastre.join({ id, address, keyspaces: ["notes"], leaveTimeoutMs, wait: true });
rmSync(local, { recursive: true, force: true }); // The local files are only a cache.
mkdirSync(local, { mode: 0o700 });

/** The tenants of the ranges that this instance owns, by name. */
const tenants = new Map();

function tenantOf(name, epochFloor) {
  if (!tenants.has(name)) tenants.set(name, new Tenant({ name, epochFloor, shared, local }));
  return tenants.get(name);
}

function isIn({ startKey, endKey }, name) {
  const position = Buffer.from(positionOf(hashFunction, name));
  return position.compare(startKey) >= 0 && (!endKey || position.compare(endKey) < 0);
}

node.on("incoming", async ({ rangeId, span, epochFloor, signal }) => {
  const copies = [];
  signal.addEventListener("abort", () => copies.splice(0).forEach((copy) => copy.drop()));
  for (const name of (await tenantNames(shared, epochFloor)).filter((name) => isIn(span, name))) {
    signal.throwIfAborted();
    const copy = new Tenant({ name, epochFloor, shared, local });
    copies.push(copy);
    await copy.preload();
  }
  console.log(`prepared ${rangeId}: ${copies.length} tenants`);
  return copies;
});

node.on("acquired", async ({ rangeId, span, epoch, epochFloor, prepared = [] }) => {
  const copies = prepared.splice(0); // From here on `lost` drops them, and not the abort listener.
  for (const copy of copies) tenants.set(copy.name, copy);
  // List the tenants again, because the last owner may have created some since `incoming`.
  const names = (await tenantNames(shared, epochFloor)).filter((name) => isIn(span, name));
  await Promise.all(names.map((name) => tenantOf(name, epochFloor).own(epoch)));
  console.log(`acquired ${rangeId}: ${names.length} tenants, ${copies.length} prepared`);
});

// Every acknowledged write is in the shared folder already, so there is no `releasing` listener.
node.on("lost", async ({ span }) => {
  const gone = [...tenants.values()].filter(({ name }) => isIn(span, name));
  for (const { name } of gone) tenants.delete(name);
  await Promise.all(gone.map((tenant) => tenant.drop()));
});

const app = express();
// `addNote` records operation ids, so it may get a POST again.
const sharding = node.middleware({
  keyspace: "notes",
  key: "/tenants/:key",
  memory: "lazy",
  repeatable: true,
});
app.use(sharding, express.text({ type: () => true }));

/** Wraps a route that uses the tenant of its request. */
const withTenant = (route) => async (request, response) => {
  const { key, epochFloor, fenceToken, signal } = request.cadastre;
  if (!isTenantName(key)) return response.status(400).send("use 1 to 64 of a-z 0-9 -\n");
  try {
    signal.throwIfAborted(); // The range may have been lost while the body arrived.
    await route(tenantOf(key, epochFloor), fenceToken.epoch, request, response);
  } catch (error) {
    console.error(`tenant ${key}: ${error.message}`);
    response.status(502).send("the outcome is unknown; repeat with the same cadastre-operation\n");
  }
};

async function listNotes(tenant, epoch, request, response) {
  const rows = await tenant.read(epoch, "SELECT text FROM notes ORDER BY number");
  response.json(rows.map(({ text }) => text));
}

async function addNote(tenant, epoch, { body, cadastre: { operationId } }, response) {
  // Express gives no body for a POST without one, and this SQLite cuts a text off at a NUL.
  if (body === undefined || body.includes("\0")) return response.status(400).send("send text\n");
  // The operation id is unique in the table, so a repeated request adds no second note.
  const insert = "INSERT OR IGNORE INTO notes (operation, text) VALUES (?, ?)";
  const select = "SELECT text FROM notes WHERE operation = ?";
  // Both are queued at once, so the tenant is not dropped between them.
  const [, [{ text }]] = await Promise.all([
    tenant.write(epoch, insert, [operationId, body]),
    tenant.read(epoch, select, [operationId]),
  ]);
  if (text !== body) return response.status(409).send("this operation id has another note\n");
  response.sendStatus(201);
}

app.route("/tenants/:tenant/notes").get(withTenant(listNotes)).post(withTenant(addNote));

const server = app.listen(port, "127.0.0.1");
server.on("listening", () => console.log(`${id} is ready at http://${address}`));

async function stop() {
  await node.leave();
  await sharding.drain();
  server.close(() => cadastre.close());
}
process.once("SIGINT", stop).once("SIGTERM", stop);
node.on("stopped", (error) => {
  if (error === undefined) return;
  console.error(`${id} has stopped: ${error.message}`);
  process.exit(1);
});
