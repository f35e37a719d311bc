/**
 * The SQL routines that store each operation's result and find it for a repeat (decision 0068).
 *
 * The first route that uses an id gets the row that release 0.3.0 would use. Each further route
 * gets a row of its own, which is found by way of the first. Schema version 1 has no column for a
 * result's route and caller, so there they are in a note: a row whose id is the result's and a "+".
 * With a scope, all routes count as one, except for the application's (decision 0068).
 */

import { AGE_MARGIN_MS, digestOf, FOR_PARENT } from "../../request/operation.ts";

/**
 * The route of every id that the application passes. Without one, a caller who sent the same id to
 * any route would get the application's result, or would keep its work from running.
 */
export const APPLICATION_ROUTE = "\0application";

/** On average, each transaction can delete ten expired rows, and adds at most three. */
export const SWEEP_CHANCE = 0.01;
export const SWEEP = `DELETE FROM cadastre.operations WHERE id = ANY (ARRAY(
      SELECT id FROM cadastre.operations WHERE expires_at < now()
      ORDER BY expires_at LIMIT 1000 FOR UPDATE SKIP LOCKED));`;

/** These take the id of the row with a body's digest. That row outlives its operation's result. */
export const READ_BODY = "SELECT result FROM cadastre.operations WHERE id = $1";
export const KEEP_BODY = `INSERT INTO cadastre.operations
  VALUES ($1, $2, clock_timestamp() + ($3::bigint + 1000) * interval '1 ms')
  ON CONFLICT (id) DO UPDATE SET result = excluded.result, expires_at = excluded.expires_at`;

const REFUSE_AGE = `RAISE SQLSTATE 'YC004' USING MESSAGE =
      'this repeat is older than the stored results; read the data to see whether it ran';`;

/** The rule of `isSameCaller` for programs, whose nested writes belong to the handler's caller. */
const PARENT = `'^${FOR_PARENT}(.{22}).'`;
const IS_SAME_PROGRAM = `
      its_caller LIKE 'library:%' AND my_caller LIKE 'library:%' AND my_caller <> 'library:none'
      AND (substring(its_caller, ${PARENT}) = substring(my_caller, ${PARENT})) IS NOT FALSE`;

const WITH_COLUMN = {
  values: "operation, '', now() + interval '1 day', my_origin",
  since: "(SELECT results_since FROM cadastre.installation)",
  note: "",
};
const WITH_NOTE = {
  values: "operation, '', now() + interval '1 day'",
  since: "'-infinity'",
  note: `IF my_origin IS NOT NULL THEN
    INSERT INTO cadastre.operations VALUES (operation || '+'::bytea, my_origin, now())
    ON CONFLICT (id) DO UPDATE SET result = excluded.result;
    related := related || (operation || '+'::bytea);
  END IF;`,
};

const CLAIM_VARIABLES = `
  my_route text := CASE WHEN headers ->> 'cadastre-route' IS NOT NULL
    THEN cadastre.header(headers, 'route', '^[A-Za-z0-9_-]+$') END;
  my_caller text := CASE WHEN headers ->> 'cadastre-caller' IS NOT NULL
    THEN cadastre.header(headers, 'caller', '^(?:outside|library):[A-Za-z0-9_-]+$') END;
  age_ms bigint := CASE WHEN headers ->> 'cadastre-age' IS NOT NULL
    THEN cadastre.header(headers, 'age', '^[0-9]{1,16}$') END;
  my_origin text := nullif(concat(my_route, ' ', my_caller), ' ');
  operation bytea := sha256(convert_to(jsonb_build_array(
    headers ->> 'cadastre-keyspace',
    cadastre.header(headers, 'epoch-floor', '^[0-9]{1,16}$', '0'),
    CASE WHEN headers ?| '{cadastre-key,cadastre-position}'
      THEN cadastre.header(headers, 'key', '') END,
    -- A counted repetition takes 30 times as long to match. Without a pattern, nothing matches.
    cadastre.header(headers, 'operation',
      CASE WHEN length(headers ->> 'cadastre-operation') <= 128 THEN '^[!-~]+$' END),
    coalesce(scope, '')
  )::text, 'UTF8'));
  earlier jsonb;
  its_origin text;
  its_route text;
  its_caller text;
  application_route text := '${digestOf(APPLICATION_ROUTE)}';
  next_row bytea;
  related bytea[];`;

