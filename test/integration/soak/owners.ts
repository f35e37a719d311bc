/**
 * Storage nodes of a soak, each a real seat over real gRPC in this process, and what they are owed:
 * a live one keeps what it holds, a dead one loses it in time. And the ranges that they hold.
 */

import { freshNonce } from "../../../src/library/fence/process/fresh-nonce.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Epoch } from "../../../src/common/base/brands.ts";
import type { Span } from "../../../src/common/base/span.ts";
import type { Client } from "../../../src/library/client/client.ts";
import { EpochMap } from "../../../src/library/fence/epochs/epoch-map.ts";
import type { EpochMemory, RememberedEpoch } from "../../../src/library/fence/epochs/epochs.ts";
import { type Seat, takeSeat } from "../../../src/library/fence/seat.ts";
import type { SeatOptions } from "../../../src/library/fence/seat-options.ts";
import { systemClock, systemTimers } from "../../../src/directory/server/transport/system.ts";
import { realClient } from "../../kit/processes/clients.ts";

export interface SoakOwner {
  readonly nodeId: string;
  readonly client: Client;
  readonly seat: Seat;
  /** When it stopped renewing, without a word to the directory. */
  deadAtMs: number | undefined;
}

export interface LeasedKeyspace {
  readonly name: string;
  readonly ranges: number;
  readonly leaseMs: number;
}

/** Ranges that begin at keyOf(0), keyOf(1) and so on, and that nobody owns yet. */
export async function makeRanges(
  { keyspaces }: Client,
  { name, ranges, leaseMs }: LeasedKeyspace,
): Promise<void> {
  const kind = { kind: "range", hashFunction: undefined, leaseMode: "exclusive" } as const;
  const lease = { leaseDurationMs: leaseMs, renewIntervalMs: leaseMs / 4 } as const;
  await keyspaces.createKeyspace({ name, ...kind, dataKind: "none", ...lease });
  const splitKeys = Array.from({ length: ranges - 1 }, (_, at) => keyOf(at + 1));
  await keyspaces.defineRanges({ keyspace: name, splitKeys });
}

export function keyOf(at: number): Uint8Array {
  return utf8ToBytes(`k${String(at).padStart(6, "0")}`);
}

/** A new node under a name that was never used, unless `given` has what is left of it. */
export async function startOwner(
  endpoints: readonly string[],
  nodeId: string,
  given: Partial<Pick<SeatOptions, "client" | "epochs" | "start" | "signal">> = {},
): Promise<SoakOwner> {
  const client = given.client ?? realClient(endpoints, nodeId);
  const seat = await takeSeat({
    keyspaces: "all",
    client,
    nodeId,
    dataUuid: Buffer.from(nodeId.padEnd(16, ".")).toString("hex").slice(0, 32),
    addresses: ["127.0.0.1:1"],
    clock: systemClock,
    timers: systemTimers,
    epochs: given.epochs ?? volatileMemory(new EpochMap()),
    start: given.start,
    signal: given.signal,
    freshNonce,
  });
  return { nodeId, client, seat, deadAtMs: undefined };
}

/** It is as if the process had been killed: nothing is released. */
export async function killOwner(owner: SoakOwner): Promise<void> {
  owner.deadAtMs = performance.now();
  await owner.seat.close({ release: false });
  owner.client.close();
}

/** For how long this owner believes that it may still serve a range; undefined: it doesn't. */
export function believesMs(
  owner: SoakOwner,
  range: { readonly rangeId: string; readonly epoch: Epoch },
): number | undefined {
  if (owner.deadAtMs !== undefined) return undefined;
  const hold = owner.seat
    .holds()
    .find(({ rangeId, epoch }) => rangeId === range.rangeId && epoch === range.epoch);
  if (hold?.kind !== "held" && hold?.kind !== "suspect") return undefined;
  return hold.remainingMs;
}

/** What it remembers lives as long as the map does. */
export function volatileMemory(map: EpochMap): EpochMemory {
  return {
    remember: (epochs: readonly RememberedEpoch[]) => {
      map.apply(map.changeFor(epochs));
      return Promise.resolve();
    },
    highWater: (keyspace: string, span: Span) => map.highWater(keyspace, span),
    lowWater: (keyspace: string, span: Span) => map.lowWater(keyspace, span),
  };
}
