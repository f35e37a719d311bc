/**
 * The root's leader carries out the creations, updates and deletions of keyspaces that the root has
 * recorded, so any leader resumes what another began (law 28). Every step is idempotent, and waits
 * only for the shards of its own keyspace (law 41).
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Revision } from "../../../../common/base/brands.ts";
import type { KeyspaceRecord } from "../../../machine/root/types.ts";
import { leasesRemainingMs } from "../../../machine/shard/keyspaces/deletion.ts";
import { isElsewhere, type ShardGroup } from "../../groups/cluster-groups.ts";
import { type Duty, perRootRevision, rootLeader, submitStep } from "../../groups/duty-runner.ts";
import type { Serving } from "../serving.ts";

const DELETION_ASK_MS = 1_000;

/** Each shard creates its keyspaces one at a time, in the order of their ids. */
export function keyspaceCreator(groups: Serving): Duty<ShardGroup> {
  const creating = perRootRevision(groups, () => beingCreated(groups));
  const firstIn = (shard: ShardGroup): KeyspaceRecord | undefined =>
    creating().find((keyspace) => shardsOf(groups, keyspace).includes(shard));
  return {
    where: rootLeader(groups, () => creating().flatMap((one) => shardsOf(groups, one))),
    followsRoot: true,
    next: (shard) => create(groups, shard, defined(firstIn(shard), "the shard was just listed")),
  };
}

async function create(
  groups: Serving,
  { access }: ShardGroup,
  { keyspaceId, minInSync, settings, splitKeys }: KeyspaceRecord,
): Promise<void> {
  const { logger, root } = groups;
  const { name, leaseDurationMs, renewIntervalMs, leaseMode, dataKind } = settings;
  const made = await submitStep(access, {
    kind: "createKeyspace",
    terms: { keyspaceId, name, leaseDurationMs, renewIntervalMs, leaseMode, dataKind },
    splitKeys,
    minInSync,
  });
  if (made.kind === "failed")
    return logger.warn("keyspaceCreationWaits", { keyspace: name, reason: made.reason });
  // A shard that a split has just made may not be open yet.
  if (made.answer.result.kind === "refused") return;
  const marked = await submitStep(root, { kind: "markKeyspaceReady", keyspaceId });
  if (marked.kind === "failed") return;
  logger.info("keyspaceReady", { keyspace: name, keyspaceId, group: access.group });
}

/** An update that arrives late is older than what the shard has, and has no effect there. */
export function keyspaceUpdater(groups: Serving): Duty<ShardGroup> {
  /** The revisions that shards on other servers have confirmed. They go when the record goes. */
  const confirmed = groups.perShard(() => new WeakMap<KeyspaceRecord, number>());
  /** Nothing was pending with this root and these shards. */
  let doneAt: string | undefined;
  const updated = perRootRevision(groups, ({ keyspaces }) =>
    keyspaces.toValues().filter(({ updatedRevision }) => updatedRevision !== undefined),
  );
  const pending = () =>
    updated().flatMap((keyspace) => {
      const { keyspaceId, updatedRevision: recordedRevision = 0 as Revision } = keyspace;
      return shardsOf(groups, keyspace).flatMap((shard) => {
        const known = isElsewhere(groups, shard.access.group)
          ? (confirmed.get(shard.access.group)?.get(keyspace) ?? 0)
          : shard.state.keyspaces.get(keyspaceId)?.updatedRevision;
        const isDue = keyspace.state === "ready" && (known ?? Infinity) < recordedRevision;
        return isDue ? [{ shard, keyspace, recordedRevision }] : [];
      });
    });
  const behind = (): readonly ShardGroup[] => {
    const states = [...groups.shards].map(([group, { counts }]) =>
      isElsewhere(groups, group) ? -1 : counts.otherChanges,
    );
    const now = `${groups.rootState.revision} ${groups.replacedShards()} ${states.join()}`;
    const shards = now === doneAt ? [] : pending().map(({ shard }) => shard);
    if (shards.length === 0) doneAt = now;
    return shards;
  };
  return {
    where: rootLeader(groups, () => (updated().length > 0 ? behind() : [])),
    followsRoot: true,
    next: async (shard) => {
      const first = pending().find((one) => one.shard === shard);
      const { keyspace, recordedRevision } = defined(first, "the shard was just listed");
      const { name, leaseDurationMs, renewIntervalMs } = keyspace.settings;
      const terms = { leaseDurationMs, renewIntervalMs };
      const { keyspaceId, minInSync, replicasRevision } = keyspace;
      const update = { keyspaceId, ...terms, minInSync, recordedRevision };
      const tellsNodes = replicasRevision !== undefined || undefined;
      const told = await submitStep(shard.access, {
        kind: "updateKeyspace",
        ...update,
        tellsNodes,
      });
      if (told.kind === "failed") return;
      const { result } = told.answer;
      if (result.kind === "refused" && result.reason === "shardSplitting") return;
      confirmed.get(shard.access.group)?.set(keyspace, recordedRevision);
      groups.logger.info("leaseTermsChanged", { keyspace: name, ...terms });
    },
  };
}

