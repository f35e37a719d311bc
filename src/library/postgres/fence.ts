/**
 * Fenced transactions on a `pg` pool. This file checks the arguments, and repeats an attempt that
 * has lost a conflict, reached a standby, or found the schema missing.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { RunningHandler } from "../request/running-handler.ts";
import {
  type PostgresClient,
  type PostgresPool,
  tolerateIdleErrors,
  withConnection,
} from "./connection.ts";
import { isConflict, SetupError, transient } from "./failures.ts";
import { Installation, type InstalledSchema } from "./installation.ts";
import {
  checkDefaults,
  type FencedContext,
  planOf,
  type PostgresFenceOptions,
  type TransactionOptions,
} from "./options.ts";
import { runTransaction } from "./transaction.ts";

const ATTEMPTS_MAX = 10;
const REPAIRS_MAX = 2;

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
 * Fences the transactions of a `pg.Pool`. The first one creates or migrates the schema `cadastre`.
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
  checkDefaults(defaults);
  tolerateIdleErrors(pool);
  const installation = new Installation(pool);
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
      // A repeat skips the work, and a conflict runs it again.
      const name = JSON.stringify([context.key, options.scope, options.operationId]);
      const step: typeof work = plan.isDeduplicated
        ? (client) => RunningHandler.step(name, () => work(client))
        : work;
      try {
        return await withRetries(pool, installation, context, (schema) =>
          withConnection(pool, (client) => runTransaction(client, schema, plan, step)),
        );
      } catch (error) {
        if (mustBeOnly) writing.delete(context);
        throw error;
      }
    },
  };
}

async function withRetries<T>(
  pool: PostgresPool,
  installation: Installation,
  { fenceToken }: FencedContext,
  attempt: (schema: InstalledSchema) => Promise<T>,
): Promise<T> {
  // Every pooled connection may lead to a standby, and each attempt discards one of them.
  let repairsLeft = pool.totalCount + REPAIRS_MAX;
  for (let conflicts = 0; ;) {
    try {
      await installation.admit(fenceToken);
      return await attempt(await installation.ensure());
    } catch (error) {
      if (error instanceof SetupError) {
        if (error.lacks === "schema") installation.forget();
        if (repairsLeft-- === 0) throw transient(error.cause);
        continue;
      }
      if (!isConflict(error)) throw error;
      if (++conflicts === ATTEMPTS_MAX) throw transient(error);
    }
    await sleep(Math.random() * 2 ** conflicts);
  }
}
