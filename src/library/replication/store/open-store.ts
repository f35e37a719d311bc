/**
 * Reads what the library has recorded in a node's store, before the node registers.
 */

import { Holdings } from "../holdings/holdings.ts";
import { MOVER_LIMITS, type MoverLimits } from "../limits.ts";
import type { MoverContext } from "../ports.ts";
import { isRangeMover, type RangeMover } from "../range-mover.ts";
import { Probes } from "./health.ts";
import { Horizon } from "./horizon.ts";
import { foreignOwnerOf, identifyStore, type StoreIdentity, type StoreUser } from "./identity.ts";
import { StagedPatch } from "./staged-patch.ts";
import { Tail } from "./tail.ts";
import { watchedStore } from "./watched-store.ts";

export interface OpenStore extends Pick<MoverContext, "store" | "holdings" | "tail" | "epochs"> {
  readonly probes: Probes;
  /** Up to this epoch the node may have used another store, so only holdings prove anything. */
  readonly emptiedEpoch: number;
  readonly identity: StoreIdentity;
  readonly limits: MoverLimits;
}

/** Stands in for another node's store, which must not be touched. No range's data reaches it. */
const NO_STORE: RangeMover = {
  snapshot: async () => ({ entries: [], nextKey: undefined }),
  changes: async () => ({ changes: [], position: 0, backlogBytes: 0, isTruncated: false }),
  apply: async () => {},
  drop: async () => {},
  receipt: async () => undefined,
};

/** Rejects if the store cannot be read or written. */
export async function openStore(
  given: MoverContext["store"],
  user: StoreUser,
  clock: MoverContext["clock"],
  limits: MoverLimits = MOVER_LIMITS,
): Promise<OpenStore> {
  const { data, epochs, nodeId } = user;
  const probes = new Probes();
  const watched = isRangeMover(given)
    ? watchedStore(given, () => probes.suspect(), probes.traffic)
    : undefined;
  const ownerId = watched && (await foreignOwnerOf(watched, data));
  const store = ownerId === undefined ? watched : NO_STORE;
  const holdings = await Holdings.load(store);
  const horizon = store && (await Horizon.load(store, holdings, clock));
  const onDue = (): void => probes.wake();
  const tail = store && horizon && new Tail(store, holdings, horizon, nodeId, onDue, limits);
  await tail?.recover();
  if (store) await StagedPatch.recover({ store, holdings, pageBytes: limits.pageBytes });
  let known: Pick<OpenStore, "emptiedEpoch" | "identity"> = {
    emptiedEpoch: 0,
    identity: { kind: "own" },
  };
  if (ownerId !== undefined)
    known = { emptiedEpoch: Infinity, identity: { kind: "foreign", ownerId } };
  else if (store) known = await identifyStore(store, holdings, user);
  for (const one of holdings.all()) {
    one.mayBeBypassed = epochs.highWater(one.keyspace, one.span) > one.epoch;
  }
  return { store: store ?? given, holdings, tail, epochs, probes, limits, ...known };
}
