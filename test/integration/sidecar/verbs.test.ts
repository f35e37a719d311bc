// `cadastre sidecar` and `cadastre gateway` as real processes: their start, two hops, and failover.

import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { afterEach, expect, test } from "vitest";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress, freeBasePort } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { quietWindow, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { eventually, Service } from "../../cli/sidecar/support.ts";

const SUITABLE = "--kind hash --partitions 2 --data none --placement auto";
const cluster = await RealCluster.start(1);
const { verbs } = cluster;

afterEach(cleanUp);

async function spawn(line: string, given?: string, more = {}) {
  const listen = given ?? (await freeAddress());
  const words = `${line} --key-path /t/:key --listen ${listen}`.split(" ");
  const env = { CADASTRE_ENDPOINTS: verbs.endpoints.join(), ...more };
  return { ...start(BINARY, words, { cwd: freshFolder(), env }), listen };
}

async function ownerAt({ listen }: { listen: string }): Promise<string | null> {
  const response = await fetch(`http://${listen}/t/k`);
  expect(response.status, await response.text()).toBe(200);
  return response.headers.get("cadastre-owner");
}

test("an unsuitable keyspace or a used port is one line, and no node registers", async () => {
  await verbs.must("keyspace create local");
  await verbs.must("keyspace create manual --data none");
  const used = await Service.start();
  const sidecar = `sidecar mistaken --memory keep --upstream ${await freeAddress()} --keyspace`;
  for (const [line, code, said, listen] of [
    ["gateway --keyspace missing", 3, "keyspace create missing --kind hash --data none"],
    [`${sidecar} local`, 2, "keyspace create NAME"],
    [`${sidecar} manual`, 2, "keyspace update manual --placement auto"],
    [`${sidecar} manual`, 1, "another port in --listen", used.address],
  ] as const) {
    const running = await spawn(line, listen);
    expect(await running.ended).toMatchObject({ code });
    expect(running.output().trimEnd().split("\n")).toEqual([expect.stringContaining(said)]);
  }
  expect(await verbs.must("node list")).not.toContain("mistaken");
});

test("a gateway waits for its cluster, is not ready meanwhile, and can be stopped", async () => {
  const [http, silent] = [await freeAddress(), await freeAddress()];
  const gateway = await spawn(
    `gateway --keyspace t --http ${http} --endpoints ${silent} --timeout 1s`,
  );
  await gateway.says("waiting for the cluster");
  expect((await fetch(`http://${http}/readyz`)).status).toBe(503);
  gateway.child.kill("SIGTERM");
  expect(await gateway.ended).toMatchObject({ code: 0 });
});

test("a gateway that starts just before its keyspace is created serves it", async () => {
  const http = await freeAddress();
  const gateway = await spawn(`gateway --keyspace soon --http ${http}`);
  await until(() => fetch(`http://${http}/livez`).then(Boolean, () => false), WAIT_MS);
  await quietWindow(1_500);
  await verbs.must(`keyspace create soon ${SUITABLE}`);
  await gateway.says("listening");
});

test("a sidecar joins once its service answers, and the largest head passes two hops", async () => {
  await verbs.must(`keyspace create late ${SUITABLE}`);
  const service = new Service(await freeAddress());
  const sidecar = await spawn(
    `sidecar late --keyspace late --memory keep --upstream ${service.address} --zone z9`,
  );
  const gateway = await spawn("gateway --keyspace late");
  await sidecar.says("waiting for service");
  expect(await verbs.must("node list")).not.toContain("z9");
  await service.listen();
  for (const one of [sidecar, gateway]) await one.says("listening");
  expect(await verbs.must("node list")).toContain("z9");

  // Each ! takes three bytes in the header cadastre-key.
  const url = `/t/${"!".repeat(4_096)}`;
  const lines = ["host:a", "connection:close", ...Array.from({ length: 253 }, (_, n) => `h${n}:b`)];
  const last = "x".repeat(32_768 - `${url}${lines.join("")}last`.replaceAll(":", "").length);
  const socket = connect(splitAddress(gateway.listen));
  socket.write([`GET ${url} HTTP/1.1`, ...lines, `last:${last}`, "", ""].join("\r\n"));
  expect(await text(socket)).toContain(`"h252":"b","last":"${last}"`);

  for (const { child } of [sidecar, gateway]) child.kill("SIGTERM");
  for (const { ended } of [sidecar, gateway]) expect(await ended).toMatchObject({ code: 0 });
});

test("Node's own option lets larger headers pass two hops", async () => {
  await verbs.must(`keyspace create large ${SUITABLE}`);
  const [service, env] = [await Service.start(), { NODE_OPTIONS: "--max-http-header-size=90000" }];
  const line = `sidecar l1 --keyspace large --memory keep --upstream ${service.address}`;
  const sidecar = await spawn(line, undefined, env);
  const gateway = await spawn("gateway --keyspace large", undefined, env);
  for (const one of [sidecar, gateway]) await one.says("listening");
  const statusOf = async (bytes: number): Promise<number> => {
    const headers = { authorization: "x".repeat(bytes) };
    return (await fetch(`http://${gateway.listen}/t/k`, { headers })).status;
  };
  expect([await statusOf(89_000), await statusOf(91_000)]).toEqual([200, 431]);
});

test("keys leave a frozen service without waiting for a drain, and come back to it", async () => {
  await verbs.must(`keyspace create t ${SUITABLE}`);
  const [first, second] = [await Service.start(), await Service.start()];
  const flags = "--keyspace t --health-path /healthz --hooks-path /hooks --drain 1h --deadline 1m";
  const a = await spawn(`sidecar a ${flags} --upstream ${first.address} --health-timeout 2s`);
  await a.says("listening");
  expect(await ownerAt(a)).toBe("a");
  const thaw = first.freeze();
  const stuck = ownerAt(a);
  await a.says("answered nothing");
  const b = await spawn(`sidecar b ${flags} --upstream ${second.address}`);
  expect(await stuck).toBe("b");
  await eventually(() => expect(second.hooks).toHaveLength(3));

  thaw();
  await eventually(() => expect(first.heard).toContain("lost"));
  expect(first.heard).not.toContain("releasing");
  const sinceLoss = (): string[] => first.heard.slice(first.heard.indexOf("lost"));
  await eventually(() => expect(sinceLoss()).toContain("acquired"));
  second.stop();
  expect(await ownerAt(b)).toBe("a");
});

test("a request that another instance serves does not make a stop outlast its timeout", async () => {
  await verbs.must(
    "keyspace create single --kind hash --partitions 1 --data none --placement auto",
  );
  const service = await Service.start();
  const flags = `--keyspace single --memory keep --upstream ${service.address} --drain 3s`;
  const owner = await spawn(`sidecar owner ${flags}`);
  await owner.says("listening");
  expect(await ownerAt(owner)).toBe("owner");
  const relay = await spawn(`sidecar relay ${flags} --stop-timeout 10s`);
  await relay.says("listening");
  service.freeze("/t/slow");
  const cut = fetch(`http://${relay.listen}/t/slow`).catch(() => "cut");
  await eventually(() => expect(service.heard).toContain("/t/slow"));
  const startMs = performance.now();
  relay.child.kill("SIGTERM");
  expect(await relay.ended).toMatchObject({ code: 0 });
  // Without the flag, the request alone would get six drain times.
  expect(performance.now() - startMs).toBeLessThan(18_000);
  expect(await cut).toBe("cut");
});

test("a gateway ends when its endpoints answer for another cluster", async () => {
  const port = await freeBasePort([0, 1, 2]);
  const dev = async () => {
    const running = start(BINARY, `dev --servers 1 --data-dir d --base-port ${port}`.split(" "), {
      cwd: freshFolder(),
    });
    await running.says(`127.0.0.1:${port}`);
    return running;
  };
  const first = await dev();
  await new Verbs(BINARY, [`127.0.0.1:${port}`]).must(
    `keyspace create t ${SUITABLE} --timeout 60s`,
  );
  const gateway = await spawn(`gateway --keyspace t --endpoints 127.0.0.1:${port}`);
  await gateway.says("listening");
  first.child.kill("SIGTERM");
  await first.ended;
  await dev();
  expect(await gateway.ended).toMatchObject({ code: 1 });
  expect(gateway.output()).toContain("restart the gateway");
});

test("with -o json, a waiting sidecar says so in its log", async () => {
  const service = `--memory keep --upstream ${await freeAddress()}`;
  const cluster = `--endpoints ${await freeAddress()} --timeout 1s`;
  const sidecar = await spawn(`sidecar early --keyspace t ${service} ${cluster} -o json`);
  await sidecar.says('"waiting"');
  const lines = sidecar.output().trim().split("\n");
  expect(JSON.parse(lines.at(-1) ?? "")).toMatchObject({ level: "warn", for: "the cluster" });
});
