/**
 * Keyspaces take turns where one round cannot compare all of them with every node.
 */

import { TUNING } from "../../tuning.ts";

export interface Sweep {
  /** How many keyspaces in a row were found even. */
  evenCount: number;
}

/** As many keyspaces as one round can compare with every node. */
export function turnOf<T>(
  all: readonly T[],
  nodeCount: number,
  round: number,
  pairsMax: number = TUNING.comparisonsMax / 4,
): readonly T[] {
  const size = Math.ceil(pairsMax / Math.max(1, nodeCount));
  const start = (round % Math.max(1, Math.ceil(all.length / size))) * size;
  return all.slice(start, start + size);
}
