// Workers on PostgreSQL. Each of four partitions has a counter that only its owner advances.
//
//   node postgres-workers.mjs a
//
// It needs a running cluster, the package pg, and DATABASE_URL or the usual PG* variables.
// Start more workers with other ids, then freeze or kill one: no number is printed twice.
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "cadastre";
import { postgresFence } from "cadastre/postgres";
import pg from "pg";

const id = process.argv[2] ?? "a";
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const fence = postgresFence(pool);
// The lock lets several workers start at the same time.
await pool.query(`SELECT pg_advisory_xact_lock(1);
  CREATE TABLE IF NOT EXISTS progress (start_key bytea PRIMARY KEY, count integer NOT NULL)`);

const LOAD = "SELECT count FROM progress WHERE start_key = $1";
const SAVE = `INSERT INTO progress VALUES ($1, $2)
  ON CONFLICT (start_key) DO UPDATE SET count = $2`;

async function advance(context) {
  const { partition, range, signal, stopping } = context;
  const { startKey } = range.span;
  // Once this read has begun, no earlier owner can commit, so the count can stay in memory.
  const { rows } = await fence.transaction(context, (client) => client.query(LOAD, [startKey]));
  // If a transaction throws, the owner calls this function again, which reloads the count.
  for (let count = (rows[0]?.count ?? 0) + 1; !stopping.aborted; count++) {
    await fence.transaction(context, (client) => client.query(SAVE, [startKey, count]));
    console.log(`worker ${id}: partition ${partition} is at ${count}`);
    await sleep(1000, null, { signal });
  }
}

const cadastre = connect(process.env.CADASTRE_ENDPOINTS || "127.0.0.1:7400");
await cadastre.ensureKeyspace("progress", { partitions: 4, data: "shared", wait: true });
const worker = await cadastre.work("progress", advance, { id, wait: true });
worker.on("warning", (error) => console.error(`worker ${id}: ${error.message}`));
