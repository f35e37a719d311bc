/**
 * Dropping an earlier cluster's high-water marks. The epochs of two clusters are unrelated, so
 * a cluster that was created anew grants epochs below the old marks. In a keyspace without data
 * those marks protect nothing, and the node drops them. Every other mark stays, and so does one
 * whose cluster is not on record, because it may be this cluster's (law 17).
 */

import { REVISION_INDEX_LIMIT } from "../../../common/base/brands.ts";
import type { CallOptions } from "../../client/calls/call.ts";
import type { Client } from "../../client/client.ts";
import { keyspacesByName } from "../../client/shards/keyspace-list.ts";
import type { EpochMemory } from "../epochs/epochs.ts";

/** The keyspaces whose marks this cluster may replace, if it keeps no data in them. */
export function replaceableKeyspaces(
  { origins }: EpochMemory,
  { clusterId }: Pick<Client, "clusterId">,
  incarnation: number,
): readonly string[] {
  // A restored cluster continues an earlier one, even under a new id (law 31).
  const isRestored = incarnation >= REVISION_INDEX_LIMIT;
  return clusterId === undefined || isRestored ? [] : (origins?.foreignKeyspaces(clusterId) ?? []);
}

/** Of these keyspaces, drops the marks of those without data. Rejects if cluster or store fail. */
export async function dropForeignMarks(
  { origins }: EpochMemory,
  client: Client,
  keyspaces: readonly string[],
  options: CallOptions,
): Promise<void> {
  const records = await keyspacesByName(client, { ...options, names: keyspaces });
  const empty = keyspaces.filter((name) => records.get(name)?.dataKind === "none");
  if (client.clusterId !== undefined) await origins?.dropForeign(empty, client.clusterId);
}
