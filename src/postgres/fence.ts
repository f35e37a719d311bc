/**
 * Fenced transactions on a `pg` pool. The decisions are made by the SQL routines of schema.ts; this
 * file calls them in order, and repeats a transaction that has lost a conflict.
 */

import { setTimeout as sleep } from "node:timers/promises";
import {
  lend,
  type PostgresClient,
  type PostgresPool,
  tolerateIdleErrors,
  withConnection,
} from "./connection.ts";
import { explainCommit, isConflict, transient } from "./failures.ts";
import {
  checkOptions,
  type FencedContext,
  type Plan,
  planOf,
  type PostgresFenceOptions,
  type TransactionOptions,
} from "./options.ts";
import { resultToText, textToResult } from "./results.ts";
import { FENCE_SQL } from "./schema.ts";

const ATTEMPTS_MAX = 10;
/** One message, so that a process which freezes cannot keep the installation's lock. */
const INSTALL = `BEGIN ISOLATION LEVEL READ COMMITTED; ${FENCE_SQL} COMMIT`;

/** All fences of a pool share its stored results. */
const writingByPool = new WeakMap<PostgresPool, WeakSet<FencedContext>>();

/** What `postgresFence` returns. */
export interface PostgresFence<Client extends PostgresClient = PostgresClient> {
  /**
   * Runs `work` in a transaction, unless a higher epoch has used the context's keys. A repeat of a
   * committed operation gets the stored result instead. After a deadlock or a serialization
   * failure, `work` is called again.
   *
   * Throws what `work` throws, or a `Rejection`. After STALE_EPOCH and TRANSIENT, this call has
   * committed nothing. After UNCERTAIN, only a repeat with the same operation id is safe.
   */
  transaction<T>(
    context: FencedContext,
    work: (client: Client) => T | Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>;
}

/**
 * Fences the transactions of a `pg.Pool`. The first one creates the schema `cadastre` if needed.
 *
 * @example
 * const fence = postgresFence(new pg.Pool());
 * await fence.transaction(context, async (client) => {
 *   await client.query("UPDATE counters SET count = count + 1 WHERE key = $1", [context.key]);
 * });
 */
export function postgresFence<Client extends PostgresClient>(
  pool: PostgresPool<Client>,
  defaults: PostgresFenceOptions = {},
): PostgresFence<Client> {
  if (typeof (pool as PostgresPool | undefined)?.totalCount !== "number") {
    throw new TypeError("postgresFence needs a pool; pass new pg.Pool(), not a client or a URL");
  }
  checkOptions(defaults);
  tolerateIdleErrors(pool);
  let installed: Promise<unknown> | undefined;
  const install = (): Promise<unknown> =>
    (installed ??= withConnection(pool, (client) => client.query(INSTALL)).catch(
      (error: unknown) => {
        installed = undefined;
        throw error;
      },
    ));
  // A node makes a context for each attempt. A second write under one of them is therefore new
  // work, which would be skipped silently as a repeat of the first.
  const writing = writingByPool.get(pool) ?? new WeakSet();
  writingByPool.set(pool, writing);
  return {
    async transaction(context, work, options = {}) {
      const plan = planOf(context, options, defaults);
      if (typeof work !== "function") {
        throw new TypeError("work is not a function; pass one that takes the client");
      }
      const isNamed = options.scope !== undefined || options.operationId !== undefined;
      const mustBeOnly = plan.isDeduplicated && !isNamed && context.rangeId !== undefined;
      if (mustBeOnly && writing.has(context)) {
        throw new Error(
          "this request already has a transaction; give each its own scope, or set readOnly",
        );
      }
      if (mustBeOnly) writing.add(context);
      try {
        await install();
        return await despiteConflicts(() => withConnection(pool, (one) => run(one, plan, work)));
      } catch (error) {
        if (mustBeOnly) writing.delete(context);
        throw error;
      }
    },
  };
}

async function despiteConflicts<T>(attempt: () => Promise<T>): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!isConflict(error)) throw error;
      if (count === ATTEMPTS_MAX) throw transient(error);
    }
    await sleep(Math.random() * 2 ** count);
  }
}

async function run<Client extends PostgresClient, T>(
  client: Client,
  plan: Plan,
  work: (client: Client) => T | Promise<T>,
): Promise<T> {
  await client.query("CALL cadastre.raise_epoch($1, $2)", [plan.headers, plan.graceMs]);
  await client.query(plan.begin);
  const values = [plan.headers, plan.scope, plan.readOnly, plan.timeoutMs];
  const { rows } = await client.query("SELECT cadastre.enter($1, $2, $3, $4) AS stored", values);
  const stored = rows[0]?.["stored"];
  if (typeof stored === "string") {
    // The operation has been applied, so a connection that breaks now must not say otherwise.
    await commit(client);
    return textToResult(stored) as T;
  }
  const result = await lend(client, work);
  const text = plan.isDeduplicated ? resultToText(result) : "";
  // This fails if the work has swallowed an error, whereas COMMIT would roll back without one.
  await client.query("SELECT cadastre.finish($1, $2)", [text, plan.retentionMs]);
  await commit(client);
  return plan.isDeduplicated ? (textToResult(text) as T) : result;
}

async function commit(client: PostgresClient): Promise<void> {
  try {
    await client.query("COMMIT");
  } catch (error) {
    throw explainCommit(error);
  }
}
