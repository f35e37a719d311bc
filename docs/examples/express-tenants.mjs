// An Express app that is sharded by tenant. Any instance takes any request, and a tenant's routes
// run only in the instance that owns the tenant.
//
//   node express-tenants.mjs 8001
//   curl -X POST http://127.0.0.1:8001/tenants/acme/visits
import { connect } from "cadastre";
import express from "express";

const port = Number(process.argv[2] ?? 8001);
const [id, address] = [`express-${port}`, `127.0.0.1:${port}`];

const cadastre = connect(process.env.CADASTRE_ENDPOINTS || "127.0.0.1:7400");
await cadastre.ensureKeyspace("visits", { partitions: 16, data: "none" });
const node = await cadastre.join({ id, address, keyspaces: ["visits"], wait: true });

// The counts are only in memory, so they start again when a tenant moves to another instance.
const visits = new Map();
node.on("lost", () => {
  for (const tenant of visits.keys()) if (!node.owns("visits", tenant)) visits.delete(tenant);
});

const app = express();
const sharding = node.middleware({ keyspace: "visits", key: "/tenants/:key", memory: "lazy" });
app.use(sharding); // It comes before any body parser, because it may have to forward the body.

app.post("/tenants/:tenant/visits", (request, response) => {
  const { tenant } = request.params;
  visits.set(tenant, (visits.get(tenant) ?? 0) + 1);
  const { epoch } = request.cadastre.fenceToken; // A database would check this on every write.
  response.json({ tenant, visits: visits.get(tenant), servedBy: id, epoch });
});

const server = app.listen(port, "127.0.0.1");
server.on("listening", () => console.log(`${id} is ready at http://${address}`));

async function stop() {
  await node.leave(); // The other instances take over, and this one forwards to them meanwhile.
  await sharding.drain();
  server.close(() => cadastre.close());
}
process.once("SIGINT", stop).once("SIGTERM", stop);
