/**
 * When each node was last summoned to report its readiness, as far as this replica has applied the
 * log (decision 0090). The node's watch passes the revision on.
 */

import type { Revision } from "../../../common/base/brands.ts";
import type { AppliedEntry } from "../../machine/group.ts";

export class SummonsLog {
  readonly #byNode = new Map<string, Revision>();
  #ofAll: Revision;

  /** What came before `start` is not known, so it counts as a summons. */
  constructor(start: Revision) {
    this.#ofAll = start;
  }

  revisionOf(nodeId: string): Revision {
    return this.#byNode.get(nodeId) ?? this.#ofAll;
  }

  /** For a snapshot, which may have skipped any summons. */
  noteAll(revision: Revision): void {
    this.#byNode.clear();
    this.#ofAll = revision;
  }

  /** Returns whether the entry summons anybody. Only a new leader's first one has no answer. */
  noteEntry(
    { answer, revision, summonedNodeIds }: Omit<AppliedEntry<unknown, unknown>, "events">,
    sessions: { readonly size: number; has(nodeId: string): boolean },
  ): boolean {
    if (answer === undefined) this.noteAll(revision);
    if (summonedNodeIds === undefined) return answer === undefined;
    for (const nodeId of summonedNodeIds) this.#byNode.set(nodeId, revision);
    for (const nodeId of this.#byNode.size > 2 * sessions.size ? this.#byNode.keys() : []) {
      if (!sessions.has(nodeId)) this.#byNode.delete(nodeId);
    }
    return true;
  }
}
