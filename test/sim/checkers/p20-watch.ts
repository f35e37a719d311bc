/**
 * Property 20: a watch tells of every change in its scope once, in order, none missed: a snapshot
 * is the map at its revision, and what follows is what the log did, up to each frame's revision.
 */

import { spansOverlap } from "../../../src/common/base/span.ts";
import type { WatchInput } from "../../../src/library/client/requests.ts";
import type { RangeRecord } from "../../../src/directory/machine/shard/types.ts";
import type {
  RangeChange,
  RangeRecord as WireRange,
  RevisionChanges,
  WatchFrame,
} from "../../../src/common/wire/api.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { hashOf } from "../runner/hash.ts";
import { must } from "../properties/must.ts";
import type { MapHistory, RangeChangeSeen } from "../properties/range-versions.ts";
import { asRecorded, wireRecordOf } from "../properties/wire-records.ts";

export class WatchChecker {
  readonly #oracle: MapHistory;
  readonly #scope: WatchInput;
  /** Everything in scope up to here was told; undefined: nothing yet. */
  #toldTo: number | undefined;

  constructor(oracle: MapHistory, scope: WatchInput, resumedAfter?: number) {
    this.#oracle = oracle;
    this.#scope = scope;
    this.#toldTo = resumedAfter;
  }

