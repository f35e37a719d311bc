/**
 * The SQL routines that raise and check high-water marks (decision 0061), and that bind each
 * keyspace to one cluster (decision 0068). An epoch's bits above the lowest 44 are its generation.
 *
 * A transaction locks its own mark in shared mode, and then looks for a higher one. A successor
 * commits its mark, and then looks for the holders of lower ones. So one of them sees the other.
 */

import { SWEEP, SWEEP_CHANCE } from "./operations.ts";
import {
  GENERATION_VARIABLES,
  IS_TRIAL,
  KNOWN_ID,
  RECORD_ID,
  REFUSE_OTHER_RESTORE,
  refuseTrial,
} from "./restores.ts";

/** How long after the grace a successor waits for a transaction that it cannot terminate. */
export const EVICTION_MS = 15_000;

const HELPERS = `
CREATE OR REPLACE FUNCTION cadastre.header(
  headers jsonb, name text, pattern text, fallback text = NULL
) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
  value text := coalesce(headers ->> ('cadastre-' || name), fallback);
BEGIN
  -- The longest value is a span of two 4 KiB keys.
  IF length(value) <= 16385 AND value ~ pattern THEN RETURN value; END IF;
  RAISE invalid_parameter_value USING MESSAGE = format(
    'cadastre-%s is missing or malformed; pass the headers of a request that has a key, '
    'with their names in lower case', name);
END $$;

CREATE OR REPLACE FUNCTION cadastre.mark_of(headers jsonb)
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

CREATE OR REPLACE FUNCTION cadastre.lock_of(id bytea) RETURNS bigint LANGUAGE sql STABLE AS $$
  SELECT ('x' || encode(substr(id, 1, 8), 'hex'))::bit(64)::bigint
$$;`;

const EVICT = `
CREATE OR REPLACE FUNCTION cadastre.holders(locks bigint[])
RETURNS TABLE (pid integer, transaction_id text) LANGUAGE sql AS $$
  SELECT pid, virtualtransaction FROM pg_locks
  WHERE locktype = 'advisory' AND objsubid = 1
    AND (classid::bigint << 32 | objid::bigint) = ANY (locks)
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
$$;

-- Waits for the open transactions of lower epochs, and terminates those that outlast the grace.
-- Timeouts alone would add up in a lock's queue, and miss a backend that is blocked on its socket.
CREATE OR REPLACE FUNCTION cadastre.evict(mine cadastre.marks, grace_ms integer)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  locks bigint[] := ARRAY(
    SELECT cadastre.lock_of(id) FROM cadastre.marks
    WHERE outline && mine.outline AND span && mine.span AND epoch < mine.epoch);
  -- Transactions that enter after this moment see the new mark.
  earlier text[] := ARRAY(SELECT transaction_id FROM cadastre.holders(locks));
  due timestamptz := least(mine.raised_at, clock_timestamp()) + grace_ms * interval '1 ms';
  give_up timestamptz := greatest(due, clock_timestamp()) + interval '${EVICTION_MS} ms';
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

const REFUSE_STRANGER = `
  SELECT * INTO bound FROM cadastre.bindings WHERE keyspace = mine.keyspace;
  IF bound.cluster <> my_cluster THEN
    -- Deleting a keyspace's marks by hand frees it for another cluster.
    IF my_cluster = ANY (bound.retired) OR (my_generation <= bound.generation
      AND EXISTS (SELECT FROM cadastre.marks WHERE keyspace = mine.keyspace))
    THEN
      RAISE USING
        ERRCODE = CASE WHEN my_generation < bound.generation THEN 'YC001' ELSE 'YC002' END,
        MESSAGE = format(
          'keyspace %1$s belongs to cluster %2$s in this database, not to cluster %3$s; %4$s '
          'take it over with CALL cadastre.rebind(%1$L, %3$L)',
          mine.keyspace, bound.cluster, my_cluster,
          CASE WHEN my_generation < bound.generation
            THEN 'connect this owner to the restored cluster, or, only if that one must stop,'
            ELSE 'use another database or keyspace name, or' END);
    END IF;
  END IF;`;

const REFUSE_TRIAL = `IF ${IS_TRIAL} THEN${refuseTrial("mine.keyspace", "my_cluster")} END IF;`;

const RAISE_EPOCH = `
-- Commits by itself, so the mark outlives a rollback, and a frozen caller holds no lock.
CREATE OR REPLACE PROCEDURE cadastre.raise_epoch(headers jsonb, grace_ms integer = 1000)
LANGUAGE plpgsql AS $$
DECLARE
  mine cadastre.marks := cadastre.mark_of(headers);
  epoch_floor bigint := cadastre.header(headers, 'epoch-floor', '^[0-9]{1,16}$', '0');
  keyspace_lock bigint := cadastre.lock_of(sha256(convert_to(mine.keyspace, 'UTF8')));
  my_cluster text := nullif(cadastre.header(headers, 'cluster', '^[A-Za-z0-9_.-]*$', ''), '');
  my_generation integer := mine.epoch >> 44;
  bound cadastre.bindings;${GENERATION_VARIABLES}