/** A block that reads `headers` and `scope`, and either sets `stored` or reserves a row. */
function claimSql({ note, since, values }: typeof WITH_NOTE): string {
  return `<<claim>> DECLARE${CLAIM_VARIABLES}
BEGIN
  LOOP
    -- A concurrent repeat waits here until the first attempt has committed or rolled back.
    INSERT INTO cadastre.operations VALUES (${values}) ON CONFLICT DO NOTHING;
    EXIT WHEN FOUND;
    -- The lock keeps the sweep away. As JSON, the row can be read in either version of the schema.
    SELECT to_jsonb(one) INTO earlier FROM cadastre.operations one
    WHERE id = operation FOR KEY SHARE;
    CONTINUE WHEN NOT FOUND;
    its_origin := earlier ->> 'origin';
    IF its_origin IS NULL THEN
      SELECT result INTO its_origin FROM cadastre.operations
      WHERE id = operation || '+'::bytea FOR KEY SHARE;
      IF FOUND THEN related := related || (operation || '+'::bytea); END IF;
    END IF;
    its_route := split_part(its_origin, ' ', 1);
    IF its_route NOT IN ('', my_route) THEN
      next_row := sha256(operation || convert_to(my_route, 'UTF8'));
      IF scope <> '' AND my_route <> application_route THEN
        -- Release 0.4.0 ran each route of a scope, and such a run keeps its own result.
        PERFORM FROM cadastre.operations WHERE id = next_row FOR KEY SHARE;
        IF NOT FOUND THEN
          next_row := CASE its_route WHEN application_route THEN sha256(operation) END;
        END IF;
      END IF;
      IF next_row IS NOT NULL THEN
        related := related || operation;
        operation := next_row;
        CONTINUE;
      END IF;
    END IF;
    its_caller := nullif(split_part(its_origin, ' ', 2), '');
    IF its_caller <> my_caller AND NOT (${IS_SAME_PROGRAM})
      AND (split_part(its_caller, ':', 2) <> split_part(my_caller, ':', 2)
        OR my_caller LIKE '%:none')
    THEN
      RAISE SQLSTATE 'YC003' USING MESSAGE =
        'this operation id was used with other credentials; repeat it with those, or use a new id';
    END IF;
    stored := earlier ->> 'result';
    EXIT claim;
  END LOOP;
  IF age_ms IS NOT NULL THEN
    age_ms := age_ms + ${AGE_MARGIN_MS} + 1000 * extract(epoch FROM clock_timestamp() - now());
    IF age_ms > cadastre.header(headers, 'retention', '^[0-9]{1,16}$', '86400000')::bigint
      OR clock_timestamp() - least(age_ms, 1e12) * interval '1 ms' < ${since}
    THEN
      ${REFUSE_AGE}
    END IF;
    PERFORM set_config('cadastre.age', age_ms::text, true);
  END IF;
  ${note}
  IF related IS NOT NULL THEN PERFORM set_config('cadastre.related', related::text, true); END IF;
  PERFORM set_config('cadastre.operation', encode(operation, 'hex'), true);
END;`;
}

/** Makes the first route's row outlive the new result, and each note outlive its row. */
function keepRelatedSql(retentionMs: string): string {
  return `INSERT INTO cadastre.operations AS kept
    SELECT one, '', clock_timestamp()
      + (${retentionMs} + CASE length(one) WHEN 32 THEN 1000 ELSE 2000 END) * interval '1 ms'
    FROM unnest(nullif(current_setting('cadastre.related', true), '')::bytea[]) one
    ON CONFLICT (id) DO UPDATE SET expires_at = greatest(kept.expires_at, excluded.expires_at)`;
}

/** What `enter` lacks in an older schema, as the body of a DO. The texts are SQL literals. */
export function claimOnOldSchema(version: number, headers: string, scope: string): string {
  return `DECLARE headers jsonb := ${headers}; scope text := ${scope}; stored text;
BEGIN
${claimSql(version === 1 ? WITH_NOTE : WITH_COLUMN)}
PERFORM set_config('cadastre.stored', jsonb_build_array(stored)::text, true);
END`;
}