/** The shard closes the keyspace, then drops it when its leases have ended; the root follows. */
export function keyspaceDeleter(groups: Serving): Duty<number> {
  const deletingIds = perRootRevision(groups, ({ keyspaces }) =>
    keyspaces.toValues().flatMap(({ isDeleting, keyspaceId }) => (isDeleting ? keyspaceId : [])),
  );
  const isWaiting = (keyspaceId: number): boolean =>
    shardsOf(groups, recordOf(groups, keyspaceId)).some(({ access, state }) => {
      if (isElsewhere(groups, access.group)) return true;
      const local = state.keyspaces.get(keyspaceId);
      return local?.isClosed === true && leasesRemainingMs(state, local) > 0;
    });
  return {
    where: rootLeader(groups, deletingIds),
    followsRoot: true,
    wakesOn: isWaiting,
    next: (keyspaceId, schedule) => {
      // This replica of the shard may be cut off from its leader, so we ask now and then anyway.
      if (isWaiting(keyspaceId)) schedule.dueIn(DELETION_ASK_MS);
      return drop(groups, recordOf(groups, keyspaceId));
    },
  };
}

async function drop(groups: Serving, keyspace: KeyspaceRecord): Promise<void> {
  const { keyspaceId, purgesData, settings, spans } = keyspace;
  const shards = shardsOf(groups, keyspace);
  // A shard that has deleted a keyspace ignores the creation of any with a lower id.
  const earlier = beingCreated(groups).filter((one) => one.keyspaceId <= keyspaceId);
  const creating = earlier.flatMap((one) => shardsOf(groups, one));
  if (shards.length < spans.length || shards.some((one) => creating.includes(one))) return;
  const command = { kind: "deleteKeyspace", keyspaceId } as const;
  const told = shards.map(({ access }) => submitStep(access, { ...command, purgesData }));
  const revisions: number[] = (await Promise.all(told)).flatMap((one) =>
    one.kind === "applied" && one.answer.result.kind === "done" ? one.answer.revision : [],
  );
  if (revisions.length < spans.length) return;
  // Only the shard with the highest revision is sure to be above every epoch of the name.
  const home =
    spans.length > 1 ? spans[revisions.indexOf(Math.max(...revisions))]?.group : undefined;
  const freed = await submitStep(groups.root, { ...command, step: "deleted", home });
  if (freed.kind === "failed") return;
  groups.logger.info("keyspaceDeleted", { keyspace: settings.name, keyspaceId });
}

function beingCreated({ rootState }: Serving): readonly KeyspaceRecord[] {
  return rootState.keyspaces.toValues().filter(({ state }) => state === "creating");
}

function recordOf({ rootState }: Serving, keyspaceId: number): KeyspaceRecord {
  return defined(rootState.keyspaces.get(keyspaceId), "the keyspace was just listed");
}

function shardsOf({ shards }: Serving, { spans }: KeyspaceRecord): readonly ShardGroup[] {
  return spans.flatMap(({ group }) => shards.get(group) ?? []);
}
