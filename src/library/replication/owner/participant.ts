/**
 * Replication's part in the node's table of ranges. It keeps a `ReplicatedRange` in the entry of
 * each accepted range, and finds them through the table.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { gapsIn, joinSpans, type Span, spanCovers, spansEqual } from "../../../common/base/span.ts";
import type {
  ParticipantEntry,
  RangeLookup,
  RangeParticipant,
  Reshaped,
} from "../../fence/participant.ts";
import type { Descriptor, RangeRecord } from "../../../common/wire/api.ts";
import { overlap } from "../holdings/holding.ts";
import type { KeyRange } from "../range-mover.ts";
import { ReplicatedRange } from "./replicated-range.ts";
import { delaySplit, mustDelaySplit, type SplitContext } from "./splits.ts";

/** In `entry.replication`: the range is being accepted under a grant that asks for no data. */
const NEEDS_NO_DATA = "needsNoData";
/**
 * In `entry.replication`: the seat had split or merged the range before it could begin, so the
 * ranges that were made from it begin in its place.
 */
const REPLACED = "replaced";

export interface ParticipantParts extends SplitContext {
  readonly ranges: RangeLookup;
  readonly start: (record: RangeRecord, needsNoData: boolean) => ReplicatedRange;
  readonly onEnded: (replicated: ReplicatedRange) => void;
  readonly warn: (error: unknown) => void;
}

export class ReplicationParticipant implements RangeParticipant {
  readonly #with: ParticipantParts;
  /** How many ranges each namespace has here. Every probe of the store asks for each namespace. */
  readonly #counts = new Map<string, number>();

  constructor(parts: ParticipantParts) {
    this.#with = parts;
  }

