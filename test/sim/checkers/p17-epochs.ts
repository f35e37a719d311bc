/**
 * Property 17: along the log the epoch of every key strictly rises with each grant, is the revision
 * of the grant, and never goes back, whatever the ranges are that the key was in. Splits and merges
 * take no key from its owner, and give it no epoch that its range's parts did not have.
 */

import type { Bytes } from "../../../src/common/base/bytes.ts";
import type { Span } from "../../../src/common/base/span.ts";
import { spanContains, spansEqual, spansOverlap } from "../../../src/common/base/span.ts";
import type { RangeRecord } from "../../../src/directory/machine/shard/types.ts";
import { must } from "../properties/must.ts";
import type { RangeChangeSeen, RevisionSeen } from "../properties/range-versions.ts";

interface Granted {
  readonly span: Span;
  epoch: number;
}

export class EpochsChecker {
  /** By keyspace: the largest epoch of each span that was ever granted. */
  readonly #granted = new Map<number, Granted[]>();

  onRevision({ revision, changes }: RevisionSeen): void {
    const reshaped = changes.filter(({ cause }) => cause === "split" || cause === "merged");
    for (const change of changes) {
      if (reshaped.includes(change)) this.#checkReshaped(change, reshaped);
      else this.#check(revision, change);
    }
  }

  /** The largest epoch of a grant of the key; 0: there was none. */
  lastGrant(keyspaceId: number, key: Bytes): number {
    const spans = (this.#granted.get(keyspaceId) ?? []).filter(({ span }) =>
      spanContains(span, key),
    );
    return Math.max(0, ...spans.map(({ epoch }) => epoch));
  }

  #checkReshaped({ after }: RangeChangeSeen, all: readonly RangeChangeSeen[]): void {
    if (after === undefined) return;
    const parts = all.flatMap(({ before }) => before ?? []);
    const largest = Math.max(...parts.map(({ epoch }) => epoch));
    const { epoch, rangeId } = after;
    must(epoch === largest, 17, `${rangeId} has epoch ${epoch}, made of at most ${largest}`);
    const isTheirs = parts.every((part) => sameOwner(part, after));
    must(isTheirs, 17, `${rangeId} changes hands by its bounds`);
  }

  #check(revision: number, { keyspaceId, before, after }: RangeChangeSeen): void {
    if (after === undefined) return;
    const { rangeId, epoch, owner } = after;
    let granted = this.#granted.get(keyspaceId);
    if (granted === undefined) {
      granted = [];
      this.#granted.set(keyspaceId, granted);
    }
    const isGrant = epoch !== (before?.epoch ?? 0);
    for (const earlier of granted) {
      if (!spansOverlap(earlier.span, after)) continue;
      const isHigher = isGrant ? epoch > earlier.epoch : epoch >= earlier.epoch;
      must(isHigher, 17, `${rangeId} has epoch ${epoch} after ${earlier.epoch}`);
    }
    if (!isGrant) {
      const isNewOwner = owner !== undefined && !sameOwner(before, after);
      must(!isNewOwner, 17, `${rangeId} changes hands at ${revision} under epoch ${epoch}`);
      return;
    }
    must(epoch === revision, 17, `${rangeId} is granted at ${revision} under epoch ${epoch}`);
    const known = granted.find(({ span }) => spansEqual(span, after));
    if (known !== undefined) known.epoch = epoch;
    else granted.push({ span: { startKey: after.startKey, endKey: after.endKey }, epoch });
  }
}

function sameOwner(before: RangeRecord | undefined, after: RangeRecord): boolean {
  const { owner } = after;
  return (
    before?.owner?.nodeId === owner?.nodeId && before?.owner?.incarnation === owner?.incarnation
  );
}
