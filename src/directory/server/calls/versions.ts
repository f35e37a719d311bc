/**
 * The cluster version (law 37): asking servers which they support, and rejecting calls until
 * the cluster has the version that they need. A server with `maxClusterVersion` answers as if it
 * supported no more, so a leader of any release keeps to it (decision 0035).
 */

import type { ServerId } from "../../../common/base/brands.ts";
import {
  REACH_SERVED_VERSION,
  SERVED_VERSION,
  upgradeNeededText,
  VERSION_WAIT_MS,
  type VersionHold,
} from "../../../common/base/cluster-version.ts";
import { struct, uint } from "../../../common/base/codec.ts";
import { failed, ok } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { isServed, type ClusterGroups, waitUntil } from "../groups/cluster-groups.ts";
import { callPeer } from "../peers/failover.ts";
import { binaryCodecs, peerMethod, PLAIN_QUESTION } from "../peers/methods.ts";
import type { Stage } from "./call-host.ts";
import { readBarrier } from "./read-barrier.ts";
import { countdown } from "../peers/countdown.ts";

const VERSION_CALL = { timeoutMs: 1_000 };
const SUPPORTED = peerMethod({
  name: "SupportedVersion",
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(struct({}), uint),
  whileInactive: true,
  serve: (groups: ClusterGroups) => ok(acceptedVersion(groups)),
});
const NO_HOLD = 0;
const HOLD = peerMethod({
  name: "MaxClusterVersion",
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(struct({}), uint),
  whileInactive: true,
  serve: ({ self, versionHolds }: ClusterGroups) => ok(versionHolds.get(self) ?? NO_HOLD),
});

/** A hold that came too late takes nothing back. */
function acceptedVersion(groups: ClusterGroups): number {
  const hold = groups.versionHolds.get(groups.self) ?? Infinity;
  return Math.min(groups.supportedVersion, Math.max(hold, groups.rootState.version));
}

/** Returns undefined if the server does not answer. */
export async function askVersion(
  groups: ClusterGroups,
  server: ServerId,
): Promise<number | undefined> {
  if (server === groups.self) return acceptedVersion(groups);
  const answer = await callPeer(groups, { server, method: SUPPORTED, request: {} }, VERSION_CALL);
  return answer.ok ? answer.value : undefined;
}

/** Returns undefined if the server has no `maxClusterVersion`, or does not answer. */
export async function askHold(
  groups: ClusterGroups,
  server: ServerId,
): Promise<number | undefined> {
  if (server === groups.self) return groups.versionHolds.get(server);
  const answer = await callPeer(groups, { server, method: HOLD, request: {} }, VERSION_CALL);
  return answer.ok && answer.value !== NO_HOLD ? answer.value : undefined;
}

export function knownHolds({ versionHolds }: ClusterGroups): VersionHold[] {
  return [...versionHolds]
    .toSorted(([a], [b]) => a - b)
    .map(([serverId, maxClusterVersion]) => ({ serverId, maxClusterVersion }));
}

/** What an operator needs to bring a cluster to the version from which it serves. */
const ALWAYS_ANSWERED: ReadonlySet<string> = new Set([
  "getStatus",
  "getVerdict",
  "changeMembers",
  "putServer",
  "removeServer",
  "transferLeader",
  "recover",
]);

/**
 * Lets a call pass once the cluster has the version that its request needs. It comes before the
 * stages that look for a replica, because a starting server learns of its shards meanwhile.
 */
export const awaitVersion: Stage = (next, { method, row: { needs } }, host) => {
  if (ALWAYS_ANSWERED.has(method)) return next;
  return (request, context) => {
    const need = needs?.(request as object);
    if (host.rootState.version >= (need?.[0] ?? SERVED_VERSION)) return next(request, context);
    const left = countdown(host, context);
    const refused = need ? requireVersion(host, need[1], left, need[0]) : requireServed(host, left);
    return refused.then((why) => (why === undefined ? next(request, left) : failed(why)));
  };
};

/** undefined: the cluster serves nodes and clients. */
export function requireServed(
  groups: ClusterGroups,
  context: CallContext,
): Promise<Refusal | undefined> {
  // An old cluster may wait for its operator, so a caller is told as soon as this server knows.
  const isOld = (): boolean => isKnownUnserved(groups);
  return reach(groups, SERVED_VERSION, context, () => refuseUnserved(groups), isOld);
}

/** A server that has not confirmed a read may only lag, as after a crash. */
export function isKnownUnserved(groups: ClusterGroups): boolean {
  if (isServed(groups) || groups.rootState.cluster === undefined) return false;
  return groups.root.replica.currentAtMs !== undefined;
}

/** It is transient, so that nodes and clients wait for the operator. */
export function refuseUnserved({ rootState: { version } }: ClusterGroups): Refusal {
  const cause = `the cluster is at version ${version}, and serves only from ${SERVED_VERSION} on`;
  const metadata = { cause: "clusterVersion", cluster_version: String(version) };
  return refusal("TRANSIENT", `${cause}; ${REACH_SERVED_VERSION}`, { metadata, retryAfterMs: 500 });
}

/** undefined: the cluster has the feature. */
export function requireVersion(
  groups: ClusterGroups,
  feature: string,
  context: CallContext,
  needed: number,
): Promise<Refusal | undefined> {
  return reach(groups, needed, context, () => {
    const { version } = groups.rootState;
    const metadata = { cause: "clusterVersion", feature, cluster_version: String(version) };
    const message = upgradeNeededText(feature, version, needed, knownHolds(groups));
    return refusal("DENIED", message, { metadata });
  });
}

/** A cluster that is about to raise its version is given a moment to get there. */
async function reach(
  groups: ClusterGroups,
  version: number,
  context: CallContext,
  refuse: () => Refusal,
  isFutile?: () => boolean,
): Promise<Refusal | undefined> {
  const has = (): true | undefined => groups.rootState.version >= version || undefined;
  const timeoutMs = Math.min(VERSION_WAIT_MS, context.timeoutMs / 2);
  if (!has()) await waitUntil(groups, { timeoutMs }, () => has() ?? (isFutile?.() || undefined));
  if (has()) return undefined;
  const unread = await readBarrier(groups.root, context);
  return unread ?? (has() ? undefined : refuse());
}
