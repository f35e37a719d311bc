/**
 * Gathers changes so that each keyspace gets one event, in the order of first mention.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { EventCause, RecordChange } from "../events.ts";
import type { EntryScope } from "../state.ts";
import { StatusChange } from "./lazy-changes.ts";

export class ChangesByKeyspace {
  /** Nearly always one or none, so a list is faster than a map. */
  readonly #groups: { readonly keyspaceId: number; readonly changes: RecordChange[] }[] = [];

  add(change: RecordChange): void {
    const { keyspaceId } =
      change instanceof StatusChange
        ? change.slot
        : defined(change.after ?? change.before, "a change has a record");
    const group = this.#groups.findLast((one) => one.keyspaceId === keyspaceId);
    if (group === undefined) this.#groups.push({ keyspaceId, changes: [change] });
    else group.changes.push(change);
  }

  emit(scope: EntryScope, cause: EventCause): void {
    for (const { keyspaceId, changes } of this.#groups) scope.emit(cause, keyspaceId, changes);
  }
}
