// A list of entries for each tenant, in files that all instances share. POST appends, and GET
// reads. It fences nothing, so a stale cache overwrites what another instance has written.
// The argument says what it remembers:
//   nothing     It reads the file at each request.
//   on-demand   It reads a file at the tenant's first request, and writes through.
//   at-start    It reads all files before it listens, and writes through.
//   saves-late  It loads and saves in hooks, and otherwise saves only after every fifth entry.
//               Its releasing hook fails while the file `read-only` exists.
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

/** Two restarts that do not take turns overlap, because each takes so long. */
const START_MS = 1_000;
const [kind] = process.argv.slice(2);
/** By the key's position, which is also the name of its file. */
const cache = new Map();

function load(position) {
  const file = `${position}.json`;
  cache.set(position, existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : []);
}

function save(position) {
  writeFileSync(`${process.pid}.new`, JSON.stringify(cache.get(position)));
  renameSync(`${process.pid}.new`, `${position}.json`);
}

function stored() {
  return readdirSync(".").flatMap((name) => /^(\w+)\.json$/.exec(name)?.[1] ?? []);
}

function onHook({ event, span }) {
  const [start, end] = span.split("-");
  const isInSpan = (position) => position >= start && (end === "" || position < end);
  const cached = [...cache.keys()].filter(isInSpan);
  if (event === "acquired") stored().filter(isInSpan).forEach(load);
  if (event === "releasing") cached.forEach(save);
  if (event === "lost" || event === "reset") for (const one of cached) cache.delete(one);
}

function onRequest({ headers, method }, body) {
  const position = headers["cadastre-position"];
  if (kind === "nothing" || (kind === "on-demand" && !cache.has(position))) load(position);
  const entries = cache.get(position) ?? [];
  if (method === "GET") return entries;
  cache.set(position, [...entries, body]);
  if (kind !== "saves-late" || entries.length % 5 === 4) save(position);
  return process.pid;
}

const server = createServer((request, response) => {
  const answer = (body) => {
    if (request.headers["cadastre-event"] === "releasing" && existsSync("read-only"))
      response.writeHead(500).end();
    else if (request.url === "/_cadastre") response.end(onHook(JSON.parse(body)));
    else if (request.headers["cadastre-key"] === undefined) response.writeHead(404).end();
    else response.end(JSON.stringify(onRequest(request, body)));
  };
  text(request).then(answer, () => response.destroy());
});

if (kind === "at-start") stored().forEach(load);
setTimeout(() => server.listen(Number(process.env.PORT), process.env.HOST), START_MS);
