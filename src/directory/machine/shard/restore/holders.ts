/**
 * The effect of claims on the range map. Until a range is granted in the new generation, its holder
 * follows the verdict on its keys, and it is split where the verdicts differ. The copies that lose
 * are retired, so that repair prefers their nodes and cleanup deletes the rest.
 */

import { defined } from "../../../../common/base/assert.ts";
import { type Epoch, generationOf, type Revision } from "../../../../common/base/brands.ts";
import {
  compareEndKeys,
  type Span,
  spansEqual,
  spansOverlap,
} from "../../../../common/base/span.ts";
import { WHOLE_SPAN } from "../../../../common/base/span.ts";
import { copyOf, retire } from "../moves/copies.ts";
import { carryOutSplit } from "../ranges/bounds.ts";
import { changeSlot } from "../ranges/slots.ts";
import type { EntryScope, Keyspace, ShardState } from "../state.ts";
import { type RangeRecord, type RangeSlot, UNKNOWN_HOLDER } from "../types.ts";
import { type Claim, claimsOf, type Segment } from "./claims.ts";
import { isGuarded, isRebuilding } from "./gate.ts";
import { addWitnesses } from "./halting.ts";
import { comparePositions, ofKeyspace, type Verdict, verdictOf } from "./verdict.ts";

export interface SpanClaim extends Span {
  readonly name: string;
  readonly claim: Claim;
}

/** A shard with this many segments ignores claims about keyspaces that do not exist. */
const SEGMENTS_MAX = 1_000_000;

/** The changes that one entry makes. */
export class Holders {
  readonly #state: ShardState;
  readonly #scope: EntryScope;
  #rangeCount: number;

  /** `rangeCount` is how many range ids the entry has used already. */
  constructor(state: ShardState, scope: EntryScope, rangeCount = 0) {
    this.#state = state;
    this.#scope = scope;
    this.#rangeCount = rangeCount;
  }

