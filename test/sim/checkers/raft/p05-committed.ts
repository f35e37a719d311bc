/**
 * Property 5: what is committed is durable on a quorum of the configuration then in force when the
 * first replica calls it so, is the same everywhere, and stays so, whatever single disks cut off.
 * Property 7, its first half: only a leader is the first to commit, by an entry of its own term.
 */

import type { LogIndex, ReplicaId, ServerId } from "../../../../src/common/base/brands.ts";
import { type Configuration, votersOf } from "../../../../src/directory/raft/configuration.ts";
import { isQuorum } from "../../../../src/directory/raft/quorum.ts";
import type { Entry } from "../../../../src/directory/raft/types.ts";
import { sameEntry } from "../../properties/entries.ts";
import type { GroupHistory, Step } from "../../properties/group-history.ts";
import { must } from "../../properties/must.ts";
import type { DurableLog } from "../../servers/store-model.ts";

export class CommittedChecker {
  readonly #history: GroupHistory;
  readonly #diskOf: (replica: ReplicaId) => DurableLog;
  readonly #onCommitted: (entry: Entry) => void;

  /** `onCommitted` is told of each entry once, in order. */
  constructor(options: {
    readonly history: GroupHistory;
    readonly diskOf: (replica: ReplicaId) => DurableLog;
    readonly onCommitted: (entry: Entry) => void;
  }) {
    this.#history = options.history;
    this.#diskOf = options.diskOf;
    this.#onCommitted = options.onCommitted;
  }

  onStep({ before, after, core, server }: Step): void {
    if (after.commitIndex === before.commitIndex) return;
    const history = this.#history;
    const isFirst = after.commitIndex > history.committedIndex;
    if (isFirst) {
      const byCount = core.entryAt(after.commitIndex);
      // One that is left out by this very commit has stepped down in the same step.
      const isLeader = before.role === "leader" || after.role === "leader";
      must(isLeader, 7, `server ${server} is the first to commit, and does not lead`);
      must(byCount?.term === after.term, 7, `an entry of term ${byCount?.term} is counted`);
    }
    for (let index = before.commitIndex + 1; index <= after.commitIndex; index++) {
      const entry = core.entryAt(index as LogIndex);
      if (index <= history.committedIndex) this.#checkSame(server, index, entry);
      // In force was what the step began with: it may have left a joint one since.
      else this.#commit(entry, index, after.term, before.configuration);
    }
  }

  onRestart(server: ServerId, commitIndex: number, entryAt: (index: number) => Entry | undefined) {
    const { committedIndex } = this.#history;
    must(commitIndex <= committedIndex, 5, `${commitIndex} was never committed`);
    for (let index = 1; index <= commitIndex; index++) {
      this.#checkSame(server, index, entryAt(index));
    }
  }

  /**
   * A disk has lost these by a truncation in this term. A replica that follows a leader of the past
   * may lose them while a later leader commits them with others; none in that term or after.
   */
  onCut(entries: readonly Entry[], byTerm: number): void {
    const history = this.#history;
    for (const entry of entries.filter((one) => history.isCommitted(one))) {
      const what = `committed ${entry.term}/${entry.index}`;
      const isKept = this.#isOnQuorum(entry, history.configuration);
      must(isKept, 5, `${what} is not durable on a quorum any more`);
      const committedIn = history.committedInTerm[entry.index - 1] ?? 0;
      must(byTerm < committedIn, 5, `${what} of term ${committedIn} is cut off in term ${byTerm}`);
    }
  }

  #commit(
    entry: Entry | undefined,
    index: number,
    term: number,
    configuration: Configuration,
  ): void {
    must(entry !== undefined, 6, `${index} is committed, and the log is shorter`);
    const isSafe = this.#isOnQuorum(entry, configuration);
    const holders = votersOf(configuration).filter((voter) => this.#holds(voter, entry));
    const what = `${entry.term}/${entry.index}`;
    must(isSafe, 5, `${what} is committed, and durable at ${holders.join(", ")} only`);
    this.#onCommitted(entry);
    this.#history.noteCommitted(entry, term);
  }

  /** Of both halves, while the configuration is joint. */
  #isOnQuorum(entry: Entry, configuration: Configuration): boolean {
    return isQuorum(configuration, (voter) => this.#holds(voter, entry));
  }

  #holds(voter: ReplicaId, entry: Entry): boolean {
    const disk = this.#diskOf(voter);
    return disk.base.index >= entry.index || sameEntry(disk.entryAt(entry.index), entry);
  }

  /** Below a replica's base there is nothing to compare. */
  #checkSame(server: ServerId, index: number, entry: Entry | undefined): void {
    if (entry === undefined) return;
    const isSame = sameEntry(entry, this.#history.committedAt(index));
    must(isSame, 5, `server ${server} has another entry at ${index} than was committed`);
  }
}
