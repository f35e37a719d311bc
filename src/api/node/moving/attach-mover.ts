/**
 * Connects a store's mover to a joining node. The mover's records and its port are needed before
 * the node registers, and the mover itself needs the seat, so this happens in two steps.
 */

import type { EpochMemory } from "../../../fence/epochs/epochs.ts";
import type { Seat } from "../../../fence/seat.ts";
import type { SeatEvent } from "../../../fence/seat-events.ts";
import type { SeatOptions } from "../../../fence/seat-options.ts";
import type { GroupId } from "../../../base/brands.ts";
import { defined } from "../../../base/assert.ts";
import { Holdings } from "../../../mover/holdings.ts";
import { REPLY, toFrame } from "../../../mover/messages.ts";
import { Mover } from "../../../mover/mover.ts";
import { isRangeMover } from "../../../mover/range-mover.ts";
import type { Host } from "../../host.ts";
import type { JoinOptions } from "../join-options.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import { MovingRanges } from "./moving-ranges.ts";

const COPY_TIMEOUT_MS = 2_000;

/** What the request path uses of a node with a mover. */
export interface Moving {
  readonly mover: Mover;
  readonly ranges: MovingRanges;
}

export interface MoverAttachment {
  readonly seatOptions: Pick<SeatOptions, "epochs" | "copies">;
  onEvent(event: SeatEvent): void;
  start(seat: Seat, warn: (error: unknown) => void): Moving;
  /** Resolves when the mover no longer writes to the store. */
  close(): Promise<void>;
}

interface Parts {
  readonly host: Host;
  readonly epochs: EpochMemory;
  readonly keyspaces: KnownKeyspaces;
  readonly stopped: AbortSignal;
}

/** undefined: the node has no mover. */
export async function attachMover(
  options: JoinOptions,
  { epochs, host, keyspaces, stopped }: Parts,
): Promise<MoverAttachment | undefined> {
  const { address, copyTimeoutMs = COPY_TIMEOUT_MS, id, mover: store } = options;
  if (store === undefined) return undefined;
  const { client, clock, timers } = host;
  const holdings = await Holdings.load(isRangeMover(store) ? store : undefined);
  const wasBypassed = holdings.bypassed(epochs);
  const ranges = new MovingRanges(host, id);
  let mover: Mover | undefined;
  let groups: readonly GroupId[] = [];
  const endpoint = await host.openTransfer(
    options.transferAddress ?? address.replace(/\d+$/, "0"),
    async (frame, callerId) =>
      mover?.serve(frame, callerId) ?? toFrame(REPLY, { kind: "refused", why: "it is starting" }),
  );
  const isLocal = async (keyspace: string): Promise<boolean> => {
    await keyspaces.whenFresh();
    return keyspaces.get(keyspace)?.dataKind === "local";
  };
  return {
    seatOptions: {
      epochs: holdings.vouching(epochs),
      copies: {
        announce: (group) => defined(mover, "no range is granted yet").announce(group),
        onRecord: (record) => mover?.onRecord(record),
        handOver: (record, ask) => defined(mover, "no range is held yet").handOver(record, ask),
      },
    },
    onEvent: (event) => {
      if (event.kind === "registered") groups = event.groups;
      mover?.onEvent(event);
      ranges.onEvent(event);
    },
    start: (seat, warn) => {
      const world = { client, clock, timers, stopped, warn, endpoint, copyTimeoutMs };
      const hooks = {
        isLocal,
        onReady: () => ranges.wake(),
        onReceiving: () => keyspaces.refresh(),
      };
      mover = new Mover({ ...world, ...hooks, store, holdings, epochs, wasBypassed, seat });
      mover.start(groups);
      return { mover, ranges };
    },
    close: async () => {
      await endpoint.close();
      await holdings.whenIdle();
    },
  };
}
