/**
 * Recognizes processes that have a member's ids and are not that member (decision 0104).
 *
 * A new cluster at the addresses that another has left derives the same cluster id, but its servers
 * have other stores. A copy of a data directory has the same store, but runs beside the original.
 * Nothing that either says is believed, so these checks come before all others.
 */

import { status } from "@grpc/grpc-js";
import type { ServerEntry } from "../../machine/root/types.ts";
import type { Hello, PeerIds } from "../wire/peer-forward.ts";
import { otherStore, type Refusal, unknownPeer } from "./handshake.ts";
import { knownStore, type Standing } from "./standing.ts";

/** `connectedAt` is the address of the process that has the sender's stream now, if one has. */
export function refusalOfStranger(
  hello: Hello,
  standing: Standing,
  connectedAt: string | undefined,
): Refusal | undefined {
  const contradicts = (entry: ServerEntry): boolean => isContradicted(entry, hello, standing);
  if (!hello.servers?.servers.some(contradicts)) return refusalOfCopy(hello, standing, connectedAt);
  const details =
    `cluster mismatch: servers ${hello.from} and ${hello.to} belong to two clusters that share ` +
    "an id; correct the addresses in cluster.servers";
  return { code: status.FAILED_PRECONDITION, reason: "clusterMismatch", details };
}

/** The cluster ids may differ, since an empty directory derives its own from today's list. */
export function noteIfDisplaced({ from, servers, to }: Hello, standing: Standing): void {
  const own = servers?.servers.find(({ serverId }) => serverId === to);
  if (!own?.storeUuid || own.storeUuid === standing.storeUuid) return;
  if (isExpectedHere(own, standing)) standing.onDisplaced?.(from);
}

/** Judges a call beside the stream. */
export function refusalOfCaller(
  ids: PeerIds,
  standing: Standing,
  connectedAt: string | undefined,
): Refusal | undefined {
  const { from, storeUuid, to } = ids;
  if (standing.isKnown?.(from) === false) return unknownPeer(from, to);
  if (storeUuid && (knownStore(from, standing) ?? storeUuid) !== storeUuid) return otherStore(from);
  return refusalOfCopy(ids, standing, connectedAt);
}

/**
 * A new store at the address of a member may replace a lost disk. That is no second cluster: the
 * checks in standing.ts quarantine it.
 */
function isContradicted(entry: ServerEntry, { from, to }: Hello, standing: Standing): boolean {
  const { isBorn, serverId, storeUuid } = entry;
  if (storeUuid === "") return false;
  if (serverId === to) {
    if (storeUuid === standing.storeUuid) return false;
    return (
      standing.isAdmitted?.() === true || !(standing.isJoined || isExpectedHere(entry, standing))
    );
  }
  if (!isBorn || (serverId !== from && !standing.isAdmitted?.())) return false;
  return (knownStore(serverId, standing) ?? storeUuid) !== storeUuid;
}

function isExpectedHere({ isRemoved, peerAddress }: ServerEntry, standing: Standing): boolean {
  return !isRemoved && peerAddress === standing.peerAddress;
}

function refusalOfCopy(
  { from, peerAddress, storeUuid }: PeerIds,
  standing: Standing,
  connectedAt: string | undefined,
): Refusal | undefined {
  if (!peerAddress || connectedAt === undefined || connectedAt === peerAddress) return undefined;
  if (storeUuid !== knownStore(from, standing)) return undefined;
  const details = `server ${from} already runs at ${connectedAt}`;
  return { code: status.FAILED_PRECONDITION, reason: "runsElsewhere", details };
}
