/**
 * The fence's tables and routines, which every language shares (decision 0061). They take a JSON
 * object of the `cadastre-*` headers that a service gets from its sidecar.
 *
 * A transaction locks its own mark in shared mode, and then looks for a higher one. A successor
 * commits its mark, and then looks for the holders of lower ones. So one of them sees the other.
 */

const TABLES = `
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

const HELPERS = `
CREATE FUNCTION cadastre.header(headers jsonb, name text, pattern text, fallback text = NULL)
RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
  value text := coalesce(headers ->> ('cadastre-' || name), fallback);
BEGIN
  -- The longest value is a span of two 4 KiB keys.
  IF length(value) <= 16385 AND value ~ pattern THEN RETURN value; END IF;
  RAISE invalid_parameter_value USING MESSAGE = format(
    'cadastre-%s is missing or malformed; pass the headers of a request that has a key, '
    'with their names in lower case', name);
END $$;

CREATE FUNCTION cadastre.mark_of(headers jsonb)
RETURNS cadastre.marks LANGUAGE plpgsql AS $$
DECLARE
  mark cadastre.marks;
  bounds text := cadastre.header(headers, 'span', '^(?:[0-9a-f]{2})*-(?:[0-9a-f]{2})*$');
  low bytea := decode(split_part(bounds, '-', 1), 'hex');
  high bytea := nullif(decode(split_part(bounds, '-', 2), 'hex'), '');
  prefix bytea;
BEGIN
  IF low >= high THEN
    RAISE invalid_parameter_value USING MESSAGE = 'cadastre-span is empty; pass it unchanged';
  END IF;
  mark.keyspace := cadastre.header(headers, 'keyspace', '^[A-Za-z0-9_.-]{1,64}$');
  mark.epoch := cadastre.header(headers, 'epoch', '^[0-9]{1,16}$');
  mark.id := sha256(convert_to(concat_ws(' ', mark.keyspace, bounds, mark.epoch), 'UTF8'));
  mark.span := cadastre.span(low, high);
  prefix := convert_to(mark.keyspace, 'UTF8');
  mark.outline := cadastre.span(
    prefix || ' '::bytea || substr(low, 1, 256),
    prefix || coalesce(' '::bytea || substr(high, 1, 256), '!'), '[]');
  mark.raised_at := clock_timestamp();
  mark.is_ready := false;
  RETURN mark;
END $$;

CREATE FUNCTION cadastre.lock_of(id bytea) RETURNS bigint LANGUAGE sql STABLE AS $$
  SELECT ('x' || encode(substr(id, 1, 8), 'hex'))::bit(64)::bigint
$$;`;

const EVICT = `
CREATE FUNCTION cadastre.holders(locks bigint[]) RETURNS TABLE (pid integer, transaction_id text)
LANGUAGE sql AS $$
  SELECT pid, virtualtransaction FROM pg_locks
  WHERE locktype = 'advisory' AND objsubid = 1
    AND (classid::bigint << 32 | objid::bigint) = ANY (locks)
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
$$;

-- Waits for the open transactions of lower epochs, and terminates those that outlast the grace.
-- Timeouts alone would add up in a lock's queue, and miss a backend that is blocked on its socket.
CREATE FUNCTION cadastre.evict(mine cadastre.marks, grace_ms integer)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  locks bigint[] := ARRAY(
    SELECT cadastre.lock_of(id) FROM cadastre.marks
    WHERE outline && mine.outline AND span && mine.span AND epoch < mine.epoch);
  -- Transactions that enter after this moment see the new mark.
  earlier text[] := ARRAY(SELECT transaction_id FROM cadastre.holders(locks));
  due timestamptz := least(mine.raised_at, clock_timestamp()) + grace_ms * interval '1 ms';
  give_up timestamptz := greatest(due, clock_timestamp()) + interval '15 s';
  holder integer;
