/**
 * Reads from a node's copies of other nodes' ranges. A copy has no lease to check: it has to be
 * complete and recent, before and after the read. The owner takes its turn at these reads too, by
 * the rules of any other read. Where those would make the client wait, it is sent on to a replica.
 *
 * The map does not change when a replica freezes, so a client needs another way to tell that from
 * a slow handler (law 40). It repeats the read, and this node answers at once that it is running.
 */

import { randomUUID } from "node:crypto";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Clock, Timers } from "../../client/ports.ts";
import { STILL_RUNNING } from "../../client/routing/attempts/attempt.ts";
import type { ReplicaReadCounts } from "../../fence/load/replica-read-counts.ts";
import type { Mover, UsedKey } from "../../replication/mover.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import type { CheckedClaim } from "../../request/claim.ts";
import { contextOf, notReady } from "../admitter.ts";
import type { RunningRequest } from "../life/running-requests.ts";
import type { Operations } from "../operations.ts";
import { Rejection, type RequestContext } from "../../request/context.ts";
import type { SecretCheck } from "../../fence/load/secret-keys.ts";

/** A repeat can cross a slow read's response, so the read counts as running for so much longer. */
const CROSSING_MS = 250;

interface Time {
  readonly clock: Clock;
  readonly timers: Timers;
}

interface Reading {
  readonly key: UsedKey;
  readonly scope: string | undefined;
  readonly isSecret: SecretCheck | undefined;
}

/** The steps of an ordinary request. `run` calls its handler through `watched`. */
interface OwnersPath<T> {
  admit(): Result<RunningRequest, Refusal>;
  run(
    request: RunningRequest,
    watched: (handle: () => T | Promise<T>) => Promise<T>,
  ): Promise<Result<T, Refusal>>;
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

  /** Rethrows all but a Rejection. */
  async asReplica<T>(
    claim: CheckedClaim,
    { isSecret, key, scope }: Reading,
    handler: (context: RequestContext) => T | Promise<T>,
  ): Promise<Result<T, Refusal>> {
    const { maxStalenessMs = 0, operationId = randomUUID() } = claim;
    const name = nameOf(claim, operationId, scope);
    const repeat = this.#answerRepeat(claim, name);
    if (repeat !== undefined) return repeat;
    const read = this.#mover.readReplica(key, maxStalenessMs);
    if (read === undefined) return stale(claim);
    const { descriptor, fenceToken } = read;
    const { position } = key;
    this.#counts?.count(descriptor, position, claim.key, isSecret);
    const end = this.#begin(name, () => read.isValid());
    try {
      const { signal } = new AbortController();
      const facts = { position, rangeId: descriptor.rangeId, fenceToken, readOnly: true, signal };
      const value = await handler(contextOf(claim, facts, { operationId, route: scope }));
      return read.isValid() ? ok(value) : stale(claim);
    } catch (error) {
      if (error instanceof Rejection) return read.isValid() ? failed(error.refusal) : stale(claim);
      throw error;
    } finally {
      end();
    }
  }

  /** It does not wait for admission. While its result waits for a copy, a repeat is rejected. */
  async asOwner<T>(
    claim: CheckedClaim,
    { isSecret, key, scope }: Reading,
    path: OwnersPath<T>,
  ): Promise<Result<T, Refusal>> {
    const name = nameOf(claim, claim.operationId ?? randomUUID(), scope);
    const repeat = this.#answerRepeat(claim, name);
    if (repeat !== undefined) return repeat;
    const admitted = path.admit();
    if (!admitted.ok) return admitted;
    for (const { descriptor } of admitted.value.admission.parts)
      this.#counts?.count(descriptor, key.position, claim.key, isSecret);
    let isHeldUp = false;
    const end = this.#begin(name, () => !isHeldUp);
    try {
      const result = await path.run(admitted.value, async (handle) => {
        try {
          return await handle();
        } finally {
          isHeldUp = true;
        }
      });
      isHeldUp = !result.ok;
      return result;
    } finally {
      end();
    }
  }

  #answerRepeat(claim: CheckedClaim, name: string): Result<never, Refusal> | undefined {
    const earlier = this.#operations.running(name);
    if (earlier === undefined) return undefined;
    return "isValid" in earlier && earlier.isValid()
      ? notReady("the read is still running here; wait for it", { cause: STILL_RUNNING })
      : stale(claim);
  }

  /** The read counts as running until the returned function is called. */
  #begin(name: string, isValid: () => boolean): () => void {
    const { clock, timers } = this.#time;
    const operation = { name, isValid };
    const startMs = clock.nowMs();
    this.#operations.add(operation);
    return () => {
      if (clock.nowMs() - startMs < CROSSING_MS) this.#operations.remove(operation);
      else timers.after(CROSSING_MS, () => this.#operations.remove(operation));
    };
  }
}

function nameOf({ key, keyspace }: CheckedClaim, operationId: string, scope?: string): string {
  return JSON.stringify([keyspace, operationId, scope, key.join()]);
}

function stale({ maxStalenessMs = 0 }: CheckedClaim): Result<never, Refusal> {
  return notReady(`this node has no copy as recent as ${maxStalenessMs} ms; ask the owner`, {});
}
