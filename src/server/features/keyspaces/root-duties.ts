/**
 * What the root's leader does by itself, so that any leader resumes what another began (law 28).
 * It finishes keyspaces that are recorded as "creating": the shard makes the first range, then the
 * root calls it ready. It tells shards the lease terms that the root has recorded since, and the
 * root the stores of the servers that the cluster was born with. It finishes deletions of
 * keyspaces. Every step is idempotent; two leaders at once do no harm.
 */

import { defined } from "../../../base/assert.ts";
import type { ServerId } from "../../../base/brands.ts";
import type { ClusterRecord, KeyspaceRecord } from "../../../machine/root/types.ts";
import { leasesRemainingMs } from "../../../machine/shard/keyspaces/deletion.ts";
import type { Logger } from "../../../replica/ports.ts";
import { type ClusterGroups, isElsewhere } from "../../groups/cluster-groups.ts";

/** One step's share of time; what fails is tried again on a later tick. */
const STEP_TIMEOUT_MS = 2_000;
const DELETION_ASK_MS = 1_000;

export interface RootDutiesOptions {
  /** What a first leader records as the cluster's identity. */
  readonly cluster: ClusterRecord;
  /** The store that a server is durably known by to this one. */
  readonly rememberedStoreOf: (server: ServerId) => string | undefined;
  readonly logger: Logger;
}

export class RootDuties {
  readonly #groups: ClusterGroups;
  readonly #options: RootDutiesOptions;
  #isBusy = false;
  #askAtMs = 0;
  /** The terms that shards on other servers have confirmed, by "group/keyspace id". */
  readonly #toldRevisions = new Map<string, number>();

  constructor(groups: ClusterGroups, options: RootDutiesOptions) {
    this.#groups = groups;
    this.#options = options;
  }

  onRootApplied(): void {
    this.tick();
  }