BEGIN
  COMMIT;
  SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
  ${REFUSE_TRIAL}
  IF random() < ${SWEEP_CHANCE} THEN
    ${SWEEP}
    COMMIT AND CHAIN;
  END IF;
  IF EXISTS (SELECT FROM cadastre.marks WHERE id = mine.id AND is_ready) AND (
    my_cluster IS NULL OR EXISTS (
      SELECT FROM cadastre.bindings
      WHERE keyspace = mine.keyspace AND cluster = my_cluster AND generation >= my_generation)
  ) AND (my_id IS NULL OR my_id = ${KNOWN_ID}) THEN RETURN; END IF;

  PERFORM pg_advisory_xact_lock(keyspace_lock);
  ${REFUSE_TRIAL}
  ${REFUSE_OTHER_RESTORE}
  ${REFUSE_STRANGER}
  IF EXISTS (
    SELECT FROM cadastre.marks
    WHERE outline && mine.outline AND span @> mine.span AND epoch > mine.epoch AND is_ready
  ) THEN
    COMMIT AND CHAIN;
    RETURN;
  END IF;
  IF current_setting('synchronous_commit') = 'off' THEN SET LOCAL synchronous_commit = on; END IF;
  IF my_cluster IS NOT NULL THEN
    IF bound.cluster = my_cluster THEN
      my_generation := greatest(my_generation, bound.generation);
    END IF;
    INSERT INTO cadastre.bindings VALUES (mine.keyspace, my_cluster, my_generation)
    ON CONFLICT (keyspace) DO UPDATE SET cluster = my_cluster, generation = my_generation,
      is_rebound = bound.is_rebound AND bound.cluster = my_cluster,
      superseded = array_remove(bound.superseded || bound.cluster, my_cluster);
  END IF;
  ${RECORD_ID}
  INSERT INTO cadastre.marks SELECT (mine).* ON CONFLICT DO NOTHING;
  IF FOUND THEN
    -- The new row versions tell cadastre.enter that an older snapshot lacks this mark.
    UPDATE cadastre.marks SET epoch = epoch
    WHERE outline && mine.outline AND span && mine.span AND epoch < mine.epoch;
  END IF;
  mine.raised_at := (SELECT raised_at FROM cadastre.marks WHERE id = mine.id);
  COMMIT AND CHAIN;

  -- A deleted keyspace of this name may have hashed its keys differently, so fence all of it.
  IF epoch_floor > 0 THEN
    CALL cadastre.raise_epoch(jsonb_build_object(
      'cadastre-keyspace', mine.keyspace, 'cadastre-span', '-', 'cadastre-epoch', epoch_floor + 1
    ), grace_ms);
  END IF;

  PERFORM cadastre.evict(mine, grace_ms);
  PERFORM pg_advisory_xact_lock(keyspace_lock);
  UPDATE cadastre.marks SET is_ready = true WHERE id = mine.id AND NOT is_ready;
  IF FOUND THEN
    DELETE FROM cadastre.marks
    WHERE outline && mine.outline AND span <@ mine.span AND epoch < mine.epoch;
  END IF;
  COMMIT AND CHAIN;
END $$;`;

const CHECK_EPOCH = `
CREATE OR REPLACE FUNCTION cadastre.check_epoch(headers jsonb) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  mine cadastre.marks := cadastre.mark_of(headers);
  used cadastre.span := mine.span;
  point bytea;
  highest bigint;
  my_cluster text := nullif(headers ->> 'cadastre-cluster', '');
  bound cadastre.bindings;${GENERATION_VARIABLES}
  known_id text;
