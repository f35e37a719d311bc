// The key flags of real sidecars and gateways, which must agree within a keyspace.

import { afterEach, expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { eventually, Service } from "../../cli/sidecar/support.ts";

const { verbs } = await RealCluster.start(1);

afterEach(cleanUp);

async function spawn(line: string) {
  const words = `${line} --keyspace t --listen ${await freeAddress()}`.split(" ");
  const env = { CADASTRE_ENDPOINTS: verbs.endpoints.join() };
  return start(BINARY, words, { cwd: freshFolder(), env });
}

test("a sidecar with another rule exits, and a gateway with one is a problem", async () => {
  await verbs.must("keyspace create t --kind hash --partitions 2 --data none --placement auto");
  const upstream = `--memory keep --upstream ${(await Service.start()).address}`;
  const a = await spawn(`sidecar a ${upstream} --key-host --key-query t`);
  await a.says("listening");
  const b = await spawn(`sidecar b ${upstream} --key-path /t/:key`);
  const gateway = await spawn("gateway --key-header X-Tenant");
  expect(await b.ended).toMatchObject({ code: 4 });
  expect(b.output()).toMatch(/cadastre: node a .* from "host", "query t" .* both rules/);
  expect(b.output()).not.toContain("listening");
  await gateway.says("listening");
  const status = async () => (await verbs.run("status")).stdout;
  await eventually(async () => expect(await status()).toContain("keyspace t: key rules differ"));
  gateway.child.kill("SIGTERM");
  expect(await gateway.ended).toMatchObject({ code: 0 });
  expect(await status()).toMatch(/^healthy/);
});
