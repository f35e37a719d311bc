/**
 * What the fence checks for restored clusters (law 57): that a trial stays out of a real database,
 * and that no two restores share a generation.
 *
 * A generation's id is a row of `cadastre.bindings`, under the name "KEYSPACE/GENERATION" and in
 * place of the cluster. So the tables, their grants and their subscribers stay as they are.
 */

import { TRIAL_ID_PREFIX } from "../../../common/base/trial-cluster.ts";
import { literal } from "./text.ts";

const TRIAL = `'${TRIAL_ID_PREFIX}%'`;

/**
 * A block that refuses a trial if a real cluster has the keyspace. Any other keyspace of a real
 * cluster counts too, until `rebind` has declared the database a copy. The arguments are SQL.
 */
export function refuseTrial(keyspace: string, cluster: string): string {
  return `
  DECLARE
    taken text;
  BEGIN
    IF NOT EXISTS (
      SELECT FROM cadastre.bindings WHERE keyspace = ${keyspace} AND cluster = ${cluster}
    ) THEN
      SELECT keyspace INTO taken FROM (
        SELECT keyspace FROM cadastre.marks UNION SELECT keyspace FROM cadastre.bindings
      ) used LEFT JOIN cadastre.bindings binding USING (keyspace)
      WHERE keyspace NOT LIKE '%/%' AND coalesce(binding.cluster, '') NOT LIKE ${TRIAL}
        AND (keyspace = ${keyspace} OR NOT EXISTS (
          SELECT FROM cadastre.bindings WHERE cluster = ${cluster} AND is_rebound))
      ORDER BY keyspace <> ${keyspace}, keyspace LIMIT 1;
    END IF;
    IF taken IS NOT NULL THEN
      RAISE SQLSTATE 'YC002' USING MESSAGE = format(
        'cluster %1$s is a trial restore, and a real cluster uses this database; give the trial '
        'its own, or only if this is a copy, run CALL cadastre.rebind(%2$L, %1$L)',
        ${cluster}, taken);
    END IF;
  END;`;
}

/** The library runs this before it installs anything, so it suits every version of the schema. */
export function trialCheck(keyspace: string, clusterId: string): string {
  const check = refuseTrial(literal(keyspace), literal(clusterId));
  const body = `BEGIN
  IF to_regclass('cadastre.bindings') IS NOT NULL THEN${check}
  ELSIF to_regclass('cadastre.marks') IS NOT NULL THEN
    RAISE SQLSTATE 'YC002' USING MESSAGE = 'this cluster is a trial restore, and a real cluster '
      'uses this database; give the trial its own, or only if this is a copy, run FENCE_SQL in it';
  END IF;
END`;
  return `DO ${literal(body)}`;
}

export const IS_TRIAL: string = `my_cluster LIKE ${TRIAL}`;

/** Declares the variables that the conditions below use. Every trial is a cluster of its own. */
export const GENERATION_VARIABLES: string = `
  generation_name text := mine.keyspace || '/' || (mine.epoch >> 44);
  my_id text := CASE WHEN headers ->> 'cadastre-generation-id' IS NOT NULL
    AND ${IS_TRIAL} IS NOT TRUE
    THEN cadastre.header(headers, 'generation-id', '^[0-9a-f]{32}$') END;`;

export const KNOWN_ID = "(SELECT cluster FROM cadastre.bindings WHERE keyspace = generation_name)";

/** Like a binding, the id counts only while the keyspace has marks. */
export const REFUSE_OTHER_RESTORE: string = `
  IF my_id <> ${KNOWN_ID}
    AND EXISTS (SELECT FROM cadastre.marks WHERE keyspace = mine.keyspace)
  THEN
    RAISE SQLSTATE 'YC002' USING MESSAGE = format(
      'another restore has used generation %1$s of keyspace %2$s in this database; restore again '
      'with --generation %3$s or higher, or if that was an unrelated cluster, see cadastre.rebind',
      mine.epoch >> 44, mine.keyspace,
      (SELECT max(generation) + 1 FROM cadastre.bindings
        WHERE split_part(keyspace, '/', 1) = mine.keyspace));
  END IF;`;

export const RECORD_ID = `
  IF my_id IS NOT NULL THEN
    INSERT INTO cadastre.bindings VALUES (generation_name, my_id, mine.epoch >> 44)
    ON CONFLICT (keyspace) DO UPDATE SET cluster = my_id WHERE bindings.cluster <> my_id;
  END IF;`;
