/**
 * Planning the recovery from a lost quorum: whose copy of each group the new cluster starts from.
 */

import type { GroupId, ServerId } from "../base/brands.ts";
import type { GroupSource } from "../wire/api.ts";
import { BackupError } from "./errors.ts";

/** One replica's log, as its server reports it. */
export interface SurvivingReplica {
  readonly group: GroupId;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly voters: readonly ServerId[];
  /** The old voters, while a change of members is under way. */
  readonly outgoing: readonly ServerId[];
}

export interface Survivor {
  readonly serverId: ServerId;
  readonly replicas: readonly SurvivingReplica[];
}

/**
 * Takes for each group the log that would win an election, because it holds every committed entry
 * that any survivor has. Ties go to the survivor that is listed first. Throws a BackupError while
 * every group has a quorum.
 */
export function planRecovery(
  groups: readonly GroupId[],
  survivors: readonly Survivor[],
): readonly GroupSource[] {
  const ids = survivors.map(({ serverId }) => serverId);
  const isMajority = (voters: readonly ServerId[]): boolean =>
    2 * voters.filter((id) => ids.includes(id)).length > voters.length;
  const sources: GroupSource[] = [];
  let isLost = false;
  for (const group of groups) {
    const [best] = survivors
      .flatMap(({ serverId, replicas }) => replicas.map((replica) => ({ ...replica, serverId })))
      .filter((replica) => replica.group === group && replica.lastIndex > 0)
      .toSorted((a, b) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex);
    if (best === undefined) {
      throw new BackupError(`no surviving server has a copy of group ${group}`, "restore a backup");
    }
    const { lastIndex, outgoing, serverId, voters } = best;
    const hasQuorum = isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
    sources.push({ group, serverId, lastIndex });
    isLost ||= !hasQuorum;
  }
  if (isLost) return sources;
  throw new BackupError(
    `a majority of the servers answers (${ids.toSorted((a, b) => a - b).join(", ")})`,
    "there is nothing to recover; see `cadastre cluster --help` for how to replace a server",
  );
}
