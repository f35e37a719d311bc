// Reminders for each user. A reminder goes to the user's inbox once, at its time, on whichever
// instance owns the user by then. Start at least two instances, because a write needs two disks.
//
//   node reminders.mjs 8051
//   curl -d "water the plants" "http://127.0.0.1:8051/users/ada?seconds=5"
//   curl http://127.0.0.1:8051/users/ada
import { randomUUID } from "node:crypto";
import http from "node:http";
import { connect } from "cadastre";
import { openLevelStore } from "cadastre/level";

const port = Number(process.argv[2] ?? 8051);
const dataDir = `.cadastre/reminders-${port}`;
const cadastre = connect(process.env.CADASTRE_ENDPOINTS || "127.0.0.1:7400");
await cadastre.ensureKeyspace("reminders", { state: true, replicas: 3, wait: true });
const store = await openLevelStore(`${dataDir}/state`);
// Callers use `port`, and instances reach each other on this one.
const server = http.createServer();
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
const address = `127.0.0.1:${server.address().port}`;
const node = await cadastre.join({ id: `r-${port}`, address, dataDir, mover: store, wait: true });

// A key has one alarm. So the rows are named by their time, and the alarm is set for the first.
const timeOf = (name) => Number(name.split("/")[1]);

async function setAlarm(state) {
  const { rows } = await state.list({ prefix: "pending/", limit: 1 });
  if (rows.length > 0) state.setAlarm(timeOf(rows[0].name));
}

node.alarm(async ({ state }) => {
  const { rows } = await state.list({ prefix: "pending/", limit: 100 });
  for (const { name, value } of rows.filter((row) => timeOf(row.name) <= Date.now())) {
    state.delete(name);
    state.put(name.replace("pending/", "inbox/"), value);
  }
  await setAlarm(state);
});

async function serve({ body, state }, { method, url }) {
  if (method === "GET") {
    const { rows } = await state.list();
    return rows.map(({ name, value }) => `${name.split("/")[0]}: ${value}\n`).join("");
  }
  const seconds = new URL(url, "http://localhost").searchParams.get("seconds");
  if (method !== "POST" || !/^\d{1,8}$/.test(seconds ?? "") || body.length > 1000)
    return { status: 400, body: "POST up to 1000 bytes, with ?seconds=N\n" };
  state.put(`pending/${Date.now() + 1000 * Number(seconds)}/${randomUUID()}`, body);
  await setAlarm(state);
  return { status: 201, body: "saved\n" };
}

server.on("request", node.http(serve));
const gateway = cadastre.gateway({ keyspace: "reminders", key: "/users/:key" });
http.createServer(gateway).listen(port, "127.0.0.1");
