/**
 * Leases while the leader is killed again and again: none is immortal, none is cut short (law 11),
 * no epoch goes back (law 3). SOAK_SECONDS makes it longer.
 */

import { expect, test } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import type { RangeChange, RangeRecord } from "../../../src/common/wire/api.ts";
import { realClient } from "../../kit/processes/clients.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { holdFor, pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { believesMs, killOwner, makeRanges, type SoakOwner, startOwner } from "./owners.ts";

const SECONDS = Number(process.env["SOAK_SECONDS"] ?? 24);
const KEYSPACE = "soak";
const SHARD = 1 as never;
const RANGES = 2_000;
const OWNERS = 4;
const LEASE_MS = 4_000;
const KILL_EVERY_MS = 2_000;
/** A machine that restarts servers slowly runs on until it has had these. */
const KILLS_MIN = Math.floor(SECONDS / 6) + 1;
const OWNER_DIES_EVERY_MS = 8_000;
/** Log time is only estimated from the probes, and an expiry must still be committed. */
const SLACK_MS = 2_000;

test(
  `leases over killed leaders for ${SECONDS} s: none immortal, none cut short, no epoch back`,
  async () => {
    const cluster = await RealCluster.start(3);
    const soak = new Soak(cluster);
    try {
      await soak.prepare();
      const report = await soak.run(SECONDS * 1_000);
      process.stdout.write(`${report.text}\n`);
      expect(report.faults).toEqual([]);
    } finally {
      await soak.stop();
    }
  },
  SECONDS * 1_000 + 240_000,
);

interface Report {
  readonly text: string;
  readonly faults: readonly string[];
}

class Soak {
  readonly #cluster: RealCluster;
  readonly #admin: Client;
  readonly #prober: Client;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>[] = [];
  readonly #faults: string[] = [];
  readonly #owners = new Map<string, SoakOwner>();
  readonly #ranges = new Map<string, RangeRecord>();
  readonly #epochs = new Map<string, Epoch>();
  /** When the shard committed a probe, for the time without a leader. */
  readonly #answeredAtMs: number[] = [];
  /** From each owner's death until its last range was taken from it. */
  readonly #deaths: { readonly tookMs: number; readonly boundMs: number }[] = [];
  #watchStarted = false;
  #kills = 0;
  #expiries = 0;
  #grants = 0;
  #made = 0;

  constructor(cluster: RealCluster) {
    this.#cluster = cluster;
    this.#admin = realClient(cluster.endpoints, "soak-admin");
    this.#prober = realClient(cluster.endpoints, "soak-prober");
  }

  async prepare(): Promise<void> {
    await makeRanges(this.#admin, { name: KEYSPACE, ranges: RANGES, leaseMs: LEASE_MS });
    for (let at = 0; at < OWNERS; at++) await this.#addOwner();
    this.#running.push(this.#watch(), this.#probe(), this.#grantUnowned());
    await until(() => this.#ownedCount() === RANGES, 60_000);
  }

  async run(durationMs: number): Promise<Report> {
    const endMs = performance.now() + durationMs;
    const killing = this.#killLeaders(endMs);
    const dying = this.#killOwners(endMs);
    await Promise.all([killing, dying]);
    await until(() => this.#ownedCount() === RANGES, 60_000);
    return { text: this.#text(), faults: this.#faults };
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#admin.close();
    this.#prober.close();
    await Promise.all(this.#running);
    for (const owner of this.#owners.values()) {
      if (owner.deadAtMs === undefined) await killOwner(owner);
    }
  }

  get #isOver(): boolean {
    return this.#stop.signal.aborted;
  }

  async #addOwner(): Promise<void> {
    const owner = await startOwner(this.#cluster.endpoints, `n${++this.#made}`);
    this.#owners.set(owner.nodeId, owner);
  }

  #living(): SoakOwner[] {
    return [...this.#owners.values()].filter(({ deadAtMs }) => deadAtMs === undefined);
  }

  #ownedCount(): number {
    let count = 0;
    for (const { descriptor } of this.#ranges.values()) if (descriptor.owner) count++;
    return count;
  }

  async #killLeaders(endMs: number): Promise<void> {
    while (performance.now() < endMs || this.#kills < KILLS_MIN) {
      await pace(KILL_EVERY_MS - 300);
      const leader = await this.#cluster.leaderOf(SHARD);
      if (leader === undefined) continue;
      await this.#cluster.kill(leader);
      this.#kills++;
      await holdFor(300);
      await this.#cluster.startServer(leader);
    }
    await this.#cluster.waitReady();
  }

  async #killOwners(endMs: number): Promise<void> {
    do {
      await pace(OWNER_DIES_EVERY_MS);
      const victim = there(this.#living()[0]);
      await this.#addOwner();
      await killOwner(victim);
      await this.#awaitEnd(victim);
    } while (performance.now() + OWNER_DIES_EVERY_MS < endMs);
  }

  /** A dead owner's leases end 2D of log time after its last renewal at the latest (law 11). */
  async #awaitEnd(victim: SoakOwner): Promise<void> {
    const diedAtMs = victim.deadAtMs ?? 0;
    const isGone = (): boolean =>
      [...this.#ranges.values()].every(
        ({ descriptor }) => descriptor.owner?.nodeId !== victim.nodeId,
      );
    const bound = (): number => 2 * LEASE_MS + this.#leaderlessMs(diedAtMs) + SLACK_MS;
    while (!isGone()) {
      await pace(20);
      if (performance.now() - diedAtMs <= bound()) continue;
      // On a busy machine our watch may lag, so the shard has the last word.
      const { ranges } = await this.#admin.directory.listRanges(
        { keyspace: KEYSPACE, nodeId: victim.nodeId },
        { deadlineMs: WAIT_MS },
      );
      if (ranges.every(({ descriptor }) => descriptor.owner?.nodeId !== victim.nodeId)) continue;
      this.#faults.push(
        `${victim.nodeId} still owns ranges ${bound().toFixed(0)} ms after its death`,
      );
      return;
    }
    this.#deaths.push({ tookMs: performance.now() - diedAtMs, boundMs: bound() });
  }

