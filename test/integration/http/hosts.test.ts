// The Host check on the HTTP ports of `dev`, a router and a demo node. Every request goes to
// 127.0.0.1, and only its header has another name, as after DNS rebinding.
import { get } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { readClusterFile } from "../../../src/cli/verbs/dev/cluster-file.ts";
import { startHttpNode } from "../../../src/cli/demo/http-node.ts";
import { createTestCluster } from "../../../src/testing/index.ts";
import { there } from "../../kit/there.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddresses, freeClusterPort } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";

function statusOf(url: string, host: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get(`http://${url}`, { headers: { host }, agent: false }, (answer) =>
      resolve(answer.resume().statusCode),
    ).on("error", reject);
  });
}

test.each([
  { flags: [], named: 403 },
  { flags: ["--allowed-hosts", "*.b.test,a.test"], named: 200 },
])("dev and a router with the flags $flags", async ({ flags, named }) => {
  const folder = freshFolder();
  const place = ["--data-dir", folder, "--base-port", String(await freeClusterPort())];
  await start(BINARY, ["dev", "--servers", "1", ...place, ...flags]).says("Ctrl-C stops");
  const { grpc, http } = there(readClusterFile(folder)?.servers[0]);
  for (const route of ["/", "/v1/status", "/v1/directory/listNodes"]) {
    const hosts = ["localhost:1", "a.test", "other.test"];
    const statuses = await Promise.all(hosts.map((host) => statusOf(http + route, host)));
    expect(statuses, route).toEqual([200, named, 403]);
  }

  const [listen, router] = await freeAddresses(2);
  const line = `router --listen ${listen} --http ${router}`;
  await new Verbs(BINARY, [grpc]).spawn(line, ...flags).says("relaying");
  expect(await statusOf(`${router}/v1/status`, "a.test")).toBe(named);
  expect(await statusOf(`${router}/v1/status`, "other.test")).toBe(403);
  for (const url of [http, router].flatMap((port) => [`${port}/livez`, `${port}/metrics`])) {
    expect(await statusOf(url, "other.test"), url).toBe(200);
  }
});

test("a server without a list answers to the names of its configuration, and to no other", async () => {
  const [grpc, peer, http] = await freeAddresses(3);
  const servers = [{ id: 1, grpc: "grpc.test:1", peer, http: "http.test:3" }];
  const env = { CADASTRE_CLUSTER_SERVERS: JSON.stringify(servers) };
  const words = `serve --id 1 --grpc ${grpc} --http ${http} --data-dir`.split(" ");
  await start(BINARY, [...words, freshFolder()], { env }).says("serverStarted");
  const hosts = ["grpc.test", "http.test:80", "other.test"];
  const statuses = await Promise.all(hosts.map((host) => statusOf(`${http}/`, host)));
  expect(statuses).toEqual([200, 200, 403]);
});

test("a demo node on loopback answers to no other name", async () => {
  const cluster = createTestCluster();
  onTestFinished(() => cluster.close());
  const cadastre = cluster.connect();
  await cadastre.ensureKeyspace("kv", { data: "shared" });
  const [address = "", storeAddress = ""] = await freeAddresses(2);
  const options = { id: "a", dataDir: "a", keyspace: "kv", address, storeAddress };
  const node = await startHttpNode(cadastre, options);
  onTestFinished(() => node.abandon());
  expect(await statusOf(address, "other.test")).toBe(403);
  expect(await statusOf(address, address)).toBe(400);
});
