// A storage node as an application would run it: signalled-node.mjs ENDPOINT ID MODE
import { connect } from "cadastre";

const [endpoint, id, mode] = process.argv.slice(2);
const say = (line) => process.stdout.write(`${line}\n`);
const cadastre = connect(endpoint);
await cadastre.ensureKeyspace(id, { partitions: 1, data: "none", leaseMs: 600_000 });
const node = await cadastre.join({
  id,
  address: "127.0.0.1:1",
  keyspaces: [id],
  renewalThread: mode === "default",
  ...(mode === "off" && { leaveOnSignals: false }),
});
node.on("acquired", () => say("acquired")).on("lost", () => say("lost"));
if (mode === "own") {
  process.once("SIGTERM", () => {
    node.once("stopped", () => {
      setTimeout(() => {
        say("the application has finished");
        void cadastre.close();
      }, 200);
    });
  });
}
