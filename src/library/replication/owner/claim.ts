/**
 * The claim: an owner's durable record that a range's data is its own from a position of its log
 * on.
 */

import { gapsIn, spansOverlap } from "../../../common/base/span.ts";
import {
  asBypassed,
  type HeldRange,
  type Holding,
  horizonOf,
  isComplete,
  isOutdated,
} from "../holdings/holding.ts";
import type { MoverContext } from "../ports.ts";
import { damageIn } from "../store/damage.ts";
import { isEmpty } from "../store/reading.ts";
import { type Fork, isSameState, UNWRITTEN } from "../holdings/version.ts";

const FORKS_MAX = 8;

export interface Claim {
  /** The record itself, whose `wroteAt` follows the writes. */
  readonly holding: Holding;
  /** What the owner took over, part by part. A part of unknown contents has no version. */
  readonly bases: readonly Holding[];
  /** The position of the owner's log at which the data was that. */
  readonly position: number;
}

export interface ClaimTerms {
  readonly epoch: number;
  /** The owner has made sure that it has every acknowledged write. */
  readonly isProven: boolean;
  /** No replica is in sync. Otherwise no process without a mover can have served the range. */
  readonly isAlone: boolean;
  /** The grant asked for no data. */
  readonly needsNoData: boolean;
  readonly ended: AbortSignal;
}

/** What the node has for each key of the range, as of the tail's last pull. */
export function ownParts({ holdings, tail }: MoverContext, range: HeldRange): Holding[] {
  const complete = holdings.within(range).filter((one) => isComplete(one) || isOutdated(one));
  const gaps = gapsIn(
    range.span,
    complete.map(({ span }) => span),
  );
  return [
    ...complete.map((one) => (isOutdated(one) ? asBypassed(one) : (tail?.sealed(one) ?? one))),
    ...gaps.map((span) => ({ ...range, span, role: "partial", epoch: 0 }) as const),
  ];
}

/** undefined: the range has ended here, or the node has followed a later owner already. */
export function claimRange(
  context: MoverContext,
  range: HeldRange,
  terms: ClaimTerms,
): Promise<Claim | undefined> {
  const { holdings, tail, trails } = context;
  const { ended, epoch, isAlone, isProven, needsNoData } = terms;
  return holdings.locked(range, async () => {
    const isNew = holdings.within(range).every(({ role }) => role === "dropped");
    // Damage may have unknown bounds, but it cannot have touched a range that is only now created.
    if (isNew && needsNoData && damageIn(context, range))
      await tail?.store.damage?.forget(range, true);
    const isSound = damageIn(context, range) === undefined;
    const isUnwritten =
      isNew && isSound && tail !== undefined && (await isEmpty(tail.store, range));
    await tail?.follow(range.namespace);
    if (ended.aborted || holdings.within(range).some((one) => one.epoch > epoch)) return undefined;
    const bases = ownParts(context, range).map((part) => {
      if (isUnwritten) return { ...part, version: UNWRITTEN };
      return !isSound || (isAlone && part.mayBeBypassed === true) ? asBypassed(part) : part;
    });
    const position = tail?.position(range.namespace) ?? 0;
    const [first] = bases;
    const base =
      bases.length === 1 && isSameState(first?.version, first?.version) ? first : undefined;
    // A proven owner outranks the writes that earlier owners left unacknowledged elsewhere
    // (SPEC.md).
    const isRaised =
      base === undefined || (isProven && base.epoch < epoch && base.version?.epoch !== 0);
    const holding: Holding = {
      ...range,
      role: "owner",
      epoch,
      since: { epoch, position },
      version: base?.version,
      wroteAt: isRaised ? position : undefined,
      // Any other copy may have what a damaged sole one has lost.
      forks:
        isSound || !isAlone
          ? forksOf(bases, terms)
          : [{ span: range.span, base: UNWRITTEN, epoch }],
      horizonMs: horizonOf(bases),
      trail: base?.trail && trails.keep(base.trail),
    };
    await holdings.write(holding);
    return { holding, bases, position };
  });
}

function forksOf(bases: readonly Holding[], { epoch, isProven }: ClaimTerms): Fork[] {
  const forks = bases.flatMap(({ forks: known = [], span, version: base = UNWRITTEN }) => {
    const own = known.filter((fork) => spansOverlap(fork.span, span));
    if (isProven) return own;
    return [...own.filter((fork) => !isSameState(fork.base, base)), { span, base, epoch }];
  });
  return [...new Set(forks)].toSorted((a, b) => a.epoch - b.epoch).slice(-FORKS_MAX);
}
