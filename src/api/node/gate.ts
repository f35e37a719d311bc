/**
 * The path of every request through a storage node, whatever its transport:
 *
 *   1. admit it: this node holds the key's range, under the epoch that the client used;
 *   2. run the handler, or take the result of an earlier attempt of the same operation;
 *   3. on a node with a mover, wait until the range's in-sync copies have what the store has;
 *   4. check that the lease has held without a break, and only then release the result.
 *
 * A repeated operation skips only the handler. It is admitted and checked like any other request,
 * so a former owner never answers from its memory.
 */

import { randomUUID } from "node:crypto";
import type { Epoch } from "../../base/brands.ts";
import { type Bytes, bytesToUtf8 } from "../../base/bytes.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import { localRefusal } from "../../client/errors.ts";
import {
  type Admission,
  JoinedAdmissions,
  type JointAdmission,
} from "../../fence/guard/admission.ts";
import type { Patience, RequestQueue } from "../../fence/guard/request-queue.ts";
import type { Seat } from "../../fence/seat.ts";
import { positionOf } from "../../keys/position.ts";
import type { UsedKey } from "../../mover/mover.ts";
import { StrayWrite } from "../../mover/handlers.ts";
import { StoreError } from "../../mover/store/watched-store.ts";
import type { Refusal } from "../../wire/api.ts";
import type { CheckedClaim } from "../claim.ts";
import type { KnownKeyspaces } from "./known-keyspaces.ts";
import type { Moving } from "./moving/attach-mover.ts";
import { runWithReceipt } from "./moving/receipts.ts";
import type { Operation, Operations } from "./operations.ts";
import type { OwnedRanges } from "./owned-ranges.ts";
import { Rejection, type RequestContext, type RunOptions, type Some } from "./request.ts";

const NOT_READY_RETRY_MS = 20;
const FAULT_RETRY_MS = 100;
/** Attempts of one operation that may wait for its handler together. */
const WAITERS_MAX = 8;

export interface GateOptions<Value> extends RunOptions<Value> {
  /** Turns the result in a receipt into what the handler that was passed here returns. */
  readonly replay?: ((result: unknown) => Value) | undefined;
}

interface Admitted {
  readonly admission: JointAdmission;
  readonly contexts: Some<RequestContext>;
}

export interface GateParts {
  readonly seat: Seat;
  readonly keyspaces: KnownKeyspaces;
  readonly ranges: OwnedRanges;
  readonly operations: Operations;
  readonly moving?: Moving | undefined;
  readonly queue: RequestQueue;
  readonly warn: (error: unknown) => void;
}

export class Gate {
  readonly #parts: GateParts;

  constructor(parts: GateParts) {
    this.#parts = parts;
  }

  /** Runs a request in its turn, or rejects it with OVERLOADED. */
  limit<T>(
    request: () => Promise<Result<T, Refusal>>,
    patience?: Patience,
  ): Promise<Result<T, Refusal>> {
    return this.#parts.queue.run(request, patience);
  }

  /** As `limit`, for servers. An exception becomes a warning here, and INTERNAL for the client. */
  serve<T>(
    request: () => Promise<Result<T, Refusal>>,
    patience: Patience,
  ): Promise<Result<T, Refusal>> {
    return this.limit(request, patience).catch((error: unknown) => {
      this.#parts.warn(error);
      return failed(localRefusal("INTERNAL", "the handler failed; see the storage node's log"));
    });
  }

  /** Rethrows what `handler` throws, unless that is a Rejection or the lease was lost. */
  async run<T>(
    claim: CheckedClaim,
    handler: (context: RequestContext) => T | Promise<T>,
    options: GateOptions<T>,
  ): Promise<Result<T, Refusal>> {
    const { moving, seat } = this.#parts;
    if (moving !== undefined && claim.maxStalenessMs && options.readOnly === true) {
      const key = this.#keyOf(claim, options);
      const isOwner = seat.isHeld(key.keyspace, key.position);
      if (!isOwner) return this.#readReplica(moving, claim, key, handler);
    }
    return this.runAll([claim], ([context]) => handler(context), options);
  }

