// An owner of counters in PostgreSQL: owner.mjs ENDPOINT KEYSPACE ID PORT
// It keeps the counts in memory and overwrites the rows, so only the fence keeps them exact.
// A message { at, signal } makes it send itself that signal at that point of its next transaction.
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "cadastre";
import { postgresFence } from "cadastre/postgres";
import pg from "pg";

const [endpoint, keyspace, id, port] = process.argv.slice(2);
// No timeout comes to a successor's help.
const fence = postgresFence(new pg.Pool(), { timeoutMs: 2 ** 30, graceMs: 200 });
const counts = new Map();
let fault;
process.on("message", (message) => (fault = message));

function pass(point, { fenceToken }, key) {
  if (fault?.at !== point) return;
  const { signal } = fault;
  fault = undefined;
  process.send({ key, epoch: fenceToken.epoch });
  process.kill(process.pid, signal);
}

async function increment(context, key) {
  const { epoch } = context.fenceToken;
  const name = `${key} ${epoch}`;
  let count = counts.get(name);
  counts.delete(name);
  pass("before", context, key);
  const result = await fence.transaction(context, async (client) => {
    const load = "SELECT count FROM counters WHERE key = $1";
    count ??= (await client.query(load, [key])).rows[0]?.count ?? 0;
    const save = "INSERT INTO counters VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET count = $2";
    await client.query(save, [key, ++count]);
    await client.query("INSERT INTO steps VALUES ($1, $2, $3, $4)", [key, count, epoch, id]);
    pass("inside", context, key);
    return count;
  });
  pass("after", context, key);
  counts.set(name, count);
  return result;
}

async function work(context) {
  while (!context.stopping.aborted) {
    await increment(context, Buffer.from(context.range.span.startKey).toString("hex"));
    await sleep(30);
  }
}

const cadastre = connect(endpoint);
if (keyspace === "workers") {
  await cadastre.work(keyspace, work, { id, decideBounds: () => ({ kind: "agreed" }) });
} else {
  const node = await cadastre.join({ id, address: `127.0.0.1:${port}`, keyspaces: [keyspace] });
  const handler = async (context) => ({ body: `${await increment(context, context.key)}` });
  createServer(node.http(handler, { serial: true, repeatable: true })).listen(
    Number(port),
    "127.0.0.1",
  );
}
process.stdout.write("joined\n");
