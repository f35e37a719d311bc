// A deployment as an orchestrator does it: each storage node gets SIGTERM and is started again.
import { expect, onTestFinished, test } from "vitest";
import { Fleet } from "../../../src/cli/verbs/demo/tour/fleet.ts";
import { Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import { connect } from "../../../src/index.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";

test("a rolling restart of all storage nodes under load fails no request", async () => {
  const cluster = await RealCluster.start(3);
  const { endpoints } = cluster;
  const cadastre = connect(endpoints);
  const place = { folder: freshFolder(), firstPort: await freeBasePort([0, 1, 2, 3]) };
  const fleet = new Fleet({ client: cadastre.client, endpoints, keyspace: "kv", ...place });
  onTestFinished(async () => {
    await cadastre.close();
    await Promise.all([fleet.close(), cluster.stop()]);
  });
  // Far longer than a request's deadline: a range that waited for its lease would fail requests.
  await cadastre.ensureKeyspace("kv", { partitions: 12, data: "shared", leaseMs: 120_000 });
  const ids = ["a", "b", "c"];
  await fleet.start(...ids);
  await fleet.balanced(ids);
  const writers = new Writers(await cadastre.routes("kv"));
  onTestFinished(() => writers.stop());

  for (const id of ids) {
    expect((await fleet.rangeCounts()).get(id)).toBeGreaterThan(0);
    await fleet.end(id, "SIGTERM");
    expect((await fleet.rangeCounts()).get(id)).toBeUndefined();
    await fleet.start(id);
  }
  await until(async () => (await fleet.rangeCounts()).has("c"), "c serves again", 60_000);

  const { checked, lost } = await writers.verify();
  expect({ lost, failed: writers.takeTally().failed }).toEqual({ lost: [], failed: 0 });
  expect(checked).toBeGreaterThan(0);
}, 300_000);
