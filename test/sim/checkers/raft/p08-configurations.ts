/**
 * Property 8: committed configurations follow one another by single changes, and whoever leads was
 * voted for by a quorum of the configuration that it had then: of both halves while that is joint.
 * (That a leader makes the next one only of a committed one, and after a commit in its term, is
 * checked at every step: test/sim/invariants/raft.ts. What is committed by which one: property 5.)
 */

import type { ReplicaId } from "../../../../src/common/base/brands.ts";
import {
  bytesToConfiguration,
  type Configuration,
  isStep,
} from "../../../../src/directory/raft/configuration.ts";
import type { Outbound } from "../../../../src/directory/raft/output.ts";
import { isQuorum } from "../../../../src/directory/raft/quorum.ts";
import type { Entry } from "../../../../src/directory/raft/types.ts";
import type { GroupHistory, Step } from "../../properties/group-history.ts";
import { must } from "../../properties/must.ts";
import type { DurableLog } from "../../servers/store-model.ts";

export class ConfigurationsChecker {
  readonly #history: GroupHistory;
  readonly #diskOf: (replica: ReplicaId) => DurableLog;
  /** Whose votes were sent to whom, by candidate and term. */
  readonly #votes = new Map<string, Set<ReplicaId>>();

  constructor(history: GroupHistory, diskOf: (replica: ReplicaId) => DurableLog) {
    this.#history = history;
    this.#diskOf = diskOf;
  }

  onSend(self: ReplicaId, { to, message }: Outbound): void {
    if (message.kind !== "requestVoteReply" || !message.granted) return;
    const ballot = `${to}/${message.term}`;
    const voters = this.#votes.get(ballot) ?? new Set();
    this.#votes.set(ballot, voters.add(self));
  }

  onStep({ before, after }: Step): void {
    const { self, term } = after;
    if (after.role !== "leader" || (before.role === "leader" && before.term === term)) return;
    const votes = this.#votes.get(`${self}/${term}`);
    const { hardState } = this.#diskOf(self);
    const hasOwn = hardState.term === term && hardState.votedFor === self;
    const voted = (voter: ReplicaId): boolean =>
      voter === self ? hasOwn : votes?.has(voter) === true;
    const isElected = isQuorum(before.configuration, voted);
    must(isElected, 8, `replica ${self} leads term ${term}, and no quorum has voted for it`);
  }

  /** An entry is about to become the next of the committed ones. Answers who takes part then. */
  onCommitted({ kind, index, payload }: Entry): Configuration | undefined {
    if (kind !== "configuration") return undefined;
    const decoded = bytesToConfiguration(payload);
    must(decoded.ok, 8, `the configuration at ${index} cannot be read`);
    const isNext = isStep(this.#history.configuration, decoded.value);
    must(isNext, 8, `the configuration at ${index} does not follow from the one before`);
    return decoded.value;
  }
}
