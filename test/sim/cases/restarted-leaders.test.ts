// Leaders that die and are back before anybody has missed them. Whole servers on virtual
// time; what a leader had not synced is gone, and its indexes are free for other entries.
import { expect, test } from "vitest";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import { clusterWith, join } from "../../kit/virtual/calls.ts";
import { SHARD, type VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { hashOf } from "../runner/hash.ts";

const RESTARTS = 50;
/** The shortest election timeout of these servers is 600 ms. */
const AWAY_MS_MAX = 500;
const WRITES_PER_ROUND = 5;

/** What was ever seen of one group. */
class Seen {
  readonly #leaders = new Map<number, ServerId>();
  readonly #terms = new Map<ServerId, number>();
  readonly #entries = new Map<string, number>();
  /** Terms that had a leader. */
  get terms(): number {
    return this.#leaders.size;
  }

  look(cluster: VirtualCluster): void {
    for (const id of cluster.runningIds) {
      const { role, term } = coreOf(cluster, id);
      expect(term).toBeGreaterThanOrEqual(this.#terms.get(id) ?? 0);
      this.#terms.set(id, term);
      if (role !== "leader") continue;
      expect(this.#leaders.get(term) ?? id, `leader of term ${term}`).toBe(id);
      this.#leaders.set(term, id);
    }
  }

  compare(entries: readonly Entry[]): void {
    for (const { index, term, kind, timeMs, payload } of entries) {
      const hash = hashOf([kind, timeMs, payload]);
      const position = `${term}/${index}`;
      expect(this.#entries.get(position) ?? hash, `entry ${position}`).toBe(hash);
      this.#entries.set(position, hash);
    }
  }
}

function coreOf(cluster: VirtualCluster, id: ServerId) {
  const core = cluster.core(id).groups.shards.get(SHARD)?.access.replica.core;
  return core ?? expect.fail("every server has the shard");
}

async function pass(cluster: VirtualCluster, ms: number, seen: Seen): Promise<void> {
  for (let passed = 0; passed < ms; passed += 5) {
    await cluster.clock.advance(5);
    seen.look(cluster);
  }
}

test("a leader that is back at once leads only in a new term, and no index has two entries of one", async () => {
  const prng = Prng.fromSeed(9);
  const cluster = await clusterWith([], { seed: 9, peerDelayMs: 2 });
  const seen = new Seen();
  const owner = await join(cluster, await cluster.leader(SHARD), "n1");
  for (let restart = 0; restart < RESTARTS; restart++) {
    const leader = await cluster.leader(SHARD);
    const { term } = coreOf(cluster, leader);
    // Some of them have left for the others, some are not on any disk yet.
    for (let write = 0; write < WRITES_PER_ROUND; write++) {
      void cluster.at(leader).ownership.openSession({ owner, group: SHARD }, WAIT);
      await cluster.clock.advance(prng.nextFraction());
    }
    seen.look(cluster);
    cluster.crash(leader);
    await pass(cluster, prng.nextInteger(0, AWAY_MS_MAX), seen);
    cluster.restart(leader);
    expect(coreOf(cluster, leader).role).toBe("follower");
    await cluster.until(() => {
      seen.look(cluster);
      return cluster.runningIds.some((id) => coreOf(cluster, id).isLeaderReady);
    });
    expect(coreOf(cluster, await cluster.leader(SHARD)).term).toBeGreaterThan(term);
    for (const id of cluster.ids) seen.compare(cluster.entries(id, SHARD));
  }
  expect(seen.terms).toBeGreaterThanOrEqual(RESTARTS);
}, 60_000);
