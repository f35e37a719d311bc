/**
 * Faults of a service that runs in another process than its node, as behind a sidecar (laws 39 and
 * 44). When the service crashes, the node tells each shard's leader and then releases that shard's
 * ranges. The leader counts it as the node's own crash, and gives the ranges to others at once.
 * A shard that cannot be told keeps its ranges here, because nobody else could be given them.
 */

import type { ServiceFault } from "../../../common/wire/api.ts";
import type { LeaseKeeper } from "../../fence/leases/lease.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import type { RangeIndex } from "../ranges/range-index.ts";

export interface ServiceFaultsParts {
  readonly ranges: Pick<RangeIndex, "shards">;
  readonly keyspaces: Pick<KnownKeyspaces, "get">;
  /** Sends the next readiness reports now. */
  readonly report: () => void;
  readonly warn: (error: unknown) => void;
}

export class ServiceFaults {
  readonly #parts: ServiceFaultsParts;
  #fault: ServiceFault | undefined;
  /** The shards whose ranges have yet to be released for the present crash. */
  readonly #due = new Set<LeaseKeeper>();
  readonly #releasing = new Map<LeaseKeeper, ServiceFault>();
  #release: ((rangeIds: readonly string[]) => Promise<void>) | undefined;

  constructor(parts: ServiceFaultsParts) {
    this.#parts = parts;
  }

  /**
   * Some processes of the crashed service may still be working on requests. Its ranges are then
   * neither released nor renewed, so their leases run out.
   */
  get mayHaveSurvivors(): boolean {
    return this.#fault?.isCrash === true && this.#release === undefined;
  }

  /** undefined: the service is well. */
  set(fault: ServiceFault | undefined): void {
    const [{ ranges, report }, wasDown] = [this.#parts, this.#fault?.isCrash === true];
    this.#fault = fault;
    if ((fault?.isCrash === true) !== wasDown) {
      this.#due.clear();
      this.#release = undefined;
      for (const { keeper, session } of ranges.shards) {
        // The planner gives nothing to a node that has released ranges, until it has renewed.
        if (wasDown) session.wake();
        else this.#due.add(keeper);
      }
    }
    report();
  }

  /** Nothing is left of the crashed service, so its ranges may go. */
  onEnded(release: (rangeIds: readonly string[]) => Promise<void>): void {
    this.#release = release;
    this.#parts.report();
  }

  /** What the shard's next report says. */
  faultFor(keeper: LeaseKeeper): ServiceFault | undefined {
    return this.#releasing.get(keeper) ?? this.#fault;
  }

  /** Ranges that are about to be released are not reported as unready, which would count twice. */
  isReleasing(keeper: LeaseKeeper): boolean {
    return this.#due.has(keeper) || this.#releasing.has(keeper);
  }

  /** The shard's leader has taken a report with this fault. */
  onHeard(keeper: LeaseKeeper, fault: ServiceFault | undefined): void {
    const [{ keyspaces, ranges, report, warn }, release] = [this.#parts, this.#release];
    if (fault?.isCrash !== true || release === undefined || this.#releasing.has(keeper)) return;
    if (!this.#due.delete(keeper)) return;
    this.#releasing.set(keeper, fault);
    const holds = keeper.holds().filter((one) => keyspaces.get(one.keyspace)?.placement === "auto");
    void release(holds.map(({ rangeId }) => rangeId))
      .catch(warn)
      .then(() => {
        this.#releasing.delete(keeper);
        if (this.#fault?.isCrash !== true) for (const { session } of ranges.shards) session.wake();
        report();
      });
  }
}
