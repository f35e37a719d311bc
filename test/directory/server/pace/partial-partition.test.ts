// How long a partial partition may hold writes up. integration/chaos/partial-partition.test.ts cuts
// the same links between real processes, where time proves nothing.
import { expect, test } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { registration } from "../../../kit/values.ts";
import { requestId, ROOT, VirtualCluster, WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";

/** The longest, with default settings. */
const ELECTION_TIMEOUT_MS = 1_200;
const SEEDS = [1, 2, 3];

async function msOfWrite(cluster: VirtualCluster, at: ServerId): Promise<number> {
  const startMs = cluster.clock.nowMs();
  const name = `writer-${startMs}`;
  const request = { ...registration(name), requestId: requestId(name, cluster.root.revision) };
  await cluster.answer(cluster.at(at).ownership.register(request, WAIT));
  return cluster.clock.nowMs() - startMs;
}

test.each(SEEDS)(
  "three of five replace a leader that hears one of them (seed %i)",
  async (seed) => {
    const cluster = new VirtualCluster({ count: 5, seed });
    const old = await cluster.leader(ROOT);
    const [isolated, ...majority] = cluster.ids.filter((id) => id !== old);
    cluster.cutOff(there(isolated));
    for (const id of majority.slice(1)) cluster.network.cut(old, id);
    const leads = (id: ServerId) => cluster.core(id).groups.root.replica.core.isLeaderReady;
    await cluster.until(() => majority.some(leads) && !leads(old), 10 * ELECTION_TIMEOUT_MS);
    for (const id of majority)
      expect(await msOfWrite(cluster, id)).toBeLessThan(ELECTION_TIMEOUT_MS);
  },
);

test.each(SEEDS)("of three, a leader's lost link delays no write (seed %i)", async (seed) => {
  const cluster = new VirtualCluster({ seed });
  const leader = await cluster.leader(ROOT);
  const [cut, linked] = cluster.ids.filter((id) => id !== leader);
  cluster.network.cut(leader, there(cut));
  for (let write = 0; write < 100; write++) {
    expect(await msOfWrite(cluster, there(linked))).toBeLessThan(2 * ELECTION_TIMEOUT_MS);
    await cluster.clock.advance(100);
  }
});
