/**
 * What a storage node keeps its values in, as a port: a table of its own (fenced-table.ts), or the
 * store that several nodes share (shared-store.ts).
 *
 * Every access carries a fence token: the range and the epoch by which the node acts. A store
 * refuses an epoch older than one it has seen for the key, whatever the node believes.
 */

import type { Bytes, OperationId, Refusal, Result } from "../../library/client/index.ts";
import type { FenceToken } from "../../library/fence/index.ts";

export interface Store {
  /** undefined: the key has no value. Refuses with STALE_EPOCH. */
  get(token: FenceToken, key: Bytes): Promise<Result<Bytes | undefined, Refusal>>;
  /** Carries a write out once. Refuses with STALE_EPOCH, and EXPIRED_ID for an old operation. */
  put(token: FenceToken, write: Write): Promise<Result<PutAnswer, Refusal>>;
  close(): Promise<void>;
}

export interface Write {
  /** A client numbers its writes from 1, and begins one when the one before has ended. */
  readonly operation: OperationId;
  readonly key: Bytes;
  readonly value: Bytes;
}

export interface PutAnswer {
  /** Under which the value was stored; with a repeat, that of the first time. */
  readonly epoch: number;
  readonly replayed: boolean;
}
