/**
 * The grants that nodes have not accepted, and the hand-overs that they have not finished (law 50).
 * Both show in the log, so this works for every kind of node and on every server. A node's ranges
 * are read only while an event has left something open, and at most every two seconds.
 */

import type { Incarnation, Revision } from "../../../../common/base/brands.ts";
import { keyspaceProfile } from "../../../machine/root/state.ts";
import type { ShardEvent } from "../../../machine/shard/events.ts";
import type { RangeSet } from "../../../machine/shard/ranges/store/range-set.ts";
import type { Session } from "../../../machine/shard/state.ts";
import type { RangeRecord, RangeStatus } from "../../../machine/shard/types.ts";
import { timeForTry } from "../setbacks.ts";
import type { Lateness } from "./lateness.ts";
import type { Source } from "./source.ts";
import { type LongWait, READINESS_TUNING as TUNING, type Unready } from "./fitness.ts";

const READ_EVERY_MS = 2_000;
/** Several rounds of hand-overs. The others are named when these have moved. */
const OVERDUE_MAX = 1_000;
const UNACCEPTED = "it has not accepted its grants, so its store of epochs may hang";
const UNRELEASED = "it has not released the ranges that it was asked to hand over";
const OPENING_CAUSES = new Set<ShardEvent["cause"]>(["granted", "grantedNow", "successorSet"]);

/** What one node has left open in one keyspace, when its ranges were last read. */
export interface OpenOrders {
  /** A grant has waited for longer than sound nodes take. */
  readonly isStalled: boolean;
  readonly wait: LongWait | undefined;
  readonly overdue: readonly Unready[];
}

interface Node {
  readonly incarnation: Incarnation;
  hasAccepted: boolean;
  /** Since when it has had grants and accepted none, in log time, which an outage stops. */
  quietSinceMs: number | undefined;
  /** By keyspace id: its longest acceptance. After `untilMs`, the next one takes its place. */
  slowest?: Map<number, { readonly tookMs: number; readonly untilMs: number }>;
  /** By keyspace id. */
  open: ReadonlyMap<number, OpenOrders>;
}

const NOTHING_OPEN: Node["open"] = new Map();

export class Acceptances {
  readonly #lateness: Lateness;
  readonly #nodes = new Map<string, Node>();
  /** By node id, earliest first: when its ranges are to be read. */
  readonly #readAtMs = new Map<string, number>();
  /** The nodes with something open in a manual keyspace, which wait for a change of the root. */
  readonly #skippedIds = new Set<string>();
  #rootRevision = 0;
  /** By keyspace id, for one review: the longest acceptance of any running process. */
  readonly #slowestMs = new Map<number, number>();

  constructor(lateness: Lateness) {
    this.#lateness = lateness;
  }

  of(nodeId: string, keyspaceId: number): OpenOrders | undefined {
    return this.#nodes.get(nodeId)?.open.get(keyspaceId);
  }

  /** Whether the session's process has ever accepted a range. */
  hasAccepted({ incarnation, nodeId }: Session): boolean {
    const node = this.#nodes.get(nodeId);
    return node?.incarnation === incarnation && node.hasAccepted;
  }

