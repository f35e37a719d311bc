// A round may replace every server. Who makes a new client then must find those that are there.
import { beforeAll, expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { LoadWatcher } from "../../chaos/load-watcher.ts";
import { Owners } from "../../chaos/owners.ts";
import { KEYSPACE, prepareKeyspace, RECOVERY_MS } from "../../chaos/round.ts";
import { RoundHistory } from "../../chaos/checks/round-history.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { comesTrue } from "../../kit/processes/waiting.ts";

const GONE = "127.0.0.1:1";

let cluster: RealCluster;

beforeAll(async () => {
  cluster = await RealCluster.start(1);
  await prepareKeyspace(cluster.endpoints);
});

/** It begins with a server that is of no use later. */
function roundWithTurnover() {
  let endpoints: readonly string[] = [GONE];
  const presentEndpoints = () => endpoints;
  const shared = { presentEndpoints, history: new RoundHistory(), prng: Prng.fromSeed(1) };
  return { shared, replaceAll: () => (endpoints = cluster.endpoints) };
}

test("a watcher's next client is told of changes by servers that its first never knew", async () => {
  const what = { name: "watcher", keyspace: KEYSPACE, scope: { keyspace: KEYSPACE } };
  const { shared, replaceAll } = roundWithTurnover();
  const watcher = new LoadWatcher({ ...shared, ...what });
  const watching = new AbortController();
  const running = watcher.run(watching.signal);
  replaceAll();
  const isTold = await comesTrue(() => watcher.toldTo > 0, RECOVERY_MS);
  watching.abort();
  await running;
  expect(isTold).toBe(true);
});

test("a storage node's process registers with the servers that are there when it starts", async () => {
  const possibleEndpoints = [GONE, ...cluster.endpoints];
  const nodes = { nodeIds: ["node-1"], isFirstDeaf: false, possibleEndpoints };
  const { shared, replaceAll } = roundWithTurnover();
  const owners = new Owners({ ...shared, ...nodes });
  replaceAll();
  let hasRegistered = false;
  const starting = owners.start().then(() => (hasRegistered = true));
  const isInTime = await comesTrue(() => hasRegistered, RECOVERY_MS);
  await owners.close();
  await starting;
  expect(isInTime).toBe(true);
});
