/**
 * A shard under random requests of two clients and changes of leaders, with what it takes to give
 * them to another.
 */

import type { LogIndex, LogTimeMs, Revision, Term } from "../../../../../src/common/base/brands.ts";
import { Prng } from "../../../../../src/common/base/prng.ts";
import type { EntryMeta } from "../../../../../src/directory/machine/group.ts";
import type { ShardAnswer } from "../../../../../src/directory/machine/shard/answers.ts";
import type { ShardRequest } from "../../../../../src/directory/machine/shard/commands.ts";
import type { ShardEvent } from "../../../../../src/directory/machine/shard/events.ts";
import { ShardHarness } from "../harness.ts";
import { randomCommand } from "./random-commands.ts";

const WITH_ID = [
  "grant",
  "grantNow",
  "reOnboard",
  "defineRanges",
  "withdrawSuccessor",
  "splitRange",
  "mergeRanges",
];

export interface RandomEntry {
  readonly meta: EntryMeta;
  /** undefined: a leader's noop, which has no answer. */
  readonly request: ShardRequest | undefined;
  readonly answer: ShardAnswer | undefined;
  readonly events: readonly ShardEvent[];
}

export class RandomRun {
  readonly prng: Prng;
  readonly shard = new ShardHarness();
  readonly #sequences = new Map<string, number>();
  readonly #version: number;

  /** `version` is the cluster version at which the shard is held. */
  constructor(seed: number, version = Infinity) {
    this.#version = version;
    this.prng = Prng.fromSeed(seed);
  }

  steps(count: number): void {
    for (let at = 0; at < count; at++) this.step();
  }

  /** Applies one more random entry, which checks every invariant. */
  step(): RandomEntry {
    const { prng, shard } = this;
    shard.timeMs += prng.chance(0.5) ? 0 : prng.nextInteger(0, prng.chance(0.1) ? 5_000 : 700);
    // Long enough, now and then, that answers are forgotten.
    if (prng.chance(0.01)) shard.timeMs += prng.nextInteger(0, 700_000);
    const { request, answer, events } = prng.chance(0.07) ? this.#noop() : this.#command();
    const index = shard.revision as number as LogIndex;
    const meta = { index, term: 1 as Term, timeMs: shard.timeMs as LogTimeMs };
    return { meta, request, answer, events };
  }

  #noop(): Pick<RandomEntry, "request" | "answer" | "events"> {
    return { request: undefined, answer: undefined, events: this.shard.noop() };
  }

  #command(): Pick<RandomEntry, "request" | "answer" | "events"> {
    const command = randomCommand(this.prng, this.shard, this.#version);
    const request = { requestId: this.#requestId(command.kind), command };
    const { answer, events } = this.shard.apply(command, request.requestId);
    return { request, answer, events };
  }

  #requestId(kind: ShardRequest["command"]["kind"]): ShardRequest["requestId"] {
    const { prng } = this;
    if (!WITH_ID.includes(kind)) return undefined;
    const clientId = prng.pick(["k", "m"]);
    const last = this.#sequences.get(clientId) ?? 0;
    const sequence = last === 0 || prng.chance(0.9) ? last + 1 : last;
    this.#sequences.set(clientId, sequence);
    const acknowledgedBelow = Math.max(0, sequence - prng.nextInteger(0, 3));
    const seenRevision = (prng.chance(0.9) ? this.shard.revision : 0) as Revision;
    return { clientId, sequence, seenRevision, acknowledgedBelow };
  }
}
