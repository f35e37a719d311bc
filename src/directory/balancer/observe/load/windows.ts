/**
 * The load windows of one shard leader in one term. Each node has an account for each keyspace, and
 * only its hottest ranges have windows of their own. A range's load follows it to its next owner. A
 * split or merge restarts its window, because what was measured under other bounds says little.
 */

import { type Bytes, bytesEqual } from "../../../../common/base/bytes.ts";
import { spanContains, spansEqual } from "../../../../common/base/span.ts";
import { REPORT_EVERY_MS, REPORT_RANGES_MAX } from "../../../../common/base/usage.ts";
import type { RecordChange } from "../../../machine/shard/events.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type { RangeRecord } from "../../../machine/shard/types.ts";
import { Account, durationOf, type Interval } from "./account.ts";
import { LOAD_WINDOW_MS, type NodeLoad, plus, type Sums, type Vector, ZERO } from "./loads.ts";
import { PastSteps } from "./past-steps.ts";
import { RangeWindow } from "./range-window.ts";
import { type Part, partsOf, type Report } from "./report.ts";

/** The most range windows of a shard, which its accounts share equally, and the most accounts. */
export const TRACKED_MAX = 50_000;
const WINDOWS_PER_ACCOUNT_MAX = 2 * REPORT_RANGES_MAX;
const IDLE: Part & Sums = {
  hottest: [],
  rest: { count: 0, load: ZERO },
  total: ZERO,
  unlisted: ZERO,
  mean: ZERO,
  floor: ZERO,
};

export interface WindowWorld {
  nowMs(): number;
  shard(): ShardState;
}

interface Reporter {
  reports: readonly (Interval & { readonly requests: number })[];
  maxRequestsPerSecond: number;
  measuresBytes?: boolean | undefined;
  isOnHeartbeat?: boolean | undefined;
  /** By keyspace id. A keyspace without load has none. */
  readonly accounts: Map<number, Account>;
}

export class LoadWindows {
  readonly pastSteps: PastSteps = new PastSteps();
  readonly #world: WindowWorld;
  readonly #trackedMax: number;
  readonly #ranges = new Map<string, RangeWindow>();
  readonly #nodes = new Map<string, Reporter>();
  /** By keyspace id, since the last sweep. */
  readonly #untracked = new Map<number, Vector>();
  #accountCount = 0;
  readonly #sinceMs: number;
  #firstReportMs = Infinity;
  #sweptMs = -Infinity;

  constructor(world: WindowWorld, trackedMax: number = TRACKED_MAX) {
    this.#world = world;
    this.#trackedMax = trackedMax;
    this.#sinceMs = world.nowMs();
  }

