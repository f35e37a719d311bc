// A sidecar and a service that callers could reach past it. A second loopback address stands in
// for the network here; security/every-address has a service that listens on every address.

import { once } from "node:events";
import { createServer } from "node:http";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { bypassError } from "../../../src/cli/sidecar/bypass.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";

const ELSEWHERE = "127.255.255.254";
const { verbs } = await RealCluster.start(1);

for (const name of "ab")
  await verbs.must(`keyspace create ${name} --kind hash --data none --placement auto`);

afterEach(cleanUp);

async function serve(host: string, address: string): Promise<void> {
  const server = createServer((_, response) => response.end("served"));
  await once(server.listen(Number(address.split(":")[1]), host), "listening");
  onTestFinished(() => void server.close());
}

async function sidecar(id: string, more: readonly string[]) {
  const listen = await freeAddress();
  const line = `sidecar ${id} --keyspace ${id} --key-path /:key --memory keep --listen ${listen}`;
  const env = { CADASTRE_ENDPOINTS: verbs.endpoints.join() };
  return { ...start(BINARY, [...line.split(" "), ...more], { cwd: freshFolder(), env }), listen };
}

test("a service on another address is refused before the node joins, unless allowed", async () => {
  const upstream = await freeAddress();
  for (const host of ["127.0.0.1", ELSEWHERE]) await serve(host, upstream);
  const refused = await sidecar("a", ["--upstream", upstream]);
  expect(await refused.ended).toMatchObject({ code: 2 });
  expect(refused.stderr()).toContain(`--bind ${upstream}, or give --allow-bypass`);
  expect(await verbs.must("node list -o json")).not.toMatch(/"nodeId"/);

  const allowed = await sidecar("a", ["--upstream", upstream, "--allow-bypass"]);
  await allowed.says("listening");
  expect(await (await fetch(`http://${allowed.listen}/k`)).text()).toBe("served");
});

test("a service that opens such an address later ends its sidecar", async () => {
  const upstream = await freeAddress();
  await serve("127.0.0.1", upstream);
  const running = await sidecar("b", ["--upstream", upstream]);
  await running.says("listening");
  await serve(ELSEWHERE, upstream);
  expect(await running.ended).toMatchObject({ code: 2 });
  expect(running.stderr()).toContain("callers can reach it past the sidecar");
});

test("a service on another machine is refused, and the sidecar's own port is no bypass", async () => {
  const facts = { own: [], hasVariables: false, isServing: false };
  const remote = await bypassError({ ...facts, upstream: "192.0.2.1:3000" });
  expect(remote?.message).toContain("192.0.2.1:3000 is on the network");
  const upstream = await freeAddress();
  await serve(ELSEWHERE, upstream);
  expect(await bypassError({ ...facts, upstream })).toBeDefined();
  const own = [upstream.replace("127.0.0.1", ELSEWHERE)];
  expect(await bypassError({ ...facts, upstream, own })).toBeUndefined();
});
