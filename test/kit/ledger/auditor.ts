/**
 * Compares what the callers of account.ts were told with the accounts' statements. An account only
 * grows, so every statement must be a beginning of the last one, and must reach at least as far as
 * everything that was answered before it was asked for.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import {
  type Alarm,
  type Entry,
  firingOf,
  type Order,
  paymentOf,
  type Statement,
} from "./account.ts";

/** What one attempt was told. A number acknowledges the order as that entry. */
export type Outcome = number | "unknown" | "not applied";

export interface Call {
  readonly key: string;
  readonly order: Order;
  /** The account had at least so many entries before the first attempt. */
  readonly floor: number;
  /** Of all attempts together. */
  outcome: Outcome | undefined;
}

export class Auditor {
  /** How often each outcome and each kind of alarm has occurred. */
  readonly counts: Record<string, number> = {};
  readonly #calls = new Map<string, Call>();
  /** By key, as is `#longest`. */
  readonly #floors = new Map<string, number>();
  readonly #longest = new Map<string, readonly Entry[]>();

  /** Draws an order, whose alarm may pay one of `payees`. */
  draw(prng: Prng, key: string, payees: readonly string[]): Call {
    const plan = {
      delayMs: prng.pick([0, 50, 500, 2_000]),
      followers: prng.pick([0, 0, 1, 2]),
      failsForMs: prng.pick([0, 0, 0, 500, 2_000]),
      payee: payees.length > 0 && prng.chance(0.4) ? prng.pick(payees) : undefined,
    };
    return this.begin(key, {
      amount: prng.nextInteger(1, 99),
      plan: prng.chance(0.4) ? plan : undefined,
      clears: prng.chance(0.1),
      ending: prng.chance(0.8) ? 200 : prng.pick([409, 500, "throw"] as const),
    });
  }

  begin(key: string, order: Omit<Order, "id">): Call {
    const id = `order-${this.#calls.size + 1}`;
    const call = { key, order: { ...order, id }, floor: this.floorOf(key), outcome: undefined };
    this.#calls.set(id, call);
    return call;
  }

  /** Takes the outcome of the first attempt, or of a repeat under the same operation id. */
  settle(call: Call, outcome: Outcome): void {
    const { floor, key, order, outcome: earlier } = call;
    const word = typeof outcome === "number" ? "acknowledged" : outcome;
    this.#count(earlier === undefined ? word : `repeat ${word}`);
    if (typeof outcome !== "number") {
      if (earlier === undefined || earlier === "not applied") call.outcome = outcome;
      return;
    }
    must(outcome > floor, key, `${order.id} became entry ${outcome}, after entry ${floor}`);
    const isSame = typeof earlier !== "number" || earlier === outcome;
    must(isSame, key, `${order.id} became entry ${earlier}, and its repeat entry ${outcome}`);
    call.outcome = outcome;
    this.#raise(key, outcome);
  }

  /** Take it before a read is sent, and pass it to `observe`. */
  floorOf(key: string): number {
    return this.#floors.get(key) ?? 0;
  }

  observe(key: string, floor: number, { balance, count, entries, lastIds }: Statement): void {
    this.#count("read");
    const sum = entries.reduce((total, { amount }) => total + amount, 0);
    const stated = JSON.stringify([count, balance, lastIds]);
    const found = JSON.stringify([entries.length, sum, entries.slice(-1).map(({ id }) => id)]);
    must(stated === found, key, `count, balance and last are ${stated}, but the entries ${found}`);
    must(count >= floor, key, `a read shows ${count} entries, after entry ${floor} was answered`);
    const longest = this.#longest.get(key) ?? [];
    for (const [at, entry] of entries.slice(0, longest.length).entries()) {
      const now = JSON.stringify(entry);
      const before = JSON.stringify(longest[at]);
      must(now === before, key, `entry ${at + 1} was ${before}, and is ${now}`);
    }
    if (count > longest.length) this.#longest.set(key, entries);
    this.#raise(key, count);
    checkOnce(key, entries);
    checkAlarms(key, entries);
  }

