// Every HTTP route and curl command in the manual, found by reading its pages, and every route of
// the OpenAPI document, against a real server.
import path from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { ROUTE_ROLES } from "../../../src/directory/admin/server.ts";
import { apiRoutes } from "../../../src/directory/server/transport/http/routes.ts";
import { PAGES, readPage } from "../../docs/pages.ts";
import { there } from "../../kit/there.ts";
import { startProgram } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";

function mentions(pattern: RegExp): (readonly [text: string, page: string])[] {
  return ["../README.md", ...PAGES].flatMap((name) =>
    [...new Set(readPage(name).match(pattern))].map((found) => [found, name] as const),
  );
}

// `/v1/owner` is a route of sidecars and gateways, which test/integration/routing-tier asks.
const ROUTES = mentions(
  /(?<=`(?:GET )?|:\d+)\/(?:v1\/(?!owner\b)[a-z]|livez|readyz|metrics)[^`\s")]*/g,
);
// A line that follows a prompt is part of a session, which test/integration/tour types.
const COMMANDS = mentions(/(?<=^ *|`)curl (?:\\\n|[^`\n])+/gm);

let cluster: RealCluster;
let server: string;
let router: string;
/** Ids in the manual are examples, and stand for these. */
let ids: Readonly<Record<string, string>>;

beforeAll(async () => {
  cluster = await RealCluster.start(1);
  server = there(cluster.servers[0]).http;
  const { verbs } = cluster;
  await verbs.must("keyspace create users --placement manual");
  await verbs.startNode("node run n1", path.join(cluster.dir, "n1"));
  const [grpc, http] = await freePorts(2);
  router = `127.0.0.1:${http}`;
  await verbs.spawn(`router --listen 127.0.0.1:${grpc} --http ${router}`).says("relaying");
  const found = await fetch(`http://${server}/v1/directory/lookup?keyspace=users`);
  const { header, route } = (await found.json()) as {
    header: { revision: string };
    route: { descriptor: { rangeId: string } };
  };
  ids = { revision: header.revision, rangeId: route.descriptor.rangeId };
});

test("the manual's routes are found, and include those outside the JSON API", () => {
  const wanted = [...Object.keys(ROUTE_ROLES), "/v1/openapi.json", "/v1/moves/listMoves"];
  expect(ROUTES.map(([route]) => route)).toEqual(expect.arrayContaining(wanted));
  expect(COMMANDS.length).toBeGreaterThan(1);
});

test.each(ROUTES)("%s in %s answers GET and HEAD", async (route, page) => {
  const isRouters = page === "reference/routing.md" && !/^\/v1\/\w+\//.test(route);
  const url = new URL(route, `http://${isRouters ? router : server}`);
  for (const [name, id] of Object.entries(ids)) {
    if (url.searchParams.has(name)) url.searchParams.set(name, id);
  }
  const [got, head] = [await fetch(url), await fetch(url, { method: "HEAD" })];
  expect([got.status, head.status], got.ok ? "" : await got.text()).toEqual([200, 200]);
  expect(head.headers.get("content-type")).toBe(got.headers.get("content-type"));
  await got.body?.cancel();
});

test.each(COMMANDS)("%s in %s succeeds", async (command) => {
  expect(command, "an example calls the server at $HTTP_ADDRESS").toContain("//$HTTP_ADDRESS/");
  const env = { PATH: process.env["PATH"], HTTP_ADDRESS: server };
  const line = command.replace("curl", "exec curl -si");
  const curl = startProgram("sh", ["-c", line], { env, isEnvWhole: true });
  onTestFinished(async () => void (await curl.stop("SIGKILL")));
  await expect.poll(curl.stdout, { timeout: WAIT_MS }).toMatch(/\r\n\r\n./);
  expect(curl.stdout()).toMatch(/^HTTP\/1.1 200/);
});

test.each(apiRoutes())("$path answers without a shard in its query", async (route) => {
  const known = { ...ids, keyspace: "users", keys: "a", nodeId: "n1", nodeIds: "n1" };
  const given = Object.entries({ ...known, moveId: "1", copyId: "1" }).filter(([name]) =>
    route.requestType.fields.some((field) => field.name === name),
  );
  const query = new URLSearchParams(given);
  if (query.has("keyspace")) query.delete("rangeId");
  const url = `http://${server}${route.path}?${query.toString()}`;
  const [got, head] = [await fetch(url), await fetch(url, { method: "HEAD" })];
  // Nothing has moved in this cluster.
  const status = ["getMove", "getCopy"].includes(route.method) ? 404 : 200;
  expect([got.status, head.status], got.ok ? "" : await got.text()).toEqual([status, status]);
  if (got.ok) await got.body?.cancel();
});
