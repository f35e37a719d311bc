/**
 * A table of ranges kept up to date from the frames of one watch, with a check that it tiles what
 * the watch covers. For the CLI, tests and small caches: look-ups by key sort on demand.
 */

import { bytesEqual, bytesToHex, compareBytes } from "../../src/common/base/bytes.ts";
import {
  compareEndKeys,
  type Span,
  spanContains,
  spansOverlap,
  WHOLE_SPAN,
} from "../../src/common/base/span.ts";
import type { HandedOn, RangeRecord, WatchFrame } from "../../src/common/wire/api.ts";
import type { WatchInput } from "../../src/library/client/requests.ts";

/** A local copy of the ranges that match a watch's filter, as of the last applied frame. */
export class RangeTable {
  readonly #filter: WatchInput;
  readonly #ranges = new Map<string, RangeRecord>();
  #isComplete = false;

  /** The filter must be that of the watch whose frames are applied. */
  constructor(filter: WatchInput = {}) {
    this.#filter = filter;
  }

  /** Whether a snapshot has been applied. Until then, the table's contents mean nothing. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  get size(): number {
    return this.#ranges.size;
  }

  get(rangeId: string): RangeRecord | undefined {
    return this.#ranges.get(rangeId);
  }

  /** In order of keyspace and key. */
  ranges(): readonly RangeRecord[] {
    return [...this.#ranges.values()].toSorted(compareRecords);
  }

  /** The range that holds the key, if it is in the table. */
  find(keyspace: string, key: Uint8Array): RangeRecord | undefined {
    for (const record of this.#ranges.values()) {
      const { descriptor } = record;
      if (descriptor.keyspace === keyspace && spanContains(descriptor.span, key)) return record;
    }
    return undefined;
  }

  /** Applies a whole frame, as yielded by {@link Client.watch}. */
  apply(frame: WatchFrame): void {
    this.#applyRanges(frame);
    for (const notice of frame.handedOn ?? []) this.#handOn(notice);
  }

  #handOn({ group, keyspace, revision, span }: HandedOn): void {
    for (const [rangeId, record] of this.#ranges) {
      const { descriptor } = record;
      if (descriptor.keyspace !== keyspace || !spansOverlap(span, descriptor.span)) continue;
      // It is of a later keyspace with the same name.
      if (descriptor.descriptorRevision > revision) continue;
      if (this.#filter.group !== undefined) this.#ranges.delete(rangeId);
      else this.#put({ ...record, descriptor: { ...descriptor, group } });
    }
  }

  #applyRanges(frame: WatchFrame): void {
    switch (frame.kind) {
      case "snapshot":
        this.#ranges.clear();
        for (const record of frame.ranges) this.#put(record);
        this.#isComplete = true;
        return;
      case "changes":
        for (const { changes } of frame.revisions) {
          for (const { before, after } of changes) {
            if (before !== undefined) this.#ranges.delete(before.descriptor.rangeId);
            if (after !== undefined && this.#matches(after)) this.#put(after);
          }
        }
        return;
      case "progress":
        return;
    }
  }

  /**
   * Lists gaps and overlaps, one line each. Empty if every key of the filter's span is in exactly
   * one range, and also if the table cannot be checked: it has no snapshot, or is filtered by node
   * or shard.
   */
  tilingFindings(): readonly string[] {
    if (!this.#isComplete || (this.#filter.nodeId ?? this.#filter.group) !== undefined) return [];
    const byKeyspace = new Map<string, RangeRecord[]>();
    if (this.#filter.keyspace !== undefined) byKeyspace.set(this.#filter.keyspace, []);
    for (const record of this.ranges()) {
      const { keyspace } = record.descriptor;
      const records = byKeyspace.get(keyspace);
      if (records === undefined) byKeyspace.set(keyspace, [record]);
      else records.push(record);
    }
    const span = this.#filter.span ?? WHOLE_SPAN;
    return [...byKeyspace].flatMap(([keyspace, records]) => findingsOf(keyspace, records, span));
  }

  #put(record: RangeRecord): void {
    this.#ranges.set(record.descriptor.rangeId, record);
  }

  #matches({ descriptor, intendedNodeId, successor }: RangeRecord): boolean {
    const { keyspace, nodeId, ownerIncarnation, span } = this.#filter;
    if (keyspace !== undefined && descriptor.keyspace !== keyspace) return false;
    if (span !== undefined && !spansOverlap(span, descriptor.span)) return false;
    if (nodeId === undefined) return true;
    const { owner } = descriptor;
    // On the wire, an incarnation of 0 stands for none.
    if (ownerIncarnation) return owner?.nodeId === nodeId && owner.incarnation === ownerIncarnation;
    return [owner?.nodeId, successor?.nodeId, intendedNodeId].includes(nodeId);
  }
}

function findingsOf(keyspace: string, records: readonly RangeRecord[], span: Span): string[] {
  const findings: string[] = [];
  const first = records[0]?.descriptor;
  if (first === undefined) return [`${keyspace}: no ranges`];
  if (compareBytes(first.span.startKey, span.startKey) > 0) {
    findings.push(`${keyspace}: nothing before ${bytesToHex(first.span.startKey)}`);
  }
  let previous = first;
  for (const { descriptor } of records.slice(1)) {
    const end = previous.span.endKey;
    if (end === undefined || compareBytes(descriptor.span.startKey, end) < 0) {
      findings.push(`${keyspace}: ${previous.rangeId} and ${descriptor.rangeId} overlap`);
    } else if (!bytesEqual(descriptor.span.startKey, end)) {
      findings.push(`${keyspace}: a gap after ${previous.rangeId}, at ${bytesToHex(end)}`);
    }
    previous = descriptor;
  }
  if (compareEndKeys(previous.span.endKey, span.endKey) < 0) {
    findings.push(`${keyspace}: nothing after ${previous.rangeId}`);
  }
  return findings;
}

function compareRecords(a: RangeRecord, b: RangeRecord): number {
  if (a.descriptor.keyspace !== b.descriptor.keyspace) {
    return a.descriptor.keyspace < b.descriptor.keyspace ? -1 : 1;
  }
  return compareBytes(a.descriptor.span.startKey, b.descriptor.span.startKey);
}