  /** One operation on several keys: all of them are admitted, or none. */
  async runAll<T>(
    claims: Some<CheckedClaim>,
    handler: (contexts: Some<RequestContext>) => T | Promise<T>,
    options: GateOptions<T>,
  ): Promise<Result<T, Refusal>> {
    const { moving } = this.#parts;
    const [claim] = claims;
    const admit = (): Result<Admitted, Refusal> => this.#admit(claims, options);
    let admitted = admit();
    if (!admitted.ok && moving !== undefined) admitted = await moving.ranges.waitFor(admit);
    if (!admitted.ok) {
      if (moving === undefined || options.forward === undefined) return admitted;
      const key = this.#keyOf(claim, options);
      return moving.ranges.forward(claim, key, admitted.error, options.forward);
    }
    const { admission, contexts } = admitted.value;
    try {
      const isKept = options.readOnly !== true && claim.operationId !== undefined;
      return await this.#runOnce(admission, contexts, handler, options, isKept);
    } finally {
      admission.finish();
    }
  }

  #keyOf({ key, keyspace }: CheckedClaim, { isPosition }: RunOptions<unknown>): UsedKey {
    const { hashFunction } = this.#parts.keyspaces.get(keyspace) ?? {};
    return { keyspace, position: isPosition === true ? key : positionOf(hashFunction, key) };
  }

  #admit(claims: Some<CheckedClaim>, options: RunOptions<unknown>): Result<Admitted, Refusal> {
    const { keyspaces, moving, ranges, seat } = this.#parts;
    const operationId = claims[0].operationId ?? randomUUID();
    const admissions: Admission[] = [];
    const contexts: RequestContext[] = [];
    const admitOne = (claim: CheckedClaim): Result<never, Refusal> | undefined => {
      const { keyspace, nodeId = seat.nodeId } = claim;
      const isKnown = keyspaces.get(keyspace) !== undefined;
      // Without the record we cannot hash the key. WRONG_NODE does not depend on the key.
      if (!isKnown && nodeId === seat.nodeId) {
        const message = `this node was never granted a range of ${keyspace}; ask the directory`;
        return notReady(message, { cause: "behind" });
      }
      const { position } = this.#keyOf(claim, options);
      const admitted = seat.guard({ keyspace, key: position, epoch: claim.epoch as Epoch, nodeId });
      if (!admitted.ok) return admitted;
      admissions.push(admitted.value);
      const { rangeId } = admitted.value.descriptor;
      const isWrite = options.readOnly !== true;
      const obstacle = moving?.mover.obstacle(rangeId, isWrite);
      if (obstacle !== undefined) {
        const metadata = { rangeId, cause: "copies" };
        return notReady(
          `range ${rangeId} ${obstacle}; see \`cadastre status\``,
          metadata,
          FAULT_RETRY_MS,
        );
      }
      if (
        !isKnown ||
        !ranges.isReady(rangeId) ||
        moving?.mover.isReady(rangeId, isWrite) === false
      ) {
        return notReady(`range ${rangeId} is still being prepared here; try it again`, { rangeId });
      }
      const fenceToken = admitted.value.fenceToken();
      const readOnly = options.readOnly === true || undefined;
      contexts.push(contextOf(claim, { position, rangeId, fenceToken, operationId, readOnly }));
      return undefined;
    };
    const admission = new JoinedAdmissions(admissions);
    for (const claim of claims) {
      const refused = admitOne(claim);
      if (refused === undefined) continue;
      admission.finish();
      return refused;
    }
    if (options.readOnly !== true && this.#canFailOverInPart(contexts)) {
      admission.finish();
      const message =
        "the keys lie in several ranges with replicas, and a failover could keep part of the " +
        "write; write each range separately, or merge them";
      return failed(localRefusal("INVALID", message));
    }
    return ok({ admission, contexts: contexts as unknown as Some<RequestContext> });
  }

  /** Ranges replicate separately, and a receipt in one would vouch for a half that was lost. */
  #canFailOverInPart(contexts: readonly RequestContext[]): boolean {
    return (
      contexts.some(({ rangeId }) => rangeId !== contexts[0]?.rangeId) &&
      contexts.some(({ keyspace }) => (this.#parts.keyspaces.get(keyspace)?.replicas ?? 1) > 1)
    );
  }

  /** A copy has no lease to check. It has to be complete and recent, before and after the read. */
  async #readReplica<T>(
    { mover }: Moving,
    claim: CheckedClaim,
    key: UsedKey,
    handler: (context: RequestContext) => T | Promise<T>,
  ): Promise<Result<T, Refusal>> {
    const { maxStalenessMs = 0, operationId = randomUUID() } = claim;
    const read = mover.readReplica(key, maxStalenessMs);
    const stale = (): Result<never, Refusal> =>
      notReady(`this node has no copy as recent as ${maxStalenessMs} ms; ask the owner`, {});
    if (read === undefined) return stale();
    const { fenceToken, rangeId } = read;
    const { position } = key;
    try {
      const facts = { position, rangeId, fenceToken, operationId, readOnly: true };
      const value = await handler(contextOf(claim, facts));
      return read.isValid() ? ok(value) : stale();
    } catch (error) {
      if (error instanceof Rejection) return read.isValid() ? failed(error.refusal) : stale();
      throw error;
    }
  }

  async #runOnce<T>(
    admission: JointAdmission,
    contexts: Some<RequestContext>,
    handler: (contexts: Some<RequestContext>) => T | Promise<T>,
    { readOnly, replay = (result) => result as T, scope = "" }: GateOptions<T>,
    isKept: boolean,
  ): Promise<Result<T, Refusal>> {
    const { moving, operations, warn } = this.#parts;
    const epoch = Math.max(...contexts.map(({ fenceToken }) => fenceToken.epoch)) as Epoch;
    const [{ epochFloor, keyspace, operationId }] = contexts;
    const keys = contexts.map(({ key }) => key);
    const id = JSON.stringify([keyspace, epochFloor, operationId, scope, ...keys]);
    const work = (): unknown => {
      if (moving === undefined) return handler(contexts);
      return runWithReceipt(moving.mover, isKept ? id : undefined, contexts, handler, replay);
    };
    const operation = operations.find(id, epoch) ?? operations.start(id, epoch, work, isKept);
    const outcome = await outcomeOf(operation);
    if (outcome === undefined) {
      return failed(localRefusal("UNCERTAIN", "the operation is still running; repeat it later"));
    }
    if (!outcome.ok && mayBeOfStore(outcome.error.error)) moving?.mover.suspectStore();
    if (
      moving !== undefined &&
      !(await moving.mover.replicate(
        contexts.map(({ fenceToken }) => fenceToken),
        readOnly !== true,
      ))
    ) {
      const message = "the range's replicas have not confirmed the operation; repeat it";
      return failed(localRefusal("UNCERTAIN", message));
    }
    const held = admission.assertStillHeld();
    if (held.ok && (operation.isConfirmed || operation.epoch === epoch)) {
      operation.isConfirmed = true;
      if (outcome.ok) return ok(outcome.value as T);
      const { error } = outcome.error;
      if (error instanceof Rejection) return failed(error.refusal);
      if (error instanceof StoreError)
        return failed(
          localRefusal("UNCERTAIN", "the owner's store has failed; repeat the operation"),
        );
      if (!(error instanceof StrayWrite)) throw error;
      warn(error);
      return failed(localRefusal("INVALID", error.message));
    }
    if (!outcome.ok && !(outcome.error.error instanceof Rejection)) warn(outcome.error.error);
    if (!held.ok) return held;
    const message = "an attempt under an earlier epoch was still running; repeat the operation";
    return failed(localRefusal("UNCERTAIN", message));
  }
}

