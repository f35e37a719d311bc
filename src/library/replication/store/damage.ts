/**
 * What a node does about a copy that its store has found damaged (law 38). Such a copy never takes
 * over from another member. It is given up to the range's owner, who compares it and sends the keys
 * that differ. A sole copy stays, and its store serves what it can verify.
 */

import { spansEqual, spansOverlap } from "../../../common/base/span.ts";
import {
  OUTDATED,
  type HeldRange,
  type Holding,
  isOutdated,
  isComplete,
} from "../holdings/holding.ts";
import type { MoverContext } from "../ports.ts";
import type { DataRange, StoreDamage } from "../range-mover.ts";

/** In the version of a copy that was given up. No node has such an id. */
const DAMAGED = "#damaged";

/** Whether the copy may have acknowledged writes that no other copy has. */
export function mayHaveOnlyWrites(holding: Holding): boolean {
  return isComplete(holding) || holding.version?.nodeId === DAMAGED || isOutdated(holding);
}

export function damageIn(
  { tail }: Pick<MoverContext, "tail">,
  range: DataRange,
): ReturnType<StoreDamage["in"]> {
  return tail?.store.damage?.in(range);
}

/** Needs the range's lock. The directory has said that another node owns the range. */
export async function giveUpIfDamaged(
  context: Pick<MoverContext, "holdings" | "tail">,
  { keyspace, namespace, span }: HeldRange,
): Promise<void> {
  const { holdings, tail } = context;
  const range = { keyspace, namespace, span };
  if (damageIn(context, range) === undefined) return;
  const known = holdings.within(range);
  const epoch = known.reduce((highest, one) => Math.max(highest, one.epoch), 0);
  const [last] = known
    .filter(mayHaveOnlyWrites)
    .flatMap((one) => tail?.sealed(one).version ?? [])
    .toSorted((a, b) => b.epoch - a.epoch);
  const version = last && { ...last, nodeId: DAMAGED };
  // The holding goes first, because nothing else would tell afterwards that the data is wrong.
  await holdings.write({ ...range, role: "partial", epoch, version });
  await tail?.store.damage?.forget({ namespace, span }, false);
}

/**
 * Treats the complete copies of some keyspaces like damaged ones, before the node registers. Their
 * data stays, but proves nothing until an owner has compared it.
 */
export async function distrustCopies(
  holdings: MoverContext["holdings"],
  applies: (keyspace: string) => boolean,
): Promise<void> {
  const behind = holdings.all().filter((one) => isComplete(one) && applies(one.keyspace));
  await Promise.all(behind.map((one) => holdings.write(asOutdated(one))));
}

/** The node gives a grant of the range up as untrusted. */
export function noteRefusal(holdings: MoverContext["holdings"], range: DataRange): void {
  for (const one of holdings.overlapping(range)) {
    const others = one.refusedSpans?.filter((span) => !spansEqual(span, range.span)) ?? [];
    one.refusedSpans = [...others, range.span];
  }
}

/**
 * Needs the range's lock. Another node owns the range, and must not give way to a copy that cannot
 * take over, however far ahead that is. The copy is kept if the owner lacks some of its writes.
 */
export async function giveUpIfUntrusted(
  context: Pick<MoverContext, "holdings" | "tail">,
  range: HeldRange,
): Promise<void> {
  const { holdings, tail } = context;
  await giveUpIfDamaged(context, range);
  for (const one of holdings.within(range).filter(isComplete)) {
    if (one.refusedSpans?.some((span) => spansOverlap(span, one.span)))
      await holdings.write(asOutdated(tail?.sealed(one) ?? one));
  }
}

function asOutdated({ epoch, keyspace, namespace, span, version: last }: Holding): Holding {
  const version = last && { ...last, nodeId: OUTDATED };
  return { keyspace, namespace, span, role: "partial", epoch, version };
}
