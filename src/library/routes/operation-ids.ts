/**
 * The id and the age of a routed call that the route cache does not name itself: the caller has
 * chosen the id, or the call is a nested write of a handler (running-handler.ts).
 */

import type { Bytes } from "../../common/base/bytes.ts";
import { keyToHeader } from "../request/claim.ts";
import type { Clock } from "../client/ports.ts";
import { ageOf, mayHaveRun, noteUncertain } from "../client/routing/attempts/age.ts";
import { RouteError } from "../client/routing/route-error.ts";
import type { OperationId } from "../client/routing/types.ts";
import { type Content, isWithdrawable, type RunningHandler } from "../request/running-handler.ts";
import { UnknownOutcomes } from "./unknown-outcomes.ts";

const MISMATCHES: ReadonlySet<unknown> = new Set(["body", "credentials"]);

export interface CallTarget {
  readonly key: Bytes;
  /** The method and path. Empty for gRPC and the caller's own transport, where we cannot see it. */
  readonly route: string;
  /** Only an HTTP request has it. */
  readonly contentOf?: (() => Content) | undefined;
}

export interface Naming {
  readonly operationId: OperationId;
  readonly isFirstTry: boolean;
  /** Makes the call by calling `start`, and notes how it ends. */
  readonly run: <T>(start: () => Promise<T>) => Promise<T>;
  /** Set for a nested write. Call it if the owner has answered that the id is still free. */
  readonly reuseId?: () => void;
}

export class OperationIds {
  readonly #keyspace: string;
  readonly #clock: Clock;
  /** Of calls under a string id. The caller's retry with that string is a repeat. */
  readonly #unknown: UnknownOutcomes;

  constructor(keyspace: string, clock: Clock) {
    this.#keyspace = keyspace;
    this.#clock = clock;
    this.#unknown = new UnknownOutcomes(clock);
  }

  /** `parent` is set for a write that a handler has started. undefined: any new id will do. */
  name(
    given: string | OperationId | undefined,
    ageMs: number,
    { contentOf, key, route }: CallTarget,
    parent: RunningHandler | undefined,
  ): Naming | undefined {
    if (given === undefined && parent === undefined) return undefined;
    const target = `${this.#keyspace}/${keyToHeader(key)} ${route}`;
    if (given === undefined) return this.#nested(target, parent, contentOf);
    if (typeof given !== "string") {
      return { operationId: this.#aged(given, ageMs), isFirstTry: false, run: (start) => start() };
    }
    const name = `${given} ${target}`;
    const knownAgeMs = Math.max(ageMs, this.#unknown.ageOf(name));
    const operationId = this.#aged({ clientId: given, sequence: 0 }, knownAgeMs);
    const onFailure = (error: unknown): never => {
      if (ageOf(operationId) > 0) this.#unknown.remember(name, ageOf(operationId));
      throw error;
    };
    return { operationId, isFirstTry: false, run: (start) => start().catch(onFailure) };
  }

  #nested(
    target: string,
    parent: RunningHandler | undefined,
    contentOf: CallTarget["contentOf"],
  ): Naming | undefined {
    const write = parent?.startWrite(target, contentOf);
    if (write === undefined) return undefined;
    const { operationAgeMs = 0, series } = write;
    const operationId = this.#aged({ clientId: write.operationId, sequence: 0 }, operationAgeMs);
    const onFailure = (error: unknown): never => {
      // In a repeat the outcome is always unknown, so the call's own attempts decide.
      const isUnapplied =
        error instanceof RouteError &&
        isWithdrawable(error.reason) &&
        (error.outcome === "notApplied" || !error.attempts.some(mayHaveRun));
      if (isUnapplied) write.withdraw();
      if (error instanceof RouteError && MISMATCHES.has(error.refusal.metadata["cause"]))
        series.mismatch = error;
      throw error;
    };
    // After a mismatch the numbers are out of step, and a later write might be made a second time.
    // So a repeat makes its writes to one target in turn.
    const send = async <T>(start: () => Promise<T>, earlier?: Promise<unknown>): Promise<T> => {
      if (earlier !== undefined) await earlier;
      if (series.mismatch !== undefined) throw series.mismatch;
      return await start().catch(onFailure);
    };
    const run: Naming["run"] = async (start) => {
      if (operationAgeMs === 0) return await send(start);
      const { promise, resolve } = Promise.withResolvers<void>();
      const earlier = series.latest;
      series.latest = promise;
      return await send(start, earlier).finally(resolve);
    };
    const reuseId = (): void => write.reuseId();
    return { operationId, isFirstTry: operationAgeMs === 0, run, reuseId };
  }

  /** Our own repeats must go on counting from the stated age. */
  #aged(id: OperationId, ageMs: number): OperationId {
    if (ageMs > 0) noteUncertain(id, this.#clock, this.#clock.nowMs() - ageMs);
    return id;
  }
}