  /** Schedules a read of the session's ranges. After missed events, every session needs one. */
  doubt({ incarnation, nodeId }: Session, nowMs: number): Node {
    let node = this.#nodes.get(nodeId);
    if (node?.incarnation !== incarnation) {
      node = { incarnation, hasAccepted: false, quietSinceMs: undefined, open: NOTHING_OPEN };
      this.#nodes.set(nodeId, node);
    }
    if (!this.#readAtMs.has(nodeId)) this.#readAtMs.set(nodeId, nowMs + READ_EVERY_MS);
    return node;
  }

  noteEvent(source: Source, event: ShardEvent): void {
    const { cause, changes } = event;
    if (cause === "accepted") return this.#noteAccepted(source, event);
    if (!OPENING_CAUSES.has(cause)) return;
    const ownerIds = changes.ownerIds?.() ?? [...changes].map(({ after }) => after?.owner?.nodeId);
    for (const nodeId of ownerIds) {
      const session = source.shard.sessions.get(nodeId ?? "");
      if (session !== undefined) this.doubt(session, source.nowMs);
    }
  }

  /** One event can hold the acceptances of several nodes. The first of each stands for the rest. */
  #noteAccepted(source: Source, { changes }: ShardEvent): void {
    const ownerCount = changes.ownerIds ? new Set(changes.ownerIds()).size : Infinity;
    const seenIds = new Set<string | undefined>();
    for (const { after, before } of changes) {
      // A change of a range's copies has the same cause.
      if (!before || !after || isAccepted(before) || !isAccepted(after)) continue;
      if (!seenIds.has(after.owner?.nodeId)) this.#noteAcceptance(source, after);
      if (seenIds.add(after.owner?.nodeId).size === ownerCount) return;
    }
  }

