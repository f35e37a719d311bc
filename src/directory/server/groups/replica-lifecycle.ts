/**
 * Creation and deletion of this server's shard replicas at run time (decision 0048).
 *
 * A replica is on disk before it runs, and leaves a tombstone with its id. A new one needs a higher
 * id, so none is created twice (law 30). For a shard that it does not hold, the server has a
 * placeholder: an empty replica that is never stored and gets no messages.
 */

import { writeSnapshot } from "../../backup/data-dir.ts";
import { InvariantError } from "../../../common/base/assert.ts";
import {
  type GroupId,
  type LogIndex,
  type ReplicaId,
  REVISION_INDEX_LIMIT,
  type Term,
} from "../../../common/base/brands.ts";
import type { ShardSplit } from "../../machine/root/types.ts";
import { ShardMachine } from "../../machine/shard/machine.ts";
import {
  configurationOf,
  isTombstone,
  NO_CONFIGURATION,
  tombstoneOf,
} from "../../raft/configuration.ts";
import type { Envelope } from "../../raft/messages.ts";
import { INITIAL_HARD_STATE, LOG_START } from "../../raft/types.ts";
import { type ReplicaHost, replicaOf, serverOf } from "../../replica/host.ts";
import type { LoadedReplica, Logger, LogStore, SnapshotStore } from "../../replica/ports.ts";
import type { ClusterGroups, ShardGroup } from "./cluster-groups.ts";
import type { ShardSet } from "./shard-set.ts";

/** After a snapshot file could not be written or removed. */
const RETRY_MS = 1_000;

export interface LifecycleOptions {
  readonly groups: ClusterGroups;
  readonly shards: ShardSet;
  readonly host: ReplicaHost;
  readonly store: LogStore;
  readonly snapshotStore: SnapshotStore;
  readonly logger: Logger;
  readonly startShard: (loaded: LoadedReplica) => ShardGroup;
}

export class ReplicaLifecycle {
  readonly #options: LifecycleOptions;
  readonly #held = new Map<GroupId, ShardGroup>();
  readonly #tombstones = new Map<GroupId, LoadedReplica>();
  readonly #busy = new Set<GroupId>();

  constructor(options: LifecycleOptions, stored: readonly LoadedReplica[]) {
    this.#options = options;
    for (const loaded of stored) {
      if (isTombstone(loaded.configuration)) this.#begin(loaded.group, () => this.#bury(loaded));
      else this.#start(loaded);
    }
  }