  /** Time since then in which nothing was answered: log time stands still without a leader. */
  #leaderlessMs(sinceMs: number): number {
    let silentMs = 0;
    let lastMs = sinceMs;
    for (const atMs of [...this.#answeredAtMs.filter((at) => at > sinceMs), performance.now()]) {
      if (atMs - lastMs > 150) silentMs += atMs - lastMs;
      lastMs = atMs;
    }
    return silentMs;
  }

  /**
   * Commits entries that change nothing. An answered read would not show that log time has passed:
   * the next leader continues from the last entry (law 7), so each kill would take back up to a
   * renewal interval.
   */
  async #probe(): Promise<void> {
    while (!this.#isOver) {
      const call = this.#prober.keyspaces.abortImport(
        { keyspace: KEYSPACE, importId: "probe" },
        { deadlineMs: 500, signal: this.#stop.signal },
      );
      await call.then(() => this.#answeredAtMs.push(performance.now()), ignoreFailure);
      await pace(40);
    }
  }

  async #watch(): Promise<void> {
    const input = { keyspace: KEYSPACE, failIfCompacted: true, everyRevision: true };
    try {
      for await (const frame of this.#admin.watch(input, { signal: this.#stop.signal })) {
        if (frame.kind === "snapshot") {
          if (this.#watchStarted && frame.first) this.#faults.push("the watch started over");
          this.#watchStarted = true;
          for (const range of frame.ranges) this.#see(range);
        }
        if (frame.kind !== "changes") continue;
        for (const { changes } of frame.revisions) for (const one of changes) this.#change(one);
      }
    } catch (error) {
      if (!this.#isOver) throw error;
    }
  }

  #see(range: RangeRecord): void {
    const { rangeId, epoch } = range.descriptor;
    const known = this.#epochs.get(rangeId);
    const before = this.#ranges.get(rangeId)?.descriptor.owner;
    const { owner } = range.descriptor;
    if (known !== undefined && epoch < known) this.#faults.push(`${rangeId}: epoch went back`);
    const isGranted = owner !== undefined && owner.incarnation !== before?.incarnation;
    if (known !== undefined && isGranted && epoch <= known) {
      this.#faults.push(`${rangeId}: granted again under epoch ${epoch}`);
    }
    this.#epochs.set(rangeId, epoch);
    this.#ranges.set(rangeId, range);
  }

  #change({ before, after, cause }: RangeChange): void {
    if (cause === "expired" && before?.descriptor.owner !== undefined) {
      this.#expiries++;
      const { owner, rangeId, epoch } = before.descriptor;
      const holder = this.#owners.get(owner.nodeId);
      const leftMs = holder && believesMs(holder, { rangeId, epoch });
      if (leftMs !== undefined && leftMs > 0) {
        this.#faults.push(`${rangeId} was taken from ${owner.nodeId} ${leftMs} ms too early`);
      }
    }
    if (after !== undefined) this.#see(after);
  }

  /** The operator: what nobody owns goes to somebody who lives. */
  async #grantUnowned(): Promise<void> {
    while (!this.#isOver) {
      const unowned = [...this.#ranges.values()].filter(({ descriptor }) => !descriptor.owner);
      const living = this.#living();
      if (unowned.length > 0 && living.length > 0) {
        const items = unowned.slice(0, 200).map(({ descriptor }, at) => ({
          rangeId: descriptor.rangeId,
          nodeId: (living[at % living.length] as SoakOwner).nodeId,
          expectedEpoch: descriptor.epoch,
          expectedDescriptorRevision: descriptor.descriptorRevision,
          incarnation: undefined,
        }));
        this.#grants += items.length;
        await this.#admin.ownership
          .grant({ group: SHARD, items, onlyUnowned: true }, { deadlineMs: 2_000 })
          .catch(ignoreFailure);
      }
      await pace(100);
    }
  }

  #text(): string {
    const outages = this.#outages();
    const took = this.#deaths.map(({ tookMs }) => tookMs.toFixed(0)).join(", ");
    const bounds = this.#deaths.map(({ boundMs }) => boundMs.toFixed(0)).join(", ");
    return (
      `leases over ${this.#kills} killed leaders: ${RANGES} ranges, leases of ${LEASE_MS} ms; ` +
      `${this.#deaths.length} owners died, ranges free after ${took} ms (bounds ${bounds}); ` +
      `${this.#expiries} expiries, ${this.#grants} grants sent; without an answer for ` +
      `${Math.max(0, ...outages).toFixed(0)} ms at most`
    );
  }

  #outages(): number[] {
    return this.#answeredAtMs.map((at, i) => at - (this.#answeredAtMs[i - 1] ?? at));
  }
}

function ignoreFailure(error: unknown): void {
  if (!(error instanceof CoordinationError)) throw error;
}
