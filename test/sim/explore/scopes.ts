/**
 * The scopes that are explored: a scripted way to a state where trouble is near, and how often each
 * stimulus may happen from there, to any replica at any moment. Letters and syncs have no bound.
 */

import type { Message } from "../../../src/directory/raft/messages.ts";
import { type Group, type Groups, lettersTo } from "./groups.ts";
import type { Event, Stimulus } from "./replicas.ts";
import { checkGroup } from "./safety.ts";

export type Budget = Readonly<Partial<Record<Stimulus, number>>>;

export interface Scope {
  readonly prefix: (script: Script) => void;
  readonly budget: Budget;
}

export const SCOPES = {
  /** From empty disks. */
  election: { prefix: () => {}, budget: { timeout: 2, crash: 1 } },
  /** 1 and 2 stand in the same term. */
  rivals: {
    prefix: (script) => {
      for (const rival of [1, 2]) script.does(rival, "timeout").carry("preVoteReply", 3, rival);
    },
    budget: { crash: 1 },
  },
  /** 1 and 3 each hold an entry that nobody else has, and 1 leads again (Raft, Figure 8). */
  "figure-8": {
    prefix: (script) => {
      script.elect(1, { by: 2 }).loseLetters().does(1, "crash");
      script.elect(3, { by: 2 }).loseLetters().does(3, "crash");
      script.elect(1, { by: 2 }).carry("requestVote", 1, 3);
    },
    budget: { timeout: 1, disconnect: 1 },
  },
  /** 1 has led and holds an entry that nobody else has; 2 leads. */
  "stale-tail": {
    prefix: (script) => script.elect(1, { by: 3 }).loseLetters().elect(2, { by: 3 }),
    budget: { heartbeat: 1, propose: 1 },
  },
  /** The leader removes both others, who may elect one of themselves meanwhile. */
  joint: { prefix: settled, budget: { shrink: 1, timeout: 1, disconnect: 1 } },
  /** 2 is elected behind the back of 1, to which answers to a heartbeat are still on their way. */
  reads: {
    prefix: (script) => {
      settled(script);
      script.does(1, "heartbeat").carry("heartbeat", 1, 3).does(3, "disconnect");
      script.elect(2, { by: 3 });
    },
    budget: { read: 1 },
  },
  transfer: { prefix: settled, budget: { transfer: 1, propose: 1, crash: 1 } },
  /** 3 has missed what 1 and 2 have committed. */
  snapshot: {
    prefix: (script) => script.elect(1, { by: 2 }).replicate(1, { to: 2 }).loseLetters(),
    budget: { checkpoint: 1, heartbeat: 1, propose: 1, crash: 1 },
  },
} as const satisfies Record<string, Scope>;

/** 1 leads, and all hold its first entry. */
function settled(script: Script): void {
  script.elect(1, { by: 2 }).replicate(1, { to: 2 }).replicate(1, { to: 3 }).loseLetters();
}

/** Makes the moves that the search would, one chosen at a time. Replicas are 1, 2 and 3. */
export class Script {
  group: Group;
  readonly #groups: Groups;

  constructor(groups: Groups) {
    this.#groups = groups;
    this.group = groups.newborn();
  }

  /** The event, and the syncs of all that it writes. */
  does(replica: number, event: Event): this {
    const next = this.#groups.after(this.group, replica - 1, event);
    if (next === undefined) return this;
    checkGroup(next.replicas, next.memory.past);
    this.group = next;
    return this.does(replica, "sync");
  }

  elect(candidate: number, { by }: { readonly by: number }): this {
    // Who is a term behind learns so by its first attempt.
    for (let attempt = 0; attempt < 2; attempt++) {
      this.does(candidate, "timeout").carry("preVoteReply", by, candidate);
      this.carry("requestVote", candidate, by).carry("requestVoteReply", by, candidate);
      if (this.group.replicas[candidate - 1]?.core.role === "leader") return this;
    }
    throw new Error(`${by} does not elect ${candidate}; bring the scope's prefix up to date`);
  }

  replicate(leader: number, { to }: { readonly to: number }): this {
    return this.carry("appendEntries", leader, to).carry("appendEntriesReply", to, leader);
  }

  loseLetters(): this {
    this.group = this.#groups.withoutLetters(this.group);
    return this;
  }

  /** Every such letter arrives. */
  carry(kind: Message["kind"], from: number, to: number): this {
    for (const letter of lettersTo(this.group, to - 1)) {
      if (letter.from === from && letter.message.kind === kind) this.does(to, letter);
    }
    return this;
  }
}
