/**
 * Gathers changes so that each keyspace gets one event, in the order of first mention.
 */

import { defined } from "../../../base/assert.ts";
import type { RecordChange } from "../events.ts";
import type { EntryScope } from "../state.ts";

export class ChangesByKeyspace {
  readonly #changes = new Map<number, RecordChange[]>();
  readonly #order: number[] = [];

  add(change: RecordChange): void {
    const record = defined(change.after ?? change.before, "a change has a record");
    const { keyspaceId } = record;
    let changes = this.#changes.get(keyspaceId);
    if (changes === undefined) {
      changes = [];
      this.#changes.set(keyspaceId, changes);
      this.#order.push(keyspaceId);
    }
    changes.push(change);
  }

  emit(scope: EntryScope, cause: Parameters<EntryScope["emit"]>[0]): void {
    for (const keyspaceId of this.#order) {
      scope.emit(cause, keyspaceId, this.#changes.get(keyspaceId) ?? []);
    }
  }
}
