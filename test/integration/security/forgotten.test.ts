// A real server with TLS behind a NAT that forgets its connections (law 43).
import path from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type * as library from "../../../src/index.ts";
import { Pki } from "../../common/tls/pki.ts";
import { startRelay } from "../net/relay.ts";
import { moduleOf, TODAY } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { quietWindow, until } from "../../kit/processes/waiting.ts";

// The built library, because a renewal thread cannot load TypeScript.
const { connect } = moduleOf<typeof library>(TODAY, "index.js");
const LEASE_MS = 10_000;

test("a node with a renewal thread keeps its leases, and calls go on", async () => {
  const pki = await Pki.create();
  const [admin, peer] = [await pki.issue("admin/root"), await pki.issue("peer/1")];
  const cluster = await RealCluster.start(1, { tls: peer }, { tls: admin });
  onTestFinished(() => pki.remove());
  const relay = await startRelay(cluster.endpoints.join());
  const cadastre = connect([relay.address], { tls: admin, timeoutMs: 20_000 });
  onTestFinished(() => cadastre.close());
  await cadastre.ensureKeyspace("k", { partitions: 2, data: "none" });
  const node = await cadastre.join({
    id: "n",
    address: "127.0.0.1:1",
    keyspaces: ["k"],
    dataDir: path.join(cluster.dir, "n"),
    renewalThread: true,
    leaveOnSignals: false,
    leaveTimeoutMs: 500,
  });
  await until(async () => node.ranges().length === 2, 30_000);
  const { directory } = cadastre.client;
  const routes = async () => {
    const lookups = ["a", "z"].map((key) =>
      directory.lookup({ keyspace: "k", key: Buffer.from(key), hashKey: true }),
    );
    return (await Promise.all(lookups)).map(({ route }) => route.descriptor);
  };
  const [before, dials] = [await routes(), relay.accepted()];
  relay.forget();
  expect(await routes()).toEqual(before);
  await quietWindow(LEASE_MS + 2_000);
  expect(await routes()).toEqual(before);
  expect(node.ranges()).toHaveLength(2);
  expect(relay.accepted()).toBeGreaterThan(dials);
});
