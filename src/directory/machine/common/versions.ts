/**
 * The cluster versions up to the one from which a cluster serves. They date the stored forms of
 * commands and records, so only the machines and the code that restores them need their names.
 */

/** Automatic placement, draining and removing storage nodes, deleting keyspaces. */
export const PLACEMENT_VERSION = 2;
/** Moves and range replicas, updating storage nodes, roles, backup and restore. */
export const MOVES_VERSION = 3;
/** In-sync minimums, owners that step down, data checks, purges, restore by position, packing. */
export const COPIES_VERSION = 4;
/** Changes of replica counts, closing sessions, forgetting unused nodes, ranges in columns. */
export const GROWTH_VERSION = 5;
/** Ids of forgotten nodes, new stores, 25,000 nodes, GrantEach. */
export const NODE_NAMES_VERSION = 6;
/** Lineages, witnesses of lost state, gaps in a restore, tagged keyspaces. */
export const LINEAGE_VERSION = 7;
/** Store positions, the id of a generation, pending in-sync minimums, returning a moved range. */
export const DURABILITY_VERSION = 8;
