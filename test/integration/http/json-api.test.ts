// The JSON API of a real server, as curl and a browser use it.
import { once } from "node:events";
import { connect } from "node:net";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { HTTP_WATCHES_MAX } from "../../../src/directory/server/transport/http/json-api.ts";
import { apiRoutes } from "../../../src/directory/server/transport/http/routes.ts";
import { there } from "../../kit/there.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import type { Verbs } from "../../kit/processes/verbs.ts";

let cluster: RealCluster;
let verbs: Verbs;

beforeAll(async () => {
  cluster = await RealCluster.start(1);
  verbs = cluster.inProcessVerbs;
  await verbs.must("keyspace create users");
  await verbs.must("split m --keyspace users --at m");
}, 120_000);

function get(path: string, init?: RequestInit): Promise<Response> {
  return fetch(`http://${there(cluster.servers[0]).http}/v1/${path}`, init);
}

/** Reads events until one has an id and contains `wanted`. */
async function watchUntil(wanted: string, lastId = ""): Promise<{ id: string; text: string }> {
  const headers = { "last-event-id": lastId };
  const { body } = await get("directory/watch?keyspace=users", { headers });
  let text = "";
  for await (const chunk of there(body ?? undefined).pipeThrough(new TextDecoderStream())) {
    text += chunk;
    const id = new RegExp(`id: (\\w+)\\ndata: .*${wanted}.*\\n\\n`).exec(text)?.[1];
    if (id !== undefined) return { id, text };
  }
  throw new Error(`the watch ended: ${text}`);
}

test.each(["key=zoe", "key.hex=ff00", "key=m&read.consistency=LOCAL"])(
  "looks up %s",
  async (key) => {
    expect(await (await get(`directory/lookup?keyspace=users&${key}`)).json()).toMatchObject({
      header: { revision: expect.stringMatching(/^\d+$/) as unknown, serverId: 1 },
      route: {
        descriptor: { epoch: "0", owner: null, span: { startKey: { utf8: "m", hex: "6d" } } },
      },
    });
  },
);

test.each([
  ["keyspace=users&kee=a", 400, 'no parameter \\"kee\\"'],
  ["keyspace=users&key.hex=f", 400, "key.hex must be pairs of hex digits"],
  ["keyspace=users&key=%ff", 400, "give bytes as NAME.hex"],
  ["keyspace=users&key=a&key.hex=61", 400, "is given twice"],
  ["keyspace=users&hashKey=yes", 400, "must be true or false"],
  ["keyspace=users&read.consistency=any", 400, "LINEARIZABLE"],
  ["keyspace=users&read.maxStalenessMs=4294967296", 400, "from 0 to 4294967295"],
  [`keyspace=users&key=${"k".repeat(5_000)}`, 400, "4096"],
  ["keyspace=absent", 404, "absent"],
])("rejects bad query %#", async (query, status, words) => {
  const answer = await get(`directory/lookup?${query}`);
  expect([answer.status, await answer.text()]).toEqual([status, expect.stringContaining(words)]);
});

test("a key of eight bytes is never taken for a position unless the query says so", async () => {
  await verbs.must("keyspace create hashed --kind hash --partitions 64");
  const rangeIdsOf = async (query: string): Promise<string> => {
    const text = await (await get(`directory/${query}&keyspace=hashed`)).text();
    return /"rangeId":"[^"]+"/.exec(text)?.[0] ?? text;
  };
  const hex = Buffer.from("user-100").toString("hex");
  const owner = await rangeIdsOf("lookup?key=user-100&hashKey=true");
  const other = await rangeIdsOf(`lookup?key.hex=${hex}&hashKey=false`);
  expect([owner, other]).toEqual(Array(2).fill(expect.stringMatching(/^"rangeId"/)));
  expect(other).not.toBe(owner);
  for (const query of [
    "lookup?key=user-100",
    "lookupBatch?keys=user-100",
    "getHistory?key=user-100",
    `lookupAt?key=user-100&timeMs=${Date.now()}`,
  ]) {
    expect(await rangeIdsOf(query), query).toBe(owner);
  }
  expect(await rangeIdsOf(`lookup?key.hex=${hex}`)).toContain("hashKey or isPosition");
  expect(await rangeIdsOf(`lookup?key.hex=${hex}&isPosition=true`)).toBe(other);
  expect((await get(`directory/lookup?keyspace=users&key.hex=${hex}`)).status).toBe(200);
});