  tick(): void {
    const { root, rootState } = this.#groups;
    if (this.#isBusy || !root.isLeader || !root.replica.core.isLeaderReady) return;
    const duty =
      rootState.cluster === undefined
        ? () => this.#initCluster()
        : (this.#nextCreation() ?? this.#nextUpdate() ?? this.#nextStore() ?? this.#nextDeletion());
    if (duty === undefined) return;
    this.#isBusy = true;
    void duty().finally(() => {
      this.#isBusy = false;
    });
  }

  #nextCreation(): (() => Promise<void>) | undefined {
    for (const keyspace of this.#groups.rootState.keyspaces.values()) {
      if (keyspace.state === "creating") return () => this.#finish(keyspace);
    }
    return undefined;
  }

  /** What comes late is older than what the shard has, and has no effect there. */
  #nextUpdate(): (() => Promise<void>) | undefined {
    const { rootState, shards } = this.#groups;
    for (const [keyspaceId, recordedRevision] of rootState.keyspaceUpdates.entries()) {
      const { spans, settings } = defined(rootState.keyspaces.get(keyspaceId), "it was updated");
      const shard = spans
        .flatMap(({ group }) => shards.get(group) ?? [])
        .find(({ access: { group }, state }) => {
          const known = isElsewhere(this.#groups, group)
            ? (this.#toldRevisions.get(`${group}/${keyspaceId}`) ?? 0)
            : state.keyspaces.get(keyspaceId)?.updatedRevision;
          return (known ?? Infinity) < recordedRevision;
        });
      if (shard === undefined) continue;
      const { name, leaseDurationMs, renewIntervalMs } = settings;
      const terms = { leaseDurationMs, renewIntervalMs };
      const { minInSync } = rootState.keyspaceCopies.get(keyspaceId) ?? {};
      const command = {
        kind: "updateKeyspace",
        keyspaceId,
        ...terms,
        minInSync,
        recordedRevision,
      } as const;
      return async () => {
        const request = { requestId: undefined, command };
        const told = await shard.access.submit(request, STEP_TIMEOUT_MS);
        if (told.kind === "failed") return;
        const { result } = told.answer;
        if (result.kind === "refused" && result.reason === "shardSplitting") return;
        this.#toldRevisions.set(`${shard.access.group}/${keyspaceId}`, recordedRevision);
        this.#options.logger.info("leaseTermsChanged", { keyspace: name, ...terms });
      };
    }
    return undefined;
  }

  /** The shard closes the keyspace, then drops it when its leases have ended; the root follows. */
  #nextDeletion(): (() => Promise<void>) | undefined {
    const { clock, root, rootState, shards } = this.#groups;
    for (const [keyspaceId, { isDeleting }] of rootState.keyspaceProfiles.entries()) {
      if (!isDeleting) continue;
      const { spans, settings } = defined(rootState.keyspaces.get(keyspaceId), "it has a profile");
      const holders = spans.flatMap(({ group }) => shards.get(group) ?? []);
      if (holders.length < spans.length) continue;
      const isWaiting = holders.some(({ access, state }) => {
        if (isElsewhere(this.#groups, access.group)) return true;
        const local = state.keyspaces.get(keyspaceId);
        return local?.isClosed === true && leasesRemainingMs(state, local) > 0;
      });
      // This replica of the shard may be cut off from its leader, so ask now and then anyway.
      if (isWaiting && clock.nowMs() < this.#askAtMs) continue;
      return async () => {
        this.#askAtMs = clock.nowMs() + DELETION_ASK_MS;
        const command = { kind: "deleteKeyspace", keyspaceId } as const;
        const { purgesData } = rootState.keyspaceCopies.get(keyspaceId) ?? {};
        const told = await Promise.all(
          holders.map(({ access }) =>
            access.submit(
              { requestId: undefined, command: { ...command, purgesData } },
              STEP_TIMEOUT_MS,
            ),
          ),
        );
        const revisions: number[] = told.flatMap((one) =>
          one.kind === "applied" && one.answer.result.kind === "done" ? one.answer.revision : [],
        );
        if (revisions.length < spans.length) return;
        // Only the shard with the highest revision is sure to be above every epoch of the name.
        const home =
          spans.length > 1 ? spans[revisions.indexOf(Math.max(...revisions))]?.group : undefined;
        const last = { ...command, step: "deleted", home } as const;
        const freed = await root.submit({ requestId: undefined, command: last }, STEP_TIMEOUT_MS);
        if (freed.kind === "failed") return;
        for (const { group } of spans) this.#toldRevisions.delete(`${group}/${keyspaceId}`);
        this.#options.logger.info("keyspaceDeleted", { keyspace: settings.name, keyspaceId });
      };
    }
    return undefined;
  }

  /** Who joins later must know the stores of those that the cluster was born with (law 30). */
  #nextStore(): (() => Promise<void>) | undefined {
    const { root, rootState } = this.#groups;
    for (const { serverId, isBorn, storeUuid, isRemoved } of rootState.servers.values()) {
      if (!isBorn || storeUuid !== "" || isRemoved) continue;
      const known = this.#options.rememberedStoreOf(serverId);
      if (known === undefined) continue;
      const command = { kind: "recordStore", serverId, storeUuid: known } as const;
      return async () => {
        await root.submit({ requestId: undefined, command }, STEP_TIMEOUT_MS);
      };
    }
    return undefined;
  }

  async #initCluster(): Promise<void> {
    const { cluster } = this.#options;
    const command = { kind: "initCluster", cluster } as const;
    await this.#groups.root.submit({ requestId: undefined, command }, STEP_TIMEOUT_MS);
  }

  async #finish(keyspace: KeyspaceRecord): Promise<void> {
    const { root, shards } = this.#groups;
    const { keyspaceId, settings, spans } = keyspace;
    const { group } = defined(spans[0], "a keyspace's spans tile it");
    const shard = shards.get(group);
    if (shard === undefined) return;
    const { name, leaseDurationMs, renewIntervalMs, leaseMode, dataKind } = settings;
    const durations = { leaseDurationMs, renewIntervalMs };
    const terms = { keyspaceId, name, ...durations, leaseMode, dataKind };
    const splitKeys = this.#groups.rootState.keyspaceProfiles.get(keyspaceId)?.splitKeys;
    const { minInSync } = this.#groups.rootState.keyspaceCopies.get(keyspaceId) ?? {};
    const create = { kind: "createKeyspace", terms, splitKeys, minInSync } as const;
    const made = await shard.access.submit(
      { requestId: undefined, command: create },
      STEP_TIMEOUT_MS,
    );
    if (made.kind === "failed") {
      this.#options.logger.warn("keyspaceCreationWaits", { keyspace: name, reason: made.reason });
      return;
    }
    // A shard that a split has just made may not be open yet.
    if (made.answer.result.kind === "refused") return;
    const ready = { kind: "markKeyspaceReady", keyspaceId } as const;
    const marked = await root.submit({ requestId: undefined, command: ready }, STEP_TIMEOUT_MS);
    if (marked.kind === "failed") return;
    this.#options.logger.info("keyspaceReady", { keyspace: name, keyspaceId, group });
  }
}
