/**
 * Every change of a replica's own log, with all that goes along: what is to be written, what of it
 * is durable, and the configurations that come and go with their entries.
 */

import { assert } from "../../../common/base/assert.ts";
import type { LogIndex } from "../../../common/base/brands.ts";
import type { RaftState } from "../state.ts";
import type { Entry, SnapshotPoint } from "../types.ts";

/** Adds entries at the end: a leader's own, or what a leader has sent. */
export function appendToLog(state: RaftState, entries: readonly Entry[]): void {
  state.log.append(entries);
  state.outbox.append(entries);
  state.configurations.note(entries);
}

/** Cuts the entries from here on; nothing committed is among them. */
export function truncateLog(state: RaftState, fromIndex: LogIndex): void {
  assert(fromIndex > state.commitIndex, "what is committed is never truncated (R10)");
  state.log.truncate(fromIndex);
  state.durability.truncated(fromIndex);
  state.outbox.truncate(fromIndex);
  state.configurations.truncated(fromIndex);
}

/** A snapshot takes the place of the whole log, of which what is uncommitted is cut. */
export function replaceLog(state: RaftState, point: SnapshotPoint): void {
  const fromIndex = (state.commitIndex + 1) as LogIndex;
  if (state.log.lastIndex >= fromIndex) truncateLog(state, fromIndex);
  const { configuration, ...position } = point;
  state.log.reset(position);
  state.configurations.reset({ index: point.index, configuration });
}
