/** A real storage node without data, by the public libraries of any build. */

import type * as grpc from "../../../src/library/client/grpc/index.ts";
import type * as fence from "../../../src/library/fence/index.ts";
import { eventually } from "../../kit/processes/waiting.ts";
import { keyOf, uuidOf } from "../writes/names.ts";

const HOLD_TIMEOUT_MS = 60_000;

export interface BenchSeat {
  readonly seat: fence.Seat;
  /** One for each range, in the order of their keys. */
  readonly requests: readonly fence.GuardRequest[];
  readonly close: () => Promise<void>;
}

/** Joins as the node `name`, and waits until it serves all ranges of the keyspace `name`. */
export async function holdRanges(
  libraries: typeof grpc & typeof fence,
  endpoints: readonly string[],
  name: string,
  ranges: number,
): Promise<BenchSeat> {
  const client = libraries.connect(endpoints);
  const epochs = new libraries.EpochMap();
  const seat = await libraries.takeSeat({
    client,
    nodeId: name,
    keyspaces: [name],
    dataUuid: uuidOf(name),
    addresses: ["127.0.0.1:1"],
    clock: new libraries.OwnerClock(),
    timers: libraries.processTimers,
    freshNonce: libraries.freshNonce,
    epochs: {
      remember: (marks) => {
        epochs.apply(epochs.changeFor(marks));
        return Promise.resolve();
      },
      highWater: (keyspace, span) => epochs.highWater(keyspace, span),
      lowWater: (keyspace, span) => epochs.lowWater(keyspace, span),
    },
  });
  const requests = await eventually(`${name} serves its ranges`, HOLD_TIMEOUT_MS, () => {
    const holds = seat.holds();
    if (holds.length < ranges) return undefined;
    const all = holds
      .toSorted((a, b) => Buffer.compare(a.span.startKey, b.span.startKey))
      .map(({ epoch }, at) => ({ keyspace: name, key: keyOf(at), epoch }));
    return all.every((request) => isServed(seat, request)) ? all : undefined;
  });
  const close = () => seat.close({ release: false }).then(() => client.close());
  return { seat, requests, close };
}

export function isServed(seat: fence.Seat, request: fence.GuardRequest): boolean {
  const admitted = seat.guard(request);
  if (admitted.ok) admitted.value.finish();
  return admitted.ok;
}
