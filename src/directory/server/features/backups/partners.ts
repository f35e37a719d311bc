/**
 * A storage node's partners: the nodes with which it has shared copies (decision 0159). A restored
 * shard waits for their reports too, and a node is told which of them it may forget.
 */

import { FLEET_AWARE_VERSION, holdText } from "../../../../common/base/cluster-version.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type { ReportEpochsRequest } from "../../../../common/wire/rpcs/cluster/backups.ts";
import { isHearingNodes } from "../../../machine/shard/restore/gate.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { queryShards } from "../../calls/every-shard.ts";
import { ask } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { knownHolds, requireVersion } from "../../calls/versions.ts";
import { countdown, within } from "../../peers/countdown.ts";
import { witnessIds } from "../lineage/witnesses.ts";
import { OLD_COPIES } from "../nodes/lifecycle.ts";
import type { Serving } from "../serving.ts";
import { RESTORE_WAITS } from "./waits.ts";

/** What a check-in spends on other groups than its shard, which may be down (law 41). */
const ASIDE_MS = 500;

/** To be called before the node's last report, which may release the grants. */
export async function hearPartners(
  groups: Serving,
  { state }: { readonly state: ShardState },
  { partnerIds = [] }: ReportEpochsRequest,
  context: CallContext,
): Promise<Refusal | undefined> {
  if (!isHearingNodes(state)) return undefined;
  // A backup of the last release starts below the version, and reaches it within a moment.
  const isHeld = holdText(knownHolds(groups), FLEET_AWARE_VERSION) !== undefined;
  if (!isHeld && groups.supportedVersion >= FLEET_AWARE_VERSION) {
    const unmet = await requireVersion(groups, "a restore", context, FLEET_AWARE_VERSION);
    if (unmet !== undefined && unmet.reason !== "DENIED") return unmet;
  }
  if (groups.rootState.version < FLEET_AWARE_VERSION) return undefined;
  const command = { kind: "awaitPartners", partnerIds } as const;
  const noted = await ask(groups, state.group, "done", { command }, context);
  return noted.ok ? undefined : noted.error;
}

/** Those of a node's partners that it may forget. undefined: none, or that cannot be told now. */
export async function removedPartners(
  groups: Serving,
  { nodeId, partnerIds = [] }: { nodeId: string; partnerIds?: readonly string[] | undefined },
  callContext: CallContext,
): Promise<readonly string[] | undefined> {
  const isUnregistered = (id: string): boolean => !groups.rootState.nodes.has(id);
  if (!partnerIds.some(isUnregistered)) return undefined;
  const context = asideOf(groups, callContext);
  // A restored cluster, or one that has gone back in time, may merely not know the partner.
  const waits = await queryShards(groups, RESTORE_WAITS, {}, context);
  if (!waits.ok || waits.value.some(({ awaited, waitMs }) => awaited.length > 0 || waitMs > 0))
    return undefined;
  const witnesses = await witnessIds(groups, { withOverruled: false }, context);
  if (!witnesses.ok || witnesses.value.length > 0) return undefined;
  // The partner may have been the only link from a stale copy to the nodes that have newer ones.
  const old = await queryShards(groups, OLD_COPIES, nodeId, context);
  if (!old.ok || old.value.some(({ ordered, retired }) => ordered + retired > 0)) return undefined;
  if ((await readBarrier(groups.root, context)) !== undefined) return undefined;
  const removed = partnerIds.filter(isUnregistered);
  return removed.length === 0 ? undefined : removed;
}

/** A short share of the call's time, for work without which the call can be answered too. */
export function asideOf(groups: Serving, context: CallContext): CallContext {
  const timeoutMs = Math.min(ASIDE_MS, context.timeoutMs / 4);
  return countdown(groups, within(context, timeoutMs));
}
