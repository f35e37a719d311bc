// A service with a write-through cache of counters, which are files in its working directory. As in
// gunicorn, a worker serves the port, and it outlives a parent that is killed.
import { fork } from "node:child_process";
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

const { COUNTER_HOST, HOST, IS_WORKER, PORT } = process.env;

if (IS_WORKER === undefined) {
  const worker = fork(import.meta.filename, { env: { ...process.env, IS_WORKER: "1" } });
  worker.disconnect();
  worker.on("exit", (code) => process.exit(code ?? 1));
  process.on("SIGTERM", () => {});
} else {
  const counts = new Map();
  const server = createServer(({ headers, method, url }, response) => {
    const event = headers["cadastre-event"];
    if (event !== undefined) appendFileSync("events", `${String(event)} `);
    const file = `count-${url.split("/")[2]}`;
    if (!counts.has(file)) counts.set(file, existsSync(file) ? Number(readFileSync(file)) : 0);
    if (method === "POST" && event === undefined) {
      counts.set(file, counts.get(file) + 1);
      writeFileSync(file, String(counts.get(file)));
    }
    response.end(JSON.stringify({ count: counts.get(file), pids: [process.ppid, process.pid] }));
  }).listen(Number(PORT), COUNTER_HOST ?? HOST);
  process.on("SIGTERM", () => {
    appendFileSync("events", "SIGTERM ");
    server.close(() => process.exit(0));
  });
}
