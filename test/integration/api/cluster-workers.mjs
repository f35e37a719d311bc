// Two node:cluster workers that each join two nodes, all with one address:
// cluster-workers.mjs ENDPOINT KEYSPACE
import cluster from "node:cluster";
import { once } from "node:events";

if (cluster.isPrimary) {
  const workers = [cluster.fork(), cluster.fork()];
  const said = await Promise.all(workers.map((worker) => once(worker, "message")));
  process.stdout.write(`${said.map(([text]) => text).join("\n")}\n`);
  for (const worker of workers) worker.process.kill("SIGKILL");
} else {
  const { connect } = await import("cadastre");
  const [endpoint, keyspace] = process.argv.slice(2);
  const options = { address: "127.0.0.1:2", keyspaces: [keyspace] };
  const join = (name) => connect(endpoint).join({ ...options, id: name + cluster.worker.id });
  const joining = join("first").then(() => join("second"));
  process.send(await joining.then(() => "joined").catch((error) => error.reason));
}
