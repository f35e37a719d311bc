/**
 * The rules by which entries of cluster versions 1 to 6 were applied, where today's differ. A log
 * replays with the rules of its time, so none of these ever changes, and none is added: a new rule
 * begins with a new command. The eleventh, for a restore without claims, is in highest-marks.ts.
 */

import type { TableState } from "../common/snapshot/table.ts";
import type { ShardState } from "../shard/state.ts";
import { UNKNOWN_HOLDER } from "../shard/types.ts";
import {
  COPIES_VERSION,
  GROWTH_VERSION,
  LINEAGE_VERSION,
  MOVES_VERSION,
  NODE_NAMES_VERSION,
  PLACEMENT_VERSION,
} from "../common/versions.ts";

/** Only the proposer checked the registry's limits. */
export function hadNoRegistryLimits({ version }: TableState): boolean {
  return version < PLACEMENT_VERSION;
}

/**
 * In version 1, a grant or a merge erased the node that an import had named, accepted or not. The
 * entry that ends that version marks the data of those ranges as held by an unknown node.
 */
export function markErasedHolders({ keyspaces }: ShardState): void {
  for (const { importedBy, ranges, terms } of keyspaces.values()) {
    if (importedBy === undefined || terms.dataKind !== "local") continue;
    ranges.rows.rewrite(ranges.toRows(), ({ acceptedEpoch, intendedNodeId }) => {
      const hasLostName = acceptedEpoch === 0 && intendedNodeId === undefined;
      return hasLostName ? { holder: UNKNOWN_HOLDER } : {};
    });
  }
}

/** The shard of a keyspace's name was not remembered. */
export function hadNoHomeShards({ version }: TableState): boolean {
  return version < MOVES_VERSION;
}

/** Staged imports were limited by their rows, and not by their size. */
export function pastStagedRowsMax({ version }: TableState): number | undefined {
  return version < MOVES_VERSION ? 1_000_000 : undefined;
}

/** Every generation had the group ids of the first. */
export function hadFirstGroupIds({ version }: TableState): boolean {
  return version < COPIES_VERSION;
}

/** A merge of first boundaries was not recorded. */
export function hadNoMergeMarks({ version }: TableState): boolean {
  return version < COPIES_VERSION;
}

/** The time at which a node claimed its addresses was not recorded. */
export function hadNoAddressClaims({ version }: TableState): boolean {
  return version < GROWTH_VERSION;
}

/** The ids of forgotten nodes were not kept. */
export function hadNoForgottenIds({ version }: TableState): boolean {
  return version < NODE_NAMES_VERSION;
}

/** The registry had room for fewer nodes. */
export function pastNodesMax({ version }: TableState): number | undefined {
  return version < NODE_NAMES_VERSION ? 10_000 : undefined;
}

/** A restore held no span back for lack of claims, and took no node for a witness. */
export function hadNoRestoreGuards({ version }: TableState): boolean {
  return version < LINEAGE_VERSION;
}
