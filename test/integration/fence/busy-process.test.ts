// Real processes: a storage node whose event loop stands still for longer than its lease lasts by
// itself. Another thread renews for it, and for half a lease only.
import path from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Client } from "../../../src/library/client/client.ts";
import { scriptPath } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";

const LEASE_MS = 6_000;
/** For what takes a moment on a quiet machine. */
const WAIT_MS = 30_000;
const WAIT = { deadlineMs: WAIT_MS };
const SCRIPT = scriptPath("fence/busy-owner.mjs");

let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start();
  client = realClient(cluster.endpoints, "busy-test");
});

afterAll(async () => {
  await cleanUp();
  client.close();
});

/** What a node says that is granted a keyspace of its own, and blocks for so long. */
async function linesOf(name: string, blockMs: number): Promise<readonly string[]> {
  const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
  const lease = { leaseDurationMs: LEASE_MS, renewIntervalMs: LEASE_MS / 3 };
  await client.keyspaces.createKeyspace({ name, ...kind, dataKind: "none", ...lease }, WAIT);
  const dataDir = path.join(cluster.dir, name);
  const owner = start(SCRIPT, [cluster.endpoints.join(), name, dataDir, String(blockMs)]);
  await owner.says("renewed");
  const [range] = (await client.directory.listRanges({ keyspace: name }, WAIT)).ranges;
  if (range === undefined) throw new Error("a keyspace has a range");
  const { epoch, descriptorRevision, group, rangeId } = range.descriptor;
  const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  const item = { rangeId, ...expected, nodeId: name, incarnation: undefined };
  await client.ownership.grant({ group, items: [item], onlyUnowned: true }, WAIT);
  await owner.says("blocked");
  await owner.stop("SIGKILL");
  return owner.stdout().trim().split("\n");
}

test("a process that stands still for longer than its lease keeps it, and knows it at once", async () => {
  const lines = await linesOf("kept", LEASE_MS + 500);
  expect(lines).toContain("blocked, then admitted and true");
  expect(lines).not.toContain("expired");
});

test("one that hangs loses it: nobody renews for more than half a lease", async () => {
  const lines = await linesOf("lost", 2 * LEASE_MS);
  expect(lines).toContain("blocked, then refused and false");
});