  #noteAcceptance({ nowMs, observations, shard }: Source, record: RangeRecord): void {
    const { epoch, keyspaceId, owner } = record;
    const session = owner && shard.sessions.get(owner.nodeId);
    if (session === undefined || session.incarnation !== owner?.incarnation) return;
    const node = this.doubt(session, nowMs);
    node.hasAccepted = true;
    node.quietSinceMs = undefined;
    const tookMs = observations.ageMs(epoch as number as Revision, nowMs);
    const longMs = TUNING.overdueFactor * tookMs;
    const known = node.slowest?.get(keyspaceId);
    if (known !== undefined && tookMs < known.tookMs && nowMs < known.untilMs) return;
    if (longMs <= TUNING.acceptMs) node.slowest?.delete(keyspaceId);
    else (node.slowest ??= new Map()).set(keyspaceId, { tookMs, untilMs: nowMs + longMs });
  }

  /** Reads the nodes that are due, and returns those that have or had something open. */
  review(source: Source): Session[] {
    const { nowMs, root, shard } = source;
    this.#slowestMs.clear();
    // A keyspace may have become automatic.
    if (root.revision !== this.#rootRevision) {
      this.#rootRevision = root.revision;
      for (const nodeId of this.#skippedIds) {
        const session = shard.sessions.get(nodeId);
        if (session !== undefined) this.doubt(session, nowMs);
      }
      this.#skippedIds.clear();
    }
    if (this.#nodes.size > 2 * shard.sessions.size)
      for (const id of this.#nodes.keys()) if (!shard.sessions.has(id)) this.#nodes.delete(id);
    const changed: Session[] = [];
    for (const [nodeId, atMs] of this.#readAtMs) {
      if (atMs > nowMs) break;
      this.#readAtMs.delete(nodeId);
      const session = shard.sessions.get(nodeId);
      const node = this.#nodes.get(nodeId);
      if (node === undefined || session?.incarnation !== node.incarnation) continue;
      const before = node.open;
      node.open = this.#read(source, session, node);
      if (node.open.size > 0) this.doubt(session, nowMs);
      if (node.open.size + before.size > 0) changed.push(session);
    }
    return changed;
  }

  #read(source: Source, { held, nodeId }: Session, node: Node): Node["open"] {
    const { nowMs, observations, root, shard } = source;
    const open = new Map<number, OpenOrders>();
    let hasGrants = false;
    for (const [keyspaceId, ranges] of held.entries()) {
      const { grants, handOvers } = tally(ranges);
      node.hasAccepted ||= grants.count < ranges.size;
      if (grants.count + handOvers.count === 0) continue;
      if (keyspaceProfile(root, keyspaceId).policy.placement !== "auto") {
        this.#skippedIds.add(nodeId);
        continue;
      }
      const ageOf = ({ count, oldest }: Tally): number =>
        count === 0 ? 0 : observations.ageMs(oldest as Revision, nowMs);
      const isStalled = ageOf(grants) >= READ_EVERY_MS;
      const grantMs = this.#lateness.ownMs(source, ageOf(grants));
      const handOverMs = this.#lateness.ownMs(source, ageOf(handOvers));
      let wait: LongWait | undefined;
      if (grantMs >= TUNING.namedMs)
        wait = { count: grants.count, why: UNACCEPTED, sinceMs: nowMs - grantMs };
      else if (handOverMs >= TUNING.closedNamedMs)
        wait = { count: handOvers.count, why: UNRELEASED, sinceMs: nowMs - handOverMs };
      hasGrants ||= grants.count > 0;
      const quietMs = Math.min(grantMs, shard.timeMs - (node.quietSinceMs ?? shard.timeMs));
      const overdue = this.#overdue(source, ranges, quietMs);
      open.set(keyspaceId, { isStalled, wait, overdue });
    }
    node.quietSinceMs = hasGrants ? (node.quietSinceMs ?? shard.timeMs) : undefined;
    return open.size === 0 ? NOTHING_OPEN : open;
  }

  #overdue(source: Source, ranges: RangeSet, quietMs: number): Unready[] {
    const { nowMs, observations, shard } = source;
    const { keyspaceId } = ranges.rows;
    const leaseMs = shard.keyspaces.get(keyspaceId)?.terms.leaseDurationMs ?? Infinity;
    const usualMs = Math.max(TUNING.acceptMs, TUNING.acceptLeases * leaseMs);
    if (quietMs < usualMs) return [];
    const limitMs = Math.max(usualMs, this.#slowLimitMs(source, keyspaceId));
    const overdue: Unready[] = [];
    for (const slot of quietMs < limitMs ? [] : ranges.values()) {
      if (isAccepted(slot.status)) continue;
      const { epoch, rangeId } = slot.record;
      const waitedMs = Math.min(quietMs, observations.ageMs(epoch as number as Revision, nowMs));
      const tryCount = observations.blame.failures.overdueCount(slot.record);
      if (waitedMs < timeForTry(limitMs, tryCount)) continue;
      overdue.push({ rangeId, epoch, why: UNACCEPTED, isSlow: false, overdue: "acceptance" });
      if (overdue.length === OVERDUE_MAX) break;
    }
    return overdue;
  }

  #slowLimitMs({ shard }: Source, keyspaceId: number): number {
    let slowestMs = this.#slowestMs.get(keyspaceId);
    if (slowestMs === undefined) {
      slowestMs = 0;
      for (const [nodeId, { incarnation, slowest }] of this.#nodes) {
        if (slowest === undefined || shard.sessions.get(nodeId)?.incarnation !== incarnation)
          continue;
        slowestMs = Math.max(slowestMs, slowest.get(keyspaceId)?.tookMs ?? 0);
      }
      this.#slowestMs.set(keyspaceId, slowestMs);
    }
    return TUNING.overdueFactor * slowestMs;
  }
}

interface Tally {
  count: number;
  /** The lowest revision at which one of them began. */
  oldest: number;
}

/** Reads only the shared statuses, and makes no record. */
function tally(ranges: RangeSet): Record<"grants" | "handOvers", Tally> {
  const grants = { count: 0, oldest: Infinity };
  const handOvers = { count: 0, oldest: Infinity };
  for (const row of ranges.toRows()) {
    const status = ranges.rows.status(row);
    if (!isAccepted(status)) add(grants, status.epoch);
    else if (status.handOverRevision !== 0) add(handOvers, status.handOverRevision);
  }
  return { grants, handOvers };
}

function add(sum: Tally, revision: number): void {
  sum.count++;
  sum.oldest = Math.min(sum.oldest, revision);
}

function isAccepted({
  acceptedEpoch,
  epoch,
}: Pick<RangeStatus, "acceptedEpoch" | "epoch">): boolean {
  return acceptedEpoch === epoch;
}
