// The holder's side of renewals that another thread sends.
import { expect, test } from "vitest";
import { AskedRenewals } from "../../../../src/library/fence/renewal/session.ts";
import { RemoteSender } from "../../../../src/library/fence/renewal/remote-sender.ts";
import type { RenewalAsk } from "../../../../src/library/fence/renewal/renewal-stand-in.ts";
import type { SentRenewal } from "../../../../src/library/fence/leases/lease-steps.ts";
import { localRefusal } from "../../../../src/library/client/errors.ts";
import { VirtualClock } from "../../../../src/testing/virtual/virtual-clock.ts";
import { KNOWN_PAIRS_MAX } from "../../../../src/common/wire/limits.ts";
import { GROUP, ms, OWNER, renewAnswer, revision } from "../support.ts";

const LIMITS = { deadlineMs: 1_000, attemptMs: 333, intervalMs: 1_000, patienceMs: 1_500 };

class Bench {
  readonly clock = new VirtualClock(5_000);
  readonly asks: RenewalAsk[] = [];
  /** The `asOf` of each renewal that was told to be answered. */
  readonly renewed: number[] = [];
  readonly asked = new AskedRenewals({
    clock: this.clock,
    timers: this.clock,
    stopped: new AbortController().signal,
  });
  readonly sender = new RemoteSender({
    clock: this.clock,
    common: this.clock,
    owner: OWNER,
    group: GROUP,
    stopped: new AbortController().signal,
    onRenewed: (sent) => {
      this.renewed.push(sent.asOf);
      this.asked.onRenewed(sent, () => false);
    },
    ask: (ask) => this.asks.push(ask),
    catchUp: () => false,
  });

  /** One that is not answered; `sentNumber`: what the thread has sent in its place. */
  async fail(asOf: number, sentNumber: number): Promise<number | undefined> {
    const sent: SentRenewal = {
      firstSentMs: ms(5_000),
      asOf: revision(asOf),
      except: [],
      view: new Map(),
    };
    const failed = this.sender.send(sent, LIMITS);
    const refusal = localRefusal("TRANSIENT", "no answer");
    const word = { number: sentNumber, refusal, outcome: "unknown", isCopied: false } as const;
    const askedNumber = this.asks.at(-1)?.number ?? 0;
    this.sender.hear({ kind: "done", askedNumber, failed: word });
    return (await failed)?.sent.asOf;
  }

  answer(number: number): void {
    const times = { sentMs: this.clock.nowMs(), heardMs: this.clock.nowMs() };
    this.sender.hear({ kind: "renewed", number, ...times, answer: renewAnswer(200) });
  }
}

test("while the directory is away, only what may still be answered is remembered", async () => {
  const bench = new Bench();
  expect(await bench.fail(101, 1)).toBe(101);
  const last = 10 + KNOWN_PAIRS_MAX;
  for (let at = 2; at <= last; at++) expect(await bench.fail(100 + at, 1)).toBe(101);
  for (let number = 2; number <= 9; number++) bench.answer(number);
  expect(bench.renewed).toEqual([]);
  // Sent again in the place of the others; a late one; the last, by which the thread goes on.
  for (const number of [1, 10, last]) bench.answer(number);
  expect(bench.renewed).toEqual([101, 110, 100 + last]);
});

test("a renewal that the thread repeats does not answer who has asked since it was made", async () => {
  const bench = new Bench();
  await bench.fail(101, 1);
  await bench.clock.advance(100);
  const next = bench.asked.next("r1", 1_000);
  await bench.clock.advance(100);
  bench.answer(1);
  await bench.clock.advance(1_000);
  expect([bench.renewed, await next]).toEqual([[101], undefined]);
});
