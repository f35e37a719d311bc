// What is left of a lease, asked of all servers while leadership is moved and leaders die:
// never huge, negative or no number, and the same on every replica at the same revision, so that no
// server answers from a timer of its own.

import { expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../src/common/base/brands.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import type { ReadOptions, RangeRecord } from "../../../src/common/wire/api.ts";
import { killOwner, startOwner } from "../soak/owners.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { delay, until } from "../../kit/processes/waiting.ts";

const SHARD = 1 as GroupId;
const KEYSPACE = "b04";
/**
 * As long as the grace that a change of leaders gives, so that no more than this is ever left: the
 * later of both ends counts, each seen from the entry's time (law 11).
 */
const LEASE_MS = 4_000;
const POLL_MS = 20;
const READS: readonly ReadOptions[] = [{ kind: "local" }, { kind: "linearizable" }];
/** Between two disturbances: time for some renewals and many polls. */
const CALM_MS = 800;
/** From an expiry's entry to our reading of it, on a busy machine. */
const SLACK_MS = 2_000;

/** Asks every server again and again, and judges each answer. */
class Poller {
  readonly faults: string[] = [];
  /** Answers by server. */
  readonly answers = new Map<string, number>();
  refusals = 0;
  readonly #channels: readonly ServerChannel[];
  readonly #rangeId: string;
  readonly #epoch: number;
  /** By revision, what the first answer said was left. */
  readonly #leftAt = new Map<number, number>();
  readonly #pending = new Set<Promise<void>>();
  readonly #timer: NodeJS.Timeout;
  #polls = 0;

  constructor(cluster: RealCluster, { descriptor }: RangeRecord) {
    this.#channels = cluster.endpoints.map((address) => grpcChannel(address));
    this.#rangeId = descriptor.rangeId;
    this.#epoch = descriptor.epoch;
    this.#timer = setInterval(() => this.#pollAll(), POLL_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#pending);
    for (const channel of this.#channels) channel.close();
  }

  #pollAll(): void {
    this.#polls++;
    for (const channel of this.#channels) {
      const read = READS[this.#polls % READS.length] ?? { kind: "local" };
      const poll = this.#poll(channel, read);
      const session = this.#polls % 5 === 0 ? this.#pollSession(channel) : Promise.resolve();
      for (const one of [poll, session]) {
        this.#pending.add(one);
        void one.finally(() => this.#pending.delete(one));
      }
    }
  }

  async #poll({ address, services }: ServerChannel, read: ReadOptions): Promise<void> {
    const request = { rangeId: this.#rangeId, read };
    const result = await services.directory.getRange(request, { timeoutMs: 1_000 });
    const asked = `${address} ${read.kind}`;
    if (!result.ok) {
      this.#refused(asked, result.error.reason);
      return;
    }
    const { leaseRemainingMs: left, range, header } = result.value;
    this.answers.set(address, (this.answers.get(address) ?? 0) + 1);
    this.#judge(asked, left);
    const { epoch, owner } = range.descriptor;
    // A server that starts again may not have replayed the grant when it answers locally.
    if (read.kind === "local" && epoch < this.#epoch) return;
    if (owner === undefined || epoch !== this.#epoch) {
      this.faults.push(`${asked}: the range was lost at ${header.revision}`);
    }
    const known = this.#leftAt.get(header.revision) ?? left;
    this.#leftAt.set(header.revision, known);
    if (known === left) return;
    this.faults.push(`${asked}: ${left} ms left at ${header.revision}, elsewhere ${known}`);
  }

  async #pollSession({ address, services }: ServerChannel): Promise<void> {
    const request = { pageSize: 0, pageToken: "" };
    const result = await services.directory.listNodes(request, { timeoutMs: 1_000 });
    if (!result.ok) {
      this.#refused(`${address} listNodes`, result.error.reason);
      return;
    }
    for (const { sessionRemainingMs } of result.value.nodes) {
      this.#judgeSession(`${address} listNodes`, sessionRemainingMs);
    }
  }

  #refused(asked: string, reason: string): void {
    this.refusals++;
    if (reason !== "TRANSIENT") this.faults.push(`${asked}: ${reason}`);
  }

  #judge(asked: string, left: number): void {
    if (Number.isSafeInteger(left) && left >= 0 && left <= LEASE_MS) return;
    this.faults.push(`${asked}: ${left} ms left`);
  }

  /** A session's base standing has the default lease. */
  #judgeSession(asked: string, left: number): void {
    if (Number.isSafeInteger(left) && left >= 0 && left <= SESSION_MS) return;
    this.faults.push(`${asked}: ${left} ms of the session left`);
  }
}

