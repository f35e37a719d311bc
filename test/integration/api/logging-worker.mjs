// A worker with a log, as an application would run it: logging-worker.mjs ENDPOINT ID [listens]
import { connect } from "cadastre";

const [endpoint, id, listens] = process.argv.slice(2);
const say = (fields, line) => process.stdout.write(`${line} ${JSON.stringify(fields)}\n`);
const logger = { debug() {}, info: say, warn: say, error: say };
const cadastre = connect(endpoint, { logger });
await cadastre.ensureKeyspace(id, { partitions: 1, data: "none", leaseMs: 1_500 });
const run = ({ stopping }) => {
  say({}, "working");
  return new Promise((resolve) => stopping.addEventListener("abort", resolve));
};
const worker = await cadastre.work(id, run, { id });
if (listens) worker.on("stopped", () => say({}, "the application has heard"));