BEGIN
  LOOP
    FOR holder IN SELECT pid FROM cadastre.holders(locks) WHERE transaction_id = ANY (earlier) LOOP
      IF clock_timestamp() > give_up THEN
        RAISE lock_not_available USING MESSAGE = format(
          'backend %s of an earlier owner does not end; terminate it, and give all owners one '
          'role or pg_signal_backend', holder);
      END IF;
      CONTINUE WHEN clock_timestamp() < due;
      BEGIN
        PERFORM pg_terminate_backend(holder);
      EXCEPTION WHEN insufficient_privilege THEN
        NULL; -- The transaction's own timeouts may still end it.
      END;
    END LOOP;
    EXIT WHEN NOT FOUND;
    PERFORM pg_sleep(0.02);
  END LOOP;
END $$;`;

const RAISE_EPOCH = `
-- Commits by itself, so the mark outlives a rollback, and a frozen caller holds no lock.
CREATE PROCEDURE cadastre.raise_epoch(headers jsonb, grace_ms integer = 1000)
LANGUAGE plpgsql AS $$
DECLARE
  mine cadastre.marks := cadastre.mark_of(headers);
  epoch_floor bigint := cadastre.header(headers, 'epoch-floor', '^[0-9]{1,16}$', '0');
  keyspace_lock bigint := cadastre.lock_of(sha256(convert_to(mine.keyspace, 'UTF8')));
BEGIN
  COMMIT;
  SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
  -- On average, each call can delete ten results, and its transaction adds one.
  IF random() < 0.01 THEN
    DELETE FROM cadastre.operations WHERE id = ANY (ARRAY(
      SELECT id FROM cadastre.operations WHERE expires_at < now()
      ORDER BY expires_at LIMIT 1000 FOR UPDATE SKIP LOCKED));
    COMMIT AND CHAIN;
  END IF;
  IF EXISTS (SELECT FROM cadastre.marks WHERE id = mine.id AND is_ready) THEN RETURN; END IF;
  IF EXISTS (
    SELECT FROM cadastre.marks
    WHERE outline && mine.outline AND span @> mine.span AND epoch > mine.epoch AND is_ready
  ) THEN RETURN; END IF;

  -- A deleted keyspace of this name may have hashed its keys differently, so fence all of it.
  IF epoch_floor > 0 THEN
    CALL cadastre.raise_epoch(jsonb_build_object(
      'cadastre-keyspace', mine.keyspace, 'cadastre-span', '-', 'cadastre-epoch', epoch_floor + 1
    ), grace_ms);
  END IF;

  PERFORM pg_advisory_xact_lock(keyspace_lock);
  IF current_setting('synchronous_commit') = 'off' THEN SET LOCAL synchronous_commit = on; END IF;
  INSERT INTO cadastre.marks SELECT (mine).* ON CONFLICT DO NOTHING;
  IF FOUND THEN
    -- The new row versions tell cadastre.enter that an older snapshot lacks this mark.
    UPDATE cadastre.marks SET epoch = epoch
    WHERE outline && mine.outline AND span && mine.span AND epoch < mine.epoch;
  END IF;
  mine.raised_at := (SELECT raised_at FROM cadastre.marks WHERE id = mine.id);
  COMMIT AND CHAIN;

  PERFORM cadastre.evict(mine, grace_ms);
  PERFORM pg_advisory_xact_lock(keyspace_lock);
  UPDATE cadastre.marks SET is_ready = true WHERE id = mine.id AND NOT is_ready;
  DELETE FROM cadastre.marks
  WHERE outline && mine.outline AND span <@ mine.span AND epoch < mine.epoch;
  COMMIT AND CHAIN;
