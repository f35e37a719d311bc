/**
 * Reads what the library has recorded in a node's store, before the node registers.
 */

import type { EpochMemory } from "../../fence/epochs/epochs.ts";
import { Holdings } from "../holdings.ts";
import { MOVER_LIMITS, type MoverLimits } from "../limits.ts";
import type { MoverContext } from "../ports.ts";
import { isRangeMover } from "../range-mover.ts";
import { emptiedUpTo, type StoreWitness } from "./emptied.ts";
import { Probes } from "./health.ts";
import { Horizon } from "./horizon.ts";
import { StagedPatch } from "./staged-patch.ts";
import { Tail } from "./tail.ts";
import { watchedStore } from "./watched-store.ts";

export interface OpenStore extends Pick<MoverContext, "store" | "holdings" | "tail" | "epochs"> {
  readonly probes: Probes;
  /** The store has lost whatever the node held under epochs up to this one. */
  readonly emptiedEpoch: number;
  readonly limits: MoverLimits;
}

/** Rejects if the store cannot be read or written. */
export async function openStore(
  given: MoverContext["store"],
  epochs: EpochMemory,
  nodeId: string,
  clock: MoverContext["clock"],
  limits: MoverLimits = MOVER_LIMITS,
  witness: StoreWitness = {},
): Promise<OpenStore> {
  const probes = new Probes();
  const store = isRangeMover(given) ? watchedStore(given, () => probes.suspect()) : undefined;
  const holdings = await Holdings.load(store);
  const emptiedEpoch = store ? await emptiedUpTo(store, holdings, epochs, witness) : 0;
  const horizon = store && (await Horizon.load(store, holdings, clock));
  const onDue = (): void => probes.wake();
  const tail = store && horizon && new Tail(store, holdings, horizon, nodeId, onDue, limits);
  await tail?.recover();
  if (tail !== undefined && witness.hasHadStore !== true) await witness.noteStore?.();
  if (store) await StagedPatch.recover({ store, holdings, pageBytes: limits.pageBytes });
  for (const one of holdings.all()) {
    one.mayBeBypassed = epochs.highWater(one.keyspace, one.span) > one.epoch;
  }
  return { store: store ?? given, holdings, tail, epochs, probes, limits, emptiedEpoch };
}
