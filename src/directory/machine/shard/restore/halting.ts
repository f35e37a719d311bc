/**
 * Puts witnesses on record, whether their epochs or their late reports have made them so (law 49).
 */

import { SLICE_SIZE } from "../grants/pacing.ts";
import type { ShardState } from "../state.ts";
import { type Witness, witnessesOf } from "./witnesses.ts";

export function addWitnesses(state: ShardState, witnesses: readonly Witness[]): void {
  for (const witness of witnesses) witnessesOf(state).add(witness);
  // Only with pacing may a range wait for a node that has a session, and be granted to it later.
  if (witnesses.length > 0) state.sliceSize ??= SLICE_SIZE;
}
