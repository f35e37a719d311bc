// A range of 1 GB moves between two real demo nodes, whose memory must not grow with it.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { connect } from "../../../src/index.ts";
import { inParallel } from "../../bench/writes/grant-pool.ts";
import { there } from "../../kit/there.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until } from "../../kit/processes/waiting.ts";

/** 64,000 bytes that do not compress. */
const VALUE = randomBytes(48_000).toString("base64");
const KEYS = Array.from({ length: 15_625 }, (_, at) => `k${100_000 + at}`);
const MEMORY_MB_MAX = 500;

/** Without the table files that LevelDB maps, which the kernel can drop at any time. */
function ownMemoryMb(pid: number | undefined): number {
  return Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1_000;
}

test("a range of 1 GB moves whole, in bounded memory", async () => {
  const cluster = await RealCluster.start(1);
  const { endpoints } = cluster;
  const verbs = new Verbs(BINARY, endpoints);
  const cadastre = connect(endpoints);
  onTestFinished(() => cadastre.close());
  await verbs.must("keyspace create kv --data local --placement manual --replicas 1");
  const fleet = new LocalFleet({ endpoints, keyspace: "kv", folder: freshFolder() });
  onTestFinished(() => fleet.close());
  const ports = await freePorts(2);
  const nodes = await Promise.all(["a", "b"].map((id, at) => fleet.start(id, there(ports[at]))));
  await verbs.must("grant --keyspace kv --all --to a");
  const store = fleet.keyValues(await cadastre.client.routes({ keyspace: "kv" }));
  const put = async (key: string) => {
    await store.put(key, key + VALUE, { clientId: key, sequence: 1 });
  };
  await inParallel(KEYS, put, 8);

  await verbs.must("move start k --keyspace kv --to b");
  let peakMb = 0;
  await until(async () => {
    peakMb = Math.max(peakMb, ...nodes.map(({ pid }) => ownMemoryMb(pid)));
    const { route } = await cadastre.client.directory.lookup({ keyspace: "kv", key: "k" });
    return route.descriptor.owner?.nodeId === "b";
  }, 600_000);
  process.stdout.write(`1 GB moved; a node took at most ${peakMb.toFixed(0)} MB\n`);
  expect(peakMb).toBeLessThan(MEMORY_MB_MAX);
  await fleet.kill("a");
  await inParallel(
    KEYS,
    async (key) => expect((await store.get(key)) === key + VALUE).toBe(true),
    8,
  );
}, 1_200_000);
