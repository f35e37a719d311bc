/**
 * The requests of a round: how many ended how, and which were not answered by their deadline. A
 * client library ends each of them by itself; the slack is for a harness that shares its processors
 * with all the servers.
 */

import { CoordinationError } from "../../src/library/client/errors.ts";
import type { Violation } from "./checks/violation.ts";

export const ANSWER_SLACK_MS = 5_000;

export type Outcome = "applied" | "notApplied" | "unknown";

export type OutcomeCounts = Record<Outcome, number>;

export interface CallName {
  readonly client: string;
  readonly what: string;
  readonly deadlineMs: number;
}

interface Pending extends CallName {
  readonly startedAt: number;
}

export class Calls {
  readonly counts: Map<string, OutcomeCounts> = new Map();
  readonly violations: Violation[] = [];
  readonly #pending = new Set<Pending>();
  readonly #nowMs: () => number;

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  get total(): number {
    const all = [...this.counts.values()];
    return all.reduce((sum, { applied, notApplied, unknown }) => {
      return sum + applied + notApplied + unknown;
    }, 0);
  }

  /** undefined: it failed, and that was counted. Throws only what is no failure of a call. */
  async make<Answer>(name: CallName, call: () => Promise<Answer>): Promise<Answer | undefined> {
    const end = this.begin(name);
    try {
      const answer = await call();
      end("applied");
      return answer;
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error;
      end(error.outcome);
      return undefined;
    }
  }

  /** For calls that say by themselves how they end. */
  begin(name: CallName): (outcome: Outcome) => void {
    const pending = { ...name, startedAt: this.#nowMs() };
    this.#pending.add(pending);
    return (outcome) => {
      // Else it was complained of while it was under way.
      if (this.#pending.delete(pending)) this.#judge(pending, "was answered");
      this.count(name.what, outcome);
    };
  }

  /** Of calls that somebody else keeps the time of. */
  count(what: string, outcome: Outcome): void {
    const counts = this.counts.get(what) ?? { applied: 0, notApplied: 0, unknown: 0 };
    this.counts.set(what, counts);
    counts[outcome]++;
  }

  /** Complains of what should have been answered by now. */
  sweep(): void {
    for (const pending of this.#pending) {
      if (this.#judge(pending, "has no answer")) this.#pending.delete(pending);
    }
  }

  #judge({ client, what, deadlineMs, startedAt }: Pending, how: string): boolean {
    const elapsedMs = this.#nowMs() - startedAt;
    if (elapsedMs <= deadlineMs + ANSWER_SLACK_MS) return false;
    const when = `after ${elapsedMs.toFixed(0)} ms, its deadline was ${deadlineMs} ms`;
    this.violations.push({ check: "answers", what: `${client} ${what} ${how} ${when}` });
    return true;
  }
}