  /** Every account must have been read since the last change, with `pending` alarms left in all. */
  close(pending = 0): void {
    const payments = new Map<string, { readonly payee: string; readonly isOwed: boolean }>();
    let left = 0;
    for (const entries of this.#longest.values()) {
      if (entries.at(-1)?.alarm !== undefined) left++;
      const ids = new Set(entries.map(({ id }) => id));
      for (const { alarm } of entries) {
        // An alarm may pay and then fail, and be replaced before its next run.
        if (alarm?.payee !== undefined)
          payments.set(paymentOf(alarm), { payee: alarm.payee, isOwed: ids.has(firingOf(alarm)) });
      }
    }
    if (left !== pending) throw new Error(`${left} alarms have not fired, and not ${pending}`);
    for (const [id, { isOwed, payee }] of payments) {
      const isPaid = this.#longest.get(payee)?.some((entry) => entry.id === id) === true;
      must(isPaid || !isOwed, payee, `"${id}" is missing, although its alarm has fired`);
    }
    for (const call of this.#calls.values()) this.#checkCall(call);
    for (const [key, entries] of this.#longest) {
      for (const { id, ranAtMs } of entries) {
        const target = this.#calls.get(id)?.key ?? payments.get(id)?.payee;
        must(ranAtMs !== undefined || target === key, key, `nobody has sent "${id}" here`);
      }
    }
  }

  /** The counts, with those of the alarms that the statements show. */
  summary(): Record<string, number> {
    const entries = [...this.#longest.values()].flat();
    const ending = (text: string): number => entries.filter(({ id }) => id.endsWith(text)).length;
    const alarms = {
      alarm: ending(" fired"),
      follower: ending("+ fired"),
      payment: ending(" paid"),
    };
    return { ...this.counts, ...alarms };
  }

  #checkCall({ key, order, outcome }: Call): void {
    const { amount, ending, id } = order;
    const entries = this.#longest.get(key) ?? [];
    const number = entries.findIndex((entry) => entry.id === id && entry.amount === amount) + 1;
    const place = number === 0 ? "is missing" : `is entry ${number}`;
    const isRefused = ending === 500 || ending === "throw";
    must(!isRefused || number === 0, key, `${id} ended with ${ending}, but ${place}`);
    must(outcome !== "not applied" || number === 0, key, `${id} was not applied, but ${place}`);
    if (typeof outcome !== "number") return;
    must(number === outcome, key, `${id} was acknowledged as entry ${outcome}, but ${place}`);
  }

  #raise(key: string, count: number): void {
    this.#floors.set(key, Math.max(count, this.floorOf(key)));
  }

  #count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }
}

/** The status of a handler's own response, and its body. */
export function outcomeOf(status: number, body: string): Outcome {
  if (status === 500) return "not applied";
  if ((status === 200 || status === 409) && /^\d+$/.test(body)) return Number(body);
  throw new Error(`no handler answers with status ${status} and "${body}"`);
}

function checkOnce(key: string, entries: readonly Entry[]): void {
  const ids = new Set<string>();
  for (const { id } of entries) {
    must(!ids.has(id), key, `"${id}" has taken effect twice`);
    ids.add(id);
  }
}

function checkAlarms(key: string, entries: readonly Entry[]): void {
  let due: Alarm | undefined;
  for (const [at, { alarm, ranAtMs }] of entries.entries()) {
    if (ranAtMs !== undefined) {
      must(due !== undefined, key, `entry ${at + 1} is of an alarm that had fired or was deleted`);
      const earlyMs = (due?.atMs ?? 0) - ranAtMs;
      must(earlyMs <= 0, key, `the alarm of ${due?.id} ran ${earlyMs} ms early`);
      must(-earlyMs >= (due?.failsForMs ?? 0), key, `a failed run of ${due?.id} was committed`);
    }
    due = alarm;
  }
}

function must(holds: boolean, key: string, otherwise: string): void {
  if (!holds) throw new Error(`account ${key}: ${otherwise}`);
}
