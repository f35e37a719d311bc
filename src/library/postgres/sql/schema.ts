/**
 * The fence's tables, and the statement that installs or migrates them (decision 0068). Running
 * fences of earlier releases call the same routines, so a migration changes no signature.
 */

import { EPOCH_ROUTINES } from "./epochs.ts";
import { OPERATION_ROUTINES } from "./operations.ts";

const VERSION_1 = `
IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'cadastre') THEN
  CREATE SCHEMA cadastre;
END IF;
CREATE TYPE cadastre.span AS RANGE (subtype = bytea);

-- One row for each fence token in use. A key's high-water mark is the highest epoch among the rows
-- that contain it.
CREATE TABLE cadastre.marks (
  id bytea PRIMARY KEY,
  keyspace text NOT NULL,
  span cadastre.span NOT NULL,
  epoch bigint NOT NULL,
  -- The keyspace and the span, with the bounds shortened to fit into an index.
  outline cadastre.span NOT NULL,
  raised_at timestamptz NOT NULL,
  -- No transaction of a lower epoch is open on these keys any more.
  is_ready boolean NOT NULL
);
CREATE INDEX ON cadastre.marks USING gist (outline);

CREATE TABLE cadastre.operations (
  id bytea PRIMARY KEY,
  result text NOT NULL,
  expires_at timestamptz NOT NULL
);
CREATE INDEX ON cadastre.operations (expires_at);`;

const VERSION_2 = `
CREATE TABLE cadastre.installation (
  version integer PRIMARY KEY,
  -- Earlier results may have been dropped with an earlier schema.
  results_since timestamptz NOT NULL
);
-- Version 1 did not record when it was created, but that was before its oldest mark.
INSERT INTO cadastre.installation SELECT 2, least(min(raised_at), clock_timestamp())
FROM cadastre.marks;

CREATE TABLE cadastre.bindings (
  keyspace text PRIMARY KEY,
  cluster text NOT NULL,
  generation integer NOT NULL,
  -- The cluster got the keyspace from rebind, and not by using it.
  is_rebound boolean NOT NULL DEFAULT false,
  -- The clusters that a higher generation has displaced. The next rebind retires them.
  superseded text[] NOT NULL DEFAULT '{}',
  -- The clusters that rebind has replaced. Not even a higher generation brings them back.
  retired text[] NOT NULL DEFAULT '{}'
);

-- The route's digest and the caller, with a space between them. Either may be empty.
ALTER TABLE cadastre.operations ADD COLUMN origin text;`;

const VERSION_3 = `
CREATE FUNCTION cadastre.version_3() RETURNS void LANGUAGE sql AS '';`;

const VERSION_4 = `
CREATE FUNCTION cadastre.version_4() RETURNS void LANGUAGE sql AS '';`;

const VERSION_5 = `
CREATE FUNCTION cadastre.version_5() RETURNS void LANGUAGE sql AS '';`;

/** A change to a routine needs a new entry too, which creates a function such as `version_3`. */
const MIGRATIONS = [VERSION_1, VERSION_2, VERSION_3, VERSION_4, VERSION_5];
export const SCHEMA_VERSION: number = MIGRATIONS.length;

const SHARE_GRANTS = `
-- GRANT ON ALL TABLES does not cover later ones, so they get the owner and the grants of the marks.
FOR command IN
  SELECT format('ALTER %s OWNER TO %s', added, relowner::regrole)
  FROM pg_class, unnest(ARRAY[
    'TABLE cadastre.installation', 'TABLE cadastre.bindings', 'PROCEDURE cadastre.rebind']) added
  WHERE oid = 'cadastre.marks'::regclass
  UNION ALL
  SELECT format('GRANT %s ON cadastre.installation, cadastre.bindings TO %s', privilege_type,
    CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
  FROM pg_class, aclexplode(relacl) WHERE oid = 'cadastre.marks'::regclass
LOOP
  EXECUTE command;
END LOOP;`;

/**
 * Counts the objects that mark the versions. The number in `cadastre.installation` proves nothing,
 * because logical replication and a restore of the data copy it without the routines.
 */