  /** Follows the root. After a restart, the root may be older than the replicas on disk. */
  reconcile(): void {
    const { groups, shards } = this.#options;
    const { cluster, lastGroup, split } = groups.rootState;
    if (cluster === undefined) return;
    const live = split === undefined ? cluster.shardGroups : [...cluster.shardGroups, split.child];
    for (const group of live) if (!shards.all.has(group)) this.#putPlaceholder(group);
    if (split?.serverIds.includes(groups.self) && this.#lastId(split.child) === 0) {
      this.#begin(split.child, () => this.#createChild(split));
    }
    for (const group of shards.all.keys()) {
      const isAbandoned = group <= lastGroup && !live.includes(group);
      if (!isAbandoned && !this.#hasMovedAway(group)) continue;
      if (this.#held.has(group)) this.#begin(group, () => this.#delete(group));
      else shards.put(group, undefined);
    }
  }

  /**
   * A group addresses a replica that this server has never had: it was added, or the server missed
   * the split. A group adds a server only after the removal of its earlier replica has committed.
   */
  onUnhosted({ group, to }: Envelope): void {
    const { self, shards } = this.#options.groups;
    if (!shards.has(group) || serverOf(to) !== self || to <= this.#lastId(group)) return;
    this.#begin(group, async () => {
      await this.#delete(group);
      const { term } = this.#tombstones.get(group)?.hardState ?? INITIAL_HARD_STATE;
      await this.#create({
        ...emptyReplica(group, to),
        hardState: { ...INITIAL_HARD_STATE, term },
      });
    });
  }

  /** The root tells it, because a server that was down may find none of its former peers. */
  #hasMovedAway(group: GroupId): boolean {
    const id = this.#held.get(group)?.access.replica.self ?? Infinity;
    const members = this.#options.groups.rootState.shardPlacements.get(group)?.members;
    return (
      members !== undefined &&
      id <= members.lastReplicaId &&
      !members.replicaIds.includes(id as ReplicaId)
    );
  }

  #lastId(group: GroupId): number {
    return (
      this.#held.get(group)?.access.replica.self ?? this.#tombstones.get(group)?.replicaId ?? 0
    );
  }

  #begin(group: GroupId, work: () => Promise<void>): void {
    const { groups, host, logger } = this.#options;
    if (this.#busy.has(group) || host.isStopped) return;
    this.#busy.add(group);
    const end = (): void => void this.#busy.delete(group);
    void work().then(end, (error: unknown) => {
      if (error instanceof InvariantError) throw error;
      logger.warn("replicaChangeFailed", { group, error });
      groups.timers.after(RETRY_MS, end);
    });
  }

  async #createChild({ child, firstRevision, serverIds }: ShardSplit): Promise<void> {
    const { groups, snapshotStore } = this.#options;
    const first: LoadedReplica = {
      ...emptyReplica(child, replicaOf(groups.self)),
      ...startingAt(firstRevision % REVISION_INDEX_LIMIT, 1),
      configuration: configurationOf(serverIds.map(replicaOf).toSorted((a, b) => a - b)),
    };
    await writeSnapshot(snapshotStore, ShardMachine.newborn(child, firstRevision), first.snapshot);
    await this.#create(first);
  }

  async #create(loaded: LoadedReplica): Promise<void> {
    const { host, logger } = this.#options;
    await this.#write(loaded);
    if (host.isStopped) return;
    this.#start(loaded);
    logger.info("replicaCreated", { group: loaded.group });
  }

  /**
   * The tombstone has the next term. Peers and the `acknowledged` file compare terms first, so they
   * do not take the missing log for a rollback.
   */
  async #delete(group: GroupId): Promise<void> {
    const replica = this.#held.get(group)?.access.replica;
    if (replica === undefined) return;
    replica.stop();
    this.#options.host.remove(group);
    this.#putPlaceholder(group);
    await replica.settled();
    const tombstone: LoadedReplica = {
      ...emptyReplica(group, replica.self),
      ...startingAt(replica.core.lastIndex + 1, replica.core.term + 1),
      configuration: tombstoneOf(replica.self),
    };
    await this.#write(tombstone);
    await this.#bury(tombstone);
    this.#options.logger.info("replicaDeleted", { group });
  }

  #bury(tombstone: LoadedReplica): Promise<void> {
    this.#held.delete(tombstone.group);
    this.#tombstones.set(tombstone.group, tombstone);
    return this.#options.snapshotStore.retain(tombstone.group, []);
  }

  #write({ base, configuration, group, hardState, replicaId }: LoadedReplica): Promise<void> {
    const isEmpty = base.index === 0;
    return new Promise((onDurable) => {
      this.#options.store.submit({
        group,
        ...(!isTombstone(configuration) && { birth: { replicaId, configuration } }),
        hardState,
        truncateFrom: undefined,
        base: isEmpty ? undefined : base,
        snapshot: isEmpty ? undefined : { ...base, configuration },
        entries: [],
        onDurable,
      });
    });
  }

  #start(loaded: LoadedReplica): void {
    const { host, shards, startShard } = this.#options;
    const shard = startShard(loaded);
    this.#held.set(loaded.group, shard);
    host.add(shard.access.replica);
    shards.put(loaded.group, shard);
  }

  #putPlaceholder(group: GroupId): void {
    const { groups, shards, startShard } = this.#options;
    const shard = startShard(emptyReplica(group, replicaOf(groups.self)));
    shards.put(group, Object.assign(shard, { isPlaceholder: true }));
  }
}

function emptyReplica(group: GroupId, replicaId: ReplicaId): LoadedReplica {
  return { group, replicaId, configuration: NO_CONFIGURATION, entries: [], ...startingAt(0, 0) };
}

function startingAt(
  index: number,
  term: number,
): Pick<LoadedReplica, "base" | "hardState" | "snapshot"> {
  const base = { ...LOG_START, index: index as LogIndex, term: term as Term };
  return {
    base,
    snapshot: base,
    hardState: { term: base.term, votedFor: undefined, commitIndex: base.index },
  };
}
