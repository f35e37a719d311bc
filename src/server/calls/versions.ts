/**
 * The cluster version (law 37): asking servers which they support, and rejecting new features
 * until the cluster has their version.
 *
 * The question travels as a forwarded read. A server of the first release knows no read of that
 * name and answers "notLeader", so the peer protocol needed no change.
 */

import { type LogIndex, type MonotonicMs, ROOT_GROUP, type ServerId } from "../../base/brands.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import {
  FIRST_VERSION,
  PLACEMENT_VERSION,
  upgradeNeededText,
  VERSION_WAIT_MS,
} from "../../base/cluster-version.ts";
import type { ForwardAnswer, ForwardCall } from "../../replica/ports.ts";
import type { Refusal } from "../../wire/api.ts";
import type { CallContext } from "../../wire/api-services.ts";
import { refusal } from "../../wire/refusal.ts";
import { type ClusterGroups, waitUntil } from "../groups/cluster-groups.ts";
import { refuseUnavailable } from "./refusals.ts";

const VERSION_METHOD = "/cadastre.peer.v1.Peer/SupportedVersion";
const STEP_TIMEOUT_MS = 1_000;

/** undefined: the call asks for something else. */
export function answerVersion(groups: ClusterGroups, call: ForwardCall): ForwardAnswer | undefined {
  if (call.method !== VERSION_METHOD) return undefined;
  return { kind: "applied", index: 1 as LogIndex, result: Uint8Array.of(groups.supportedVersion) };
}

/** undefined: the server did not answer. */
export async function askVersion(
  groups: ClusterGroups,
  server: ServerId,
): Promise<number | undefined> {
  if (server === groups.self) return groups.supportedVersion;
  const call = { group: ROOT_GROUP, command: EMPTY_BYTES, method: VERSION_METHOD };
  const answer = await groups.forwarder.forward(server, { ...call, timeoutMs: STEP_TIMEOUT_MS });
  if (answer.kind === "applied") return answer.result[0];
  return answer.reason === "notLeader" ? FIRST_VERSION : undefined;
}

/** undefined: the cluster has the feature. A new cluster is given a moment to get there. */
export async function requireVersion(
  groups: ClusterGroups,
  feature: string,
  context: CallContext,
  needed: number = PLACEMENT_VERSION,
): Promise<Refusal | undefined> {
  const has = (): true | undefined => groups.rootState.version >= needed || undefined;
  if (has()) return undefined;
  const waitMs = Math.min(VERSION_WAIT_MS, context.timeoutMs / 2);
  if (await waitUntil(groups, (groups.clock.nowMs() + waitMs) as MonotonicMs, has))
    return undefined;
  const permission = await groups.root.read({ kind: "linearizable" }, context.timeoutMs);
  if (permission.kind !== "ready") return refuseUnavailable(groups.root, permission);
  if (has()) return undefined;
  const { version } = groups.rootState;
  const metadata = { cause: "clusterVersion", feature, cluster_version: String(version) };
  return refusal("DENIED", upgradeNeededText(feature, version, needed), { metadata });
}
