/**
 * Trial clusters, which run a backup while the real cluster lives on (decision 0043). The mark is
 * in the cluster id, so every answer carries it and no stored format changes.
 */

/** "trial-" in hex. */
export const TRIAL_ID_PREFIX = "747269616c2d";

export function isTrialCluster(clusterId: string): boolean {
  return clusterId.startsWith(TRIAL_ID_PREFIX);
}
