/**
 * Planning the recovery from a lost quorum: whose copy of each group the new cluster starts from.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../common/base/brands.ts";
import type { RootState } from "../machine/root/state.ts";
import type { GroupSource } from "../../common/wire/api.ts";
import type { FenceRecord } from "./data-dir.ts";
import { BackupError, NoSurvivingCopy } from "./errors.ts";
import { nextGeneration } from "./generation.ts";

/** One replica's log, as its server reports it. */
export interface SurvivingReplica {
  readonly group: GroupId;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly voters: readonly ServerId[];
  /** The old voters, while a change of members is under way. */
  readonly outgoing: readonly ServerId[];
}

export interface FenceState {
  /** Always true. Servers of 0.7.0 cannot decode the answer without it. */
  readonly canBeFenced: boolean;
  readonly fence: FenceRecord | undefined;
}

export interface Survivor extends FenceState {
  readonly serverId: ServerId;
  readonly replicas: readonly SurvivingReplica[];
}

export interface PlannedGroups {
  readonly sources: readonly GroupSource[];
  /** The survivors are no quorum of these groups. */
  readonly lostGroups: readonly GroupId[];
}

/**
 * Takes for each group the log that would win an election, because it holds every committed entry
 * that any survivor has. Ties go to the survivor that is listed first. Throws a BackupError while
 * every group has a quorum of unfenced servers, unless a recovery may have finished elsewhere.
 * `root` is the caller's copy, which may have missed splits.
 */
export function planRecovery(root: RootState, survivors: readonly Survivor[]): PlannedGroups {
  const best = survivors
    .flatMap(({ serverId, replicas }) => replicas.map((replica) => ({ ...replica, serverId })))
    .filter(({ lastIndex }) => lastIndex > 0)
    .toSorted((a, b) => a.group - b.group || b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex)
    .filter(({ group }, at, all) => all[at - 1]?.group !== group);
  const lostGroups = best.filter((copy) => !isQuorum(survivors, copy)).map(({ group }) => group);
  const running = survivors.filter(({ fence }) => fence === undefined);
  const fenced = survivors.filter(({ fence }) => fence !== undefined);
  const mayHaveFinished = fenced.some(({ fence }) =>
    survivors.every(({ serverId }) => serverId !== fence?.serverId),
  );
  const isNeeded = mayHaveFinished || best.some((copy) => !isQuorum(running, copy));
  // The parent's copy may still have the span of a shard that a split made.
  const mayBeRebuilt = isNeeded
    ? root.keyspaces.toValues().flatMap(({ spans }) => spans.slice(1))
    : [];
  const found = new Set([...best, ...mayBeRebuilt].map(({ group }) => group));
  const missing = [ROOT_GROUP, ...(root.cluster?.shardGroups ?? [])].find(
    (group) => !found.has(group),
  );
  if (missing !== undefined) throw new NoSurvivingCopy(missing);
  if (!isNeeded && fenced.length > 0) {
    throw new BackupError(
      `every group has a quorum without the fenced servers (${idsText(fenced)})`,
      "replace them with `cadastre cluster replace`",
    );
  }
  if (!isNeeded) {
    throw new BackupError(
      `a majority of the servers answers (${idsText(survivors)})`,
      "there is nothing to recover; see `cadastre cluster --help` for how to replace a server",
    );
  }
  const sources = best.map(({ group, lastIndex, serverId }) => ({ group, serverId, lastIndex }));
  return { sources, lostGroups };
}

/**
 * Chooses a generation above any that another server has begun to recover to. If that server is
 * silent, it may have finished, so only the operator can decide to go on without it.
 */
export function recoveryGeneration(
  root: RootState,
  survivors: readonly Survivor[],
  { self, wanted }: { readonly self: ServerId; readonly wanted: number | undefined },
): number {
  let used = root.generation;
  for (const { generation, serverId } of survivors.flatMap(({ fence }) => fence ?? [])) {
    if (!survivors.some((one) => one.serverId === serverId) && (wanted ?? 0) <= generation) {
      throw new BackupError(
        `server ${serverId} began a recovery, and may have finished it`,
        `if that server is lost, give --generation ${generation + 1}`,
      );
    }
    used = Math.max(used, serverId === self ? generation - 1 : generation);
  }
  return nextGeneration(used, wanted);
}

function isQuorum(servers: readonly Survivor[], { outgoing, voters }: SurvivingReplica): boolean {
  const isMajority = (ids: readonly ServerId[]): boolean =>
    2 * servers.filter(({ serverId }) => ids.includes(serverId)).length > ids.length;
  return isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
}

function idsText(servers: readonly Survivor[]): string {
  return servers
    .map(({ serverId }) => serverId)
    .toSorted((a, b) => a - b)
    .join(", ");
}
