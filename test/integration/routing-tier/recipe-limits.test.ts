// What a sidecar passes must also pass the recipes of deploy/, and a write that a proxy repeats
// must keep its operation id. The real HAProxy and nginx stand in front of real sidecars.
import { once } from "node:events";
import { type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import type { RequestListener } from "node:http";
import { text } from "node:stream/consumers";
import { describe, expect, test } from "vitest";
import { HEADER_BYTES_MAX, HEADER_COUNT_MAX } from "../../../src/cli/sidecar/limits.ts";
import { startStockProxy } from "../../bench/sidecar/stock-proxies.ts";
import { TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { until } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { Sidecars } from "./sidecars.ts";

const RESPONSE_HEADER_BYTES_MAX = 64 * 1_024;
/** Room for the request line, and for the headers that Node and the proxies add. */
const SPARE_BYTES = 400;
const SPARE_HEADERS = 6;
const sidecars = await Sidecars.start(await RealCluster.start(1));
const ports = {
  haproxy: (await startStockProxy("haproxy", sidecars.ports, TEST_PROCESSES)).port,
  nginx: (await startStockProxy("nginx", sidecars.ports, TEST_PROCESSES)).port,
};
let serve: RequestListener = (_, response) => response.end();
sidecars.service.removeAllListeners("request").on("request", (incoming, response) => {
  if (incoming.url?.startsWith("/tenants/") === true) serve(incoming, response);
  else response.end();
});

interface Sent {
  readonly method?: string;
  readonly path?: string;
  readonly headers?: OutgoingHttpHeaders;
}

function open(port: number, sent: Sent) {
  const defaults = { host: "127.0.0.1", path: "/tenants/k", agent: false, maxHeaderSize: 2 ** 20 };
  const outgoing = request({ ...defaults, ...sent, port });
  const response = once(outgoing, "response").then(([one]) => one as IncomingMessage);
  return { outgoing, response };
}

async function send(port: number, sent: Sent, body?: string) {
  const { outgoing, response } = open(port, sent);
  outgoing.end(body);
  const incoming = await response;
  return { status: incoming.statusCode, headers: incoming.headers, body: await text(incoming) };
}

function manyHeaders(count: number): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [`x-${at}`, "1"]));
}