/** The count makes the insert run first: after a migration, `finish` updates the same rows. */
export const FINISH_ON_OLD_SCHEMA: string = `WITH related AS (${keepRelatedSql("$2::bigint")}
  RETURNING 1) SELECT cadastre.finish($1, $2) FROM (SELECT count(*) FROM related) done`;

/**
 * A repeat has another `cadastre-attempt`. So a second transaction with the same one is new work,
 * which would be skipped as a repeat of the first. A row of its own notes each attempt, also one
 * that only gets the stored result. The library does not send the header, and checks this itself.
 */
const NOTE_ATTEMPT = `
  IF coalesce(scope, '') = '' AND headers ->> 'cadastre-attempt' IS NOT NULL THEN
    attempt := sha256(convert_to(jsonb_build_array(
      cadastre.header(headers, 'attempt', '^[!-~]+$'), headers ->> 'cadastre-keyspace',
      headers ->> 'cadastre-key', headers ->> 'cadastre-operation', headers ->> 'cadastre-route'
    )::text, 'UTF8'));
    INSERT INTO cadastre.operations VALUES (attempt, '', now() + interval '1 hour')
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
      RAISE SQLSTATE 'YC006' USING MESSAGE =
        'this request has already committed a transaction; give each its own scope, or leave out '
        'cadastre-attempt when you repeat one whose COMMIT got no answer';
    END IF;
  END IF;`;
/** `finish` makes the related rows last as long as the result. */
const KEEP_ATTEMPT = `
  IF attempt IS NOT NULL AND stored IS NULL THEN
    PERFORM set_config('cadastre.related', array_append(
      nullif(current_setting('cadastre.related', true), '')::bytea[], attempt)::text, true);
  END IF;`;

export const OPERATION_ROUTINES: string = `
-- Returns NULL if the work has to be done, and otherwise the result that was stored for it.
CREATE OR REPLACE FUNCTION cadastre.enter(
  headers jsonb, scope text = '', read_only boolean = false, timeout_ms integer = 10000
) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  stored text;
  attempt bytea;
BEGIN
  PERFORM set_config('idle_in_transaction_session_timeout', timeout_ms::text, true),
    set_config('statement_timeout', timeout_ms::text, true),
    set_config('lock_timeout', timeout_ms::text, true),
    set_config('cadastre.operation', 'none', true);
  PERFORM cadastre.check_epoch(headers);
  IF read_only THEN SET LOCAL transaction_read_only = on; END IF;
  IF read_only OR headers ->> 'cadastre-operation' IS NULL THEN RETURN NULL; END IF;${NOTE_ATTEMPT}
${claimSql(WITH_COLUMN)}${KEEP_ATTEMPT}
  RETURN stored;
END $$;

CREATE OR REPLACE FUNCTION cadastre.finish(result text, retention_ms bigint = 86400000)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  operation text := coalesce(current_setting('cadastre.operation', true), '');
BEGIN
  IF operation = '' THEN
    RAISE 'the fenced transaction has ended early; do not COMMIT or ROLLBACK inside the work';
  END IF;
  IF operation = 'none' THEN RETURN; END IF;
  IF octet_length(result) > 1048576 THEN
    RAISE program_limit_exceeded USING MESSAGE = 'the result exceeds 1 MiB; return less';
  END IF;
  -- A caller in another language states its retention only here.
  IF nullif(current_setting('cadastre.age', true), '')::bigint > retention_ms THEN
    ${REFUSE_AGE}
  END IF;
  IF current_setting('cadastre.related', true) <> '' THEN ${keepRelatedSql("retention_ms")}; END IF;
  -- An UPDATE would read the index, and make unrelated serializable transactions conflict.
  INSERT INTO cadastre.operations VALUES (
    decode(operation, 'hex'), coalesce(result, ''),
    clock_timestamp() + retention_ms * interval '1 ms'
  ) ON CONFLICT (id) DO UPDATE SET result = excluded.result, expires_at = excluded.expires_at;
END $$;`;
