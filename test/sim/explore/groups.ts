/**
 * Three replicas and their network as an immutable value, and the moves from one to the next.
 *
 * A letter that was sent stays in its inbox, and may arrive at any later time, any number of times,
 * or never: that is loss, delay, reordering and duplication without a bound. So more letters take
 * no behaviour away, and an answer that changes nothing at the answerer (to a pre-vote, to a stale
 * append) is given at once, without a state for "not yet".
 */

import { firstConfiguration } from "../../directory/raft/raft-config.ts";
import {
  type Effect,
  type Event,
  type Letter,
  Pool,
  type Replica,
  Replicas,
  union,
} from "./replicas.ts";
import { NO_PAST, type Past, pastAfter } from "./safety.ts";

/** Replica n and its inbox are at place n - 1. */
export interface Group {
  readonly replicas: readonly Replica[];
  readonly inboxes: readonly Inbox[];
  readonly memory: Memory;
}

interface Inbox {
  readonly id: number;
  readonly letters: readonly Letter[];
  readonly next: Map<Letter, Inbox>;
}

interface Memory {
  readonly id: number;
  readonly past: Past;
  readonly next: Map<Effect, Memory>;
}

export class Groups {
  readonly #replicas: Replicas;
  readonly #inboxes = new Pool<Inbox>();
  readonly #memories = new Pool<Memory>();

  constructor(checksSteps: boolean) {
    this.#replicas = new Replicas(checksSteps);
  }

  newborn(): Group {
    const replicas = firstConfiguration().voters.map((self) => this.#replicas.newborn(self));
    return this.withoutLetters({ replicas, inboxes: [], memory: this.#memory(NO_PAST) });
  }

  withoutLetters(group: Group): Group {
    return { ...group, inboxes: group.replicas.map(() => this.#inbox([])) };
  }

  /** undefined: it changes nothing. Throws InvariantError when it breaks something. */
  after(group: Group, place: number, event: Event): Group | undefined {
    const before = group.replicas[place] as Replica;
    const effect = this.#replicas.effectOf(before, event);
    const isGivenAlready = typeof event !== "string" || effect.sent.length === 0;
    if (effect.replica === before && isGivenAlready) return undefined;
    const replicas = group.replicas.with(place, effect.replica);
    const inboxes = [...group.inboxes];
    const memory = this.#remember(group.memory, effect);
    for (const letter of effect.sent) this.#post(replicas, inboxes, letter);
    for (const letter of lettersTo(group, place)) this.#answer(replicas, inboxes, letter);
    return { replicas, inboxes, memory };
  }

  #post(replicas: readonly Replica[], inboxes: Inbox[], letter: Letter): void {
    const inbox = inboxes[letter.to - 1] as Inbox;
    let next = inbox.next.get(letter);
    if (next === undefined) {
      next = this.#inbox(union(inbox.letters, [letter]));
      inbox.next.set(letter, next);
    }
    if (next === inbox) return;
    inboxes[letter.to - 1] = next;
    this.#answer(replicas, inboxes, letter);
  }

  #answer(replicas: readonly Replica[], inboxes: Inbox[], letter: Letter): void {
    const receiver = replicas[letter.to - 1] as Replica;
    let effect: Effect;
    try {
      effect = this.#replicas.effectOf(receiver, letter);
    } catch {
      // It is thrown again by the move that delivers the letter, which then stands in the trace.
      return;
    }
    if (effect.replica !== receiver) return;
    for (const answer of effect.sent) this.#post(replicas, inboxes, answer);
  }

  #remember(memory: Memory, effect: Effect): Memory {
    let next = memory.next.get(effect);
    if (next === undefined) {
      next = this.#memory(pastAfter(memory.past, effect));
      memory.next.set(effect, next);
    }
    return next;
  }

  #inbox(letters: readonly Letter[]): Inbox {
    const key = letters.map(({ id }) => id).join();
    return this.#inboxes.get(key, (id) => ({ id, letters, next: new Map() }));
  }

  #memory(past: Past): Memory {
    return this.#memories.get(JSON.stringify(past), (id) => ({ id, past, next: new Map() }));
  }
}

export function lettersTo({ inboxes }: Group, place: number): readonly Letter[] {
  return (inboxes[place] as Inbox).letters;
}

/** Equal for equal groups of one `Groups`, and for no others. */
export function idsOf({ replicas, inboxes, memory }: Group): number[] {
  const ids = [memory.id];
  for (const { id } of replicas) ids.push(id);
  for (const { id } of inboxes) ids.push(id);
  return ids;
}