  add(nodeId: string, report: Report): void {
    const { elapsedMs, maxRequestsPerSecond, nodeRequests: requests } = report;
    const interval = { atMs: this.#world.nowMs(), elapsedMs, requests };
    this.#firstReportMs = Math.min(this.#firstReportMs, interval.atMs);
    this.#sweep();
    const node = this.#nodes.get(nodeId) ?? this.#addNode(nodeId);
    const parts = partsOf(this.#world.shard(), nodeId, report, this.#quota());
    for (const keyspaceId of parts.keys()) this.#open(node, keyspaceId);
    for (const [keyspaceId, account] of node.accounts) {
      const { hottest, rest, total, unlisted } = parts.get(keyspaceId) ?? IDLE;
      for (const { rangeId } of hottest) this.noteOwner(keyspaceId, rangeId, nodeId);
      for (const range of this.#makeRoom(account, hottest))
        this.#track(nodeId, account, range, interval);
      account.add(interval, total, unlisted);
      account.rest = rest;
      const isIdle = account.windows.size === 0 && account.sums.mean.every((rate) => rate === 0);
      if (isIdle) this.#close(node, keyspaceId);
    }
    node.reports = [...node.reports.filter(({ atMs }) => this.#isRecent(atMs)), interval];
    node.maxRequestsPerSecond = maxRequestsPerSecond;
    node.measuresBytes = report.measuresBytes;
    node.isOnHeartbeat = report.isOnHeartbeat;
  }

  /** Returns how many ranges are worth listing in the node's next report. */
  rangesWanted(nodeId: string): number {
    const accountCount = this.#nodes.get(nodeId)?.accounts.size || 1;
    return Math.min(REPORT_RANGES_MAX, accountCount * this.#quota());
  }

  noteOwner(keyspaceId: number, rangeId: string, nodeId: string): void {
    const window = this.#ranges.get(rangeId);
    if (window === undefined || window.nodeId === nodeId) return;
    const [from, node] = [this.accountOf(keyspaceId, window.nodeId), this.#nodes.get(nodeId)];
    const to = node && this.#open(node, keyspaceId);
    from?.transfer(window, to ?? new Account([]), this.#world.nowMs());
    if (to === undefined) this.#ranges.delete(rangeId);
    [window.nodeId, window.keptUntilMs] = [nodeId, 0];
  }

  /** An untracked range takes the load of an average one along, or many would go to one node. */
  noteOwners(keyspaceId: number, changes: Iterable<RecordChange>): void {
    const counts = new Map<string, number>();
    const count = (nodeId: string | undefined, sign: number): void => {
      if (nodeId !== undefined) counts.set(nodeId, (counts.get(nodeId) ?? 0) + sign);
    };
    for (const { after, before } of changes) {
      const [fromId, toId] = [before?.owner?.nodeId, after?.owner?.nodeId];
      if (after === undefined || fromId === toId) continue;
      if (!this.#ranges.has(after.rangeId)) {
        count(fromId, -1);
        count(toId, 1);
      } else if (toId !== undefined) this.noteOwner(keyspaceId, after.rangeId, toId);
    }
    const load = counts.size === 0 ? ZERO : this.untracked(keyspaceId);
    for (const [nodeId, gained] of load.some((rate) => rate > 0) ? counts : []) {
      const node = this.#nodes.get(nodeId);
      if (node) this.#open(node, keyspaceId)?.shift(load, gained, this.#world.nowMs());
    }
  }

  /** Returns the average load of the keyspace's untracked ranges. */
  untracked(keyspaceId: number): Vector {
    let average = this.#untracked.get(keyspaceId);
    if (average !== undefined) return average;
    const rests = this.accountsOf(keyspaceId).map(({ rest }) => rest);
    const count = rests.reduce((sum, rest) => sum + rest.count, 0);
    average = rests.reduce((sum, { load }) => plus(sum, load, 1 / (count || Infinity)), ZERO);
    this.#untracked.set(keyspaceId, average);
    return average;
  }

  /** `rangeIds` are the ranges before and after one split or merge. */
  noteReshape(keyspaceId: number, rangeIds: readonly string[], nodeId: string): void {
    const load = rangeIds.reduce((sum, id) => plus(sum, this.#ranges.get(id)?.mean ?? ZERO), ZERO);
    this.accountOf(keyspaceId, nodeId)?.noteReshape(rangeIds, load, this.#world.nowMs());
  }

  /** Goes on tracking a range that is about to move, so that its load can follow it. */
  keep(rangeId: string): void {
    const window = this.#ranges.get(rangeId);
    if (window !== undefined) window.keptUntilMs = this.#world.nowMs() + LOAD_WINDOW_MS;
  }

  /** How long this leader has been ready for reports. */
  ageMs(): number {
    return this.#world.nowMs() - this.#sinceMs;
  }

  /** Whether this leader has collected reports for a whole window. */
  isWarm(): boolean {
    return !this.#isRecent(this.#firstReportMs);
  }

  /** Returns undefined unless the range is tracked with its present bounds. */
  windowOf(record: RangeRecord): RangeWindow | undefined {
    const window = this.#ranges.get(record.rangeId);
    return window && spansEqual(window.span, record) ? window : undefined;
  }

  accountOf(keyspaceId: number, nodeId: string): Account | undefined {
    return this.#nodes.get(nodeId)?.accounts.get(keyspaceId);
  }

  keyspaceIdsOf(nodeId: string): Iterable<number> {
    return this.#nodes.get(nodeId)?.accounts.keys() ?? [];
  }

  isReporting(nodeId: string): boolean {
    const node = this.#nodes.get(nodeId);
    return node !== undefined && this.#isReporting(node);
  }

  /** Returns 0 if the node states no limit, and undefined if it has not reported. */
  limitOf(nodeId: string): number | undefined {
    return this.#nodes.get(nodeId)?.maxRequestsPerSecond;
  }

  measuresBytes(nodeId: string): boolean {
    return this.#nodes.get(nodeId)?.measuresBytes === true;
  }

  isOnHeartbeat(nodeId: string): boolean {
    return this.#nodes.get(nodeId)?.isOnHeartbeat === true;
  }

  accountsOf(keyspaceId: number): Account[] {
    return [...this.#nodes.values()].flatMap((node) =>
      this.#isReporting(node) ? (node.accounts.get(keyspaceId) ?? []) : [],
    );
  }

  /** Returns undefined while the node's load in the keyspace is not known well enough to plan. */
  sumsOf(keyspaceId: number, nodeId: string): Sums | undefined {
    const node = this.#nodes.get(nodeId);
    if (node === undefined || !this.#isReporting(node) || !this.isWarm()) return undefined;
    const account = node.accounts.get(keyspaceId);
    if (account === undefined) return this.#accountCount < this.#trackedMax ? IDLE : undefined;
    return this.#world.nowMs() < account.unsettledUntilMs ? undefined : account.sums;
  }

  /** undefined: the node does not report, so its ranges may be busy without showing it. */
  ofNode(nodeId: string): NodeLoad | undefined {
    const node = this.#nodes.get(nodeId);
    if (node === undefined || !this.#isReporting(node)) return undefined;
    const { maxRequestsPerSecond, reports } = node;
    const count = reports.reduce((sum, { requests }) => sum + requests, 0);
    return { requestsPerSecond: (1_000 * count) / durationOf(reports), maxRequestsPerSecond };
  }

  /** The node's lowest requests per second in the window, in all shards together. */
  leastRequestsOf(nodeId: string): number {
    const reports = this.#nodes.get(nodeId)?.reports ?? [];
    const rates = reports.map(({ elapsedMs, requests }) => (1_000 * requests) / elapsedMs);
    return rates.length === 0 ? 0 : Math.min(...rates);
  }

  /** Whether a report that covers only later times has counted a request. */
  hasServedSince(nodeId: string, sinceMs: number): boolean {
    const reports = this.#nodes.get(nodeId)?.reports ?? [];
    return reports.some(
      ({ atMs, elapsedMs, requests }) => requests > 0 && atMs - elapsedMs >= sinceMs,
    );
  }

  /** The time that the node's reports cover, and how long ago the last of them came. */
  coverageOf(nodeId: string): { readonly coveredMs: number; readonly agoMs: number } {
    const reports = this.#nodes.get(nodeId)?.reports ?? [];
    const agoMs = this.#world.nowMs() - (reports.at(-1)?.atMs ?? -Infinity);
    return { coveredMs: durationOf(reports), agoMs };
  }

  #quota(): number {
    const sharerCount = Math.max(this.#accountCount, this.#world.shard().sessions.size);
    return Math.min(WINDOWS_PER_ACCOUNT_MAX, Math.floor(this.#trackedMax / sharerCount));
  }

  /**
   * Drops the windows of the ranges that have gone unlisted for the longest time, and returns the
   * listed ranges that have room. A heavy range keeps its window through a quiet spell.
   */
  #makeRoom(account: Account, hottest: Part["hottest"]): Part["hottest"] {
    const [nowMs, quota] = [this.#world.nowMs(), this.#quota()];
    const recent = [...account.windows].filter(({ reportedAtMs }) => this.#isRecent(reportedAtMs));
    const heavy = recent.filter((window) => account.standsOut(window)).slice(0, quota >> 1);
    const keptIds = new Set<string>();
    recent.sort((a, b) => b.reportedAtMs - a.reportedAtMs);
    for (const { rangeId } of [...heavy, ...hottest, ...recent]) {
      if (keptIds.size < quota) keptIds.add(rangeId);
    }
    for (const window of account.windows) {
      if (!keptIds.has(window.rangeId) && window.keptUntilMs <= nowMs) this.#drop(account, window);
    }
    return hottest.filter(({ rangeId }) => keptIds.has(rangeId));
  }

  #track(
    nodeId: string,
    account: Account,
    { findsMiddle, keys, middleKey, names, rangeId, span, usage }: Part["hottest"][number],
    { atMs, elapsedMs }: Interval,
  ): void {
    let window = this.#ranges.get(rangeId);
    if (window === undefined || !spansEqual(window.span, span)) {
      if (window !== undefined) this.#drop(account, window);
      if (this.#ranges.size >= this.#trackedMax) return;
      window = new RangeWindow(rangeId, span, atMs - elapsedMs);
      window.nodeId = nodeId;
      this.#ranges.set(rangeId, window);
      account.windows.add(window);
    }
    // Decoded keys may be views that would keep the whole request in memory.
    const inSpan = (all: readonly Bytes[]): Bytes[] =>
      all
        .filter((_, at) => spanContains(span, keys[at] as Bytes))
        .map((one) => new Uint8Array(one));
    window.add({ atMs, elapsedMs, usage, keys: inSpan(keys), names: names && inSpan(names) });
    const isInside =
      middleKey && spanContains(span, middleKey) && !bytesEqual(middleKey, span.startKey);
    window.findsMiddle = findsMiddle === true;
    window.middleKey = isInside ? new Uint8Array(middleKey) : undefined;
  }

  #drop(account: Account, window: RangeWindow): void {
    account.windows.delete(window);
    this.#ranges.delete(window.rangeId);
  }

  #addNode(nodeId: string): Reporter {
    const node = { reports: [], maxRequestsPerSecond: 0, accounts: new Map() };
    this.#nodes.set(nodeId, node);
    return node;
  }

  #open({ accounts, reports }: Reporter, keyspaceId: number): Account | undefined {
    if (!accounts.has(keyspaceId) && this.#accountCount < this.#trackedMax) {
      accounts.set(keyspaceId, new Account(reports));
      this.#accountCount++;
    }
    return accounts.get(keyspaceId);
  }

  #close({ accounts }: Reporter, keyspaceId: number): void {
    for (const { rangeId } of accounts.get(keyspaceId)?.windows ?? []) this.#ranges.delete(rangeId);
    accounts.delete(keyspaceId);
    this.#accountCount--;
  }

  #sweep(): void {
    if (this.#world.nowMs() - this.#sweptMs < REPORT_EVERY_MS) return;
    this.#sweptMs = this.#world.nowMs();
    this.#untracked.clear();
    this.pastSteps.prune(this.#sweptMs);
    for (const [nodeId, node] of this.#nodes) {
      if (this.#isReporting(node)) continue;
      for (const keyspaceId of node.accounts.keys()) this.#close(node, keyspaceId);
      this.#nodes.delete(nodeId);
    }
  }

  #isReporting({ reports }: Reporter): boolean {
    return this.#isRecent(reports.at(-1)?.atMs ?? -Infinity);
  }

  #isRecent(atMs: number): boolean {
    return this.#world.nowMs() - atMs < LOAD_WINDOW_MS;
  }
}
