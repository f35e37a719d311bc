/**
 * What the ports of a process are joined to: the groups of its server, or, when its store cannot be
 * trusted, what answers in their place. And what its peers are told of that store.
 */

import { handOverAll } from "../features/cluster/slow-leader.ts";
import type { AdminPort } from "../../admin/port.ts";
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import type { ServerList } from "../../machine/root/types.ts";
import type { OpenedLog, Standing, ToldRefusal } from "../../net/connect/standing.ts";
import type { Envelope } from "../../raft/messages.ts";
import { serverOf } from "../../replica/host.ts";
import type { ForwardAnswer, ForwardCall, SnapshotStore } from "../../replica/ports.ts";
import type { Sleeper } from "../../replica/ticker.ts";
import { StorageError } from "../../../common/disk/errors.ts";
import type { OpenedLogStore } from "../../storage/log/log-store.ts";
import type { ClusterStatus } from "../../../common/wire/api.ts";
import type { ApiServices } from "../../../common/wire/api-services.ts";
import type { OpenHeartbeat } from "../../../common/wire/streams/heartbeat.ts";
import { inactiveHeartbeat, inactiveServices } from "../calls/abstention.ts";
import { lacksQuorum } from "../groups/cluster-groups.ts";
import { NOT_LEADER } from "../peers/dispatcher.ts";
import { abstainingAdminPort, adminPort, type AdminPortOptions } from "./admin-port.ts";
import type { ClusterServers } from "../groups/cluster-servers.ts";
import type { Participation } from "./participation.ts";
import type { ServerCore } from "./server-core.ts";
import { abstainingStatus, clusterStatus } from "../features/cluster/status.ts";
import type { ClusterFacts } from "../features/serving.ts";
import { OldClusterGuard, type OldClusterPorts } from "./old-cluster.ts";

export interface Serving {
  readonly services: ApiServices;
  readonly heartbeat: OpenHeartbeat;
  readonly admin: AdminPort;
  /** How long the oldest unanswered proposal of any group has waited. */
  readonly proposalDelayMs: () => number;
  onEnvelope(from: ServerId, envelope: Envelope): void;
  onPeerUnreachable(peer: ServerId): void;
  onForward(call: ForwardCall): Promise<ForwardAnswer>;
  tick(plannedMs: number): void;
  readonly sleeper?: Sleeper;
  /** Leadership of the groups moves to other servers, where it can. */
  handOver(): Promise<void>;
  /** Ends what is under way in the groups; nothing begins any more. Idempotent. */
  stop(): void;
}

export function servingGroups(
  core: ServerCore,
  options: Omit<AdminPortOptions, "core" | "status"> & Pick<OldClusterPorts, "others" | "fail">,
): Serving {
  const deliver: OldClusterPorts["deliver"] = (from, one) => core.host.onEnvelope(from, one);
  const guard = new OldClusterGuard({ ...options, groups: core.groups, deliver });
  const status = (): ClusterStatus => clusterStatus(core.groups, core.clusterFacts);
  return {
    services: core.services,
    heartbeat: core.heartbeat,
    admin: adminPort({ ...options, core, status }),
    proposalDelayMs: () => {
      let longestMs = core.groups.root.queueDelayMs;
      for (const { access } of core.groups.shards.values()) {
        if (lacksQuorum(core.groups, access.group)) continue;
        longestMs = Math.max(longestMs, access.queueDelayMs);
      }
      return longestMs;
    },
    onEnvelope: (from, envelope) => guard.onEnvelope(from, envelope),
    onPeerUnreachable: (peer) => {
      guard.onPeerUnreachable(peer);
      core.host.onPeerUnreachable(peer);
    },
    onForward: (call) => core.onForward(call),
    tick: (plannedMs) => {
      if (guard.mayTakePart()) core.tick(plannedMs);
    },
    sleeper: core.host,
    handOver: () => handOverAll(core.groups, core.pace),
    stop: () => core.host.stop(),
  };
}

/** What a server gives to others whose own store cannot be trusted. */
export const NO_SNAPSHOTS: Pick<SnapshotStore, "openFile"> = {
  openFile: () => Promise.resolve(undefined),
};

/** Without a store that can be trusted there are no groups, only a server that says so. */
export function servingNothing(
  clusterId: string,
  self: ServerId,
  clusterFacts: ClusterFacts,
  options: Pick<AdminPortOptions, "facts" | "drain">,
): Serving {
  const status = (): ClusterStatus => abstainingStatus(clusterId, self, clusterFacts);
  return {
    services: inactiveServices(status, clusterFacts),
    heartbeat: inactiveHeartbeat(clusterFacts),
    admin: abstainingAdminPort({ ...options, status }),
    proposalDelayMs: () => 0,
    onEnvelope: () => {},
    onPeerUnreachable: () => {},
    onForward: () => Promise.resolve(NOT_LEADER),
    tick: () => {},
    handOver: () => Promise.resolve(),
    stop: () => {},
  };
}

/**
 * What the peers of a server learn of its store, and it of theirs. The root records the stores of
 * servers that joined later; undefined for all others.
 */
export function standingOf(
  store: OpenedLogStore | StorageError,
  participation: Participation,
  servers: ClusterServers,
): Standing {
  const common = {
    peerAddress: servers.ownConfigured?.peerAddress,
    isAdmitted: () => participation.isAdmitted,
    isKnown: (peer: ServerId) => servers.isKnown(peer),
    onRefusal: (peer: ServerId, refusal: ToldRefusal) => participation.onRefusal(peer, refusal),
    onDisplaced: () => participation.onDisplaced(),
    distrust: () => participation.distrust,
    recordOf: (peer: ServerId) => servers.entryOf(peer),
    servers: () => servers.list,
    onServers: (list: ServerList) => servers.learn(list),
    isRemoved: (peer: ServerId) => servers.isRemoved(peer),
    onRemoved: () => participation.removed(),
    onRemembered: (peer: ServerId) => participation.onRemembered(peer),
  };
  if (store instanceof StorageError) {
    return {
      ...common,
      storeUuid: "distrusted",
      isJoined: false,
      storeOf: () => undefined,
      isRemembered: () => false,
      remember: () => new Promise(() => {}),
      opened: new Map(),
      onDisowned: () => {},
    };
  }
  const { memory, identity, replicas } = store;
  const opened = new Map<GroupId, OpenedLog>();
  for (const { group, hardState, base, entries } of replicas) {
    const { term, votedFor } = hardState;
    const lastIndex = (entries.at(-1) ?? base).index;
    opened.set(group, { term, votedFor: votedFor && serverOf(votedFor), lastIndex });
  }
  return {
    ...common,
    onServers: (list) => {
      servers.hear(list, identity.storeUuid);
      // It may have been a learner at most, or away: then no group has anything to tell it.
      if (servers.isRemoved(servers.self)) participation.removed();
    },
    storeUuid: identity.storeUuid,
    isJoined: store.isJoined,
    storeOf: (peer) => memory.storeOf(peer),
    isRemembered: (peer) => memory.isRemembered(peer),
    remember: (peer, storeUuid) => memory.remember(peer, storeUuid),
    opened,
    onDisowned: (what) => {
      const dir = store.dir;
      participation.distrustStore(new StorageError("disowned", { dir, what }));
    },
  };
}
