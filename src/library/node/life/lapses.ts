/**
 * Notices a node whose renewals keep being answered too late, because it blocks for long or its
 * links are very slow. The cluster goes on extending its leases, so its ranges would stay with an
 * owner that can hardly use them, which is worse than a dead one (law 43).
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { SeatEvent } from "../../fence/seat-events.ts";

/** A lease must outlast three answers, so one that takes this share of it is late. */
const LATE_SHARE = 1 / 3;
/** Answers must be late for this share of a lease. Those after an outage come all at once. */
const RUN_SHARE = 1 / 2;
/** Two renewals have had no answer by then. */
const UNHEARD_SHARE = 3 / 4;
/** A run of late answers ends after so many leases without one. */
const GAP_LEASES = 4;
/** A lapse is remembered for so long, so that a trial fails without waiting for another. */
const MEMORY_MS = 900_000;

/** Of a keyspace in which a lease has expired here. */
interface Lapse {
  readonly group: GroupId;
  readonly leaseMs: number;
  readonly atMs: number;
  /** When the first and the last of a run of late answers came. */
  late?: { readonly fromMs: number; readonly toMs: number } | undefined;
}

export class Lapses {
  readonly #leaseMsOf: (group: GroupId, keyspace: string) => number | undefined;
  readonly #lapses = new Map<string, Lapse>();
  readonly #renewedAtMs = new Map<GroupId, number>();

  constructor(leaseMsOf: (group: GroupId, keyspace: string) => number | undefined) {
    this.#leaseMsOf = leaseMsOf;
  }

  onEvent(event: SeatEvent): void {
    if (event.kind === "expired") {
      const { atMs, group, keyspace } = event;
      const [key, leaseMs = Infinity] = [keyOf(group, keyspace), this.#leaseMsOf(group, keyspace)];
      this.#lapses.set(key, { ...this.#lapses.get(key), group, leaseMs, atMs });
    } else if (event.kind === "renewed") this.#onRenewed(event.group, event.atMs, event.tookMs);
  }

  isLapsing(group: GroupId, keyspace: string): boolean {
    const { late, leaseMs = Infinity } = this.#lapses.get(keyOf(group, keyspace)) ?? {};
    return late !== undefined && late.toMs - late.fromMs >= RUN_SHARE * leaseMs;
  }

  /** The renewals may be arriving all the same, and then the leases never end at the cluster. */
  hearsNoRenewal(group: GroupId, keyspace: string, nowMs: number): boolean {
    const leaseMs = this.#leaseMsOf(group, keyspace) ?? Infinity;
    const renewedAtMs = this.#renewedAtMs.get(group) ?? nowMs;
    this.#renewedAtMs.set(group, renewedAtMs);
    return nowMs - renewedAtMs >= UNHEARD_SHARE * leaseMs;
  }

  /** Whether late answers have followed a lapse, so that the node is or may soon be lapsing. */
  isLate(group: GroupId): boolean {
    return [...this.#lapses.values()].some((one) => one.group === group && one.late !== undefined);
  }

  #onRenewed(group: GroupId, nowMs: number, tookMs = 0): void {
    this.#renewedAtMs.set(group, nowMs);
    for (const [key, lapse] of this.#lapses) {
      if (nowMs - lapse.atMs > MEMORY_MS) this.#lapses.delete(key);
      if (lapse.group !== group) continue;
      if (nowMs - (lapse.late?.toMs ?? nowMs) > GAP_LEASES * lapse.leaseMs) lapse.late = undefined;
      if (tookMs <= LATE_SHARE * lapse.leaseMs) continue;
      lapse.late = { fromMs: lapse.late?.fromMs ?? nowMs, toMs: nowMs };
    }
  }
}

function keyOf(group: GroupId, keyspace: string): string {
  return `${group} ${keyspace}`;
}
