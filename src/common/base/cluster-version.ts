/**
 * Cluster versions (law 37). The root raises the cluster's when every server supports the next.
 * Until then no server writes a command or snapshot that the others cannot read. The machines name
 * the earlier versions, in directory/machine/common/versions.ts.
 */

export const FIRST_VERSION = 1;
/** Nodes and clients are served from this version on. Below it, a server only keeps its logs. */
export const SERVED_VERSION = 8;
/** The fleet version (law 63). */
export const FLEET_AWARE_VERSION = 9;
/** The highest that this program supports. It is not released yet, so it may still grow. */
export const SUPPORTED_VERSION: number = FLEET_AWARE_VERSION;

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

// The fleet version (law 63). The cluster version counts only servers, and nodes are upgraded after
// it has risen. So what the last release's nodes and clients could not read or honour begins at
// this second number. It counts as the cluster version does, and is never above it.

/** That of every cluster and every node that states none. */
export const FIRST_FLEET_VERSION = 8;
/** From this version on, servers and routers refuse unmarked bytes in a hash keyspace's lookup. */
export const MARKED_LOOKUPS_VERSION = 9;
/** From this version on, every proxy proves all that it forwards. */
export const PROVEN_HOPS_VERSION = 9;
/** From this version on, the ready store refuses writes to a keyspace that omits `replicas`. */
export const STATED_REPLICAS_VERSION = 9;
/** What this release's nodes report. It is not released yet, so it may still grow. */
export const SUPPORTED_FLEET_VERSION: number = MARKED_LOOKUPS_VERSION;

/** The replication protocol of storage nodes that keep law 38. Earlier nodes state none. */
export const COPIES_PROTOCOL = 2;
/** Stands for the protocol of a node that copies with its store's own tool (law 53). */
export const OWN_TOOL_PROTOCOL = 0;
