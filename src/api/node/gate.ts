/**
 * The path of every request through a storage node, whatever its transport:
 *
 *   1. admit it: this node holds the key's range, under the epoch that the client used;
 *   2. run the handler, or take the result of an earlier attempt of the same operation;
 *   3. check that the lease has held without a break, and only then release the result.
 *
 * A repeated operation skips only the handler. It is admitted and checked like any other request,
 * so a former owner never answers from its memory.
 */

import { randomUUID } from "node:crypto";
import type { Epoch } from "../../base/brands.ts";
import { type Bytes, bytesToUtf8 } from "../../base/bytes.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import { localRefusal } from "../../client/errors.ts";
import type { Admission, FenceToken } from "../../fence/guard/admission.ts";
import type { Seat } from "../../fence/seat.ts";
import { positionOf } from "../../keys/position.ts";
import type { Refusal } from "../../wire/api.ts";
import type { Reason } from "../../wire/errors.ts";
import type { CheckedClaim } from "../claim.ts";
import type { KnownKeyspaces } from "./known-keyspaces.ts";
import type { Operation, Operations } from "./operations.ts";
import type { OwnedRanges } from "./owned-ranges.ts";

const NOT_READY_RETRY_MS = 20;
const OVERLOADED_RETRY_MS = 100;
/** Attempts of one operation that may wait for its handler together. */
const WAITERS_MAX = 8;

/** What a handler is told about an admitted request. */
export interface RequestContext {
  readonly keyspace: string;
  /** Data written under an epoch up to this one belongs to a deleted keyspace of the same name. */
  readonly epochFloor: number;
  /** The key as text. Keys that are not UTF-8 get distinct strings too; use `keyBytes` for them. */
  readonly key: string;
  readonly keyBytes: Bytes;
  /** What range spans are compared with: the key's hash, or in a range keyspace the key itself. */
  readonly position: Bytes;
  readonly rangeId: string;
  /** Pass it to the store behind this node, which must reject an epoch older than it has seen. */
  readonly fenceToken: FenceToken;
  /** The same in every attempt of this operation, at every owner. */
  readonly operationId: string;
}

export interface RunOptions {
  /** The operation changes nothing, so its result is not kept for repeats. Default: false. */
  readonly readOnly?: boolean | undefined;
  /** Names the method. Operations in different scopes never share a result. */
  readonly scope?: string | undefined;
}

/**
 * Throw it from a handler to answer with one of the reasons of errors.proto, for example
 * STALE_EPOCH when the store has rejected the fence token. The client reacts as that file says.
 */
export class Rejection extends Error {
  override readonly name = "Rejection";
  readonly refusal: Refusal;

  constructor(reason: Reason, message: string, details: Partial<Refusal> = {}) {
    super(message);
    this.refusal = localRefusal(reason, message, details);
  }
}

export interface GateParts {
  readonly seat: Seat;
  readonly keyspaces: KnownKeyspaces;
  readonly ranges: OwnedRanges;
  readonly operations: Operations;
  readonly maxInFlight: number;
  readonly warn: (error: unknown) => void;
}

export class Gate {
  readonly #parts: GateParts;
  #inFlight = 0;

  constructor(parts: GateParts) {
    this.#parts = parts;
  }

  /** Counts a request against the node's limit while it runs, or rejects it with OVERLOADED. */
  async limit<T>(request: () => Promise<Result<T, Refusal>>): Promise<Result<T, Refusal>> {
    const { maxInFlight } = this.#parts;
    if (this.#inFlight >= maxInFlight) {
      const message = `this node has ${maxInFlight} requests in flight; back off`;
      return failed(localRefusal("OVERLOADED", message, { retryAfterMs: OVERLOADED_RETRY_MS }));
    }
    this.#inFlight++;
    try {
      return await request();
    } finally {
      this.#inFlight--;
    }
  }

  /** As `limit`, for servers. An exception becomes a warning here, and INTERNAL for the client. */
  serve<T>(request: () => Promise<Result<T, Refusal>>): Promise<Result<T, Refusal>> {
    return this.limit(request).catch((error: unknown) => {
      this.#parts.warn(error);
      return failed(localRefusal("INTERNAL", "the handler failed; see the storage node's log"));
    });
  }

  /** Rethrows what `handler` throws, unless that is a Rejection or the lease was lost. */
  async run<T>(
    claim: CheckedClaim,
    handler: (context: RequestContext) => T | Promise<T>,
    options: RunOptions,
  ): Promise<Result<T, Refusal>> {
    const { keyspaces, ranges, seat } = this.#parts;
    const { key, keyspace, nodeId = seat.nodeId } = claim;
    const record = keyspaces.get(keyspace);
    // Without the record we cannot hash the key. WRONG_NODE does not depend on the key.
    if (record === undefined && nodeId === seat.nodeId) {
      const message = `this node was never granted a range of ${keyspace}; ask the directory`;
      return notReady(message, { cause: "behind" });
    }
    const position = positionOf(record?.hashFunction, key);
    const admitted = seat.guard({ keyspace, key: position, epoch: claim.epoch as Epoch, nodeId });
    if (!admitted.ok) return admitted;
    const admission = admitted.value;
    try {
      const { rangeId } = admission.descriptor;
      if (record === undefined || !ranges.isReady(rangeId)) {
        return notReady(`range ${rangeId} is still being prepared here; try it again`, { rangeId });
      }
      const fenceToken = admission.fenceToken();
      const context: RequestContext = {
        keyspace,
        epochFloor: fenceToken.epochFloor ?? 0,
        key: keyToText(key),
        keyBytes: key,
        position,
        rangeId,
        fenceToken,
        operationId: claim.operationId ?? randomUUID(),
      };
      const readOnly = options.readOnly === true || claim.operationId === undefined;
      return await this.#runOnce(admission, context, handler, { ...options, readOnly });
    } finally {
      admission.finish();
    }
  }

  async #runOnce<T>(
    admission: Admission,
    context: RequestContext,
    handler: (context: RequestContext) => T | Promise<T>,
    { readOnly, scope = "" }: RunOptions,
  ): Promise<Result<T, Refusal>> {
    const { operations, warn } = this.#parts;
    const { epoch } = admission;
    const { epochFloor, key, keyspace, operationId } = context;
    const id = JSON.stringify([keyspace, epochFloor, operationId, scope, key]);
    const operation =
      operations.find(id, epoch) ?? operations.start(id, epoch, () => handler(context), !readOnly);
    const outcome = await outcomeOf(operation);
    if (outcome === undefined) {
      return failed(localRefusal("UNCERTAIN", "the operation is still running; repeat it later"));
    }
    const held = admission.assertStillHeld();
    if (held.ok && (operation.isConfirmed || operation.epoch === epoch)) {
      operation.isConfirmed = true;
      if (outcome.ok) return ok(outcome.value as T);
      const { error } = outcome.error;
      if (error instanceof Rejection) return failed(error.refusal);
      throw error;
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

function notReady(message: string, metadata: Record<string, string>): Result<never, Refusal> {
  return failed(localRefusal("TRANSIENT", message, { metadata, retryAfterMs: NOT_READY_RETRY_MS }));
}

/** Valid UTF-8 never decodes to a lone surrogate, so escaping with them keeps all keys apart. */
function keyToText(key: Bytes): string {
  const escape = (byte: number): number => (byte < 0x80 ? byte : 0xdc00 + byte);
  return bytesToUtf8(key) ?? String.fromCharCode(...Array.from(key, escape));
}
