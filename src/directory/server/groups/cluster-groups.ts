/**
 * What all services of a server stand on: its access to the root and to the metadata shards, who it
 * is, and the look-ups from names to groups and from groups to headers.
 */

import {
  type GroupId,
  ROOT_GROUP,
  type Revision,
  type ServerId,
} from "../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { EventHistory } from "../../fanout/history.ts";
import type { RootAnswer, RootEvent, RootRequest } from "../../machine/root/commands.ts";
import type { RootState } from "../../machine/root/state.ts";
import type { ShardAnswer } from "../../machine/shard/answers.ts";
import type { ShardRequest } from "../../machine/shard/commands.ts";
import type { ShardEvent } from "../../machine/shard/events.ts";
import type { ShardState } from "../../machine/shard/state.ts";
import type { Owner } from "../../machine/shard/types.ts";
import type { Clock, Forwarder, Timers } from "../../replica/ports.ts";
import type { GroupAccess } from "../../replica/requests/group-access.ts";
import { generationOf } from "../../../common/base/brands.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import type { Header, Refusal } from "../../../common/wire/api.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import type { OwnershipCounts } from "./ownership-counts.ts";
import type { AddressLog } from "./address-log.ts";
import type { SummonsLog } from "./summons-log.ts";
import type { ReadSlices } from "./read-slices.ts";
import type { HeldShard, ShardHolders } from "./holders.ts";
import type { Silence } from "./silence.ts";
import type { HeldTime } from "../peers/pace/held-time.ts";
import type { OwnDelay } from "../peers/pace/own-delay.ts";
import type { ShardMapSource } from "./shard-map.ts";
import { serversOf } from "../../replica/host.ts";
import { SERVED_VERSION } from "../../../common/base/cluster-version.ts";

export type RootAccess = GroupAccess<RootRequest, RootAnswer, RootEvent>;
export type ShardAccess = GroupAccess<ShardRequest, ShardAnswer, ShardEvent>;

/** One metadata shard on this server. */
export interface ShardGroup {
  readonly access: ShardAccess;
  /** The server has no replica: the state is empty, and commands are forwarded. */
  readonly isPlaceholder?: boolean;
  /** The present one, another after a snapshot was installed: not to be kept over an await. */
  readonly state: ShardState;
  readonly history: EventHistory;
  readonly addresses: AddressLog;
  readonly summons: SummonsLog;
  readonly counts: OwnershipCounts;
  readonly silence: Silence;
  /**
   * Calls back soon after what changed a range or an address, an installed snapshot included, once
   * for all that has come meanwhile (beats.ts). The answer stops it.
   */
  readonly onNews: (run: () => void) => () => void;
  /** The same after any entry. */
  readonly onProgress: (run: () => void) => () => void;
  /** The revision up to which the listeners of `onNews` should read now. */
  readonly horizon: () => Revision;
  /** Calls back all of those listeners, whether or not there is news. */
  readonly wake: () => void;
}

export interface ClusterGroups {
  readonly clusterId: string;
  /** Tells this cluster from another with the same id (decision 0104). */
  readonly founderMark: () => number | undefined;
  readonly self: ServerId;
  readonly root: RootAccess;
  /** The present one, another after a snapshot was installed: not to be kept over an await. */
  readonly rootState: RootState;
  /** By group, ascending, with the child of an open split. Entries come, go and are replaced. */
  readonly shards: ReadonlyMap<GroupId, ShardGroup>;
  /** A map that follows `shards`, with one part for each. */
  readonly perShard: <T>(
    make: (shard: ShardGroup) => T,
    end?: (part: T) => void,
  ) => ReadonlyMap<GroupId, T>;
  /** This count rises whenever an entry of `shards` is replaced or removed. */
  readonly replacedShards: () => number;
  readonly holders: ShardHolders;
  readonly shardMap: ShardMapSource;
  /** The highest cluster version that this server supports. */
  readonly supportedVersion: number;
  /** By server: its `maxClusterVersion`. Those of the others are as they last answered. */
  readonly versionHolds: Map<ServerId, number>;
  readonly isReachable: (server: ServerId) => boolean;
  /** What this server asks of its clients now. undefined: it is not crowded. */
  readonly patienceMs: () => number | undefined;
  readonly ownDelay: Readonly<Omit<OwnDelay, "tick">>;
  readonly heldTime: Readonly<Omit<HeldTime, "tick">>;
  readonly serversDigest: () => number;
  readonly forwarder: Forwarder;
  readonly clock: Clock;
  readonly timers: Timers;
  /** What is read for clients goes through it, so that it can't hold up what keeps leases. */
  readonly readSlices: ReadSlices;
}

/** A keyspace, and the shard that holds its ranges; this replica may not have them yet. */
export interface KeyspacePlace {
  readonly keyspaceId: number;
  readonly shard: ShardGroup;
}

/** How often a state is looked at while a call waits for it. */
export const POLL_MS = 5;

