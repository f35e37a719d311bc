/**
 * The entries of a history by the nodes whose ranges they change. Every storage node watches what
 * it owns, and without this each would read the changes of all the others (law 45). The index is
 * brought up to date when it is asked, so a history without such watches pays nothing.
 */

import type { Revision } from "../../common/base/brands.ts";
import type { RecordChanges } from "../machine/shard/events.ts";
import type { Watched } from "./filter.ts";
import type { EventHistory, RevisionEvents } from "./history.ts";

const INDEXES = new WeakMap<object, unknown>();

export class OwnerIndex<R extends Watched> {
  readonly #history: EventHistory<R>;
  /** Ascending. Some may no longer be in the history. */
  readonly #revisions = new Map<string, Revision[]>();
  #indexedTo = 0;
  #sweptAt = 0;

  private constructor(history: EventHistory<R>) {
    this.#history = history;
  }

  static of<R extends Watched>(history: EventHistory<R>): OwnerIndex<R> {
    if (!INDEXES.has(history)) INDEXES.set(history, new OwnerIndex(history));
    return INDEXES.get(history) as OwnerIndex<R>;
  }

  /** The last entry with a range that the node owned before or after it, if one is known. */
  lastOf(nodeId: string): Revision | undefined {
    this.#catchUp();
    return this.#revisions.get(nodeId)?.at(-1);
  }

  /** Such entries above a revision, oldest first. It must not be below the history's floor. */
  *after(nodeId: string, revision: Revision): Generator<RevisionEvents<R>> {
    this.#catchUp();
    const own = this.#revisions.get(nodeId) ?? [];
    for (let at = own.findLastIndex((one) => one <= revision) + 1; at < own.length; at++) {
      const [entry] = this.#history.after(((own[at] as number) - 1) as Revision);
      yield entry as RevisionEvents<R>;
    }
  }

  #catchUp(): void {
    const { floor, revision: newest } = this.#history;
    if (this.#indexedTo === newest) return;
    if (floor > this.#sweptAt) this.#sweep();
    const from = Math.max(floor, this.#indexedTo) as Revision;
    for (const { events, revision } of this.#history.after(from)) {
      for (const { changes } of events) {
        for (const nodeId of ownersIn(changes)) {
          const own = this.#revisions.get(nodeId);
          if (own === undefined) this.#revisions.set(nodeId, [revision]);
          else if (own.at(-1) !== revision) own.push(revision);
        }
      }
    }
    this.#indexedTo = newest;
  }

  /** Runs once for each time that the history has been replaced by newer entries. */
  #sweep(): void {
    const { floor, revision } = this.#history;
    this.#sweptAt = revision;
    for (const [nodeId, own] of this.#revisions) {
      own.splice(0, own.findLastIndex((one) => one <= floor) + 1);
      if (own.length === 0) this.#revisions.delete(nodeId);
    }
  }
}

/** May name a node twice, and nodes that own nothing. */
export function ownersIn<R extends Watched>(changes: RecordChanges<R>): Iterable<string> {
  return (
    changes.nodeIds ??
    changes.ownerIds?.() ??
    [...changes].flatMap(({ after, before }) =>
      [before?.owner, after?.owner].flatMap((owner) => owner?.nodeId ?? []),
    )
  );
}
