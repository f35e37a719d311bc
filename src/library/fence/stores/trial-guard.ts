/**
 * Keeps a real node's data directory out of a trial restore (decision 0043). The directory records
 * its own inode while it belongs to a real cluster. A copy has another inode, and may join a trial.
 */

import { stat } from "node:fs/promises";
import path from "node:path";
import { isTrialCluster } from "../../../common/base/trial-cluster.ts";
import { NodeDataError } from "../epochs/node-data-error.ts";

/** Returns the inode to keep on record. Throws if this is the original and the cluster a trial. */
export async function originalInode(
  folder: string,
  recorded: string | undefined,
  clusterId: string,
): Promise<string | undefined> {
  const inode = String((await stat(folder, { bigint: true })).ino);
  if (!isTrialCluster(clusterId)) return inode;
  if (inode !== recorded) return recorded;
  throw new NodeDataError(
    "unusable",
    `cluster ${clusterId} is a trial restore, and ${path.dirname(folder)} could not return to ` +
      "its own cluster after serving it; check the endpoints, or start this node on a copy of " +
      "that directory and of its store; if the old cluster is gone for good, restore again with " +
      "--old-cluster-dead",
  );
}
