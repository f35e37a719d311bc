// The thread that renews, on virtual time: what the holder asks for is sent, and a holder that is
// late is stood in for, as long as its patience says.
import { expect, test } from "vitest";
import { CoordinationError, localRefusal } from "../../../../src/library/client/errors.ts";
import type { FailedRenewal } from "../../../../src/library/fence/renewal/renewal-sender.ts";
import {
  type RenewalAsk,
  RenewalStandIn,
  type RenewalWord,
  type StandInRenewal,
} from "../../../../src/library/fence/renewal/renewal-stand-in.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { renewAnswer, revision } from "../support.ts";

const INTERVAL_MS = 1_000;
const PATIENCE_MS = 1_500;
/** From a renewal to its answer. */
const TRIP_MS = 20;

function ask(number: number): RenewalAsk {
  const limits = { deadlineMs: INTERVAL_MS, attemptMs: 333 };
  const times = { intervalMs: INTERVAL_MS, patienceMs: PATIENCE_MS };
  return { number, asOf: revision(10 + number), except: [], limits: { ...limits, ...times } };
}

class Bench {
  readonly clock = new VirtualClock(5_000);
  /** When renewals were sent, and by which view. */
  readonly sent: { readonly number: number; readonly atMs: number }[] = [];
  readonly words: RenewalWord[] = [];
  failure: ((sent: StandInRenewal) => FailedRenewal<StandInRenewal>) | undefined;
  readonly standIn = new RenewalStandIn({
    clock: this.clock,
    timers: this.clock,
    post: (word) => this.words.push(word),
    openSender: (onRenewed) => ({
      send: async (sent) => {
        this.sent.push({ number: sent.number, atMs: this.clock.nowMs() - 5_000 });
        await new Promise<void>((resolve) => {
          this.clock.after(TRIP_MS, resolve);
        });
        if (this.failure !== undefined) return this.failure(sent);
        onRenewed(sent, renewAnswer(20), undefined);
        return undefined;
      },
    }),
  });

  /** The holder asks, and time goes on. */
  async ask(number: number, thenMs: number): Promise<void> {
    void this.standIn.onAsk(ask(number));
    await this.clock.advance(thenMs);
  }
}

test("what is asked for is sent once, and its answer told with the times of both ends", async () => {
  const bench = new Bench();
  await bench.ask(1, 900);
  expect(bench.sent).toEqual([{ number: 1, atMs: 0 }]);
  expect(bench.words).toEqual([
    { kind: "renewed", number: 1, sentMs: 5_000, heardMs: 5_020, answer: renewAnswer(20) },
    { kind: "done", askedNumber: 1, failed: undefined },
  ]);
});

test("a holder that asks in time is not stood in for", async () => {
  const bench = new Bench();
  for (let number = 1; number <= 20; number++) await bench.ask(number, INTERVAL_MS);
  expect(bench.sent.map(({ number }) => number)).toEqual([...Array(20).keys()].map((at) => at + 1));
});

test("a holder that is late is renewed by its last view, until its patience is over", async () => {
  const bench = new Bench();
  await bench.ask(1, 60_000);
  expect(bench.sent).toEqual([
    { number: 1, atMs: 0 },
    { number: 1, atMs: 1_100 },
    { number: 1, atMs: PATIENCE_MS },
  ]);
  expect(bench.clock.pendingCount).toBe(0);
  expect(bench.words.filter(({ kind }) => kind === "done")).toHaveLength(1);
  // As soon as it asks again, all is as before.
  await bench.ask(2, 1_200);
  expect(bench.sent.slice(3)).toEqual([
    { number: 2, atMs: 60_000 },
    { number: 2, atMs: 61_100 },
  ]);
});

test("a process that was frozen whole is not renewed when it wakes", async () => {
  const bench = new Bench();
  await bench.ask(1, 500);
  bench.clock.freeze(10_000);
  await bench.clock.advance(1);
  expect(bench.sent).toHaveLength(1);
});

test("a failure is told to the holder that asked, as data", async () => {
  const bench = new Bench();
  const refusal = localRefusal("LATE_COPY", "an older copy");
  const failure = new CoordinationError({
    refusal,
    outcome: "notApplied",
    attempts: [],
    requestId: undefined,
  });
  bench.failure = (sent) => ({ sent, failure, isCopied: true });
  await bench.ask(1, 3_000);
  const failed = { number: 1, refusal, outcome: "notApplied", isCopied: true };
  expect(bench.words).toEqual([{ kind: "done", askedNumber: 1, failed }]);
  expect(structuredClone(bench.words)).toEqual(bench.words);
});

test("after the end of the session nothing is sent", async () => {
  const bench = new Bench();
  await bench.ask(1, 100);
  bench.standIn.stop();
  await bench.clock.advance(10_000);
  expect(bench.sent).toHaveLength(1);
});
