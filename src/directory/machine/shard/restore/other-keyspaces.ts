/**
 * Finds reported data of another keyspace than the one that has its name in the restored map. The
 * name was then deleted and used again, and the map would serve what was deleted (law 57).
 */

import { type Epoch, generationOf, type Revision } from "../../../../common/base/brands.ts";
import type { Keyspace, ShardState } from "../state.ts";
import { type Claim, claimsOf } from "./claims.ts";
import { canTakeFloor, type SpanClaim } from "./holders.ts";
import { deletionWitness, type Witness, witnessesOf } from "./witnesses.ts";

/** At most one for each node and keyspace, and only those that are not on record. */
export function laterKeyspaceWitnesses(
  state: ShardState,
  reported: readonly SpanClaim[],
  version: number,
): Witness[] {
  const keyspaces = new Map(state.keyspaces.toValues().map((one) => [one.terms.name, one]));
  const highest = new Map<string, Claim>();
  for (const { claim, name } of reported) {
    const keyspace = keyspaces.get(name);
    if (keyspace === undefined || claim.epoch <= (highest.get(name)?.epoch ?? 0)) continue;
    if (hasWrites(claim) && isOfLaterKeyspace(state, keyspace, claim)) highest.set(name, claim);
  }
  return [...highest]
    .map(([keyspace, { epoch, nodeId }]) => deletionWitness({ nodeId, keyspace, epoch }, version))
    .filter((witness) => witnessesOf(state).isNews(witness));
}

/**
 * Nodes that ensure their keyspace create it again as soon as it is deleted. An empty one must not
 * hold up the restore that undoes the deletion.
 */
function hasWrites({ kind, position }: Claim): boolean {
  return (kind === "owner" || kind === "replica") && position?.offset !== 0;
}

function isOfLaterKeyspace(state: ShardState, keyspace: Keyspace, claim: Claim): boolean {
  const { epoch, epochFloor = keyspace.epochFloor } = claim;
  if (epochFloor === keyspace.epochFloor || keyspace.isClosed) return false;
  if (generationOf(epoch as number as Revision) >= state.generation) return false;
  const { deletedUpTo, isInBackup, newest } = claimsOf(state).historyOf(keyspace.terms.name);
  if (epoch <= deletedUpTo) return false;
  if (isInBackup) return true;
  // A keyspace that was created since follows the newest data, until its first grant.
  const isNewest = epoch >= (newest?.epoch ?? (0 as Epoch));
  return isNewest && keyspace.terms.dataKind === "local" && !canTakeFloor(state, keyspace);
}
