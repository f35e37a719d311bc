// A move with its data in a keyspace that is not in the first metadata shard.
import { expect, onTestFinished, test } from "vitest";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { there } from "../../there.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";

test("a range of the second shard moves with its data, and its move is found there", async () => {
  const cluster = await RealCluster.start(1, { shards: 2 });
  const { endpoints } = cluster;
  const verbs = new Verbs(BINARY, endpoints);
  await verbs.must("shard enable --yes");
  await verbs.must("keyspace create kv --data local --placement manual --shard 2");
  const fleet = new LocalFleet({ endpoints, keyspace: "kv", folder: freshFolder() });
  onTestFinished(() => fleet.close());
  const ports = await freePorts(2);
  await Promise.all(["a", "b"].map((id, at) => fleet.start(id, there(ports[at]))));
  await verbs.must("grant --keyspace kv --all --to a");
  await verbs.must("demo put apple red --keyspace kv");

  const moved = await verbs.must("move start apple --keyspace kv --to b --wait -o json");
  expect(await verbs.must("range check")).toContain("no differences");
  await fleet.kill("a");
  expect(await verbs.must("demo get apple --keyspace kv")).toContain("red");
  const { moveId } = JSON.parse(moved) as { moveId: string };
  expect(JSON.parse(await verbs.must("move list -o json"))).toMatchObject({ moves: [{ moveId }] });
  expect(JSON.parse(await verbs.must(`move get ${moveId} -o json`))).toMatchObject({
    moveId,
  });
  expect(JSON.parse(await verbs.must("move list --shard 1 -o json"))).toEqual({ moves: [] });
}, 180_000);