/**
 * undefined: newer attempts have taken this one's place. Clients give up and repeat, so one stuck
 * handler could otherwise take every request slot.
 */
function outcomeOf({
  result,
  waiters,
}: Operation): Promise<Result<unknown, { readonly error: unknown }> | undefined> {
  return new Promise((resolve) => {
    if (waiters.push(() => resolve(undefined)) > WAITERS_MAX) waiters.shift()?.();
    const settled = result.then(ok, (error: unknown) => failed({ error }));
    void settled.then((outcome) => {
      waiters.length = 0;
      resolve(outcome);
    });
  });
}

function mayBeOfStore(thrown: unknown): boolean {
  return !(thrown instanceof Rejection) || thrown.refusal.reason === "UNCERTAIN";
}

function contextOf(
  { key, keyspace }: CheckedClaim,
  facts: Pick<RequestContext, "position" | "rangeId" | "fenceToken" | "operationId" | "readOnly">,
): RequestContext {
  const epochFloor = facts.fenceToken.epochFloor ?? 0;
  return { keyspace, epochFloor, key: keyToText(key), keyBytes: key, ...facts };
}

function notReady(
  message: string,
  metadata: Record<string, string>,
  retryAfterMs = NOT_READY_RETRY_MS,
): Result<never, Refusal> {
  return failed(localRefusal("TRANSIENT", message, { metadata, retryAfterMs }));
}

/** Valid UTF-8 never decodes to a lone surrogate, so escaping with them keeps all keys apart. */
function keyToText(key: Bytes): string {
  const escape = (byte: number): number => (byte < 0x80 ? byte : 0xdc00 + byte);
  return bytesToUtf8(key) ?? String.fromCharCode(...Array.from(key, escape));
}
