/**
 * Finds out which servers hold the cluster version, so that any server can name them. What it finds
 * only explains: the root's leader asks for itself before it raises the version.
 */

import { askHold } from "../../calls/versions.ts";
import { type Duty, everyServer, type Work } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";

export function holdPoll(groups: Serving): Duty {
  const { logger, self, supportedVersion, versionHolds } = groups;
  let hasWarned = false;
  const next = (): Work => {
    const { servers, version } = groups.rootState;
    const maxClusterVersion = versionHolds.get(self) ?? version;
    if (maxClusterVersion < version && !hasWarned) {
      hasWarned = true;
      logger.warn("maxClusterVersionPassed", { maxClusterVersion, version });
    }
    const others = (version < supportedVersion ? servers.toValues() : [])
      .filter(({ isRemoved, serverId }) => !isRemoved && serverId !== self)
      .map(({ serverId }) => serverId);
    for (const id of versionHolds.keys())
      if (id !== self && !others.includes(id)) versionHolds.delete(id);
    if (others.length === 0) return undefined;
    return Promise.all(
      others.map(async (id) => {
        const hold = await askHold(groups, id);
        if (hold === undefined) versionHolds.delete(id);
        else versionHolds.set(id, hold);
      }),
    );
  };
  return { where: everyServer, everyMs: 1_000, next };
}
