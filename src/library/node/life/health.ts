/**
 * The application's `isHealthy` (law 39). Where the cluster places ranges and hears this node's
 * reports, a range that fails it keeps its lease and serves no requests, and the planner decides
 * whether another node would do better. Anywhere else the range is left out of renewals.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { Timers } from "../../client/ports.ts";
import { sleep } from "../../client/wait.ts";
import type { EventRange } from "../../fence/seat-events.ts";
import { toError } from "../../request/errors.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import { isInUse } from "../ranges/lifecycle.ts";
import type { RangeEntry } from "../ranges/range-entry.ts";
import type { RangeTable } from "../ranges/range-table.ts";
import type { ServiceFaults } from "./service-faults.ts";

const PROBE_EVERY_MS = 1_000;
/** A node with many ranges rests between slices of this size. */
const SLICE = 2_000;
const SLICE_GAP_MS = 10;
/** An operator may have changed the placement since the keyspace's record was read. */
const SWEEPS_PER_REFRESH = 10;

export interface HealthParts {
  readonly isHealthy: (range: EventRange) => boolean;
  readonly keyspaces: KnownKeyspaces;
  readonly ranges: RangeTable;
  readonly faults: Pick<ServiceFaults, "mayHaveSurvivors">;
  /** The range's shard, if its leader hears this node's reports. */
  readonly heardGroupOf: (rangeId: string) => GroupId | undefined;
  readonly onHealth: (entry: RangeEntry) => void;
  readonly timers: Timers;
  readonly stopped: AbortSignal;
}

export class Health {
  readonly #parts: HealthParts;

  constructor(parts: HealthParts) {
    this.#parts = parts;
  }

  /** Takes the place of `isHealthy` at the seat. */
  readonly isRenewed = (range: EventRange): boolean =>
    !this.#parts.faults.mayHaveSurvivors &&
    (this.#managingGroup(range) !== undefined || this.#parts.isHealthy(range));

  /** Runs until the node stops. */
  async run(): Promise<void> {
    const { keyspaces, ranges, stopped, timers } = this.#parts;
    for (let sweeps = 1; !stopped.aborted; sweeps++) {
      let [count, isSick] = [0, false];
      for (const entry of ranges.all()) {
        this.probe(entry);
        isSick ||= entry.status.sickness !== undefined;
        if (++count % SLICE === 0) await sleep(timers, SLICE_GAP_MS, stopped);
      }
      if (isSick && sweeps % SWEEPS_PER_REFRESH === 0) keyspaces.refresh();
      await sleep(timers, PROBE_EVERY_MS, stopped);
    }
  }

  probe(entry: RangeEntry): void {
    if (!isInUse(entry.state)) return;
    const sickness = this.#sicknessOf(entry);
    const isNews = (sickness === undefined) !== (entry.status.sickness === undefined);
    if (sickness !== entry.status.sickness) entry.update({ sickness });
    if (!isNews) return;
    this.#parts.ranges.review(entry);
    this.#parts.onHealth(entry);
  }

  #sicknessOf({ range }: RangeEntry): string | undefined {
    const group = this.#managingGroup(range);
    if (group === undefined) return undefined;
    const { epoch, keyspace, rangeId, span } = range;
    try {
      const isHealthy = this.#parts.isHealthy({ group, keyspace, rangeId, span, epoch });
      return isHealthy ? undefined : "isHealthy returned false";
    } catch (error) {
      return `isHealthy threw: ${toError(error).message}`;
    }
  }

  #managingGroup({
    keyspace,
    rangeId,
  }: Pick<EventRange, "keyspace" | "rangeId">): GroupId | undefined {
    const { heardGroupOf, keyspaces } = this.#parts;
    return keyspaces.get(keyspace)?.placement === "auto" ? heardGroupOf(rangeId) : undefined;
  }
}
