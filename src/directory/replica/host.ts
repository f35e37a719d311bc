/**
 * All replicas of one server: hands out ticks and messages, and checks that a message is from and
 * to the replica that it names before raft sees it.
 */

import { assert } from "../../common/base/assert.ts";
import {
  type GroupId,
  REPLICA_ID_ROUND,
  type ReplicaId,
  type ServerId,
} from "../../common/base/brands.ts";
import type { Envelope, Message } from "../raft/messages.ts";
import type { Idling, Logger } from "./ports.ts";
import { type Configuration, membersOf } from "../raft/configuration.ts";
import type { RaftCore } from "../raft/core.ts";
import type { Pace } from "../raft/types.ts";

/** What the host needs of a replica, whatever its machine. */
export interface HostedReplica {
  readonly group: GroupId;
  readonly self: ReplicaId;
  receive(from: ReplicaId, message: Message): void;
  peerUnreachable(peer: ReplicaId): void;
  /** Without it, every server is taken to hold its first replica. */
  readonly core?: Pick<RaftCore, "configuration">;
  /** Whether it can do without some ticks. */
  readonly isIdle?: boolean;
  onActivity?: (() => void) | undefined;
  tick(pace?: Pace, idling?: Idling): void;
  /** Answers those whose deadline has passed; a tick does so, too. */
  expire(): void;
  stop(): void;
  settled(): Promise<void>;
}

export class ReplicaHost {
  readonly #replicas = new Map<GroupId, HostedReplica>();
  #handedOver = new Set<GroupId>();
  #isStopped = false;
  readonly #logger: Logger;
  readonly #takesPart: () => boolean;
  /** Gets messages for a replica that this server could have, and does not run. */
  onUnhosted: ((envelope: Envelope) => void) | undefined;
  /** Learns of every message that arrives. */
  onHeard: ((from: ServerId) => void) | undefined;
  /** Called when {@link sleepTicks} may have changed. */
  onSleepChange: (() => void) | undefined;
  /** As the replicas were told with the last tick. */
  #announcedTicks = 1;

  /**
   * While this server takes no part, messages and ticks are dropped: no replica does anything, and
   * who still waits for one is answered at his deadline.
   */
  constructor(logger: Logger, takesPart: () => boolean = () => true) {
    this.#logger = logger;
    this.#takesPart = takesPart;
  }

  add(replica: HostedReplica): void {
    assert(!this.#replicas.has(replica.group), "a server has one replica of a group");
    this.#replicas.set(replica.group, replica);
    replica.onActivity = () => {
      if (this.#announcedTicks > 1) this.onSleepChange?.();
    };
    replica.onActivity();
  }

  get isIdle(): boolean {
    for (const replica of this.#replicas.values()) if (replica.isIdle !== true) return false;
    return true;
  }

  /** The tick intervals from the last tick to the next, as things stand now. */
  get sleepTicks(): number {
    return this.#announcedTicks > 1 && this.isIdle ? this.#announcedTicks : 1;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  remove(group: GroupId): void {
    this.#replicas.delete(group);
  }

  onEnvelope(from: ServerId, envelope: Envelope): void {
    this.onHeard?.(from);
    if (!this.#takesPart()) return;
    const replica = this.#replicas.get(envelope.group);
    const isFromSender = serverOf(envelope.from) === from;
    if (replica?.self !== envelope.to || !isFromSender) {
      if (isFromSender && this.onUnhosted !== undefined) return this.onUnhosted(envelope);
      const { group, from: fromReplica, to } = envelope;
      this.#logger.warn("misdirectedMessage", { fromServer: from, group, fromReplica, to });
      return;
    }
    if (envelope.message.kind === "timeoutNow") this.#handedOver.add(envelope.group);
    replica.receive(envelope.from, envelope.message);
  }

  /** Groups whose leader has told this server, since the last call, to take its office. */
  takeHandedOver(): Iterable<GroupId> {
    const taken = this.#handedOver;
    if (taken.size > 0) this.#handedOver = new Set();
    return taken;
  }

  onPeerUnreachable(peer: ServerId): void {
    if (!this.#takesPart()) return;
    for (const replica of this.#replicas.values()) {
      const members = replica.core?.configuration.configuration;
      replica.peerUnreachable(members ? memberOn(members, peer) : replicaOf(peer));
    }
  }

  /** The log time of the `held` groups stands still until the next tick. */
  tick(pace?: Pace, idling?: Idling, held?: ReadonlySet<GroupId>): void {
    this.#announcedTicks = idling?.sleepTicks ?? 1;
    const takesPart = this.#takesPart();
    for (const replica of this.#replicas.values()) {
      const own = pace && held?.has(replica.group) ? { ...pace, holdsTime: true } : pace;
      if (takesPart) replica.tick(own, idling);
      else replica.expire();
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const replica of this.#replicas.values()) replica.stop();
  }

  /** Resolves when, after a stop, no replica touches its files any more. */
  async settled(): Promise<void> {
    for (const replica of this.#replicas.values()) await replica.settled();
  }
}

/** A group is born with one replica per server, and each has its server's number. */
export function replicaOf(server: ServerId): ReplicaId {
  return server as number as ReplicaId;
}

/** The server that holds a replica. */
export function serverOf(replica: ReplicaId): ServerId {
  return (replica % REPLICA_ID_ROUND) as ServerId;
}

/** The server's replica among a group's members. If it has none, the id of its first. */
export function memberOn(configuration: Configuration, server: ServerId): ReplicaId {
  return membersOf(configuration).find((id) => serverOf(id) === server) ?? replicaOf(server);
}

/** The lowest id that a group can give to a new replica on this server. */
export function nextReplicaOn({ lastReplicaId }: Configuration, server: ServerId): ReplicaId {
  const id = lastReplicaId - serverOf(lastReplicaId) + server;
  return (id > lastReplicaId ? id : id + REPLICA_ID_ROUND) as ReplicaId;
}

/** Ascending. */
export function serversOf(replicas: readonly ReplicaId[]): ServerId[] {
  return replicas.map(serverOf).toSorted((a, b) => a - b);
}
