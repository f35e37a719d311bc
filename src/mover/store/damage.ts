/**
 * What a node does about a copy that its store has found damaged (law 38). Such a copy never takes
 * over from another member. It is given up to the range's owner, who compares it and sends the keys
 * that differ. A sole copy stays, and its store serves what it can verify.
 */

import type { HeldRange } from "../holding.ts";
import type { MoverContext } from "../ports.ts";
import type { DataRange, StoreDamage } from "../range-mover.ts";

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
  const epoch = holdings.within(range).reduce((highest, one) => Math.max(highest, one.epoch), 0);
  // The holding goes first, because nothing else would tell afterwards that the data is wrong.
  await holdings.write({ ...range, role: "partial", epoch });
  await tail?.store.damage?.forget({ namespace, span }, false);
}
