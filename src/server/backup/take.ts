/**
 * Taking a backup on a server: a copy-on-write snapshot of every group, all opened in one turn of
 * the event loop, and encoded in short slices while the server goes on working.
 */

import { type BackupFrame, type BackupHeader, encodeBackup } from "../../backup/format.ts";
import { differsFromMap } from "../../backup/splits.ts";
import type { GroupId, LogIndex, MonotonicMs } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import type { Entry } from "../../raft/types.ts";
import { Pace } from "../../replica/snapshots/pace.ts";
import type { Refusal } from "../../wire/api.ts";
import { refusal } from "../../wire/refusal.ts";
import { type ClusterGroups, waitUntil } from "../services/common/cluster-groups.ts";
import { accessesOf } from "../services/cluster/operated-group.ts";
import { refuseUnavailable } from "../services/common/refusals.ts";

/** Short beside a heartbeat. With a rest as long as the work, half of the thread is left. */
const SLICING = { sliceMs: 3, restShare: 1 } as const;

export interface BackupSource {
  readonly groups: ClusterGroups;
  readonly productVersion: string;
  readonly wallNowMs: () => number;
}

/** The snapshots keep old values in memory until it is closed. */
export interface OpenBackup {
  readonly pieces: AsyncGenerator<Bytes, void>;
  close(): void;
}

/** A backup that holds every change that was acknowledged before this call. */
export async function openBackup(
  source: BackupSource,
  timeoutMs: number,
): Promise<Result<OpenBackup, Refusal>> {
  const { groups } = source;
  const deadlineMs = (groups.clock.nowMs() + timeoutMs) as MonotonicMs;
  const refusals = await Promise.all(
    accessesOf(groups).map(async (access) => {
      const permission = await access.read({ kind: "linearizable" }, timeoutMs);
      return permission.kind === "ready" ? undefined : refuseUnavailable(access, permission);
    }),
  );
  const refused = refusals.find((one) => one !== undefined);
  if (refused !== undefined) return failed(refused);
  const opened = await waitUntil(groups, deadlineMs, () =>
    openStep(groups) === undefined ? cutGroups(source, undefined) : undefined,
  );
  if (opened !== undefined) return ok(opened);
  return failed(refusal("TRANSIENT", `${openStep(groups) ?? "the cluster was busy"}; try again`));
}

/**
 * One group as this server has it, without asking a leader. It includes the entries that are not
 * known to be committed: servers that are lost now may have committed them.
 */
export function openSurvivingGroup(source: BackupSource, group: GroupId): OpenBackup {
  return cutGroups(source, group);
}

/**
 * Work that spans groups and is half done here (law 28); undefined: there is none. A deletion may
 * wait for leases for minutes, so it does not hold a backup up: a restore finishes it.
 */
function openStep({ rootState: root, shards }: ClusterGroups): string | undefined {
  if (root.cluster === undefined) return "the cluster is still starting";
  if (root.split !== undefined) return `shard ${root.split.parent} is being split`;
  const states = [...shards.values()].map(({ state }) => state);
  for (const { keyspaceId, settings, state } of root.keyspaces.values()) {
    if (root.keyspaceProfiles.get(keyspaceId)?.isDeleting === true) continue;
    const local = states.map((shard) => shard.keyspaces.get(keyspaceId)).find(Boolean);
    const isSettled = local?.updatedRevision === (root.keyspaceUpdates.get(keyspaceId) ?? 0);
    if (state !== "ready" || !isSettled) return `keyspace ${settings.name} is being changed`;
  }
  const unsettled = [...shards.values()].find(({ isPlaceholder, state }) =>
    isPlaceholder ? !root.cluster?.shardGroups.includes(state.group) : differsFromMap(root, state),
  );
  if (unsettled) return `shard ${unsettled.state.group} is still following a split`;
  const isAhead = states.some(
    ({ keyspaces }) => (keyspaces.last()?.[0] ?? 0) > root.lastKeyspaceId,
  );
  return isAhead ? "a keyspace is being created" : undefined;
}

function cutGroups(source: BackupSource, surviving: GroupId | undefined): OpenBackup {
  const { groups, productVersion } = source;
  const parts = accessesOf(groups)
    .filter(({ group }) => surviving === undefined || group === surviving)
    .map(({ group, replica }) => {
      const entries: Entry[] = [];
      for (let index = replica.appliedIndex + 1; surviving !== undefined; index++) {
        const entry = replica.core.entryAt(index as LogIndex);
        if (entry === undefined) break;
        entries.push(entry);
      }
      return { group, cut: replica.machine.openCut(), entries };
    });
  const header: BackupHeader = {
    clusterId: groups.clusterId,
    clusterName: groups.rootState.cluster?.name ?? "",
    serverId: groups.self,
    productVersion,
    createdAtMs: source.wallNowMs(),
    groups: parts.map(({ cut, group }) => ({ group, revision: cut.revision })),
  };
  function* frames(): Generator<BackupFrame> {
    yield { kind: "header", header };
    for (const { cut, entries, group } of parts) {
      for (let bytes = cut.next(); bytes !== undefined; bytes = cut.next()) {
        yield { kind: "state", group, bytes };
      }
      cut.close();
      for (const entry of entries) yield { kind: "entry", group, entry };
    }
  }
  const closed = new AbortController();
  return {
    pieces: inSlices(encodeBackup(frames()), groups, closed.signal),
    close: () => {
      closed.abort();
      for (const { cut } of parts) cut.close();
    },
  };
}

/** Pulls from `pieces` a few milliseconds at a time. Ends early when `signal` is aborted. */
export async function* inSlices(
  pieces: Iterator<Bytes>,
  { clock, timers }: Pick<ClusterGroups, "clock" | "timers">,
  signal: AbortSignal,
): AsyncGenerator<Bytes, void> {
  const pace = new Pace({ ...SLICING, clock, timers, signal });
  while (!signal.aborted) {
    const next = pieces.next();
    if (next.done === true) return;
    yield next.value;
    if (pace.isSliceOver) await pace.rest();
  }
}
