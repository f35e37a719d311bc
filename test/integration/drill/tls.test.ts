// The drill for turning TLS on and off with tls.mode, by the steps of docs/operate/secure.md.
import { expect, test } from "vitest";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { Drill, LONG } from "./drill.ts";
import type { TlsStage } from "./site.ts";

function restartAll(drill: Drill, stage: TlsStage): Promise<void> {
  return drill.change(`restart everything with TLS "${stage}"`, async () => {
    await drill.servers.restartEach((server) => (server.tls = stage));
    drill.applications.tls = stage;
    await drill.applications.restartEach();
  });
}

test("TLS is turned on", LONG, async () => {
  const drill = await Drill.start();
  const plainCount = async (): Promise<number> => {
    const [sum] = await drill.monitor.query("sum(cadastre_plain_connections_open)");
    return Number(sum?.value[1]);
  };
  await drill.site.createCa("certs");
  await restartAll(drill, "accept");
  expect(await plainCount()).toBeGreaterThan(0);
  await restartAll(drill, "prefer");
  await expect.poll(plainCount, { timeout: WAIT_MS }).toBe(0);
  await restartAll(drill, "require");
});

test("TLS is turned off", LONG, async () => {
  const drill = await Drill.start({ tls: "require" });
  for (const stage of ["prefer", "accept", "off"] as const) await restartAll(drill, stage);
});
