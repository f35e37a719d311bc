/**
 * The cluster version (law 37): asking servers which they support, and rejecting new features
 * until the cluster has their version. A server with `maxClusterVersion` answers as if it supported
 * no more, so a leader of any release keeps to it (decision 0035).
 */

import type { ServerId } from "../../../common/base/brands.ts";
import {
  FIRST_VERSION,
  PLACEMENT_VERSION,
  upgradeNeededText,
  VERSION_WAIT_MS,
  type VersionHold,
} from "../../../common/base/cluster-version.ts";
import { struct, uint } from "../../../common/base/codec.ts";
import { failed, ok } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { type ClusterGroups, waitUntil } from "../groups/cluster-groups.ts";
import { callPeer } from "../peers/failover.ts";
import { binaryCodecs, peerMethod, PLAIN_QUESTION } from "../peers/methods.ts";
import type { Stage } from "./call-host.ts";
import { readBarrier } from "./read-barrier.ts";

const VERSION_CALL = { timeoutMs: 1_000 };
const SUPPORTED = peerMethod({
  name: "SupportedVersion",
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(struct({}), uint),
  ifUnknown: FIRST_VERSION,
  whileInactive: true,
  serve: (groups: ClusterGroups) => ok(acceptedVersion(groups)),
});
const NO_HOLD = 0;
const HOLD = peerMethod({
  name: "MaxClusterVersion",
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(struct({}), uint),
  ifUnknown: NO_HOLD,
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

/** Lets a call pass once the cluster has the version that its request needs. */
export const awaitVersion: Stage = (next, { row: { needs } }, host) => {
  if (needs === undefined) return next;
  return (request, context) => {
    const need = needs(request as object);
    if (need === undefined || host.rootState.version >= need[0]) return next(request, context);
    return requireVersion(host, need[1], context, need[0]).then((tooOld) =>
      tooOld === undefined ? next(request, context) : failed(tooOld),
    );
  };
};

/** undefined: the cluster has the feature. A new cluster is given a moment to get there. */
export async function requireVersion(
  groups: ClusterGroups,
  feature: string,
  context: CallContext,
  needed: number = PLACEMENT_VERSION,
): Promise<Refusal | undefined> {
  const has = (): true | undefined => groups.rootState.version >= needed || undefined;
  if (has()) return undefined;
  const timeoutMs = Math.min(VERSION_WAIT_MS, context.timeoutMs / 2);
  if (await waitUntil(groups, { timeoutMs }, has)) return undefined;
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return unread;
  if (has()) return undefined;
  return refuseTooOld(groups, feature, needed);
}

export function refuseTooOld(groups: ClusterGroups, feature: string, needed: number): Refusal {
  const { version } = groups.rootState;
  const metadata = { cause: "clusterVersion", feature, cluster_version: String(version) };
  const message = upgradeNeededText(feature, version, needed, knownHolds(groups));
  return refusal("DENIED", message, { metadata });
}
