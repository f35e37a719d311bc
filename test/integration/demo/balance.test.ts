// Balancing by load on real processes. It takes three minutes, because the planner waits for a
// full load window before a split, and for another before a move.
import { expect, onTestFinished, test } from "vitest";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { connect } from "../../../src/index.ts";
import { outputOf } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";

test("a skewed `demo load` leads to splits and moves, and no request fails", async () => {
  const cluster = await RealCluster.start(1);
  const { endpoints } = cluster;
  const cadastre = connect(endpoints);
  onTestFinished(() => cadastre.close());
  await cadastre.ensureKeyspace("kv", { kind: "range", replicas: 1 });
  const fleet = new LocalFleet({ endpoints, keyspace: "kv", folder: freshFolder() });
  onTestFinished(() => fleet.close());
  await Promise.all((await freePorts(3)).map((port, at) => fleet.start(`n${at}`, port)));
  const run = (line: string) => outputOf(cluster.verbs.spawn(line, "--timeout", "60s"));
  const owners = async (): Promise<Set<string>> => {
    const { ranges } = await cadastre.client.directory.listRanges({ keyspace: "kv" });
    return new Set(ranges.flatMap(({ descriptor }) => descriptor.owner?.nodeId ?? []));
  };
  await until(async () => (await owners()).size === 1, 60_000);
  await run("keyspace update kv --balance-by load");

  // The keyspace began as one range, so a second owner proves both a split and a move.
  await until(async () => {
    const stdout = await run("demo load --skew 1.2 --rate 200 --duration 150s");
    expect(stdout).toContain(" 0 failed, 0 uncertain");
    return (await owners()).size > 1;
  }, 400_000);
}, 600_000);