  report(reported: readonly SpanClaim[]): void {
    const tables = claimsOf(this.#state);
    for (const name of new Set(reported.map((one) => one.name))) {
      const keyspace = this.#state.keyspaces.toValues().find(({ terms }) => terms.name === name);
      if (keyspace ? !isLocal(keyspace) : tables.segments.size >= SEGMENTS_MAX) continue;
      const { deletedUpTo } = tables.historyOf(name);
      const valid = reported.filter(({ claim, name: claimed }) => {
        const floor = Math.max(deletedUpTo, claim.epochFloor ?? 0);
        return claimed === name && claim.epoch > floor && this.#isOld(claim);
      });
      const hadGaps = keyspace !== undefined && this.#gapVerdict(keyspace) !== undefined;
      for (const one of valid) this.#file(keyspace, one);
      if (keyspace === undefined) continue;
      const opensGaps = !hadGaps && this.#gapVerdict(keyspace) !== undefined;
      this.settle(keyspace, opensGaps ? [WHOLE_SPAN] : valid);
    }
  }

  /** Gives the ranges that overlap these spans the holders that their claims call for. */
  settle(keyspace: Keyspace, spans: readonly Span[] = [WHOLE_SPAN]): void {
    if (!isLocal(keyspace)) return;
    const changed = this.#adoptFloor(keyspace) ? [WHOLE_SPAN] : spans;
    const records = changed.flatMap((span) => recordsIn(keyspace, span));
    const gap = this.#gapVerdict(keyspace);
    for (const record of new Map(records.map((one) => [one.rangeId, one])).values()) {
      if (this.#isOld(record)) this.#settleRange(keyspace, record, gap);
    }
  }

  /**
   * The verdict on keys that no node claims; undefined: they start empty. If only the nodes know a
   * keyspace, such keys may be on a node that nobody has named, so they wait for it (law 49).
   */
  #gapVerdict(keyspace: Keyspace): Verdict | undefined {
    const tables = claimsOf(this.#state);
    const { name } = keyspace.terms;
    const { isInBackup, newest } = tables.historyOf(name);
    const waiting = { holder: UNKNOWN_HOLDER, epoch: (keyspace.epochFloor + 1) as Epoch };
    // The floor of a name that was deleted since is of this generation, and that name starts empty.
    if (isRebuilding(this.#state)) return this.#isOld(waiting) ? waiting : undefined;
    if (!isGuarded(this.#state) || isInBackup || newest === undefined) return undefined;
    if (tables.rules?.acceptsLoss === true) return undefined;
    const hasData = tables.some(name, (segment) => claimsIn(keyspace, segment).length > 0);
    return hasData ? waiting : undefined;
  }

  #file(keyspace: Keyspace | undefined, { claim, name, ...span }: SpanClaim): void {
    const tables = claimsOf(this.#state);
    const history = tables.historyOf(name);
    const { epochFloor = history.deletedUpTo } = claim;
    const epoch = claim.epochFloor === undefined ? (0 as Epoch) : claim.epoch;
    if (!history.isInBackup && epoch > (history.newest?.epoch ?? -1))
      tables.names.set(name, { ...history, newest: { epoch, epochFloor } });
    if (keyspace === undefined) return tables.add(name, span, claim);
    const isOther = (claim.epochFloor ?? keyspace.epochFloor) !== keyspace.epochFloor;
    const mayBePurged = isOther && tables.purges.has(name);
    for (const record of recordsIn(keyspace, span)) {
      const shared = {
        startKey: (compareEndKeys(span.startKey, record.startKey) > 0 ? span : record).startKey,
        endKey: (compareEndKeys(span.endKey, record.endKey) < 0 ? span : record).endKey,
      };
      if (this.#isOld(record) || mayBePurged) tables.add(name, shared, claim);
      else if (!this.#isWitness(keyspace, shared, claim)) this.#retireLate(keyspace, record, claim);
    }
  }

  /**
   * A node that a rebuild did not wait for may have newer data than the copy that was chosen. So
   * may a late one after a restore, and a mover without positions would let a copy replace it.
   */
  #isWitness({ epochFloor, terms }: Keyspace, span: Span, claim: Claim): boolean {
    const { epoch, kind, nodeId } = claim;
    const isUnguarded = kind === "owner" && claim.position === undefined && isStored(claim);
    const mayTestify = isRebuilding(this.#state)
      ? kind === "owner" || kind === "replica"
      : isUnguarded && isGuarded(this.#state);
    if (!mayTestify) return false;
    if ((claim.epochFloor ?? epochFloor) !== epochFloor) return false;
    if (this.#isSpare(terms.name, epochFloor, span, claim)) return false;
    const witness = { nodeId, keyspace: terms.name, epoch, mapEpoch: 0 as Epoch };
    addWitnesses(this.#state, [{ ...witness, isOverruled: false }]);
    return true;
  }

  /** Whether the claims on record contain all that this one has. */
  #isSpare(name: string, epochFloor: Epoch, span: Span, claim: Claim): boolean {
    const contains = (one: Claim): boolean =>
      one.position && claim.position
        ? comparePositions(one, claim) >= 0
        : (one.kind === "owner" || one.kind === "replica") && one.epoch >= claim.epoch;
    const segments = claimsOf(this.#state).within(name, span);
    const isSpare = segments.every(({ claims }) => ofKeyspace(claims, epochFloor).some(contains));
    return isSpare && segments.length > 0;
  }

  /** A copy reported after the grant stays, if it may have writes that the winner lacked. */
  #retireLate({ epochFloor, terms }: Keyspace, record: RangeRecord, claim: Claim): void {
    const isInUse = record.owner?.nodeId === claim.nodeId || copyOf(record, claim.nodeId);
    if (isInUse || !isStored(claim) || claim.epochFloor !== epochFloor) return;
    if (this.#isSpare(terms.name, epochFloor, record, claim))
      retire(this.#state, record, claim.nodeId);
  }

  /** Nodes store data under the floor, so a keyspace that is created again needs its old one. */
  #adoptFloor(keyspace: Keyspace): boolean {
    const { newest } = claimsOf(this.#state).historyOf(keyspace.terms.name);
    if (newest === undefined || newest.epochFloor === keyspace.epochFloor) return false;
    if (!canTakeFloor(this.#state, keyspace)) return false;
    keyspace.epochFloor = newest.epochFloor;
    return true;
  }

  #settleRange(keyspace: Keyspace, range: RangeRecord, gap: Verdict | undefined): void {
    const [state, scope] = [this.#state, this.#scope];
    const runs: { startKey: Span["startKey"]; verdict: Verdict; claims: Claim[] }[] = [];
    const { name } = keyspace.terms;
    const segments = claimsOf(state).within(name, range);
    // A rebuild holds back a keyspace without any claims too, and releases it again.
    if (segments.length === 0 && isGuarded(state))
      segments.push({ ...WHOLE_SPAN, name, claims: [] });
    for (const segment of segments) {
      const claims = claimsIn(keyspace, segment);
      const claimed = verdictOf(claims, claimsOf(state).rules?.acceptsLoss === true);
      const verdict = claims.length === 0 ? (gap ?? claimed) : claimed;
      const last = runs.at(-1);
      if (last && isSame(last.verdict, verdict)) last.claims.push(...claims);
      else runs.push({ startKey: (last ? segment : range).startKey, verdict, claims });
    }
    for (const { startKey } of runs.slice(1))
      carryOutSplit(state, scope, slotAt(keyspace, startKey), startKey, this.#rangeCount++);
    for (const { claims, startKey, verdict } of runs) {
      const slot = slotAt(keyspace, startKey);
      this.#hold(keyspace, slot, verdict);
      state.moves.retired.delete(slot.record.rangeId);
      for (const nodeId of new Set(claims.filter(isStored).map((one) => one.nodeId))) {
        if (nodeId !== verdict.holder?.nodeId) retire(state, slot.record, nodeId);
      }
    }
  }

  #hold(keyspace: Keyspace, slot: RangeSlot, verdict: Verdict): void {
    const { holder, record: before } = slot;
    // A range that nobody has accepted keeps the holder that an import gave it.
    if (verdict.epoch === 0 && before.acceptedEpoch === 0) return;
    if (isSame({ holder, epoch: before.acceptedEpoch }, verdict)) return;
    const after = {
      ...before,
      epoch: Math.max(before.epoch, verdict.epoch) as Epoch,
      acceptedEpoch: verdict.epoch,
      descriptorRevision: this.#scope.revision,
    };
    changeSlot(this.#state, slot, { record: after, holder: verdict.holder });
    keyspace.everGranted = true;
    this.#scope.emit("accepted", before.keyspaceId, [{ before, after }]);
  }

  #isOld({ epoch }: { readonly epoch: Epoch }): boolean {
    return generationOf(epoch as number as Revision) < this.#state.generation;
  }
}

/** The first grant of the new generation fixes a keyspace's floor, and so does a shard split. */
export function canTakeFloor({ generation }: ShardState, { ranges }: Keyspace): boolean {
  if (!spansEqual(ranges.span, WHOLE_SPAN)) return false;
  for (const { status } of ranges.values())
    if (generationOf(status.epoch as number as Revision) >= generation) return false;
  return true;
}

/** Traces alone are what a purge leaves, and they must not keep a new keyspace from starting. */
export function claimsIn({ epochFloor }: Keyspace, segment: Segment): Claim[] {
  const claims = ofKeyspace(segment.claims, epochFloor);
  return claims.every(({ kind }) => kind === "trace") ? [] : claims;
}

function isLocal({ isClosed, terms }: Keyspace): boolean {
  return terms.dataKind === "local" && !isClosed;
}

/** Whether a mover has data for the claim. Other nodes would never carry out a deletion. */
export function isStored({ epochFloor, kind }: Claim): boolean {
  return epochFloor !== undefined && (kind === "owner" || kind === "replica" || kind === "partial");
}

function isSame(a: Verdict, b: Verdict): boolean {
  const [x, y] = [a.holder, b.holder];
  return a.epoch === b.epoch && x?.nodeId === y?.nodeId && x?.dataUuid === y?.dataUuid;
}

function recordsIn({ ranges }: Keyspace, span: Span): RangeRecord[] {
  const found: RangeRecord[] = [];
  const from = ranges.floor(span.startKey)?.[0] ?? span.startKey;
  for (const [, { record }] of ranges.entriesFrom(from)) {
    if (!spansOverlap(record, span)) break;
    found.push(record);
  }
  return found;
}

export function slotAt(keyspace: Keyspace, key: Span["startKey"]): RangeSlot {
  return defined(keyspace.ranges.floor(key), "every key has a range")[1];
}
