// The drill sees each kind of harm that it rules out.
import { expect, test } from "vitest";
import { until } from "../../kit/processes/waiting.ts";
import { Drill, LONG } from "./drill.ts";

const QUORUM_LOST = 'ALERTS{alertname="CadastreQuorumLost", alertstate="firing"}';

test("an outage shows as lost leases, failed requests and alerts", LONG, async () => {
  const drill = await Drill.start();
  const { applications, monitor, servers } = drill;
  const majority = [servers.get(1), servers.get(2)];
  for (const server of majority) await servers.stop(server);
  const hasFired = async () => (await monitor.query(QUORUM_LOST)).length > 0;
  await until(hasFired, "the alert fires", 180_000);
  // The servers see this node's leases expire, and its alert stays pending.
  await applications.owner("s3").stop("SIGKILL");
  for (const server of majority) await servers.start(server);
  for (const server of majority) await servers.untilReady(server);

  const faults = (await drill.faults()).join("\n");
  expect(faults).toMatch(/^lost lease: s\d/m);
  expect(faults).toMatch(/^lost lease: w\d/m);
  expect(faults).toMatch(/^expired leases: /m);
  for (const request of ["a routed write", "a lookup", "a new keyspace"]) {
    expect(faults).toContain(`failed request: ${request} at 2`);
  }
  expect(faults).toContain("firing alert: CadastreQuorumLost");
  expect(faults).toContain("pending alert: CadastreNodeDown");
});
