/**
 * What a store adds so that its node can keep state. The ready store and the store in memory have
 * it, and all rules of law 60 lie above it.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type { Span } from "../../../common/base/span.ts";
import type { Change, SnapshotPage } from "../../replication/range-mover.ts";
import type { Writer } from "../writer.ts";
import type { IndexedAlarm } from "./entries.ts";

/** Reads of one key's entries. Their results belong to the caller. */
export interface StoreView {
  get(keys: readonly Bytes[]): Promise<readonly (Buffer | undefined)[]>;
  page(span: Span, maxBytes: number, limit: number): Promise<SnapshotPage>;
  close(): void;
}

/** An alarm's entry was durably set, replaced or deleted, by a write, a copy or a drop. */
export type AlarmListener = (
  namespace: string,
  before: IndexedAlarm | undefined,
  after: IndexedAlarm | undefined,
) => void;

export interface StateStore {
  /** Set by the node that has last joined with the store. */
  onAlarm: AlarmListener;
  /** For the holder of a key's turn. It shows the outcome of every write that has ended. */
  view(namespace: string): Promise<StoreView>;
  /** The entries within the span as they are now, whatever is written later. */
  snapshot(namespace: string, span: Span): Promise<StoreView>;
  /** Resolves when the change is durable. It passes the write fence as any other write does. */
  commit(change: Change, writer: Writer): Promise<void>;
  /** The first alarms from a mark on, in the order of their marks. Other nodes' are among them. */
  alarms(namespace: string, from: string, limit: number): Promise<readonly IndexedAlarm[]>;
}

/** By the object that a program passes to `join` as its mover. */
export const STATE_STORES: WeakMap<object, StateStore> = new WeakMap();
