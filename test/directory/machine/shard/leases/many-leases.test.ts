/**
 * Thousands of leases must not turn a change of leaders into a cliff. The machine alone, with
 * the leader's rule of proposing Expire at a tick, and only when something is due.
 */

import { expect, test, vi } from "vitest";
import type {
  Incarnation,
  LogIndex,
  LogTimeMs,
  Revision,
  Term,
} from "../../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { digestOfCut } from "../../../../../src/directory/machine/common/snapshot/record-cut.ts";
import type { ShardCommand } from "../../../../../src/directory/machine/shard/commands.ts";
import { DueQueue } from "../../../../../src/directory/machine/shard/leases/due-queue.ts";
import { checkShard } from "../../../../sim/invariants/shard.ts";
import { deadlineMs } from "../../../../../src/directory/machine/shard/leases/leases.ts";
import { ShardMachine } from "../../../../../src/directory/machine/shard/machine.ts";
import { grantItem, GROUP } from "../harness.ts";
import { SENT_AGAIN } from "../../../../kit/sent-again.ts";

const RANGES = 2_000;
const OWNERS = ["a", "b", "c", "d"];
const LEASE_MS = 10_000;
const RENEW_MS = 3_000;
const TICK_MS = 50;
const GRACE_MS = 4_000;

/** A shard with its leader's ticks, and renewals that are staggered over the interval. */
class BusyShard {
  readonly machine = new ShardMachine(GROUP);
  timeMs = 0;
  entries = 0;
  expires = 0;
  /** Renewals stop. */
  areOwnersDead = false;
  readonly endedAtMs: number[] = [];

  readonly #ranges: number;

  constructor(ranges = RANGES, owners = OWNERS) {
    this.#ranges = ranges;
    const terms = { leaseDurationMs: LEASE_MS, renewIntervalMs: RENEW_MS } as const;
    const kinds = { leaseMode: "exclusive", dataKind: "local" } as const;
    const keyspace = { keyspaceId: 1, name: "orders", ...terms, ...kinds };
    this.apply({ kind: "createKeyspace", terms: keyspace });
    const key = (at: number): Uint8Array => utf8ToBytes(String(at).padStart(6, "0"));
    const splitKeys = Array.from({ length: ranges - 1 }, (_, at) => key(at + 1));
    this.apply({ kind: "defineRanges", keyspaceId: 1, splitKeys });
    const incarnation = 1 as Incarnation;
    const unproven = { incarnation, provenSince: incarnation, addresses: [] };
    for (const nodeId of owners) this.apply({ kind: "openSession", nodeId, ...unproven });
    const items = [...this.machine.state.rangesById.values()].map(({ record }, at) =>
      grantItem(record, owners[at % owners.length] as string),
    );
    this.apply({ kind: "grant", items, onlyUnowned: true, handOver: false });
  }

  get ownedCount(): number {
    const { keyspaces } = this.machine.state;
    return this.#ranges - (keyspaces.get(1)?.unownedCount ?? 0);
  }

  apply(command: ShardCommand | undefined): void {
    const index = ++this.entries as LogIndex;
    const meta = { index, term: 1 as Term, timeMs: this.timeMs as LogTimeMs };
    const request = command === undefined ? undefined : { requestId: undefined, command };
    const { events } = this.machine.apply(meta, request);
    for (const { cause, changes } of events) {
      if (cause === "expired") [...changes].forEach(() => this.endedAtMs.push(this.timeMs));
    }
  }

  /** What owners and the leader do in so much time. */
  pass(ms: number): void {
    for (const endMs = this.timeMs + ms; this.timeMs < endMs;) {
      this.timeMs += TICK_MS;
      for (const [at, nodeId] of OWNERS.entries()) {
        const isItsTurn = (this.timeMs - at * 700) % RENEW_MS === 0;
        if (this.areOwnersDead || !isItsTurn) continue;
        const renewal = { nodeId, incarnation: 1 as Incarnation, except: [], ...SENT_AGAIN };
        const asOf = this.machine.revision as Revision;
        this.apply({ kind: "renew", renewals: [{ ...renewal, asOf }] });
      }
      const dueMs = this.machine.nextDueMs();
      if (dueMs === undefined || dueMs > this.timeMs) continue;
      this.expires++;
      this.apply({ kind: "expire" });
    }
  }
}

test("renewals of 2,000 leases by 4 owners are 4 entries an interval, and no Expire", () => {
  const shard = new BusyShard();
  shard.pass(LEASE_MS);
  const { entries } = shard;
  shard.pass(10 * RENEW_MS);
  expect(shard.entries - entries).toBe(10 * OWNERS.length);
  expect(shard.expires).toBe(0);
  expect(shard.ownedCount).toBe(RANGES);
});

test("renewals leave nothing in the queue of what may be due, however long leases last", () => {
  const shard = new BusyShard();
  // What is due first stays so: nothing behind it has its turn.
  const incarnation = 1 as Incarnation;
  const idle = { nodeId: "idle", incarnation, provenSince: incarnation, addresses: [] };
  shard.apply({ kind: "openSession", ...idle });
  shard.pass(RENEW_MS);
  const { due } = shard.machine.state;
  const { size } = due;
  shard.pass(2 * RENEW_MS);
  expect(due.size).toBeLessThanOrEqual(size);
});

test("what one entry grants leaves reminders by owner, not by range", () => {
  // Of each: the grant, its standing in the keyspace, and the session's own.
  expect(new BusyShard().machine.state.due.size).toBeLessThanOrEqual(3 * OWNERS.length);
});

