/**
 * Proposals wait in front of the log, leave in batches, and are answered exactly once, with only
 * what is certain.
 */

import { expect, test } from "vitest";
import type { LogIndex, MonotonicMs, Term } from "../../../src/common/base/brands.ts";
import {
  type Manner,
  Proposals,
  QUEUED_PROPOSALS_MAX,
  WINDOW_BYTES,
  WINDOW_ENTRIES,
} from "../../../src/directory/replica/requests/proposals.ts";

type Options = Manner & { readonly deadlineMs?: number; readonly bytes?: number };

class Leader {
  readonly proposals = new Proposals<string>();
  readonly answers: string[] = [];
  readonly #names = new Map<Uint8Array, string>();
  nowMs = 0 as MonotonicMs;
  term = 2 as Term;
  lastIndex = 0;
  appliedIndex = 0;

  add(name: string, { deadlineMs = 1_000, bytes = 1, ...manner }: Options = {}): void {
    const payload = new Uint8Array(bytes);
    this.#names.set(payload, name);
    this.proposals.add(
      {
        ...manner,
        payload,
        deadlineMs: deadlineMs as MonotonicMs,
        settle: (outcome) => {
          const what = outcome.kind === "applied" ? outcome.answer : outcome.outcome;
          this.answers.push(`${name}: ${what}`);
        },
      },
      this.nowMs,
    );
  }

  /** Returns the names in the batch. */
  append(): unknown[] {
    const payloads = this.proposals.take(this.nowMs, this.lastIndex - this.appliedIndex);
    const proposed = payloads.map((_, proposalId) => {
      return { proposalId, index: ++this.lastIndex as LogIndex, term: this.term };
    });
    this.proposals.stepped({ proposed, refused: [] });
    return payloads.map((payload) => this.#names.get(payload));
  }

  apply(answer: string, term: number = this.term): void {
    this.proposals.applied(++this.appliedIndex as LogIndex, term as Term, answer);
  }

  tick(nowMs: number): void {
    this.nowMs = nowMs as MonotonicMs;
    this.proposals.expire(this.nowMs);
  }

  get delayMs(): number {
    return this.proposals.delayMs(this.nowMs, this.term);
  }
}

test("an applied entry answers the proposal of the same index and term, and no other", () => {
  const leader = new Leader();
  leader.add("a");
  leader.add("b");
  expect(leader.append()).toEqual(["a", "b"]);
  leader.apply("one");
  leader.apply("another's", 3);
  expect(leader.answers).toEqual(["a: one", "b: notApplied"]);
  expect(leader.proposals.size).toBe(0);
});

test("a new proposal at an index leaves the older one there unknown: it may still be committed", () => {
  const leader = new Leader();
  leader.add("old", { bytes: WINDOW_BYTES });
  leader.append();
  [leader.term, leader.lastIndex] = [4 as Term, 0];
  leader.tick(500);
  expect(leader.delayMs).toBe(0);
  leader.add("new");
  leader.append();
  expect(leader.answers).toEqual(["old: unknown"]);
  leader.apply("one");
  expect(leader.answers).toEqual(["old: unknown", "new: one"]);
});

test("deadlines and a stop leave appended proposals unknown and queued ones not applied", () => {
  const leader = new Leader();
  leader.add("a", { deadlineMs: 10 });
  leader.add("b", { deadlineMs: 12 });
  leader.append();
  leader.add("c", { deadlineMs: 11 });
  leader.add("d", { deadlineMs: 12 });
  leader.tick(9);
  expect(leader.answers).toEqual([]);
  leader.tick(11);
  leader.proposals.failAll("shuttingDown");
  leader.proposals.failAll("shuttingDown");
  leader.apply("late");
  expect(leader.answers).toEqual(["a: unknown", "c: notApplied", "b: unknown", "d: notApplied"]);
});

test.each([false, true])("what its caller gave up is never appended (urgent: %s)", (isUrgent) => {
  const leader = new Leader();
  leader.add("late", { isUrgent, deadlineMs: 5 });
  leader.add("cancelled", { isUrgent, isAbandoned: () => true });
  leader.add("wanted", { isUrgent, isAbandoned: () => false });
  leader.nowMs = 5 as MonotonicMs;
  expect(leader.append()).toEqual(["wanted"]);
  expect(leader.answers).toEqual(["late: notApplied", "cancelled: notApplied"]);
});

test.each([
  { count: WINDOW_ENTRIES, bytes: 1 },
  { count: 4, bytes: WINDOW_BYTES / 4 },
])("beyond $count entries of $bytes bytes only urgent ones are appended", ({ count, bytes }) => {
  const leader = new Leader();
  for (let at = 0; at < count + 2; at++) leader.add(`${at}`, { bytes });
  expect(leader.append()).toHaveLength(count);
  leader.add("renewal", { isUrgent: true, bytes: 0 });
  expect(leader.append()).toEqual(["renewal"]);
  for (let at = 0; at < 3; at++) leader.apply("done");
  expect(leader.append()).toEqual([`${count}`, `${count + 1}`]);
});

test("a full queue rejects ordinary proposals and still takes urgent ones", () => {
  const leader = new Leader();
  for (let at = 0; at <= QUEUED_PROPOSALS_MAX; at++) leader.add(`${at}`);
  leader.add("renewal", { isUrgent: true });
  expect(leader.answers).toEqual([`${QUEUED_PROPOSALS_MAX}: notApplied`]);
  expect(leader.append()[0]).toBe("renewal");
});

test("the delay is the age of the oldest unanswered proposal", () => {
  const leader = new Leader();
  leader.add("a");
  leader.append();
  leader.tick(30);
  leader.add("b");
  leader.tick(50);
  expect(leader.delayMs).toBe(50);
  leader.apply("one");
  expect(leader.delayMs).toBe(20);
  leader.append();
  leader.apply("two");
  expect(leader.delayMs).toBe(0);
});
