/**
 * Which cluster a data directory belongs to (law 47). The log store holds the cluster's id, and a
 * file beside it holds the name. Without `cluster.id` the stored id holds, and the name is what
 * tells a wrong volume from a changed list of servers.
 */

import { bytesToUtf8, utf8ToBytes } from "../../../common/base/bytes.ts";
import { StorageError } from "../../../common/disk/errors.ts";
import { type FileStore, publishWhole } from "../../../common/disk/files.ts";
import type { ServerList } from "../../machine/root/types.ts";
import type { OpenedLogStore } from "../../storage/log/log-store.ts";
import { derivedClusterId, firstStartProblems } from "../config/complete.ts";
import type { ServerConfig } from "../config/schema.ts";

const FILE = "cluster-name";
const CONTENT = /^(\w+) ([a-z0-9-]+)\n$/;

interface NamedCluster {
  readonly id: string;
  readonly name: string;
}

/** Returns undefined if the file is damaged, or if an earlier release has left none. */
export async function readClusterName(files: FileStore): Promise<NamedCluster | undefined> {
  const content = await files.readWhole(FILE);
  const [, id, name] = CONTENT.exec((content && bytesToUtf8(content)) ?? "") ?? [];
  return id === undefined || name === undefined ? undefined : { id, name };
}

export function writeClusterName(files: FileStore, { id, name }: NamedCluster): Promise<void> {
  return publishWhole(files, FILE, utf8ToBytes(`${id} ${name}\n`));
}

/** Throws `clusterMismatch` unless the configuration means this store, and records the name. */
export async function confirmCluster(
  files: FileStore,
  { dir, identity: { clusterId } }: Pick<OpenedLogStore, "dir" | "identity">,
  { id, isIdGiven, name }: ServerConfig["cluster"],
  list: ServerList | undefined,
): Promise<void> {
  const recorded = await readClusterName(files);
  const storedName = recorded?.id === clusterId ? recorded.name : undefined;
  const isNamed =
    storedName === undefined ? foundersId(name, list) === clusterId : storedName === name;
  if (id !== clusterId && (isIdGiven || !isNamed)) {
    const stored = storedName === undefined ? clusterId : `${storedName} (${clusterId})`;
    const what =
      storedName === undefined && !isIdGiven
        ? `${dir} belongs to cluster ${stored}, and records no name to compare with ${name}`
        : `${dir} belongs to cluster ${stored}, not to ${isIdGiven ? id : name}`;
    throw new StorageError("clusterMismatch", { dir, what });
  }
  if (storedName !== name) await writeClusterName(files, { id: clusterId, name });
}

/**
 * Whether the store is what a first start with a wrong list, id or `cluster.join` has left. It
 * never voted or held an entry, so replacing it is as safe as starting on an empty directory.
 */
export function isFalseStart(
  { identity, isAdmitted, isJoined, replicas }: OpenedLogStore,
  cluster: ServerConfig["cluster"],
  list: ServerList | undefined,
): boolean {
  if (isAdmitted || replicas.some(({ hardState }) => hardState.term > 0)) return false;
  if (list?.servers.some(({ storeUuid }) => storeUuid === identity.storeUuid)) return false;
  // A server that was to join must not found a cluster because its settings were dropped.
  if ((isJoined && !cluster.join) || firstStartProblems(cluster).length > 0) return false;
  return identity.clusterId !== cluster.id || (cluster.join && !isJoined);
}

/** Earlier releases kept no name, but their founders could not move without `cluster.id`. */
function foundersId(name: string, list: ServerList | undefined): string {
  const founders = (list?.servers ?? []).filter(({ isBorn }) => isBorn);
  return derivedClusterId(
    name,
    founders.map(({ peerAddress, serverId }) => ({ id: serverId, peer: peerAddress })),
  );
}
