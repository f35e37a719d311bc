// An Express application that answers with what it was sent: app.mjs PORT [ENDPOINT ID]
// With an id, it shards the keyspace "middleware". Without one, it is the service of a sidecar.
import { subscribe } from "node:diagnostics_channel";
import { trace } from "@opentelemetry/api";
import { connect } from "cadastre";
import express from "express";
import { WebSocketServer } from "ws";
import exporter from "./preload.cjs";

const [port, endpoint, id] = process.argv.slice(2);
const keyspace = "middleware";
const app = express();
const hooks = [];
const runs = new Map();
const dispatched = [];
let sharded;

subscribe("undici:request:create", ({ request }) => dispatched.push(request.path));

if (id !== undefined) {
  const cadastre = connect(endpoint);
  const node = await cadastre.join({ id, address: `127.0.0.1:${port}`, keyspaces: [keyspace] });
  const routes = await cadastre.routes(keyspace);
  sharded = node.middleware({ keyspace, key: "/t/:key", memory: "keep" });
  app.use(sharded).get("/routes/:call", ({ params: { call } }, response, next) => {
    routes[call]("apple", { method: "POST", path: `/t/apple?${call}`, body: "routed" })
      .then(async (answer) => response.send(call === "fetch" ? await answer.text() : answer.body))
      .catch(next);
  });
}
app.use(express.text({ type: () => true }));
app.all("/t/:key", ({ body, rawHeaders, url }, response) => {
  runs.set(url, (runs.get(url) ?? 0) + 1);
  const { traceId } = trace.getActiveSpan().spanContext();
  response.cookie("a", "1").cookie("b", "2");
  response.json({ body, rawHeaders, runs: runs.get(url), traceId });
});
app.post("/hooks", ({ body, headers }, response) => {
  hooks.push({ event: JSON.parse(body).event, isTraced: "traceparent" in headers });
  response.end();
});
app.get("/seen", (_request, response) => {
  const urls = exporter.getFinishedSpans().flatMap((span) => span.attributes["url.full"] ?? []);
  response.json({ dispatched, hooks, urls });
});

const server = app.listen(Number(port), "127.0.0.1", () => process.stdout.write("listening\n"));
sharded?.attach(server);
new WebSocketServer({ server }).on("connection", (socket, { headers }) =>
  socket.on("message", (data) =>
    socket.send(Buffer.concat([Buffer.from(`${String(headers["cadastre-key"])} `), data])),
  ),
);
