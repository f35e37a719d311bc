// Counts requests by span, and saves a count only in the releasing hook. Each hook that it has
// carried out is a line in the file PID.hooks. After a request for /fail every flush fails, and
// after one for /stall only five more finish. Loading takes LOAD_MS.
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

const FLUSH_MS = 50;
const counts = new Map();
let isFailing = false;
let flushesLeft = Infinity;

function record(hook) {
  appendFileSync(`${process.pid}.hooks`, `${JSON.stringify(hook)}\n`);
}

async function onHook(request, response) {
  const { event, range, span } = await json(request);
  if (event === "acquired") await setTimeout(Number(process.env.LOAD_MS ?? 0));
  if (event === "releasing") {
    if (isFailing) return void response.writeHead(500).end();
    if (flushesLeft-- <= 0) return record({ event: "stalled" });
    await setTimeout(FLUSH_MS);
  }
  record({ event, range, span, count: counts.get(span) ?? 0 });
  if (event === "lost") counts.delete(span);
  response.end();
}

createServer((request, response) => {
  if (request.url === "/_cadastre") return void onHook(request, response).catch(() => {});
  if (request.url === "/fail") isFailing = true;
  if (request.url === "/stall") flushesLeft = 5;
  const span = request.headers["cadastre-span"];
  if (span !== undefined) counts.set(span, (counts.get(span) ?? 0) + 1);
  response.end();
}).listen(Number(process.env.PORT), process.env.HOST);
