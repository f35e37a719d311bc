// A service that needs some time to flush after SIGTERM, and quits at once on a second one.
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";

const server = createServer((_, response) => response.end(String(process.pid)));
let isStopping = false;
process.on("SIGTERM", () => {
  if (isStopping && process.env.TAKES_REPEATS === undefined) process.exit(1);
  isStopping = true;
  if (process.env.CLOSES_PORT !== undefined) server.close();
  setTimeout(flush, Number(process.env.FLUSH_MS ?? 300));
});
appendFileSync("pids", `${process.pid}\n`);
server.listen(Number(process.env.PORT), "127.0.0.1");

function flush() {
  appendFileSync("flushed", `${process.pid}\n`);
  process.exit(0);
}