const SESSION_MS = 10_000;

async function ownedRange(client: Client, nodeId: string): Promise<RangeRecord> {
  const lease = { leaseDurationMs: LEASE_MS, renewIntervalMs: LEASE_MS / 4 } as const;
  const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
  await client.keyspaces.createKeyspace({ name: KEYSPACE, ...kind, dataKind: "none", ...lease });
  const { ranges } = await client.directory.listRanges({ keyspace: KEYSPACE });
  const [range] = ranges;
  if (range === undefined) throw new Error("a keyspace has a range");
  const { rangeId, epoch, descriptorRevision } = range.descriptor;
  const item = {
    rangeId,
    expectedEpoch: epoch,
    expectedDescriptorRevision: descriptorRevision,
    nodeId,
    incarnation: undefined,
  };
  const granted = await client.ownership.grant({ group: SHARD, items: [item], onlyUnowned: true });
  const [outcome] = granted.outcomes;
  if (outcome?.kind !== "granted") throw new Error("an unowned range is granted");
  return outcome.range;
}

async function leaderOf(cluster: RealCluster): Promise<number> {
  let leader: number | undefined;
  await until(async () => (leader = await cluster.leaderOf(SHARD)) !== undefined);
  return leader ?? 0;
}

/** Moves the shard's leadership; answers how long it took, or undefined if it did not move. */
async function transfer(cluster: RealCluster): Promise<number | undefined> {
  const leader = await leaderOf(cluster);
  const address = cluster.servers.find(({ id }) => id === leader)?.grpc ?? "";
  const channel = grpcChannel(address);
  try {
    const request = { group: SHARD, toServerId: undefined };
    const result = await channel.services.cluster.transferLeader(request, { timeoutMs: 5_000 });
    if (!result.ok) return undefined;
    expect(result.value.leaderServerId).not.toBe(leader as ServerId);
    return result.value.elapsedMs;
  } finally {
    channel.close();
  }
}

test("what is left of a lease stays within it over five transfers and two dead leaders", async () => {
  const cluster = await RealCluster.start(3);
  const client = realClient(cluster.endpoints, "b04-admin");
  const owner = await startOwner(cluster.endpoints, "n1");
  let poller: Poller | undefined;
  try {
    const range = await ownedRange(client, owner.nodeId);
    poller = new Poller(cluster, range);
    await delay(CALM_MS);
    const transfers: number[] = [];
    let kills = 0;
    while (transfers.length < 5 || kills < 2) {
      const tookMs = await transfer(cluster);
      if (tookMs !== undefined) transfers.push(tookMs);
      await delay(CALM_MS);
      if (kills === 2 || transfers.length < 2 * (kills + 1)) continue;
      const leader = await leaderOf(cluster);
      await cluster.kill(leader);
      kills++;
      await delay(2 * CALM_MS);
      await cluster.startServer(leader);
      await cluster.waitReady([leader]);
    }
    await poller.stop();
    const counts = [...poller.answers.values()];
    process.stdout.write(
      `${counts.join(" + ")} answers, ${poller.refusals} TRANSIENT; transfers took ` +
        `${transfers.join(", ")} ms\n`,
    );
    expect(poller.faults.slice(0, 10)).toEqual([]);
    expect(counts).toHaveLength(3);
    for (const count of counts) expect(count).toBeGreaterThan(100);
    // And it ages: once nobody renews it, it ends when it must, not later and not at once.
    const diedMs = performance.now();
    await killOwner(owner);
    await until(async () => {
      const { rangeId } = range.descriptor;
      const read = await client.directory.getRange({ rangeId });
      return read.range.descriptor.owner === undefined;
    });
    const agedMs = performance.now() - diedMs;
    expect(agedMs).toBeLessThan(LEASE_MS + SLACK_MS);
    expect(agedMs).toBeGreaterThan(LEASE_MS / 2);
  } finally {
    await poller?.stop();
    client.close();
    if (owner.deadAtMs === undefined) await killOwner(owner);
  }
}, 120_000);
