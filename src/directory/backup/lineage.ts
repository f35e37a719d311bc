/**
 * Lineage: what keeps servers of different restores apart when they share a cluster id.
 *
 * A lineage is "GENERATION-FINGERPRINT", and the fingerprint is taken over the restored state. On
 * the peer port a server calls its cluster "ID/LINEAGE". So a server of the old cluster, or one
 * that was restored from another file or with other options, is rejected as a member of another
 * cluster.
 */

import { createHash } from "node:crypto";
import { generationOf } from "../../common/base/brands.ts";
import type { ClusterImage } from "./load.ts";

const LINEAGE = /^([1-9]\d{0,2})-[0-9a-f]{16}$/;

export function lineageOf({ root, shards }: ClusterImage): string {
  const hash = createHash("sha256");
  for (const machine of [root, ...shards]) hash.update(machine.digest());
  return `${generationOf(root.revision)}-${hash.digest("hex").slice(0, 16)}`;
}

/** A cluster that was never restored has the empty lineage, and goes by its id alone. */
export function peerClusterId(clusterId: string, lineage: string): string {
  return lineage === "" ? clusterId : `${clusterId}/${lineage}`;
}

/** The lineage in a peer's name for its cluster; undefined: the peer has another cluster id. */
export function lineageIn(peerId: string, clusterId: string): string | undefined {
  if (peerId === clusterId) return "";
  const lineage = peerId.slice(clusterId.length + 1);
  return peerId === `${clusterId}/${lineage}` && LINEAGE.test(lineage) ? lineage : undefined;
}

export function generationOfLineage(lineage: string): number {
  return Number(LINEAGE.exec(lineage)?.[1] ?? 0);
}
