// A real browser's EventSource on a server that loses its quorum.
import { expect, onTestFinished, test } from "vitest";
import { there } from "../../kit/there.ts";
import { launchBrowser } from "../console/browser.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";

test("an EventSource outlasts a lost quorum, and resumes without a snapshot", async () => {
  const cluster = await RealCluster.start();
  const verbs = cluster.inProcessVerbs;
  await verbs.must("keyspace create users");
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  await page.goto(`http://${there(cluster.servers[0]).http}/livez`);
  await page.evaluate(`
    var seen = "";
    var source = new EventSource("/v1/directory/watch?keyspace=users");
    var absent = new EventSource("/v1/directory/watch?keyspace=absent");
    source.onmessage = ({ data }) => (seen += data);
    source.onerror = () => (seen += source.readyState === source.CLOSED ? "closed;" : "");
    source.addEventListener("failure", () => (seen += "failure;"));`);
  const seen = (): Promise<string> => page.evaluate<string>("seen");
  const WAIT = { timeout: WAIT_MS };
  await expect.poll(seen, WAIT).toContain('"snapshot":{');
  await expect.poll(() => page.evaluate("absent.readyState === absent.CLOSED"), WAIT).toBe(true);

  await Promise.all([cluster.kill(2), cluster.kill(3)]);
  await expect.poll(seen, WAIT).toMatch(/failure;failure;|closed;/);
  expect(await seen()).not.toContain("closed;");
  await cluster.startServer(2);
  await cluster.waitReady([1, 2]);
  await verbs.must("split m --keyspace users --at m");
  await expect.poll(seen, WAIT).toContain("SPLIT");
  expect((await seen()).match(/"snapshot":\{/g)).toHaveLength(1);
});
