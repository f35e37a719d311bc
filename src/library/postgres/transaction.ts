/**
 * One attempt at a fenced transaction. The SQL routines make the decisions; this file calls them in
 * three round trips. COMMIT travels alone, so that any earlier failure has a certain outcome.
 */

import { isSameBody, otherBody } from "../request/operation.ts";
import { type PostgresClient, queryAll } from "./connection.ts";
import {
  codeOf,
  expiredId,
  explainCommit,
  isConflict,
  QUERY_CANCELED,
  throwOwnError,
  throwSetupError,
  transient,
  unreadResult,
} from "./failures.ts";
import type { InstalledSchema } from "./installation.ts";
import { lend } from "./lent-client.ts";
import type { Plan } from "./options.ts";
import { resultToText, textToResult } from "./results.ts";
import { EVICTION_MS } from "./sql/epochs.ts";
import {
  claimOnOldSchema,
  FINISH_ON_OLD_SCHEMA,
  KEEP_BODY,
  READ_BODY,
  SWEEP,
  SWEEP_CHANCE,
} from "./sql/operations.ts";
import { SCHEMA_VERSION } from "./sql/schema.ts";
import { literal } from "./sql/text.ts";

const RAISED_TOKENS_MAX = 100_000;
const FINISH = "SELECT cadastre.finish($1, $2)";
const ISOLATION = "current_setting('transaction_isolation') AS isolation";

export async function runTransaction<Client extends PostgresClient, T>(
  client: Client,
  schema: InstalledSchema,
  plan: Plan,
  work: (client: Client) => T | Promise<T>,
): Promise<T> {
  const { isolation, stored } = await enter(client, schema, plan).catch((error: unknown) => {
    schema.raised.delete(plan.token);
    return throwSetupError(error);
  });
  const { body } = plan;
  if (typeof stored === "string") {
    if (body !== undefined) await checkBody(client, body);
    // The operation has been applied, so a connection that breaks now must not say otherwise.
    await commit(client);
    return textToResult(stored) as T;
  }
  const result = await lend(client, String(isolation), work);
  const text = plan.isDeduplicated ? resultToText(result) : "";
  const finish = schema.version === 1 && plan.isDeduplicated ? FINISH_ON_OLD_SCHEMA : FINISH;
  // This fails if the work has swallowed an error, whereas COMMIT would roll back without one.
  await client.query(finish, [text, plan.retentionMs]).catch(throwOwnError);
  if (body !== undefined)
    await client.query(KEEP_BODY, [body.rowId, body.digest, plan.retentionMs]).catch(throwOwnError);
  await commit(client);
  return plan.isDeduplicated ? (textToResult(text) as T) : result;
}

async function checkBody(client: PostgresClient, body: NonNullable<Plan["body"]>): Promise<void> {
  const { rows } = await client.query(READ_BODY, [body.rowId]).catch((error: unknown) => {
    throw isConflict(error) ? error : unreadResult(error);
  });
  if (!isSameBody(rows[0]?.["result"] as string | undefined, body.digest))
    throw expiredId("body", new Error(otherBody().message));
}

async function enter(
  client: PostgresClient,
  { raised, version }: InstalledSchema,
  plan: Plan,
): Promise<Record<string, unknown>> {
  if (!raised.has(plan.token)) {
    await raiseEpoch(client, plan);
    if (raised.size >= RAISED_TOKENS_MAX) raised.clear();
    raised.add(plan.token);
  }
  // PostgreSQL fixes a statement's timeout when it starts, so `enter` cannot lift its own. The lock
  // timeout bounds these waits, and `enter` sets the statement timeout for those that follow it.
  const limits = `SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = ${plan.timeoutMs};`;
  const sweep =
    Math.random() < SWEEP_CHANCE
      ? `BEGIN ISOLATION LEVEL READ COMMITTED; ${limits} ${SWEEP} COMMIT; `
      : "";
  return queryAll(client, `${sweep}${plan.begin}; ${limits} ${enterSql(plan, version)}`);
}

/**
 * The call commits, so no SET LOCAL can precede it, and behind PgBouncer a SET would reach other
 * clients. We repeat a cancelled call instead. Its grace counts from the mark that it committed.
 */
async function raiseEpoch(client: PostgresClient, { graceMs, headers }: Plan): Promise<void> {
  const endMs = performance.now() + graceMs + EVICTION_MS;
  for (;;) {
    try {
      await client.query("CALL cadastre.raise_epoch($1, $2)", [headers, graceMs]);
      return;
    } catch (cause) {
      if (codeOf(cause) !== QUERY_CANCELED) throw cause;
      if (performance.now() < endMs) continue;
      const message =
        "statement_timeout kept cancelling the wait for earlier owners; raise it, or give all " +
        "owners one role or pg_signal_backend";
      throw transient(new Error(message, { cause }));
    }
  }
}

function enterSql(plan: Plan, version: number): string {
  const [headers, scope] = [headersSql(plan), literal(plan.scope)];
  const rest = `${scope}, ${literal(plan.readOnly)}, ${literal(plan.timeoutMs)}`;
  const columns = ISOLATION + versionCheck(version);
  if (version >= SCHEMA_VERSION || !plan.isDeduplicated) {
    return `SELECT cadastre.enter(${headers}, ${rest}) AS stored, ${columns}`;
  }
  return `SELECT cadastre.enter(${headers} - 'cadastre-operation', ${rest}), ${columns};
    DO ${literal(claimOnOldSchema(version, headers, scope))};
    SELECT current_setting('cadastre.stored')::jsonb ->> 0 AS stored`;
}

/** The cast fails if the schema was dropped, and an earlier release has installed its own. */
function versionCheck(version: number): string {
  if (version === 1) return "";
  if (version === 2) return ", 'cadastre.installation'::regclass";
  return `, 'cadastre.version_${version}'::regproc`;
}

/** A repeat grows older while it waits for a connection, or for an earlier owner. */
function headersSql({ firstSentAtMs, headers, retentionMs }: Plan): string {
  const fixed = `${literal(headers)}::jsonb`;
  if (firstSentAtMs === undefined) return fixed;
  const ageMs = Math.floor(performance.now() - firstSentAtMs);
  const times = { "cadastre-age": ageMs, "cadastre-retention": retentionMs };
  return `(${fixed} || ${literal(JSON.stringify(times))})`;
}

async function commit(client: PostgresClient): Promise<void> {
  try {
    await client.query("COMMIT");
  } catch (error) {
    throw explainCommit(error);
  }
}
