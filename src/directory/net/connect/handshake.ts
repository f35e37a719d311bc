/**
 * Who may talk to whom: the checks of a Hello and of a forwarded call, before anything else is
 * looked at. A foreign cluster, another server under a known address, or an unknown peer is refused
 * by name.
 */

import { status } from "@grpc/grpc-js";
import type { ServerId } from "../../../common/base/brands.ts";
import { PEER_PROTOCOL_VERSION } from "../wire/peer.ts";
import type { PeerIds } from "../wire/peer-forward.ts";

/** A status for the caller. Nothing was done. */
export interface Refusal {
  readonly code: status.FAILED_PRECONDITION | status.PERMISSION_DENIED | status.INVALID_ARGUMENT;
  readonly reason: RefusalReason;
  readonly details: string;
}

export type RefusalReason =
  | "protocolMismatch"
  | "clusterMismatch"
  | "wrongServer"
  | "unknownPeer"
  | "wrongCredential"
  | "wrongDirection"
  | "lateStream"
  | "otherStore"
  | "runsElsewhere"
  | "distrusted"
  | "notAdded"
  | "notRecorded"
  | "removed"
  | "noHello"
  | "malformed";

/** The answer to a knock that was heard: no trouble at either end (knocker.ts). */
export const KNOCKED: RefusalReason = "wrongDirection";

export interface LocalIds {
  readonly self: ServerId;
  readonly clusterId: string;
  readonly standing?: Pick<PeerIds, "storeUuid" | "peerAddress">;
}

/** Keeps apart servers of different restores that share a cluster id (backup/lineage.ts). */
export interface Lineage {
  /** What this server calls its cluster now. */
  clusterId(): string;
  /** Whether a peer's name for its cluster is ours from before a restore. */
  isEarlier(clusterId: string): boolean;
  /** A peer that names another cluster has said Hello to this server. */
  onCalledBy(clusterId: string): void;
}

export function localIds(local: LocalIds, to: ServerId): PeerIds {
  return {
    protocolVersion: PEER_PROTOCOL_VERSION,
    clusterId: local.clusterId,
    from: local.self,
    to,
    storeUuid: local.standing?.storeUuid,
    peerAddress: local.standing?.peerAddress,
  };
}

/** What is wrong with ids that were received; undefined: they are for us, from a known peer. */
export function refusalOf(
  ids: PeerIds,
  local: LocalIds,
  isPeer: (server: ServerId) => boolean,
): Refusal | undefined {
  const { FAILED_PRECONDITION } = status;
  if (ids.protocolVersion !== PEER_PROTOCOL_VERSION) {
    const own = PEER_PROTOCOL_VERSION;
    const details = `peer protocol ${ids.protocolVersion}, this server speaks ${own}`;
    return { code: FAILED_PRECONDITION, reason: "protocolMismatch", details };
  }
  if (ids.clusterId !== local.clusterId) {
    const details =
      `cluster mismatch: this server belongs to cluster "${local.clusterId}", ` +
      "and the caller to another cluster, restore or recovery";
    return { code: FAILED_PRECONDITION, reason: "clusterMismatch", details };
  }
  if (ids.to !== local.self) {
    const details = `wrong server: this is server ${local.self}, not ${ids.to}`;
    return { code: FAILED_PRECONDITION, reason: "wrongServer", details };
  }
  return isPeer(ids.from) ? undefined : unknownPeer(ids.from, local.self);
}

export function unknownPeer(peer: ServerId, self: ServerId): Refusal {
  const details = `unknown peer: server ${peer} is not a peer of server ${self}`;
  return { code: status.PERMISSION_DENIED, reason: "unknownPeer", details };
}

/** From a server that takes no part, for good: nobody is to rely on it. */
export function distrusted(why: string): Refusal {
  const details = `this server is not an active member: ${why}`;
  return { code: status.FAILED_PRECONDITION, reason: "distrusted", details };
}

/** For a server that is no part of the cluster any more. */
export function removed(peer: ServerId): Refusal {
  const details = `server ${peer} was permanently removed from the cluster`;
  return { code: status.PERMISSION_DENIED, reason: "removed", details };
}

/** For a new server that the root does not record with this store: no place is meant for it. */
export function notAdded(peer: ServerId): Refusal {
  const details =
    `server ${peer} did not join with this data directory; start new servers with ` +
    "cluster.join, and add them";
  return { code: status.FAILED_PRECONDITION, reason: "notAdded", details };
}

/** By a server that joined, of one whose store the root does not name yet; it will soon. */
export function notRecorded(peer: ServerId): Refusal {
  const details = `the store of server ${peer} is not recorded in the root yet`;
  return { code: status.FAILED_PRECONDITION, reason: "notRecorded", details };
}

/**
 * For a peer that says Hello from another store than it had before: a second process under its id,
 * or one that lost its data, and with them what it voted for and acknowledged (law 30).
 */
export function otherStore(peer: number): Refusal {
  const details =
    `another store: server ${peer} is known here with another data directory, and an id ` +
    "cannot be used again with a new one";
  return { code: status.FAILED_PRECONDITION, reason: "otherStore", details };
}

/** The server with the smaller id opens the stream, so that a pair never has two. */
export function dials(self: ServerId, peer: ServerId): boolean {
  return self < peer;
}