describe.each(["haproxy", "nginx"] as const)("%s", (name) => {
  const port = ports[name];

  test.each<[string, (over: number) => Sent]>([
    ["a cookie", (over) => ({ headers: { cookie: "c".repeat(HEADER_BYTES_MAX + over) } })],
    ["a URL", (over) => ({ path: `/tenants/k?${"q".repeat(HEADER_BYTES_MAX + over)}` })],
  ])("passes %s up to the sidecar's limit, and the sidecar's error beyond", async (_, sentOf) => {
    serve = (__, response) => response.end();
    expect((await send(port, sentOf(-SPARE_BYTES))).status).toBe(200);
    const { headers, status } = await send(port, sentOf(1));
    expect([status, headers["cadastre-reason"]]).toEqual([431, "INVALID"]);
  });

  test("passes as many headers as a sidecar", async () => {
    serve = (_, response) => response.writeHead(200, manyHeaders(900)).end();
    const within = await send(port, { headers: manyHeaders(HEADER_COUNT_MAX - SPARE_HEADERS) });
    expect([within.status, within.headers["x-899"]]).toEqual([200, "1"]);
    const beyond = await send(port, { headers: manyHeaders(HEADER_COUNT_MAX + 1) });
    expect([beyond.status, beyond.headers["cadastre-reason"]]).toEqual([431, "INVALID"]);
  });

  test("passes a response's headers up to the sidecar's limit", async () => {
    let value = "v".repeat(RESPONSE_HEADER_BYTES_MAX - SPARE_BYTES);
    serve = (_, response) => response.writeHead(200, { "x-large": value }).end();
    const within = await send(port, { method: "POST" });
    expect([within.status, within.headers["x-large"]?.length]).toEqual([200, value.length]);
    value = "v".repeat(RESPONSE_HEADER_BYTES_MAX + 1);
    const beyond = await send(port, { method: "POST" });
    expect([beyond.status, beyond.headers["cadastre-outcome"]]).toEqual([502, "unknown"]);
  });

  test("passes a large body in both directions", async () => {
    serve = (incoming, response) => void text(incoming).then((body) => response.end(body));
    const body = "b".repeat(20 * 2 ** 20);
    const answer = await send(port, { method: "PUT" }, body);
    expect([answer.status, answer.body.length]).toEqual([200, body.length]);
  });

  test("passes the start of an upload before its end is sent", { timeout: 10_000 }, async () => {
    const { outgoing, response } = open(port, { method: "POST" });
    serve = (incoming, reply) => {
      incoming.once("data", () => outgoing.end("last")).once("end", () => reply.end());
    };
    outgoing.write("first");
    expect((await response).resume().statusCode).toBe(200);
  });

  test("does not end a broken stream as if it were whole", async () => {
    const { outgoing, response } = open(port, { headers: { connection: "keep-alive" } });
    serve = (_, reply) => {
      reply.write("first");
      void response.then(() => reply.destroy());
    };
    outgoing.end();
    await expect(text(await response)).rejects.toThrow("aborted");
  });

  test("keeps a caller's id for a write, gives each other write its own, and a read none", async () => {
    serve = ({ headers }, response) => {
      response.end(headers["cadastre-route"] === undefined ? "" : headers["cadastre-operation"]);
    };
    const idOf = async (sent: Sent): Promise<string> => (await send(port, sent)).body;
    expect(await idOf({ method: "PUT", headers: { "cadastre-operation": name } })).toBe(name);
    expect(await idOf({ method: "PUT" })).not.toBe(await idOf({ method: "PUT" }));
    expect(await idOf({})).toBe("");
  });
});

test("if a sidecar dies, only nginx's PUT and DELETE are repeated, under the same id", async () => {
  serve = (_, response) => response.end();
  // This also teaches HAProxy the owner, so that no write passes another sidecar.
  const owner = String((await send(ports.haproxy, {})).headers["cadastre-owner"]);
  const ids = new Map<unknown, unknown[]>();
  serve = (incoming, response) => {
    const { headers } = incoming;
    if (headers["x-name"] === undefined)
      return void incoming.resume().on("end", () => response.end());
    const earlier = ids.get(headers["x-name"]) ?? [];
    ids.set(headers["x-name"], [...earlier, headers["cadastre-operation"]]);
    if (earlier.length > 0) response.end();
  };
  const outcomes = Object.entries(ports).flatMap(([proxy, port]) =>
    ["PUT", "DELETE", "POST"].map(async (method) => {
      const name = `${proxy} ${method}`;
      const sent = { method, headers: { "x-name": name } };
      const { status } = await send(port, sent, method === "DELETE" ? undefined : "x");
      const runs = there(ids.get(name));
      return `${name}: ${status}, runs ${runs.length}, ids ${new Set(runs).size}`;
    }),
  );
  await until(() => ids.size === outcomes.length);
  await sidecars.stop(owner, "SIGKILL");
  // nginx still takes the dead sidecar for the owner, and must go on to another one.
  expect((await send(ports.nginx, { method: "POST" }, "b".repeat(2 ** 21))).status).toBe(200);
  expect(await Promise.all(outcomes)).toEqual([
    "haproxy PUT: 502, runs 1, ids 1",
    "haproxy DELETE: 502, runs 1, ids 1",
    "haproxy POST: 502, runs 1, ids 1",
    "nginx PUT: 200, runs 2, ids 1",
    "nginx DELETE: 200, runs 2, ids 1",
    "nginx POST: 502, runs 1, ids 1",
  ]);
});
