// A dead node's leases while each leader lives only briefly (laws 7 and 11), on virtual time.
import { expect, test } from "vitest";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { LEASE_MS, VirtualNodes } from "../../../kit/virtual/nodes.ts";

const TERM_MS = 900;
const TERMS_MAX = 40;

/** How long there was a leader between the node's death and the end of its leases. */
async function ledMsUntilExpiry(
  beforeKill: (placed: VirtualNodes) => Promise<unknown>,
): Promise<number> {
  const placed = await VirtualNodes.with(["a", "b"]);
  const { cluster } = placed;
  await placed.kill("a");
  for (let terms = 1; terms <= TERMS_MAX; terms++) {
    const leader = await cluster.leader(SHARD);
    await placed.pass(TERM_MS);
    await beforeKill(placed);
    const ranges = await placed.ranges();
    if (ranges.every(({ descriptor }) => descriptor.owner?.nodeId !== "a")) return terms * TERM_MS;
    cluster.crash(leader);
    cluster.restart(leader);
  }
  return Infinity;
}

test("only the time up to each leader's last entry counts toward the cap of two leases", async () => {
  const busyMs = await ledMsUntilExpiry((placed) =>
    placed.run(placed.client.keyspaces.abortImport({ keyspace: "kv", importId: "none" })),
  );
  const quietMs = await ledMsUntilExpiry(() => Promise.resolve());
  expect(busyMs).toBeLessThanOrEqual(2 * LEASE_MS + TERM_MS);
  expect(quietMs).toBeGreaterThan(busyMs);
  expect(quietMs).toBeLessThan(Infinity);
}, 60_000);
