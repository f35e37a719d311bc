// The HTTP service behind the sidecars of these tests. It takes its name, its port, and a file to
// which it appends the URL of each POST before it answers, so that the record survives a kill.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import http from "node:http";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocketServer } from "ws";

const [name, port, journal] = process.argv.slice(2);

const say = (line) => process.stdout.write(`${line}\n`);
const stamp = (request, echo) =>
  JSON.stringify({ name, epoch: Number(request.headers["cadastre-epoch"]), echo });

const ROUTES = {
  async echo(request, response) {
    if (request.method === "POST") appendFileSync(journal, `${request.url}\n`);
    const body = await text(request);
    // Every change of owner should find requests in progress.
    await sleep(40);
    response.end(stamp(request, request.url + body));
  },
  /** The service named in the query withholds its answer, or its last byte, until SIGUSR2. */
  async held(request, response, query) {
    const body = stamp(request, "");
    const sent = query.has("partly") ? body.length - 1 : 0;
    if (query.has("sized")) response.setHeader("content-length", body.length);
    if (sent > 0) response.write(body.slice(0, sent));
    if (query.get("at") === name) {
      const signalled = once(process, "SIGUSR2");
      say(`holding ${request.method} ${request.url};`);
      await signalled;
    }
    response.end(body.slice(sent), () => say(`answered ${request.method} ${request.url};`));
  },
  async events(request, response) {
    response.setHeader("content-type", "text/event-stream");
    const timer = setInterval(() => response.write(`data: ${stamp(request, "")}\n\n`), 50);
    await once(response, "close");
    clearInterval(timer);
  },
  async upload(request, response, query) {
    const hash = createHash("sha1");
    const slowUntilMs = performance.now() + Number(query.get("slowMs"));
    for await (const chunk of request) {
      hash.update(chunk);
      if (performance.now() < slowUntilMs) await sleep(100);
    }
    response.end(hash.digest("hex"));
  },
  async download(_request, response, query) {
    const count = Number(query.get("mebibytes"));
    response.setHeader("content-length", count * 2 ** 20);
    await pipeline(function* blocks() {
      for (let at = 0; at < count; at++) yield Buffer.alloc(2 ** 20, `${at},`);
    }, response);
  },
};

const server = http.createServer((request, response) => {
  const { pathname, searchParams } = new URL(request.url, "http://service");
  const route = ROUTES[pathname.split("/")[3]];
  if (route === undefined) response.end(name);
  else route(request, response, searchParams).catch(() => response.destroy());
});
new WebSocketServer({ server }).on("connection", (socket, request) => {
  socket.on("error", () => socket.terminate());
  socket.on("message", (data) => socket.send(stamp(request, new TextDecoder().decode(data))));
});
server.listen(Number(port), "127.0.0.1", () => say("listening"));
