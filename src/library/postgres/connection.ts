/**
 * A pooled connection for the length of one transaction. The types describe the part of `pg` that
 * the fence uses, so that neither the package nor its types have to be installed.
 */

import { codeOf, explain, SetupError, transient } from "./failures.ts";

/** The part of a `pg.PoolClient` that the fence uses. */
export interface PostgresClient {
  query(text: string, values?: unknown[]): Promise<{ rows: Record<string, unknown>[] }>;
  release(destroy?: boolean): void;
  on(event: "error", listener: (error: Error) => void): unknown;
  off(event: "error", listener: (error: Error) => void): unknown;
}

/** The part of a `pg.Pool` that the fence uses. */
export interface PostgresPool<Client extends PostgresClient = PostgresClient> {
  readonly totalCount: number;
  connect(): Promise<Client>;
  /** Never called. TypeScript infers `Client` only if the overloads line up with those of `pg`. */
  connect(callback: never): void;
  on(event: "error", listener: (error: Error) => void): unknown;
  off(event: "error", listener: (error: Error) => void): unknown;
}

/** The pool drops an idle connection that breaks, but without a listener it ends the process. */
export function tolerateIdleErrors(pool: PostgresPool): void {
  pool.off("error", ignore);
  pool.on("error", ignore);
}

/** If `use` throws, its transaction is rolled back, or else the connection is destroyed. */
export async function withConnection<Client extends PostgresClient, T>(
  pool: PostgresPool<Client>,
  use: (client: Client) => Promise<T>,
): Promise<T> {
  const client = await pool.connect().catch((error: unknown) => {
    // Another attempt cannot fix a wrong password or database name.
    throw /^(28|3D|42)/.test(codeOf(error)) ? error : transient(error);
  });
  let broken: unknown;
  const onError = (error: unknown): void => void (broken ??= error);
  client.on("error", onError);
  try {
    return await use(client);
  } catch (error) {
    // A pooled connection would stay with the standby after its address has moved on.
    if (error instanceof SetupError && error.lacks === "primary") onError(error);
    else await client.query("ROLLBACK").catch(onError);
    throw explain(error, broken);
  } finally {
    client.release(broken !== undefined);
    client.off("error", onError);
  }
}

/** Sends several statements in one round trip, and merges the first rows of their results. */
export async function queryAll(
  client: PostgresClient,
  statements: string,
): Promise<Record<string, unknown>> {
  const results = [await client.query(statements)].flat();
  return Object.fromEntries(results.flatMap(({ rows }) => Object.entries(rows[0] ?? {})));
}

function ignore(): void {}