export const INSTALLED_VERSION = `(
  SELECT count(*) FROM pg_tables
  WHERE schemaname = 'cadastre' AND tablename IN ('marks', 'installation')
) + (
  SELECT count(*) FROM pg_proc JOIN pg_namespace space ON space.oid = pronamespace
  WHERE nspname = 'cadastre' AND proname LIKE 'version%')`;

const FIND_VERSION = `
installed := ${INSTALLED_VERSION};`;

/** This has a block of its own, so that a migration which fails does not undo it. */
const RESTORE_ROW = `
IF installed > 1 THEN BEGIN
  IF NOT EXISTS (SELECT FROM cadastre.installation) THEN
    -- The tables were truncated, or copied without their rows.
    PERFORM pg_advisory_xact_lock(hashtextextended('cadastre.install', 0));
    INSERT INTO cadastre.installation SELECT installed, clock_timestamp()
    WHERE NOT EXISTS (SELECT FROM cadastre.installation);
  END IF;
EXCEPTION WHEN insufficient_privilege THEN NULL;
END; END IF;`;

const SPARE_SUBSCRIBERS = `
-- A subscriber stops all of its tables at the first row of a table or column that it lacks.
IF installed = 1 AND EXISTS (SELECT FROM pg_publication_tables WHERE schemaname = 'cadastre') THEN
  PERFORM set_config('cadastre.obstacle',
    'it is published for logical replication, and its subscribers must be migrated first', true);
  RETURN;
END IF;`;

/**
 * Transactions queue behind a migration that waits for its lock, so each attempt waits briefly.
 * If an older schema has to stay, the setting `cadastre.obstacle` says why.
 */
export function installSql(by: "library" | "operator"): string {
  const [attempts, whenBusy] = by === "library" ? [1, "WARNING"] : [6, "EXCEPTION"];
  const steps = MIGRATIONS.map((sql, from) => `IF installed <= ${from} THEN${sql}\nEND IF;`);
  return `DO $install$
DECLARE
  installed integer := 0;
  command text;
  own_timeout text := current_setting('lock_timeout');
BEGIN${FIND_VERSION}${RESTORE_ROW}
FOR attempt IN 1..${attempts} LOOP BEGIN${FIND_VERSION}
-- Processes that start together must not wait for each other's attempts in turn.
IF installed = 1 THEN PERFORM set_config('lock_timeout', (attempt * 500)::text, true); END IF;
PERFORM pg_advisory_xact_lock(hashtextextended('cadastre.install', 0));
PERFORM set_config('lock_timeout', own_timeout, true);${FIND_VERSION}
IF installed >= ${SCHEMA_VERSION} THEN RETURN; END IF;
${by === "library" ? SPARE_SUBSCRIBERS : ""}
PERFORM set_config('lock_timeout', (attempt * 500)::text, true);
${[...steps, EPOCH_ROUTINES, OPERATION_ROUTINES].join("\n")}
IF installed < 2 THEN${SHARE_GRANTS}
END IF;
UPDATE cadastre.installation SET version = ${SCHEMA_VERSION}
WHERE version < ${SCHEMA_VERSION};
PERFORM set_config('lock_timeout', own_timeout, true);
RETURN;
EXCEPTION WHEN insufficient_privilege THEN
  IF installed = 0 THEN RAISE; END IF;
  RAISE WARNING 'the schema cadastre was not migrated (%); run this as its owner',
    set_config('cadastre.obstacle', SQLERRM, true);
  RETURN;
WHEN lock_not_available OR deadlock_detected THEN
  IF installed = 0 THEN RAISE; END IF;
  IF attempt < ${attempts} THEN PERFORM pg_sleep(1); END IF;
END; END LOOP;
RAISE ${whenBusy} 'the schema cadastre was not migrated (%); run this again when that has ended',
  set_config('cadastre.obstacle', 'a long transaction is using cadastre.operations', true);
END $install$;`;
}

/**
 * One SQL statement that creates the schema `cadastre`, or migrates an older one. `postgresFence`
 * does that by itself. It is exported for migrations, and for services in other languages.
 */
export const FENCE_SQL: string = installSql("operator");
