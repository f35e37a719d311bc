// A shard is split from the command line while storage nodes take writes, and then restarted.
import { expect, onTestFinished, test } from "vitest";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import { keyText } from "../../../src/cli/render/keys.ts";
import { connect } from "../../../src/index.ts";
import { there } from "../../there.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { delay } from "../../kit/processes/waiting.ts";

const LEASE_MS = 10_000;

test("a split under load ends no lease and loses no write, and outlasts a restart", async () => {
  const cluster = await RealCluster.start(3);
  const { endpoints } = cluster;
  const verbs = new Verbs(BINARY, endpoints);
  const cadastre = connect(endpoints);
  onTestFinished(() => cadastre.close());
  await cadastre.ensureKeyspace("kv", {
    partitions: 4,
    data: "local",
    placement: "manual",
    leaseMs: LEASE_MS,
  });
  const fleet = new LocalFleet({ endpoints, keyspace: "kv", folder: freshFolder() });
  onTestFinished(() => fleet.close());
  const ports = await freePorts(2);
  await Promise.all(["a", "b"].map((id, at) => fleet.start(id, there(ports[at]))));
  await verbs.must("grant --keyspace kv --all --to a");
  const rangeAt = async (at: number) => {
    const { ranges: all } = await cadastre.client.directory.listRanges({ keyspace: "kv" });
    return there(all[at]).descriptor;
  };
  const before = await rangeAt(2);
  const writers = new Writers(fleet.keyValues(await cadastre.client.routes({ keyspace: "kv" })), 2);

  const split = `shard split --keyspace kv --at=${keyText(before.span.startKey, "hash")}`;
  expect((await verbs.run(split)).stderr).toContain("--yes");
  const inside = await verbs.run("shard split --keyspace kv --at 12345 --yes");
  expect(inside.stderr).toContain("inside range");
  expect(JSON.parse(await verbs.must(`${split} --yes --wait -o json`))).toMatchObject({
    group: 2,
    done: true,
  });
  expect((await verbs.run("shard abandon")).stderr).toContain("no shard split is under way");
  await delay(LEASE_MS);
  expect(await rangeAt(2)).toEqual({ ...before, group: 2 });

  await verbs.must(`move start ${before.rangeId} --to b --wait`);
  for (const { id } of cluster.servers) await cluster.kill(id);
  await cluster.startServers();
  await cluster.waitReady();
  expect((await rangeAt(2)).epoch).toBeGreaterThan(before.epoch);
  expect(JSON.parse(await verbs.must("shard list -o json"))).toMatchObject({
    shards: [
      { group: 1, ranges: 2, spans: [{ keyspace: "kv", start: null }] },
      { group: 2, ranges: 2, spans: [{ keyspace: "kv", end: null }] },
    ],
  });
  const { checked, lost } = await writers.verify();
  expect(lost).toEqual([]);
  expect(checked).toBeGreaterThan(0);
}, 180_000);
