/**
 * Taking a backup on a server: a copy-on-write snapshot of every group, all opened in one turn of
 * the event loop, and encoded in short slices while the server goes on working. Shards that
 * the server does not hold come from others (remote-cuts.ts).
 */

import { BackupEncoder, type BackupHeader } from "../../../backup/format.ts";
import { differsFromMap } from "../../../backup/splits.ts";
import type { GroupId, LogIndex } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Entry } from "../../../raft/types.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { readBarrier, readGroups } from "../../calls/read-barrier.ts";
import { type ClusterGroups, isElsewhere, waitUntil } from "../../groups/cluster-groups.ts";
import { countdown } from "../../peers/countdown.ts";
import { accessesOf, heldAccesses } from "../cluster/operated-group.ts";
import type { SnapshotCut } from "../../../machine/group.ts";
import { inSlices, piecesOf } from "./slices.ts";
import { openRemoteCuts, type RemoteCut, remotePieces } from "./remote-cuts.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type { OpenBackup } from "./readers.ts";

export interface BackupSource {
  readonly groups: ClusterGroups;
  readonly productVersion: string;
  readonly wallNowMs: () => number;
}

/** A backup that holds every change that was acknowledged before this call. */
export async function openBackup(
  source: BackupSource,
  timeoutMs: number,
): Promise<Result<OpenBackup, Refusal>> {
  const { groups } = source;
  const left = countdown(groups, { timeoutMs });
  const refusals = await Promise.all(
    heldAccesses(groups).map((access) => readBarrier(access, { timeoutMs })),
  );
  const refused = refusals.find((one) => one !== undefined);
  if (refused !== undefined) return failed(refused);
  const opened = await waitUntil(groups, left, () => {
    if (openStep(groups) !== undefined) return undefined;
    if (groups.holders.remote.length === 0) return ok(cutGroups(source, undefined));
    return cutWithRemote(source, left);
  });
  if (opened !== undefined) return opened;
  return failed(refusal("TRANSIENT", `${openStep(groups) ?? "the cluster was busy"}; try again`));
}

/**
 * The other servers' snapshots come first and the root's last, so the root knows all that they do.
 * They are one cut if no keyspace was created and no split begun in between.
 */
async function cutWithRemote(
  source: BackupSource,
  context: CallContext,
): Promise<Result<OpenBackup, Refusal>> {
  const { groups } = source;
  const shape = (): string =>
    [groups.rootState.lastKeyspaceId, groups.rootState.lastGroup, ...groups.holders.remote].join();
  const before = shape();
  const remote = await openRemoteCuts(groups, context);
  if (!remote.ok) return remote;
  const unread = await readGroups(groups, [...groups.shards.keys()], context);
  if (unread === undefined && shape() === before)
    return ok(cutGroups(source, undefined, remote.value));
  for (const cut of remote.value) cut.close();
  return failed(unread ?? refusal("TRANSIENT", "keyspaces or shards changed meanwhile; try again"));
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
function openStep(groups: ClusterGroups): string | undefined {
  const { rootState: root, shards } = groups;
  if (root.cluster === undefined) return "the cluster is still starting";
  if (root.split !== undefined) return `shard ${root.split.parent} is being split`;
  const states = [...shards.values()].map(({ state }) => state);
  for (const keyspace of root.keyspaces.values()) {
    const { isDeleting, keyspaceId, settings, spans, state, updatedRevision = 0 } = keyspace;
    if (isDeleting === true) continue;
    // A restore gives every shard the lease terms that the root has.
    if (state === "ready" && spans.some(({ group }) => isElsewhere(groups, group))) continue;
    const local = states.map((shard) => shard.keyspaces.get(keyspaceId)).find(Boolean);
    const isSettled = local?.updatedRevision === updatedRevision;
    if (state !== "ready" || !isSettled) return `keyspace ${settings.name} is being changed`;
  }
  const unsettled = [...shards.values()].find(({ state }) =>
    isElsewhere(groups, state.group)
      ? !root.cluster?.shardGroups.includes(state.group)
      : differsFromMap(root, state),
  );
  if (unsettled) return `shard ${unsettled.state.group} is still following a split`;
  const isAhead = states.some(
    ({ keyspaces }) => (keyspaces.last()?.[0] ?? 0) > root.lastKeyspaceId,
  );
  return isAhead ? "a keyspace is being created" : undefined;
}

function cutGroups(
  source: BackupSource,
  surviving: GroupId | undefined,
  remote: readonly RemoteCut[] = [],
): OpenBackup {
  const { groups, productVersion } = source;
  const closed = new AbortController();
  const own = accessesOf(groups)
    .filter(({ group }) =>
      surviving === undefined ? !isElsewhere(groups, group) : group === surviving,
    )
    .map(({ group, replica }) => {
      const entries: Entry[] = [];
      for (let index = replica.appliedIndex + 1; surviving !== undefined; index++) {
        const entry = replica.core.entryAt(index as LogIndex);
        if (entry === undefined) break;
        entries.push(entry);
      }
      const cut = replica.machine.openCut();
      return { group, revision: cut.revision, cut, entries };
    });
  const others = remote.map((cursor) => ({ ...cursor.first, cursor }));
  const parts = [...own, ...others].toSorted((a, b) => a.group - b.group);
  const header: BackupHeader = {
    clusterId: groups.clusterId,
    clusterName: groups.rootState.cluster?.name ?? "",
    serverId: groups.self,
    productVersion,
    createdAtMs: source.wallNowMs(),
    groups: parts.map(({ group, revision }) => ({ group, revision })),
  };
  async function* pieces(): AsyncGenerator<Bytes, void> {
    const encoder = new BackupEncoder();
    yield encoder.prelude;
    yield encoder.frame({ kind: "header", header });
    for (const part of parts) {
      const { group } = part;
      if ("cut" in part) yield* inSlices(encodeGroup(encoder, part), groups, closed.signal);
      else
        for await (const bytes of remotePieces(part.cursor))
          yield encoder.frame({ kind: "state", group, bytes });
      if (closed.signal.aborted) return;
    }
    yield encoder.end();
  }
  return {
    pieces: pieces(),
    close: () => {
      closed.abort();
      for (const { cut } of own) cut.close();
      for (const cut of remote) cut.close();
    },
  };
}

function* encodeGroup(
  encoder: BackupEncoder,
  { cut, entries, group }: { group: GroupId; cut: SnapshotCut; entries: readonly Entry[] },
): Generator<Bytes> {
  for (const bytes of piecesOf(cut)) yield encoder.frame({ kind: "state", group, bytes });
  cut.close();
  for (const entry of entries) yield encoder.frame({ kind: "entry", group, entry });
}
