/**
 * Cluster versions (law 37). The root raises the cluster's when every server supports the next.
 * Until then no server writes a command or snapshot that the others cannot read. After the first:
 *   2  automatic placement, draining and removing storage nodes, deleting keyspaces
 *   3  moves and range replicas, updating storage nodes, roles, backup and restore
 *   4  in-sync minimums, owners that step down, data checks, purges, restore by position, packing
 *   5  changing the number of replicas, empty copies in batches, exports and imports of data,
 *      closing sessions, forgetting unused nodes, snapshots with ranges in columns
 *   6  ids of forgotten nodes, misplaced ranges, new stores, Heartbeat, 25,000 nodes, GrantEach
 *   7  lineages, witnesses of lost state, gaps in a restore, tagged keyspaces, Heartbeat's moves
 *   8  store positions, the id of a generation, pending in-sync minimums, returning a moved range
 */

export const FIRST_VERSION = 1;
export const PLACEMENT_VERSION = 2;
export const MOVES_VERSION = 3;
export const COPIES_VERSION = 4;
export const GROWTH_VERSION = 5;
export const NODE_NAMES_VERSION = 6;
export const HEARTBEAT_VERSION = 6;
export const GRANT_EACH_VERSION = 6;
/** Idle groups send fewer heartbeats. */
export const IDLE_GROUPS_VERSION = 6;
export const SPARSE_PROGRESS_VERSION = 6;
export const LINEAGE_VERSION = 7;
export const LATE_NODES_VERSION = 7;
export const KEYSPACE_FIELDS_VERSION = 7;
export const OWN_TOOL_VERSION = 7;
export const DURABILITY_VERSION = 8;
/** Nodes and clients are served from this version on. Below it, a server only keeps its logs. */
export const SERVED_VERSION = 7;
/** The highest that this program supports. It is not released yet, so it may still grow. */
export const SUPPORTED_VERSION: number = DURABILITY_VERSION;

/** How long a request for a new feature waits for a cluster that is about to raise its version. */
export const VERSION_WAIT_MS = 3_000;

/** A server's setting `maxClusterVersion` (decision 0035). */
export interface VersionHold {
  readonly serverId: number;
  readonly maxClusterVersion: number;
}

/** Names the servers that keep the cluster from a version. undefined: none does. */
export function holdText(holds: readonly VersionHold[], version: number): string | undefined {
  const ids = holds.filter((one) => one.maxClusterVersion < version).map((one) => one.serverId);
  if (ids.length === 0) return undefined;
  return `maxClusterVersion on server ${[...new Set(ids)].toSorted((a, b) => a - b).join(", ")}`;
}

/** What a cluster below {@link SERVED_VERSION} waits for. */
export const REACH_SERVED_VERSION: string =
  "start every server with this release, or remove one that is lost with `cadastre cluster remove`";

/** The error text for a feature that the cluster does not have yet. */
export function upgradeNeededText(
  feature: string,
  version: number,
  needed: number,
  holds: readonly VersionHold[] = [],
): string {
  const cause = `${feature} needs cluster version ${needed}, and the cluster is at ${version}`;
  const hold = holdText(holds, needed);
  return hold === undefined
    ? `${cause}; upgrade and start every server (\`cadastre status\` shows their versions)`
    : `${cause}, held by ${hold}; restart without that setting once you need no rollback`;
}

/** The replication protocol of storage nodes that keep law 38. Earlier nodes state none. */
export const COPIES_PROTOCOL = 2;
/** Stands for the protocol of a node that copies with its store's own tool (law 53). */
export const OWN_TOOL_PROTOCOL = 0;