BEGIN
  IF pg_is_in_recovery() THEN
    RAISE read_only_sql_transaction USING
      MESSAGE = 'a standby may lack the latest epoch; connect to the primary';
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
  IF my_cluster IS NOT NULL THEN
    SELECT * INTO bound FROM cadastre.bindings WHERE keyspace = mine.keyspace;
    mine.is_ready := mine.is_ready
      AND bound.cluster = my_cluster AND bound.generation >= mine.epoch >> 44;
    -- Another cluster's epochs say nothing. raise_epoch decides which cluster gets the keyspace.
    IF bound.cluster <> my_cluster AND bound.generation >= mine.epoch >> 44 THEN
      highest := NULL;
    END IF;
  END IF;
  IF my_id IS NOT NULL THEN
    known_id := ${KNOWN_ID};
    mine.is_ready := mine.is_ready AND known_id = my_id;
    -- Nor do the epochs of another restore.
    IF known_id <> my_id THEN highest := NULL; END IF;
  END IF;
  IF highest > mine.epoch THEN
    RAISE SQLSTATE 'YC001' USING MESSAGE = format(
      'epoch %s of keyspace %s is stale, because cadastre.marks has epoch %s; '
      'leave the work to the present owner', mine.epoch, mine.keyspace, highest);
  END IF;
  IF mine.is_ready IS NOT TRUE THEN
    RAISE SQLSTATE 'YC005' USING MESSAGE = format(
      'epoch %s has not been raised; CALL cadastre.raise_epoch before BEGIN', mine.epoch);
  END IF;
END $$;`;

const REBIND = `
CREATE OR REPLACE PROCEDURE cadastre.rebind(keyspace_name text, cluster_id text)
LANGUAGE plpgsql AS $$
DECLARE
  -- A mark above every epoch stops and evicts all owners, and then replaces their marks.
  barrier jsonb := jsonb_build_object(
    'cadastre-keyspace', keyspace_name, 'cadastre-span', '-', 'cadastre-epoch', 9999999999999999);
  lowest cadastre.marks;
BEGIN
  IF (cluster_id ~ '^[A-Za-z0-9_.-]{1,64}$') IS NOT TRUE
    OR NOT EXISTS (SELECT FROM cadastre.marks WHERE keyspace = keyspace_name
      UNION ALL SELECT FROM cadastre.bindings WHERE keyspace = keyspace_name)
  THEN
    RAISE invalid_parameter_value USING MESSAGE =
      'the keyspace is unknown or the cluster id is malformed; copy both from the refusal';
  END IF;
  -- A repeat must not erase the marks that the new cluster has raised since. If the cluster got the
  -- binding by using the keyspace, the marks of one that named no cluster may still be in its way.
  IF NOT EXISTS (
    SELECT FROM cadastre.bindings
    WHERE keyspace = keyspace_name AND cluster = cluster_id AND is_rebound
  ) THEN
    CALL cadastre.raise_epoch(barrier);
  END IF;
  PERFORM pg_advisory_xact_lock(cadastre.lock_of(sha256(convert_to(keyspace_name, 'UTF8'))));
  DELETE FROM cadastre.marks WHERE keyspace = keyspace_name AND id = (cadastre.mark_of(barrier)).id;
  IF NOT FOUND THEN RETURN; END IF;
  DELETE FROM cadastre.bindings WHERE starts_with(keyspace, keyspace_name || '/');
  -- Without any mark, the keyspace would be free for a third cluster.
  lowest := cadastre.mark_of(barrier || '{"cadastre-epoch": 0}');
  INSERT INTO cadastre.marks SELECT (lowest).* ON CONFLICT DO NOTHING;
  INSERT INTO cadastre.bindings AS earlier VALUES (keyspace_name, cluster_id, 0, true)
  ON CONFLICT (keyspace) DO UPDATE SET cluster = cluster_id, generation = 0, is_rebound = true,
    retired = array_remove(earlier.retired || earlier.superseded || earlier.cluster, cluster_id),
    superseded = '{}';
END $$;`;

export const EPOCH_ROUTINES: string = [HELPERS, EVICT, RAISE_EPOCH, CHECK_EPOCH, REBIND].join("\n");
