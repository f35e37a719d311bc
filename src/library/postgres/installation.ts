/**
 * What one fence believes about its database: the schema's version, and the epochs that are raised.
 * It only saves round trips. Each transaction is checked in the database, which corrects it.
 */

import { isTrialCluster } from "../../common/base/trial-cluster.ts";
import type { FenceToken } from "../fence/guard/admission.ts";
import { type PostgresPool, queryAll, withConnection } from "./connection.ts";
import { throwSetupError } from "./failures.ts";
import { trialCheck } from "./sql/restores.ts";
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
/** What each earlier version lacks, beginning with version 1. */
const LACKS = [
  "it does not tell clusters apart, does not know when its results begin, and checks no route, " +
    "caller or age for other languages",
  "a scope does not replace the route for other languages and release 0.4.0",
  "it does not tell two restores apart, and lets in a trial of other languages and release 0.6.0",
  "for other languages it skips a request's second transaction without a scope, and does not " +
    "tell the callers of nested writes apart",
];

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

  /** Refuses a trial in a real cluster's database, which it must not even migrate. */
  async admit({ clusterId = "", keyspace }: FenceToken): Promise<void> {
    if (!isTrialCluster(clusterId)) return;
    await withConnection(this.#pool, (client) =>
      client.query(trialCheck(keyspace, clusterId)).catch(throwSetupError),
    );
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
      const lacks = LACKS[version - 1];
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