test("serves and documents every read, and nothing else", async () => {
  const document = (await (await get("openapi.json")).json()) as { paths: object };
  expect(new Set(Object.keys(document.paths))).toEqual(
    new Set(apiRoutes().map(({ path }) => path)),
  );
  for (const { path } of apiRoutes().filter(({ row }) => row.kind === "unary")) {
    expect(await (await get(path.slice(4))).text()).not.toMatch(/INTERNAL|no GET/);
  }
  for (const path of ["ownership/grant", "cluster/readBackup"]) {
    expect((await get(path)).status).toBe(404);
  }
});

test.each([
  ["GET /v1/directory/lookup?key=a b HTTP/1.1", 400],
  [`GET /v1/directory/lookup?key=${"k".repeat(33_000)} HTTP/1.1`, 431],
  ["GET /%zz HTTP/1.1", 400],
  ["POST /v1/directory/lookup HTTP/1.1", 404],
  ["PURGE / HTTP/1.1", 404],
  ["POST / HTTP/1.1\r\ncontent-type: application/json\r\ncontent-length: 9999", 400],
])("bad request %# gets an error in the documented shape", async (head, status) => {
  const { hostname, port } = new URL(`http://${there(cluster.servers[0]).http}`);
  const socket = connect(Number(port), hostname);
  onTestFinished(() => void socket.destroy());
  socket.write(`${head}\r\nhost: localhost\r\n\r\n`);
  const answer = String(await once(socket, "data"));
  expect(answer).toContain(`HTTP/1.1 ${status} `);
  expect(answer).toMatch(/\r\n\{"error":\{"reason":"[A-Z_]+","message":".*"\}\}$/);
});

test("HEAD on a watch leaves no slot taken", async () => {
  for (let count = 0; count <= HTTP_WATCHES_MAX; count++) {
    expect((await get("directory/watch", { method: "HEAD" })).status).toBe(200);
  }
});

test("a watch resumes after its last event, without a second snapshot", async () => {
  const { id } = await watchUntil('"snapshot":{');
  await verbs.must("split t --keyspace users --at t");
  expect((await watchUntil("SPLIT", id)).text).not.toContain('"snapshot":{');
}, 60_000);

test("pipelined watches leave no slot taken", async () => {
  const { hostname, port } = new URL(`http://${there(cluster.servers[0]).http}`);
  const socket = connect(Number(port), hostname);
  const request = "GET /v1/directory/watch HTTP/1.1\r\nHost: localhost\r\n\r\n";
  socket.write(request.repeat(HTTP_WATCHES_MAX + 1));
  await once(socket, "data");
  socket.destroy();
  const open = new AbortController();
  onTestFinished(() => open.abort());
  const watch = (): Promise<Response> => get("directory/watch", { signal: open.signal });
  const answers = await Promise.all([watch(), watch(), watch()]);
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200]);
}, 60_000);

test("watches are limited, and a closed one frees its slot", async () => {
  const open = new AbortController();
  onTestFinished(() => open.abort());
  const watch = (): Promise<Response> => get("directory/watch", { signal: open.signal });
  const answers = await Promise.all(Array.from({ length: HTTP_WATCHES_MAX + 1 }, watch));
  expect(await answers.find(({ ok }) => !ok)?.text()).toContain("OVERLOADED");
  const source = await get("directory/watch", { headers: { accept: "text/event-stream" } });
  expect(await source.text()).toMatch(/^retry: \d+\nevent: failure\ndata: .*OVERLOADED/);
  await answers.find(({ ok }) => ok)?.body?.cancel();
  await expect.poll(async () => (await watch()).status, { timeout: 20_000 }).toBe(200);
}, 60_000);
