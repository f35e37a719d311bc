/**
 * Finds reported data of another keyspace than the one that has its name in the restored map. The
 * name was then deleted and used again, and the map would serve what was deleted (law 57).
 */

import { type Epoch, generationOf, type Revision } from "../../../../common/base/brands.ts";
import { WHOLE_SPAN } from "../../../../common/base/span.ts";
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
  const found = new Map<string, Witness>();
  for (const [name, own] of Map.groupBy(reported, (one) => one.name)) {
    const keyspace = keyspaces.get(name);
    const claims = own.map(({ claim }) => claim).filter((claim) => counts(state, name, claim));
    const later = claims.filter((claim) => keyspace && isOfLaterKeyspace(state, keyspace, claim));
    for (const { epoch, nodeId } of [...later, ...overtaken(state, name, claims)].filter(
      hasWrites,
    )) {
      const key = `${nodeId} ${name}`;
      if (epoch > (found.get(key)?.epoch ?? 0))
        found.set(key, deletionWitness({ nodeId, keyspace: name, epoch }, version));
    }
  }
  return [...found.values()].filter((witness) => witnessesOf(state).isNews(witness));
}

/** The claim has a floor, is of an earlier generation, and was not deleted on purpose. */
function counts(state: ShardState, name: string, { epoch, epochFloor }: Claim): boolean {
  const isOld = generationOf(epoch as number as Revision) < state.generation;
  return isOld && epochFloor !== undefined && epoch > claimsOf(state).historyOf(name).deletedUpTo;
}

/**
 * A name that the backup lacks goes to the data with the highest epoch. That is a deleted keyspace
 * if an earlier restore has served it. Returns the claims of later ones, whichever came first.
 */
function overtaken(state: ShardState, name: string, claims: readonly Claim[]): Claim[] {
  const tables = claimsOf(state);
  const { isInBackup, newest } = tables.historyOf(name);
  const [top] = [...claims, ...(newest ? [newest] : [])].toSorted((a, b) => b.epoch - a.epoch);
  if (isInBackup || top?.epochFloor === undefined) return [];
  const floor = top.epochFloor;
  const filed = floor < (newest?.epochFloor ?? 0) ? tables.within(name, WHOLE_SPAN) : [];
  const all = [...claims, ...filed.flatMap((segment) => segment.claims)];
  return all.filter(({ epochFloor = 0 }) => epochFloor > floor);
}

/**
 * Nodes that ensure their keyspace create it again as soon as it is deleted. An empty one must not
 * hold up the restore that undoes the deletion.
 */
function hasWrites({ kind, position }: Claim): boolean {
  return (kind === "owner" || kind === "replica") && position?.offset !== 0;
}

function isOfLaterKeyspace(state: ShardState, keyspace: Keyspace, claim: Claim): boolean {
  const { epoch, epochFloor } = claim;
  if (epochFloor === keyspace.epochFloor || keyspace.isClosed) return false;
  const { isInBackup, newest } = claimsOf(state).historyOf(keyspace.terms.name);
  if (isInBackup) return true;
  // A keyspace that was created since follows the newest data, until its first grant.
  const isNewest = epoch >= (newest?.epoch ?? (0 as Epoch));
  return isNewest && keyspace.terms.dataKind === "local" && !canTakeFloor(state, keyspace);
}
