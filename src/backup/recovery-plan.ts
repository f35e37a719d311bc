/**
 * Planning the recovery from a lost quorum: whose copy of each group the new cluster starts from.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../base/brands.ts";
import type { RootState } from "../machine/root/state.ts";
import type { GroupSource } from "../wire/api.ts";
import { BackupError, noSurvivingCopy } from "./errors.ts";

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
 * every group has a quorum. `root` is the caller's copy, which may have missed splits.
 */
export function planRecovery(
  root: RootState,
  survivors: readonly Survivor[],
): readonly GroupSource[] {
  const ids = survivors.map(({ serverId }) => serverId);
  const isMajority = (voters: readonly ServerId[]): boolean =>
    2 * voters.filter((id) => ids.includes(id)).length > voters.length;
  const sources: GroupSource[] = [];
  let isLost = false;
  const copies = survivors
    .flatMap(({ serverId, replicas }) => replicas.map((replica) => ({ ...replica, serverId })))
    .filter(({ lastIndex }) => lastIndex > 0)
    .toSorted((a, b) => a.group - b.group || b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex);
  for (const { group, lastIndex, outgoing, serverId, voters } of copies) {
    if (sources.at(-1)?.group === group) continue;
    const hasQuorum = isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
    sources.push({ group, serverId, lastIndex });
    isLost ||= !hasQuorum;
  }
  // The parent's copy may still have the span of a shard that a split made.
  const mayBeRebuilt = isLost
    ? root.keyspaces.toValues().flatMap(({ spans }) => spans.slice(1))
    : [];
  const found = new Set([...sources, ...mayBeRebuilt].map(({ group }) => group));
  const missing = [ROOT_GROUP, ...(root.cluster?.shardGroups ?? [])].find(
    (group) => !found.has(group),
  );
  if (missing !== undefined) throw noSurvivingCopy(missing);
  if (isLost) return sources;
  throw new BackupError(
    `a majority of the servers answers (${ids.toSorted((a, b) => a - b).join(", ")})`,
    "there is nothing to recover; see `cadastre cluster --help` for how to replace a server",
  );
}
