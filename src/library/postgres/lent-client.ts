/**
 * The client that work is given. It cannot end the fenced transaction, or be used after it.
 */

import type { PostgresClient } from "./connection.ts";
import { NestedTransactions } from "./nested-transactions.ts";

type AnyFunction = (...args: unknown[]) => unknown;

/**
 * Lends the client until `work` settles. A later query, such as one from the surviving branch of a
 * failed `Promise.all`, would run unfenced or inside another caller's transaction.
 */
export async function lend<Client extends PostgresClient, T>(
  client: Client,
  isolation: string,
  work: (client: Client) => T | Promise<T>,
): Promise<T> {
  let isOpen = true;
  const nested = new NestedTransactions(isolation);
  const send = client.query.bind(client) as AnyFunction;
  const query = (first: unknown, ...rest: unknown[]): unknown => {
    if (!isOpen) return refuseQuery(rest.at(-1));
    const onEnd = nested.trackQuery();
    return sendQuery(send, [rewriteQuery(first, nested), ...rest], onEnd);
  };
  const get = (target: Client, name: string | symbol): unknown =>
    name === "query" ? query : name === "release" ? refuseRelease : Reflect.get(target, name);
  try {
    const result = await work(new Proxy(client, { get }));
    nested.checkEnded();
    return result;
  } finally {
    isOpen = false;
  }
}

/** Calls `onEnd` before the caller sees the result. A cursor counts as ended at once. */
function sendQuery(send: AnyFunction, args: unknown[], onEnd: () => void): unknown {
  const callback = args.at(-1);
  if (typeof callback === "function") {
    return send(...args.slice(0, -1), (...results: unknown[]) => {
      onEnd();
      (callback as AnyFunction)(...results);
    });
  }
  const result = send(...args);
  if (result instanceof Promise) return result.finally(onEnd);
  onEnd();
  return result;
}

function refuseRelease(): never {
  throw new Error("the fence releases the client; do not call release inside the work");
}

/** `pg` takes a text, a configuration, or an object that submits itself, such as a cursor. */
function rewriteQuery(query: unknown, nested: NestedTransactions): unknown {
  if (typeof query === "string") return nested.rewrite(query);
  const config = query as { text?: unknown } | undefined;
  if (typeof config?.text !== "string") return query;
  const text = nested.rewrite(config.text);
  if (text === config.text) return query;
  // The new text may have two statements, which cannot be prepared.
  const changes = { text, name: undefined, queryMode: undefined };
  return Object.assign("submit" in config ? config : { ...config }, changes);
}

/** Knex passes a callback, and would leave a rejected promise unhandled. */
function refuseQuery(callback: unknown): Promise<never> | undefined {
  const error = new Error("the transaction has ended; await every query inside the work");
  if (typeof callback !== "function") return Promise.reject(error);
  process.nextTick(callback, error);
  return undefined;
}