test("a cut does not show a mass expiry after it, and shows one before it, whatever follows", () => {
  const shard = new BusyShard(20);
  const { machine } = shard;
  const owned = { digest: machine.digest(), cut: machine.openCut() };
  shard.timeMs += LEASE_MS;
  shard.apply({ kind: "expire" });
  expect(shard.ownedCount).toBe(0);
  const expired = { digest: machine.digest(), cut: machine.openCut() };
  const incarnation = 1 as Incarnation;
  const unproven = { incarnation, provenSince: incarnation, addresses: [] };
  shard.apply({ kind: "openSession", nodeId: "a", ...unproven });
  const some = [...machine.state.rangesById.values()].slice(0, 10);
  const items = some.map(({ record }) => grantItem(record, "a"));
  shard.apply({ kind: "grant", items, onlyUnowned: true, handOver: false });
  expect(shard.ownedCount).toBe(10);
  for (const { cut, digest } of [owned, expired]) expect(digestOfCut(cut)).toBe(digest);
});

test("a change of leaders costs the same with 2,000 leases, and re-dates none", () => {
  const shard = new BusyShard();
  shard.pass(20_000);
  const { state } = shard.machine;
  const ends = (): number[] => [...state.rangesById.values()].map((s) => deadlineMs(state, s));
  const before = ends();
  const queued = vi.spyOn(DueQueue.prototype, "add");
  const size = state.due.size;
  shard.apply(undefined);
  expect(shard.machine.nextDueMs()).toBe(Math.min(...before));
  expect(queued).not.toHaveBeenCalled();
  expect(state.due.size).toBeLessThanOrEqual(size);
  queued.mockRestore();
  expect(ends()).toEqual(before);
  expect(new Set(before).size).toBe(OWNERS.length);
  checkShard(state);
});

test("after owners and leader died, leases end within D and the grace, owner by owner", () => {
  const shard = new BusyShard();
  shard.pass(20_000);
  shard.areOwnersDead = true;
  const diedAtMs = shard.timeMs;
  shard.pass(LEASE_MS - RENEW_MS - TICK_MS);
  expect(shard.ownedCount).toBe(RANGES);
  shard.apply(undefined);
  const { entries } = shard;
  shard.pass(RENEW_MS + GRACE_MS + TICK_MS);
  expect(shard.ownedCount).toBe(0);
  expect(shard.endedAtMs).toHaveLength(RANGES);
  expect(Math.max(...shard.endedAtMs)).toBeLessThanOrEqual(diedAtMs + LEASE_MS + GRACE_MS);
  // One for each session's leases at most, and one for the end of the sessions themselves.
  expect(shard.entries - entries).toBeLessThanOrEqual(2 * OWNERS.length);
  checkShard(shard.machine.state);
});

test("without a change of leaders leases end D after their last renewals, one by one", () => {
  const shard = new BusyShard();
  shard.pass(20_000);
  shard.areOwnersDead = true;
  const diedAtMs = shard.timeMs;
  shard.pass(LEASE_MS);
  expect(shard.ownedCount).toBe(0);
  expect(Math.max(...shard.endedAtMs)).toBeLessThanOrEqual(diedAtMs + LEASE_MS);
  expect(new Set(shard.endedAtMs).size).toBe(OWNERS.length);
});

test("a shard that changes its leader every second still loses its dead owners by 2D", () => {
  const shard = new BusyShard();
  shard.pass(20_000);
  shard.areOwnersDead = true;
  const diedAtMs = shard.timeMs;
  while (shard.timeMs < diedAtMs + 2 * LEASE_MS) {
    shard.pass(1_000);
    shard.apply(undefined);
  }
  expect(shard.ownedCount).toBe(0);
  expect(new Set(shard.endedAtMs).size).toBe(OWNERS.length);
  expect(shard.machine.state.sessions.size).toBe(0);
  checkShard(shard.machine.state);
});

test("a map for many nodes is walked once, and no more when those that are late open sessions", () => {
  const shard = new BusyShard();
  const { state } = shard.machine;
  const terms = state.keyspaces.get(1)?.terms;
  if (terms === undefined) throw new Error("the keyspace exists");
  const keyspaceId = 2;
  const late = Array.from({ length: 20 }, (_, at) => `late-${at}`);
  const rows = [...OWNERS, ...late].map((nodeId, at) => {
    return { startKey: utf8ToBytes(at === 0 ? "" : `k${100 + at}`), intendedNodeId: nodeId };
  });
  shard.apply({ kind: "createKeyspace", terms: { ...terms, keyspaceId, name: "parts" } });
  shard.apply({ kind: "stageImport", importId: "i", keyspaceId, part: 0, rows });
  const ranges = state.imports.get("i")?.draft.ranges;
  if (ranges === undefined) throw new Error("the import is staged");
  const walked = vi.spyOn(ranges, "toRows");
  shard.apply({ kind: "commitImport", importId: "i", keyspaceId, rowCount: rows.length });
  const incarnation = 1 as Incarnation;
  const unproven = { incarnation, provenSince: incarnation, addresses: [] };
  for (const nodeId of late) shard.apply({ kind: "openSession", nodeId, ...unproven });
  expect(walked).toHaveBeenCalledTimes(1);
  expect(state.keyspaces.get(keyspaceId)?.unownedCount).toBe(0);
  checkShard(state);
});

test("one node may lose more ranges by one entry than a call can have arguments", () => {
  const ranges = 150_000;
  const shard = new BusyShard(ranges, ["a"]);
  const restarted = { incarnation: 2 as Incarnation, provenSince: 1 as Incarnation };
  shard.apply({ kind: "openSession", nodeId: "a", ...restarted, addresses: [] });
  expect(shard.ownedCount).toBe(ranges);
  shard.timeMs += LEASE_MS;
  shard.apply({ kind: "expire" });
  expect(shard.ownedCount).toBe(0);
}, 60_000);
