/**
 * What one fence believes about its database: the schema's version, and the epochs that are raised.
 * It only saves round trips. Each transaction is checked in the database, which corrects it.
 */

import { type PostgresPool, queryAll, withConnection } from "./connection.ts";
import { throwSetupError } from "./failures.ts";
import { INSTALLED_VERSION, installSql, SCHEMA_VERSION } from "./sql/schema.ts";

const MIGRATION_RETRY_MS = 60_000;
/**
 * One message, so that a process which freezes cannot keep the installation's lock. A session's
 * short statement timeout would fail a migration that is about to give up by itself.
 */
const INSTALL = `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = 0;
${installSql("library")}
SELECT current_setting('cadastre.obstacle', true) AS obstacle, ${INSTALLED_VERSION} AS installed;
COMMIT`;
const LACKS_OF_VERSION_1 =
  "it does not tell clusters apart, does not know when its results begin, and checks no route, " +
  "caller or age for other languages";
const LACKS_OF_VERSION_2 =
  "a scope does not replace the route for other languages and release 0.4.0";

export interface InstalledSchema {
  readonly version: number;
  /** The `token` of each plan whose epoch this fence has raised. */
  readonly raised: Set<string>;
}

export class Installation {
  readonly #pool: PostgresPool;
  #schema: Promise<InstalledSchema> | undefined;
  #retryAtMs = Infinity;
  #hasWarned = false;

  constructor(pool: PostgresPool) {
    this.#pool = pool;
  }

  ensure(): Promise<InstalledSchema> {
    if (performance.now() >= this.#retryAtMs) this.forget();
    return (this.#schema ??= this.#install().catch((error: unknown) => {
      this.forget();
      throw error;
    }));
  }

  forget(): void {
    this.#schema = undefined;
    this.#retryAtMs = Infinity;
  }

  async #install(): Promise<InstalledSchema> {
    const { installed, obstacle } = await withConnection(this.#pool, (client) =>
      queryAll(client, INSTALL).catch(throwSetupError),
    );
    const version = Number(installed);
    const isOld = version < SCHEMA_VERSION;
    if (isOld) this.#retryAtMs = performance.now() + MIGRATION_RETRY_MS;
    if (isOld && !this.#hasWarned) {
      const lacks = version === 1 ? LACKS_OF_VERSION_1 : LACKS_OF_VERSION_2;
      process.emitWarning(
        `the PostgreSQL schema cadastre was not migrated (${String(obstacle)}), so ${lacks}; ` +
          "run FENCE_SQL as the schema's owner",
        { code: "CADASTRE_OLD_SCHEMA" },
      );
    }
    this.#hasWarned = isOld;
    return { version, raised: new Set() };
  }
}
