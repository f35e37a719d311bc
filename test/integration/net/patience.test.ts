// A real server asks for patience only while it is busy and has many clients (decision 0092).
import { once } from "node:events";
import { connect } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { pace, quietWindow, until, WAIT_MS } from "../../kit/processes/waiting.ts";

const METRIC = "cadastre_patience_seconds";

test("a client and the metric hear of a crowded server, until it is quiet again", async () => {
  const cluster = await RealCluster.start(1);
  const client = realClient(cluster.endpoints, "test");
  onTestFinished(() => client.close());
  const heardMs = async (): Promise<number> => {
    await client.cluster.getStatus({}, { deadlineMs: WAIT_MS });
    return client.patienceMs;
  };
  let isBusy = true;
  onTestFinished(() => void (isBusy = false));
  // A scrape costs the server far more than its caller.
  const scraping = Array.from({ length: 8 }, async () => {
    for (; isBusy;) await (await cluster.get(1, "/metrics"))?.text();
  });
  await quietWindow(2_000);
  expect(await heardMs()).toBe(0);

  const others = Array.from({ length: 200 }, () => connect(`http://${cluster.endpoints[0]}`));
  onTestFinished(() => others.forEach((session) => session.destroy()));
  await Promise.all(others.map((session) => once(session, "remoteSettings")));
  await until(async () => (await heardMs()) > 600, WAIT_MS);
  await until(async () => ((await cluster.metric(1, METRIC)) ?? 0) > 0.6, WAIT_MS);

  isBusy = false;
  await Promise.all(scraping);
  await until(() => pace(1_000).then(async () => (await cluster.metric(1, METRIC)) === 0), WAIT_MS);
});