  /** What serves the range's requests. While a split is delayed, that is the unsplit range. */
  serving(rangeId: string): ReplicatedRange | undefined {
    return replicatedIn(this.#with.ranges.get(rangeId));
  }

  get(rangeId: string): ReplicatedRange | undefined {
    const replicated = this.serving(rangeId);
    return replicated?.descriptor.rangeId === rangeId ? replicated : undefined;
  }

  at(keyspace: string, position: Bytes): ReplicatedRange | undefined {
    return replicatedIn(this.#with.ranges.at(keyspace, position));
  }

  /** The ranges that cover a span, or undefined if this node does not replicate all its keys. */
  covering({ keyspace, span }: KeyRange): ReplicatedRange[] | undefined {
    const first = this.at(keyspace, span.startKey);
    if (first !== undefined && spanCovers(first.span, span)) return [first];
    const found = this.#within({ keyspace, span });
    return isCovered(span, found) ? found : undefined;
  }

  all(): ReplicatedRange[] {
    const found: ReplicatedRange[] = [];
    for (const entry of this.#with.ranges.all()) {
      const replicated = replicatedIn(entry);
      const isFirstPart = (replicated?.split?.parts[0] ?? entry) === entry;
      if (replicated !== undefined && isFirstPart) found.push(replicated);
    }
    return found;
  }

  namespaces(): Iterable<string> {
    return this.#counts.keys();
  }

  hasRangeIn(namespace: string): boolean {
    return this.#counts.has(namespace);
  }

  /** Notes what the grant asks for, because the record no longer says so once it is accepted. */
  onAccepting({ descriptor, mustHoldEpoch }: RangeRecord): void {
    const entry = this.#with.ranges.get(descriptor.rangeId);
    if (mustHoldEpoch === 0 && entry?.range.epoch === descriptor.epoch)
      entry.replication ??= NEEDS_NO_DATA;
  }

  onLease(entry: ParticipantEntry, lease: "accepted" | "held" | "lapsed"): void {
    this.#completeSplit(replicatedIn(entry));
    if (lease !== "accepted") replicatedIn(entry)?.onLease(lease === "held");
    if (lease !== "lapsed") this.#begin(entry);
  }

  onReshaped({ after, before }: Reshaped<ParticipantEntry>): void {
    const delayed = new Set(before.flatMap((entry) => replicatedIn(entry)?.split?.parts ?? []));
    const unchanged = [...delayed].filter((part) => !before.includes(part));
    const parts = [...unchanged, ...after];
    const whole = before.length === 1 ? replicatedIn(before[0]) : undefined;
    if (whole === undefined || !this.#delaySplit(whole, parts))
      this.#replace([...unchanged, ...before], parts);
  }

  onEnded(entry: ParticipantEntry): void {
    // Only a stop ends a range that is still in the table. The other parts must not begin then.
    const isStop = this.#with.ranges.get(entry.range.rangeId) === entry;
    if (!isStop) this.#completeSplit(replicatedIn(entry));
    this.#end(entry);
  }

  /**
   * The keys have a later owner, although the seat may not know yet. An ended range stays in its
   * entry, so that it is not begun again.
   */
  endBefore(range: KeyRange, epoch: number, namespace?: string): void {
    // One half of a split may get another owner, which must not end the other half.
    for (const replicated of this.#within(range)) this.#completeSplit(replicated);
    for (const replicated of this.#within(range)) {
      const isMeant = namespace === undefined || namespace === replicated.range.namespace;
      if (isMeant && replicated.descriptor.epoch < epoch) replicated.end();
    }
  }

  #within({ keyspace, span }: KeyRange): ReplicatedRange[] {
    const entries = this.#with.ranges.within(keyspace, span);
    return [...new Set(entries.flatMap((entry) => replicatedIn(entry) ?? []))];
  }

  /** Lets the unsplit range serve the parts if a write needs that, and returns whether it does. */
  #delaySplit(whole: ReplicatedRange, parts: readonly ParticipantEntry[]): boolean {
    const ranges = parts.map(({ range }) => range);
    const isSameEpoch = ranges.every(({ epoch }) => epoch === whole.descriptor.epoch);
    if (!isSameEpoch || !isCovered(whole.span, ranges)) return false;
    if (whole.split !== undefined) [whole.split.parts, whole.split.isSealed] = [parts, false];
    else if (mustDelaySplit(this.#with, whole, parts)) {
      const split = (whole.split = { parts, isSealed: false });
      Promise.resolve()
        .then(() => delaySplit(this.#with, whole, split))
        .then(() => this.#completeSplit(whole))
        .catch(this.#with.warn);
    } else return false;
    for (const part of parts) part.replication = whole;
    return true;
  }

  #completeSplit(whole: ReplicatedRange | undefined): void {
    if (whole?.split !== undefined) this.#replace(whole.split.parts, whole.split.parts);
  }

  /** A range with keys that were not being served begins only when it has been accepted. */
  #replace(before: readonly ParticipantEntry[], after: readonly ParticipantEntry[]): void {
    const unserved = before.filter(
      (entry) => replicatedIn(entry)?.hasEnded ?? entry.replication !== REPLACED,
    );
    for (const entry of before) this.#end(entry);
    for (const heir of after) {
      if (!unserved.some(({ range }) => overlap(range, heir.range))) this.#begin(heir);
    }
  }

  #begin(entry: ParticipantEntry): void {
    const { ranges, seat, start } = this.#with;
    const { keyspace, rangeId, span } = entry.range;
    // One step of the seat may split or merge the same keys twice, and reports both afterwards.
    const record = ranges.get(rangeId) === entry ? seat.recordOf(rangeId) : undefined;
    const [known, needsNoData] = [replicatedIn(entry), entry.replication === NEEDS_NO_DATA];
    if (record === undefined) entry.replication = known ?? REPLACED;
    if (record === undefined || (known !== undefined && isOf(known, record.descriptor))) return;
    for (const old of [entry, ...ranges.within(keyspace, span)])
      if (replicatedIn(old) !== undefined) this.#end(old);
    const replicated = start(record, needsNoData);
    entry.replication = replicated;
    this.#count(replicated, 1);
  }

  #end(entry: ParticipantEntry): void {
    const replicated = replicatedIn(entry);
    for (const part of replicated?.split?.parts ?? []) part.replication = undefined;
    entry.replication = undefined;
    if (replicated === undefined) return;
    replicated.split = undefined;
    replicated.end();
    this.#count(replicated, -1);
    this.#with.onEnded(replicated);
  }

  #count({ range: { namespace } }: ReplicatedRange, change: 1 | -1): void {
    const count = (this.#counts.get(namespace) ?? 0) + change;
    if (count === 0) this.#counts.delete(namespace);
    else this.#counts.set(namespace, count);
  }
}

export function isOf({ descriptor }: ReplicatedRange, { epoch, span }: Descriptor): boolean {
  return descriptor.epoch === epoch && spansEqual(descriptor.span, span);
}

function replicatedIn(entry: ParticipantEntry | undefined): ReplicatedRange | undefined {
  return entry?.replication instanceof ReplicatedRange ? entry.replication : undefined;
}

function isCovered(whole: Span, parts: readonly { readonly span: Span }[]): boolean {
  return gapsIn(whole, joinSpans(parts.map(({ span }) => span))).length === 0;
}