  /** The next frame that the client hands out. */
  onFrame(frame: WatchFrame): void {
    const { revision } = frame.header;
    must(frame.header.group === SHARD, 20, "a frame is of the group that has the ranges");
    must(revision <= this.#oracle.revision, 20, `a frame shows ${revision}, not yet applied`);
    switch (frame.kind) {
      case "snapshot":
        this.#checkSnapshot(frame.ranges, revision, frame.afterCompaction);
        break;
      case "changes":
        for (const changed of frame.revisions) {
          if (changed.coalescedAfter === undefined) this.#checkRevision(changed);
          else this.#checkStretch(changed);
        }
        this.#checkQuiet(revision);
        break;
      case "progress":
        this.#checkQuiet(revision);
        break;
    }
    this.#toldTo = Math.max(this.#toldTo ?? 0, revision);
  }

  #checkSnapshot(ranges: readonly WireRange[], revision: number, isMarked: boolean): void {
    const toldTo = this.#toldTo;
    must(toldTo === undefined || isMarked, 20, "a watch starts over, and does not say so");
    must(revision >= (toldTo ?? 0), 20, `a snapshot at ${revision} comes after ${toldTo}`);
    const told = new Map(ranges.map((range) => [range.descriptor.rangeId, asRecorded(range)]));
    must(told.size === ranges.length, 20, "a snapshot shows each range once");
    let inScope = 0;
    for (const [keyspace, keyspaceId] of this.#oracle.keyspaceIds) {
      for (const record of this.#oracle.versions.mapAt(keyspaceId, revision)) {
        if (!this.#covers(keyspace, record)) continue;
        inScope++;
        const expected = wireRecordOf(record, keyspace, SHARD);
        const isSame = hashOf(expected) === hashOf(told.get(record.rangeId));
        must(isSame, 20, `a snapshot at ${revision} shows ${record.rangeId} as it was not`);
      }
    }
    must(inScope === told.size, 20, `a snapshot at ${revision} shows what is not in its scope`);
  }

  #checkRevision({ changes: told, revision }: RevisionChanges): void {
    const toldTo = this.#toldTo;
    must(toldTo !== undefined, 20, "a watch begins with a snapshot");
    must(revision > toldTo, 20, `${revision} is told after ${toldTo}`);
    this.#checkQuiet(revision - 1);
    const { revisions } = this.#oracle.versions;
    const seen = revisions[this.#oracle.versions.firstAfter(revision - 1)];
    const changes = seen?.revision === revision ? seen.changes : [];
    const expected = this.#stepInScope(changes, revision);
    must(expected.length > 0, 20, `${revision} is told, and changed nothing in scope`);
    const isSame = hashOf(expected) === hashOf(told.map(toRecorded));
    must(isSame, 20, `what is told of ${revision} is not what it changed`);
    this.#toldTo = revision;
  }

  /** What many revisions did, as one change of each range. */
  #checkStretch({ changes: told, coalescedAfter, revision }: RevisionChanges): void {
    const after = coalescedAfter ?? 0;
    must(after >= (this.#toldTo ?? 0), 20, `what changed after ${after} is told again`);
    this.#checkQuiet(after);
    const { versions } = this.#oracle;
    const expected = new Map<string | undefined, RangeChange>();
    for (let at = versions.firstAfter(after); ; at++) {
      const seen = versions.revisions[at];
      if (seen === undefined || seen.revision > revision) break;
      for (const change of this.#stepInScope(seen.changes, seen.revision)) {
        const rangeId = (change.after ?? change.before)?.descriptor.rangeId;
        const first = expected.get(rangeId);
        expected.set(rangeId, first === undefined ? change : { ...change, before: first.before });
      }
    }
    const lasting = [...expected.values()].filter((one) => one.before ?? one.after);
    const isSame = hashOf(lasting) === hashOf(told.map(toRecorded));
    must(isSame, 20, `what is told of ${after} to ${revision} is not what they changed`);
    this.#toldTo = revision;
  }

  /** What an entry did in scope; what else it did to the same ranges belongs to it. */
  #stepInScope(changes: readonly RangeChangeSeen[], revision: number): RangeChange[] {
    const followed = new Set<string | undefined>();
    return changes.flatMap((change) => {
      const rangeId = (change.after ?? change.before)?.rangeId;
      if (!followed.has(rangeId) && !this.#isInScope(change)) return [];
      followed.add(rangeId);
      if (this.#isSpared(change, revision)) return [];
      const { after, before, keyspaceId } = change;
      const isGained =
        this.#scope.ownerIncarnation !== undefined &&
        after !== undefined &&
        before !== undefined &&
        !this.#covers(this.#nameOf(keyspaceId), before);
      return [this.#toWire(isGained ? { ...change, before: undefined } : change)];
    });
  }

  /** The watch of one incarnation is not told of an Accept that leaves the descriptor as it was. */
  #isSpared({ after, cause }: RangeChangeSeen, revision: number): boolean {
    const isSame = after?.descriptorRevision !== revision;
    return this.#scope.ownerIncarnation !== undefined && cause === "accepted" && isSame;
  }

  /** Nothing in scope has changed since, up to a revision. */
  #checkQuiet(revision: number): void {
    const { versions } = this.#oracle;
    const from = this.#toldTo ?? revision;
    for (let at = versions.firstAfter(from); ; at++) {
      const seen = versions.revisions[at];
      if (seen === undefined || seen.revision > revision) return;
      const isMissed = seen.changes.some(
        (change) => this.#isInScope(change) && !this.#isSpared(change, seen.revision),
      );
      must(!isMissed, 20, `the watch has missed what changed at ${seen.revision}`);
    }
  }

  #isInScope({ after, before, keyspaceId }: RangeChangeSeen): boolean {
    const keyspace = this.#nameOf(keyspaceId);
    return [before, after].some((record) => record && this.#covers(keyspace, record));
  }

  #toWire({ after, before, cause, keyspaceId }: RangeChangeSeen): RangeChange {
    const keyspace = this.#nameOf(keyspaceId);
    const toWire = (record: RangeRecord | undefined): WireRange | undefined =>
      record && wireRecordOf(record, keyspace, SHARD);
    return { before: toWire(before), after: toWire(after), cause };
  }

  #nameOf(keyspaceId: number): string {
    return [...this.#oracle.keyspaceIds].find(([, id]) => id === keyspaceId)?.[0] ?? "";
  }

  #covers(keyspace: string, record: RangeRecord): boolean {
    const { keyspace: wanted, span, nodeId, ownerIncarnation } = this.#scope;
    if (wanted !== undefined && wanted !== keyspace) return false;
    if (span !== undefined && !spansOverlap(span, record)) return false;
    if (nodeId === undefined) return true;
    const { owner, successor, intendedNodeId } = record;
    if (ownerIncarnation !== undefined) {
      return owner?.nodeId === nodeId && owner.incarnation === ownerIncarnation;
    }
    return [owner?.nodeId, successor?.nodeId, intendedNodeId].includes(nodeId);
  }
}

function toRecorded({ after, before, cause }: RangeChange): RangeChange {
  return { before: before && asRecorded(before), after: after && asRecorded(after), cause };
}
