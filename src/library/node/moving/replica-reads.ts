/**
 * Reads from a node's copies of other nodes' ranges. A copy has no lease to check: it has to be
 * complete and recent, before and after the read. The owner takes its turn at these reads in the
 * same way, and its copy is recent for as long as it holds the lease.
 *
 * The map does not change when a replica freezes, so a client needs another way to tell that from
 * a slow handler (law 40). It repeats the read, and this node answers at once that it is running.
 */

import { randomUUID } from "node:crypto";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Clock, Timers } from "../../client/ports.ts";
import { STILL_RUNNING } from "../../client/routing/attempts/attempt.ts";
import type { ReplicaReadCounts } from "../../fence/load/replica-read-counts.ts";
import type { Mover, ReplicaRead, UsedKey } from "../../replication/mover.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import type { CheckedClaim } from "../../claim.ts";
import { contextOf, notReady } from "../admitter.ts";
import type { Operations } from "../operations.ts";
import { Rejection, type RequestContext } from "../request.ts";

/** A repeat can cross a slow read's response, so the read counts as running for so much longer. */
const CROSSING_MS = 250;

interface Time {
  readonly clock: Clock;
  readonly timers: Timers;
}

interface Reading {
  readonly key: UsedKey;
  readonly own: ReplicaRead | undefined;
  readonly scope: string | undefined;
}

export class ReplicaReads {
  readonly #mover: Mover;
  readonly #time: Time;
  readonly #operations: Operations;
  readonly #counts: ReplicaReadCounts | undefined;

  constructor(mover: Mover, operations: Operations, time: Time, counts?: ReplicaReadCounts) {
    this.#operations = operations;
    this.#mover = mover;
    this.#time = time;
    this.#counts = counts;
  }

  /** `own` is the owner's copy, if this node owns the key. Rethrows all but a Rejection. */
  async run<T>(
    claim: CheckedClaim,
    { key, own, scope }: Reading,
    handler: (context: RequestContext) => T | Promise<T>,
  ): Promise<Result<T, Refusal>> {
    const { clock, timers } = this.#time;
    const { keyspace, maxStalenessMs = 0, operationId = randomUUID() } = claim;
    const stale = (): Result<never, Refusal> =>
      notReady(`this node has no copy as recent as ${maxStalenessMs} ms; ask the owner`, {});
    const name = JSON.stringify([keyspace, operationId, scope, claim.key.join()]);
    const earlier = this.#operations.running(name);
    if (earlier !== undefined && "isValid" in earlier && earlier.isValid()) {
      return notReady("the read is still running here; wait for it", { cause: STILL_RUNNING });
    }
    const read = earlier ? undefined : (own ?? this.#mover.readReplica(key, maxStalenessMs));
    if (read === undefined) return stale();
    const { descriptor, fenceToken } = read;
    const { position } = key;
    const startMs = clock.nowMs();
    this.#counts?.count(descriptor, position, claim.key);
    const operation = { name, isValid: () => read.isValid() };
    this.#operations.add(operation);
    try {
      const { signal } = new AbortController();
      const facts = { position, rangeId: descriptor.rangeId, fenceToken, readOnly: true, signal };
      const value = await handler(contextOf(claim, facts, { operationId, route: scope }));
      return read.isValid() ? ok(value) : stale();
    } catch (error) {
      if (error instanceof Rejection) return read.isValid() ? failed(error.refusal) : stale();
      throw error;
    } finally {
      if (clock.nowMs() - startMs < CROSSING_MS) this.#operations.remove(operation);
      else timers.after(CROSSING_MS, () => this.#operations.remove(operation));
    }
  }
}
