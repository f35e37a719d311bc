/**
 * Reads what the library has recorded in a node's store, before the node registers.
 */

import type { EpochMemory } from "../../fence/epochs/epochs.ts";
import { Holdings } from "../holdings/holdings.ts";
import { MOVER_LIMITS, type MoverLimits } from "../limits.ts";
import type { MoverContext } from "../ports.ts";
import { isRangeMover } from "../range-mover.ts";
import { identifyStore, type StoreWitness } from "./emptied.ts";
import { Probes } from "./health.ts";
import { Horizon } from "./horizon.ts";
import { StagedPatch } from "./staged-patch.ts";
import { Tail } from "./tail.ts";
import { watchedStore } from "./watched-store.ts";

export interface OpenStore extends Pick<MoverContext, "store" | "holdings" | "tail" | "epochs"> {
  readonly probes: Probes;
  /** Up to this epoch the node may have used another store, so only holdings prove anything. */
  readonly emptiedEpoch: number;
  /** The node's last process had another store. */
  readonly isSwapped: boolean;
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
  const store = isRangeMover(given)
    ? watchedStore(given, () => probes.suspect(), probes.traffic)
    : undefined;
  const holdings = await Holdings.load(store);
  const horizon = store && (await Horizon.load(store, holdings, clock));
  const onDue = (): void => probes.wake();
  const tail = store && horizon && new Tail(store, holdings, horizon, nodeId, onDue, limits);
  await tail?.recover();
  const { emptiedEpoch = 0, isSwapped = false } = store
    ? await identifyStore(store, epochs, witness)
    : {};
  if (store) await StagedPatch.recover({ store, holdings, pageBytes: limits.pageBytes });
  for (const one of holdings.all()) {
    one.mayBeBypassed = epochs.highWater(one.keyspace, one.span) > one.epoch;
  }
  return { store: store ?? given, holdings, tail, epochs, probes, limits, emptiedEpoch, isSwapped };
}
