// A replicated storage node with counters, or without an address a worker, on the library of any
// build and with its default options: owner.mjs ID DIR [ADDRESS]. A line that starts with FAULT
// fails the drill.
import { once } from "node:events";
import http from "node:http";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const [id, dataDir, address] = process.argv.slice(2);
const { root, endpoints, tls } = JSON.parse(process.env.DRILL);
const require = createRequire(`${root}/package.json`);
const load = (name) => import(pathToFileURL(require.resolve(name)).href);
const say = (line) => process.stdout.write(`${line}\n`);
const cadastre = (await load("cadastre")).connect(endpoints, { tls });

async function runRange({ range, signal, stopping }) {
  if (!stopping.aborted) await once(stopping, "abort");
  if (signal.aborted) say(`FAULT lost lease: ${id} lost ${range.rangeId}`);
}

async function joinAsStore() {
  const store = await (await load("cadastre/level")).openLevelStore(`${dataDir}/values`);
  const node = await cadastre.join({ id, address, keyspaces: ["notes"], dataDir, mover: store });
  const released = new Set();
  node.on("releasing", ({ rangeId }) => void released.add(rangeId));
  node.on("lost", ({ rangeId }) => {
    if (!released.delete(rangeId)) say(`FAULT lost lease: ${id} lost ${rangeId}`);
  });
  const handler = node.http(async (context, { method }) => {
    if (method === "GET") return { body: (await store.get(context)) ?? "0" };
    return store.update(context, (old) => {
      const value = String(Number(old ?? 0) + 1);
      return { value, result: { body: value } };
    });
  });
  const [host, port] = address.split(":");
  await once(http.createServer(handler).listen(Number(port), host), "listening");
  return node;
}

const owner = await (address ? joinAsStore() : cadastre.work("jobs", runRange, { id, dataDir }));
owner.on("warning", ({ message }) => say(`warning: ${message}`));
owner.on("stopped", (error) => error && say(`FAULT stopped: ${id}: ${error.message}`));
say("has joined");
