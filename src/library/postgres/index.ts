/**
 * The public entry point `cadastre/postgres`: fenced and deduplicated PostgreSQL transactions.
 */

export type { PostgresClient, PostgresPool } from "./connection.ts";
export { type PostgresFence, postgresFence } from "./fence.ts";
export type { FencedContext, PostgresFenceOptions, TransactionOptions } from "./options.ts";
export { FENCE_SQL } from "./sql/schema.ts";
