/**
 * An application for tests of a key's state (law 60). Each key is an account, whose changes are
 * appended to a list of entries. Nothing here is idempotent, so a change that is lost, repeated or
 * half written shows in the account's statement. Real processes load this file too.
 */

import type { KeyState } from "../../../src/library/request/key-state.ts";

/** What an alarm does, beside adding its entry. */
export interface Plan {
  readonly delayMs: number;
  /** It sets so many further alarms, one after the other. */
  readonly followers: number;
  /** A run fails after all its work, until this long after the alarm's time. */
  readonly failsForMs: number;
  /** Every run fails in this keyspace, before it pays. */
  readonly failsIn?: string | undefined;
  /** It pays into this other account. */
  readonly payee?: string | undefined;
}

/** The body of a POST. */
export interface Order {
  readonly id: string;
  readonly amount: number;
  /** Sets an alarm, if the account has none or `clears` is set. */
  readonly plan?: Plan | undefined;
  /** Deletes or replaces the account's alarm. */
  readonly clears?: boolean | undefined;
  /** How the handler ends, after it has made its changes. */
  readonly ending: 200 | 409 | 500 | "throw";
}

export interface Alarm extends Plan {
  readonly id: string;
  readonly atMs: number;
}

export interface Entry {
  readonly id: string;
  readonly amount: number;
  /** Set in an alarm's entry: when its run began, by the owner's wall clock. */
  readonly ranAtMs?: number | undefined;
  /** The account's alarm after this entry. */
  readonly alarm?: Alarm | undefined;
}

/** The answer to a GET. Each field comes from a read of its own. */
export interface Statement {
  readonly count: number;
  readonly entries: readonly Entry[];
  readonly balance: number;
  /** The rows that name the last entry. Each commit deletes one and adds one. */
  readonly lastIds: readonly string[];
}

/** What a node or a service gives to one request or alarm. */
export interface Tools {
  readonly state: {
    [Call in keyof KeyState]: (
      ...given: Parameters<KeyState[Call]>
    ) => ReturnType<KeyState[Call]> | Promise<Awaited<ReturnType<KeyState[Call]>>>;
  };
  readonly keyspace: string;
  readonly nowMs: () => number;
  /** Lets other requests in between two steps. */
  readonly pause: () => Promise<void>;
  /** Rejects unless the order was acknowledged. */
  readonly send: (key: string, order: Order) => Promise<void>;
}

export const ON_PURPOSE = "the handler fails on purpose";
const PAGE_ROWS = 100;

export const firingOf = (alarm: Alarm): string => `${alarm.id} fired`;
export const paymentOf = (alarm: Alarm): string => `${alarm.id} paid`;

/** Answers with the entry's number, which counts from 1. */
export async function post(tools: Tools, order: Order): Promise<{ status: number; body: string }> {
  const { amount, clears, ending, id, plan } = order;
  const { count, last } = await lastOf(tools);
  const kept = clears === true ? undefined : last?.alarm;
  const alarm = kept ?? (plan && { ...plan, id, atMs: Math.ceil(tools.nowMs() + plan.delayMs) });
  if (clears === true) await tools.state.deleteAlarm();
  if (alarm?.id === id) await tools.state.setAlarm(alarm.atMs);
  await append(tools, count, last, { id, amount, alarm });
  if (ending === "throw") throw new Error(ON_PURPOSE);
  return { status: ending, body: String(count + 1) };
}

/** It never deletes the alarm, because the commit must do that. */
export async function fire(tools: Tools): Promise<void> {
  const ranAtMs = tools.nowMs();
  const { count, last } = await lastOf(tools);
  const due = last?.alarm;
  if (due === undefined) return append(tools, count, last, { id: "no alarm", amount: 0, ranAtMs });
  const { delayMs, failsForMs, failsIn, followers, payee } = due;
  const atMs = Math.ceil(ranAtMs + delayMs);
  const next = { ...due, id: `${due.id}+`, atMs, followers: followers - 1 };
  const alarm = followers > 0 ? next : undefined;
  if (alarm !== undefined) await tools.state.setAlarm(atMs);
  await append(tools, count, last, { id: firingOf(due), amount: -1, ranAtMs, alarm });
  if (failsIn === tools.keyspace) throw new Error(ON_PURPOSE);
  if (payee !== undefined) await tools.send(payee, { id: paymentOf(due), amount: 1, ending: 200 });
  if (ranAtMs >= due.atMs && ranAtMs < due.atMs + failsForMs) throw new Error(ON_PURPOSE);
}

export async function statementOf({ pause, state }: Tools): Promise<Statement> {
  const count = Number((await state.get("count")) ?? 0);
  await pause();
  const entries: Entry[] = [];
  let after: string | undefined;
  do {
    const page = await state.list({ prefix: "entry/", after, limit: PAGE_ROWS });
    entries.push(...page.rows.map(({ value }) => JSON.parse(value.toString()) as Entry));
    after = page.next;
  } while (after !== undefined);
  await pause();
  const balance = Number((await state.get("balance")) ?? 0);
  const { rows } = await state.list({ prefix: "last/" });
  return { count, entries, balance, lastIds: rows.map(({ name }) => name.slice("last/".length)) };
}

async function lastOf({ state }: Tools): Promise<{ count: number; last: Entry | undefined }> {
  const count = Number((await state.get("count")) ?? 0);
  const value = await state.get(rowOf(count));
  return { count, last: value && (JSON.parse(value.toString()) as Entry) };
}

async function append(
  { pause, state }: Tools,
  count: number,
  last: Entry | undefined,
  entry: Entry,
): Promise<void> {
  await state.put(rowOf(count + 1), JSON.stringify(entry));
  await state.put("count", String(count + 1));
  await pause();
  await state.put("balance", String(Number((await state.get("balance")) ?? 0) + entry.amount));
  if (last !== undefined) await state.delete(`last/${last.id}`);
  await state.put(`last/${entry.id}`, "");
}

export function rowOf(number: number): string {
  return `entry/${String(number).padStart(6, "0")}`;
}
