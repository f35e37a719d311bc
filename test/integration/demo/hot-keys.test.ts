// Load reports on real processes: three servers, three demo nodes and the CLI.
import { expect, onTestFinished, test } from "vitest";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { keyOfRank } from "../../../src/cli/demo/load.ts";
import { connect } from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { comesTrue, until, WAIT_MS } from "../../kit/processes/waiting.ts";

test("after a skewed `demo load`, `top keys` names the hottest key through any server", async () => {
  const cluster = await RealCluster.start(3);
  const { endpoints } = cluster;
  const cadastre = connect(endpoints);
  onTestFinished(() => cadastre.close());
  await cadastre.ensureKeyspace("kv", { kind: "range", splitAt: ["i", "r"], replicas: 1 });
  const fleet = new LocalFleet({ endpoints, keyspace: "kv", folder: freshFolder() });
  onTestFinished(() => fleet.close());
  const ports = await freePorts(3);
  await Promise.all(ports.map((port, at) => fleet.start(`n${at}`, port)));
  await until(async () => {
    const { ranges } = await cadastre.client.directory.listRanges({ keyspace: "kv" });
    return ranges.every(({ descriptor }) => descriptor.owner !== undefined);
  }, WAIT_MS);
  const run = (line: string, endpoint = there(endpoints[0])): Promise<string> =>
    new Verbs(BINARY, [endpoint]).must(line, "--timeout", "60s");
  const hottest = new RegExp(`^KEY .*\\n${keyOfRank(0)} `, "m");

  // A change of leader empties the windows, so the load is repeated until each verb has answered.
  const unanswered = new Set<readonly [string, RegExp, string?]>([
    ...endpoints.map((endpoint) => ["top keys", hottest, endpoint] as const),
    ["top ranges", /^RANGE +SPAN +OWNER +REQ\/S +SHARE +SPLIT AT$/m],
    ["top tenants --separator=-", /^TENANT .*\naa /m],
    ["top nodes", /Headroom is unknown/],
  ]);
  await comesTrue(async () => {
    expect(await run("demo load --skew 1.2 --duration 6s")).toContain(" 0 failed, 0 uncertain");
    for (const question of unanswered) {
      const [line, answer, endpoint] = question;
      if (answer.test(await run(line, endpoint))) unanswered.delete(question);
    }
    return unanswered.size === 0;
  }, 2 * WAIT_MS);
  expect([...unanswered]).toEqual([]);
  expect(JSON.parse(await run("top keys --limit 1 -o json"))).toMatchObject({ keyspace: "kv" });
}, 300_000);
