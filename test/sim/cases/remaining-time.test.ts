// What is left of a lease, asked of all servers while leadership is moved and leaders die:
// never huge, negative or no number, and the same on every replica at the same revision, so that no
// server answers from a timer of its own. Whole servers and a real storage node on virtual time.

import { expect, test } from "vitest";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import type { Descriptor, ReadOptions } from "../../../src/common/wire/api.ts";
import { LINEARIZABLE, LOCAL } from "../../kit/virtual/calls.ts";
import { VirtualClients } from "../../kit/virtual/clients.ts";
import { SHARD, type VirtualCluster, WAIT } from "../../kit/virtual/cluster.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { pass } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";

/**
 * As long as the grace that a change of leaders gives, so that no more than this is ever left: the
 * later of both ends counts, each seen from the entry's time (law 11).
 */
const LEASE_MS = 4_000;
/** A session's base standing has the default lease. */
const SESSION_MS = 10_000;
const POLL_MS = 20;
const SHORT_WAIT = { timeoutMs: 1_000 };
/** Between two disturbances: time for some renewals and many polls. */
const CALM_MS = 800;

/** Asks every server again and again, and judges each answer. */
class Poller {
  readonly faults: string[] = [];
  /** Answers by server. */
  readonly answers = new Map<string, number>();
  isPolling = true;
  readonly #range: Descriptor;
  /** By revision, what the first answer said was left. */
  readonly #leftAt = new Map<number, number>();

  constructor(range: Descriptor) {
    this.#range = range;
  }

  async run(cluster: VirtualCluster): Promise<void> {
    const clients = new VirtualClients(cluster);
    const polls: Promise<void>[] = [];
    for (let round = 0; this.isPolling; round++) {
      for (const id of cluster.ids) {
        const channel = clients.channel(`server-${id}:1`);
        polls.push(this.#poll(channel, round % 2 === 0 ? LOCAL : LINEARIZABLE));
        if (round % 5 === 0) polls.push(this.#pollSession(channel));
      }
      await pass(cluster.clock, POLL_MS);
    }
    await Promise.all(polls);
  }

  async #poll({ address, services }: ServerChannel, read: ReadOptions): Promise<void> {
    const request = { rangeId: this.#range.rangeId, read };
    const result = await services.directory.getRange(request, SHORT_WAIT);
    const asked = `${address} ${read.kind}`;
    if (!result.ok) return this.#refused(asked, result.error);
    const { leaseRemainingMs: left, range, header } = result.value;
    this.answers.set(address, (this.answers.get(address) ?? 0) + 1);
    this.#judge(asked, left, LEASE_MS);
    const { epoch, owner } = range.descriptor;
    // A server that starts again may not have replayed the grant when it answers locally.
    if (read.kind === "local" && epoch < this.#range.epoch) return;
    if (owner === undefined || epoch !== this.#range.epoch) {
      this.faults.push(`${asked}: the range was lost at ${header.revision}`);
    }
    const known = this.#leftAt.get(header.revision) ?? left;
    this.#leftAt.set(header.revision, known);
    if (known === left) return;
    this.faults.push(`${asked}: ${left} ms left at ${header.revision}, elsewhere ${known}`);
  }

  async #pollSession({ address, services }: ServerChannel): Promise<void> {
    const result = await services.directory.listNodes({ pageSize: 0, pageToken: "" }, SHORT_WAIT);
    if (!result.ok) return this.#refused(`${address} listNodes`, result.error);
    for (const { sessionRemainingMs } of result.value.nodes)
      this.#judge(`${address} listNodes`, sessionRemainingMs, SESSION_MS);
  }

  #refused(asked: string, { reason, message }: { reason: string; message: string }): void {
    // The virtual channel says this itself of a call whose server has crashed.
    if (/^(the connection was lost|no answer)$/.test(message)) return;
    if (reason !== "TRANSIENT") this.faults.push(`${asked}: ${reason}: ${message}`);
  }

  #judge(asked: string, left: number, limitMs: number): void {
    if (Number.isSafeInteger(left) && left >= 0 && left <= limitMs) return;
    this.faults.push(`${asked}: ${left} ms left`);
  }
}

test("what is left of a lease stays within it over five transfers and two dead leaders", async () => {
  const placed = await VirtualNodes.with([], { partitions: 1, leaseMs: LEASE_MS });
  const { cluster } = placed;
  await placed.join("n1");
  await placed.until({ n1: 1 });
  const range = async () => there((await placed.ranges())[0]).descriptor;
  const poller = new Poller(await range());
  const polling = poller.run(cluster);
  await placed.pass(CALM_MS);
  for (let transfers = 1; transfers <= 5; transfers++) {
    const former = await cluster.leader(SHARD);
    const request = { group: SHARD, toServerId: undefined };
    const moved = await cluster.answer(cluster.at(former).cluster.transferLeader(request, WAIT));
    expect(moved.leaderServerId).not.toBe(former);
    await placed.pass(CALM_MS);
    if (transfers % 2 === 1) continue;
    const leader = await cluster.leader(SHARD);
    cluster.crash(leader);
    await placed.pass(2 * CALM_MS);
    cluster.restart(leader);
    await placed.pass(CALM_MS);
  }
  poller.isPolling = false;
  await placed.run(polling);
  expect(poller.faults.slice(0, 10)).toEqual([]);
  expect(poller.answers.size).toBe(3);
  for (const count of poller.answers.values()) expect(count).toBeGreaterThan(100);

  // Once nobody renews it, the lease ends when it must, not later and not at once.
  await placed.kill("n1");
  await placed.pass(LEASE_MS / 2);
  expect((await range()).owner).toBeDefined();
  await placed.pass(LEASE_MS / 2 + 200);
  expect((await range()).owner).toBeUndefined();
});