/** Looks until there is something, or the time is over. */
export async function waitUntil<T>(
  groups: ClusterGroups,
  { timeoutMs }: CallContext,
  look: () => T | undefined,
): Promise<T | undefined> {
  const deadlineMs = groups.clock.nowMs() + timeoutMs;
  for (;;) {
    const found = look();
    if (found !== undefined || groups.clock.nowMs() >= deadlineMs) return found;
    await pause(groups, POLL_MS);
  }
}

/** Other servers answer for the shard: this one has no replica, or one that is coming or going. */
export function isElsewhere({ rootState, shards }: ClusterGroups, group: GroupId): boolean {
  const shard = shards.get(group);
  if (shard === undefined) return false;
  if (shard.isPlaceholder === true) return true;
  if (!rootState.shardPlacements.has(group)) return false;
  const { core, self } = shard.access.replica;
  return core.isPast || !core.configuration.configuration.voters.includes(self);
}

/** By this server's replica, or by the last poll. undefined: no holder has answered. */
export function describeShard(
  groups: ClusterGroups,
  { access, state }: ShardGroup,
): HeldShard | undefined {
  if (isElsewhere(groups, access.group)) return groups.holders.reportsOf(access.group)[0];
  const { configuration, term } = access.replica.core;
  return {
    group: access.group,
    term,
    isLeader: access.isLeader,
    serverIds: serversOf(configuration.configuration.voters),
    rangeCount: state.keyspaces.toValues().reduce((sum, { ranges }) => sum + ranges.size, 0),
  };
}

/**
 * Whether this server knows no leader of the shard, and reaches too few of its voters for an
 * election. The shard may work all the same, so this only decides what is worth waiting for.
 */
export function lacksQuorum(groups: ClusterGroups, group: GroupId): boolean {
  const shard = groups.shards.get(group);
  if (shard === undefined || shard.access.leaderServerId !== undefined) return false;
  const { serverIds = [] } =
    describeShard(groups, shard) ?? groups.rootState.shardPlacements.get(group) ?? {};
  const lost = serverIds.filter((id) => id !== groups.self && !groups.isReachable(id));
  return lost.length > 0 && 2 * lost.length >= serverIds.length;
}

/** False in a cluster in which every server holds every shard. */
export function mayBeElsewhere({ rootState }: ClusterGroups): boolean {
  return rootState.shardPlacements.size > 0 || rootState.lastGroup > 0;
}

export function pause({ timers }: ClusterGroups, ms: number): Promise<void> {
  return new Promise((resolve) => void timers.after(ms, resolve));
}

/** The child of a split that the root has not switched to. It serves nothing yet. */
export function isBeingFilled({ rootState: { split } }: ClusterGroups, group: GroupId): boolean {
  return split?.child === group && split.phase !== "switched";
}

export function headerOf(groups: ClusterGroups, group: GroupId, revision?: Revision): Header {
  const access = group === ROOT_GROUP ? groups.root : groups.shards.get(group)?.access;
  const at = revision ?? access?.replica.machine.revision ?? (0 as Revision);
  return {
    clusterId: groups.clusterId,
    group,
    generation: generationOf(at),
    revision: at,
    serverId: groups.self,
    leaderServerId: access?.leaderServerId,
    term: access?.replica.core.term ?? (0 as Header["term"]),
    patienceMs: groups.patienceMs(),
    founderMark: groups.founderMark(),
    serversDigest: groups.serversDigest(),
  };
}

export function shardOf(groups: ClusterGroups, group: GroupId): Result<ShardGroup, Refusal> {
  const shard = groups.shards.get(group);
  if (shard !== undefined) return ok(shard);
  // A server learns of the shards that it lacks from the root, so after a restart it may know none.
  const isListed = groups.rootState.cluster?.shardGroups.includes(group) === true;
  if (isListed || (group !== ROOT_GROUP && groups.root.replica.currentAtMs === undefined)) {
    return failed(
      refusal("TRANSIENT", `this server does not know shard ${group} yet; try another`),
    );
  }
  const known = [...groups.shards.keys()].join(", ");
  return failed(
    refusal("WRONG_GROUP", `group ${group} is not a metadata shard; the shards are: ${known}`, {
      metadata: { group: String(group), known },
      field: "group",
    }),
  );
}

const NO_ADDRESSES: readonly string[] = [];

/**
 * Where an owner is reached: by its own incarnation's addresses, which its session brought from the
 * registration. The node's present registration may be another process's.
 */
export function addressesOf({ sessions }: ShardState, owner: Owner | undefined): readonly string[] {
  const session = owner && sessions.get(owner.nodeId);
  const isPresent = session?.incarnation === owner?.incarnation;
  return (isPresent ? session?.addresses : undefined) ?? NO_ADDRESSES;
}

/** Whether nodes and clients are served, as far as this server has applied the root's log. */
export function isServed({ rootState }: Pick<ClusterGroups, "rootState">): boolean {
  return rootState.version >= SERVED_VERSION;
}