END $$;`;

const CHECK_EPOCH = `
CREATE FUNCTION cadastre.check_epoch(headers jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  mine cadastre.marks := cadastre.mark_of(headers);
  used cadastre.span := mine.span;
  point bytea;
  highest bigint;
BEGIN
  IF pg_is_in_recovery() THEN
    RAISE 'a standby may lack the latest epoch; connect to the primary';
  END IF;
  IF headers ->> 'cadastre-position' IS NOT NULL THEN
    point := decode(cadastre.header(headers, 'position', '^(?:[0-9a-f]{2})*$'), 'hex');
    used := cadastre.span(point, point, '[]');
    IF NOT used <@ mine.span THEN
      RAISE invalid_parameter_value USING
        MESSAGE = 'cadastre-position is outside cadastre-span; take both from one request';
    END IF;
  END IF;
  PERFORM pg_advisory_xact_lock_shared(cadastre.lock_of(mine.id));
  IF current_setting('transaction_isolation') <> 'read committed' THEN
    -- The snapshot is older than the lock. Locking the row fails if a successor came in between.
    -- The exception releases the row again, because the next successor has to update it.
    BEGIN
      PERFORM FROM cadastre.marks WHERE id = mine.id FOR SHARE;
      RAISE SQLSTATE 'YC999';
    EXCEPTION WHEN SQLSTATE 'YC999' THEN NULL;
    END;
  END IF;
  SELECT max(epoch) FILTER (WHERE span && used), bool_or(id = mine.id AND is_ready)
  INTO highest, mine.is_ready FROM cadastre.marks WHERE outline && mine.outline;
  IF highest > mine.epoch THEN
    RAISE SQLSTATE 'YC001' USING MESSAGE = format(
      'epoch %s of keyspace %s is stale, because cadastre.marks has epoch %s; '
      'leave the work to the present owner', mine.epoch, mine.keyspace, highest);
  END IF;
  IF mine.is_ready IS NOT TRUE THEN
    RAISE 'epoch % has not been raised; CALL cadastre.raise_epoch before BEGIN', mine.epoch;
  END IF;
END $$;`;

const ENTER_AND_FINISH = `
-- Returns NULL if the work has to be done, and otherwise the result that was stored for it.
CREATE FUNCTION cadastre.enter(
  headers jsonb, scope text = '', read_only boolean = false, timeout_ms integer = 10000
) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  operation bytea;
  stored text;
BEGIN
  PERFORM set_config('idle_in_transaction_session_timeout', timeout_ms::text, true),
    set_config('statement_timeout', timeout_ms::text, true),
    set_config('lock_timeout', timeout_ms::text, true);
  PERFORM cadastre.check_epoch(headers);
  PERFORM set_config('cadastre.operation', 'none', true);
  IF read_only THEN SET LOCAL transaction_read_only = on; END IF;
  IF read_only OR headers ->> 'cadastre-operation' IS NULL THEN RETURN NULL; END IF;
  operation := sha256(convert_to(jsonb_build_array(
    headers ->> 'cadastre-keyspace',
    cadastre.header(headers, 'epoch-floor', '^[0-9]{1,16}$', '0'),
    CASE WHEN headers ?| '{cadastre-key,cadastre-position}'
      THEN cadastre.header(headers, 'key', '') END,
    cadastre.header(headers, 'operation', '^[!-~]{1,128}$'),
    coalesce(scope, '')
  )::text, 'UTF8'));
  LOOP
    -- A concurrent repeat waits here until the first attempt has committed or rolled back.
    INSERT INTO cadastre.operations VALUES (operation, '', now() + interval '1 day')
    ON CONFLICT DO NOTHING;
    EXIT WHEN FOUND;
    SELECT result INTO stored FROM cadastre.operations WHERE id = operation;
    IF FOUND THEN RETURN stored; END IF;
  END LOOP;
  PERFORM set_config('cadastre.operation', encode(operation, 'hex'), true);
  RETURN NULL;
END $$;

CREATE FUNCTION cadastre.finish(result text, retention_ms bigint = 86400000)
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
  -- An UPDATE would read the index, and make unrelated serializable transactions conflict.
  INSERT INTO cadastre.operations VALUES (
    decode(operation, 'hex'), coalesce(result, ''),
    clock_timestamp() + retention_ms * interval '1 ms'
  ) ON CONFLICT (id) DO UPDATE SET result = excluded.result, expires_at = excluded.expires_at;
END $$;`;

/**
 * One SQL statement that creates the schema `cadastre` unless it is installed. `postgresFence` runs
 * it by itself. It is exported for migrations, and for services in other languages.
 */
export const FENCE_SQL: string = `DO $install$ BEGIN
PERFORM pg_advisory_xact_lock(hashtextextended('cadastre.install', 0));
IF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'cadastre' AND tablename = 'marks') THEN
  RETURN;
END IF;
IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'cadastre') THEN
  CREATE SCHEMA cadastre;
END IF;
${[TABLES, HELPERS, EVICT, RAISE_EPOCH, CHECK_EPOCH, ENTER_AND_FINISH].join("\n")}
END $install$;`;
