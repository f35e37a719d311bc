/**
 * What callers ask about placement: why a range is where it is, and whether a node has the local
 * data of the ranges that it is to be granted.
 */

import { assert } from "../../../../common/base/assert.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { findingText } from "../../../balancer/explain/balancing.ts";
import { explain } from "../../../balancer/explain/range.ts";
import { verdicts } from "../../../balancer/explain/verdicts.ts";
import { clusterView, rangeView, type ViewSource } from "../../../balancer/view/read-cluster.ts";
import { keyspaceProfile, type RootState } from "../../../machine/root/state.ts";
import { keyspaceOf } from "../../../machine/shard/ranges/ranges.ts";
import { restoreBlock } from "../../../machine/shard/restore/gate.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { knownHolder, type RangeSlot } from "../../../machine/shard/types.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { readGroups } from "../../calls/read-barrier.ts";
import { explainBlock } from "../backups/phrases.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import { balanceSetbackText, explainCopies } from "../../../balancer/explain/local-data.ts";
import { copiesView } from "../../../balancer/view/read-copies.ts";
import { openShard } from "../../calls/open-shard.ts";
import { noSuchRange } from "../../calls/range-search.ts";
import { sourceOf } from "../moves/reading.ts";
import type { Handler } from "../serving.ts";

const MANUAL = {
  reason: "manual",
  message: "its keyspace uses manual placement, so only a grant gives it an owner",
};
const DELETING = { reason: "deleting", message: "its keyspace is being deleted" };
const BALANCE_REASONS = new Set(["balancing", "byLoad"]);

export const explainRange: Handler<"explainRange"> = async (
  groups,
  { group, rangeId },
  context,
) => {
  assert(group !== undefined, "the search names a shard");
  const open = await openShard(groups, group, context);
  if (!open.ok) return open;
  const unread = await readGroups(groups, [group], context);
  if (unread !== undefined) return failed(unread);
  const source = sourceOf(groups, group);
  const slot = source.shard.rangesById.get(rangeId);
  if (slot === undefined) return failed(noSuchRange(rangeId, source.shard));
  return ok({ header: headerOf(groups, group), ...explanationOf(source, slot) });
};

export function explanationOf(
  source: ViewSource,
  slot: RangeSlot,
): Omit<api.ExplainRangeAnswer, "header"> {
  const keyspace = keyspaceOf(source.shard, slot);
  const { keyspaceId, name } = keyspace.terms;
  const cluster = clusterView(source);
  const automatic = cluster.keyspaces.find((one) => one.name === name);
  const range = rangeView(source, keyspace, slot);
  const other = keyspaceProfile(source.root, keyspaceId).isDeleting ? DELETING : MANUAL;
  const copies = copiesView(source);
  const copied = copies.keyspaces.find(({ view }) => view.name === name);
  // Replicas take over in a manual keyspace too.
  const failsOver = copied !== undefined && copied.copyCount > 1 && range.ownerId === undefined;
  const placed = automatic ?? (failsOver && range.isPinned ? copied.view : undefined);
  const blocked = range.ownerId
    ? undefined
    : restoreBlock(source.shard, keyspace.terms, source.logTimeMs);
  const suspicion = range.suspects && automatic && explain(cluster, automatic, range);
  const explanation =
    (blocked && explainBlock(blocked)) ??
    suspicion ??
    (copied && explainCopies(copies, copied, copies.rangeOf(keyspace, slot))) ??
    (placed === undefined ? other : explain(cluster, placed, range));
  const isBalanced = BALANCE_REASONS.has(explanation.reason);
  const setback =
    isBalanced && copied && balanceSetbackText(copies, copies.rangeOf(keyspace, slot));
  const findings = isBalanced ? source.advisor?.findingsOf(source, keyspace) : undefined;
  const found = findings
    ?.filter(({ rangeId }) => rangeId === range.rangeId)
    .map(findingText)
    .join("; also, ");
  return {
    ...explanation,
    ...(setback && { reason: "balanceWaits", message: setback }),
    ...(found && { reason: explanation.reason, message: found }),
    holderNodeId: range.holder?.nodeId,
    rules: automatic && verdicts(cluster, automatic, range),
  };
}

/**
 * Refuses a grant whose grantee is known to lack a range's local data. Directories are compared and
 * not node ids, because a copied directory has the data under any id.
 */
export function refuseWithoutData(
  root: RootState,
  shard: ShardState,
  items: readonly api.GrantItem[],
): api.Refusal | undefined {
  for (const [at, { expectedDescriptorRevision, nodeId, rangeId }] of items.entries()) {
    const slot = shard.rangesById.get(rangeId);
    // Of a range that has changed, the shard says that it has, or repeats its first answer.
    if (slot?.record.descriptorRevision !== expectedDescriptorRevision) continue;
    // The shard itself judges a grantee of a range that lists its copies.
    if (slot.record.replicas.length > 0) continue;
    const holder = localHolder(root, shard, slot);
    const grantee = root.nodes.get(nodeId);
    if (holder === undefined || grantee === undefined || holder.dataUuid === grantee.dataUuid)
      continue;
    const message =
      `${nodeId} would give range ${rangeId} up, because its data is on the disk of ` +
      `${holder.nodeId}; use \`cadastre move start\`, or add --has-data if ` +
      `${nodeId} has a copy`;
    const metadata = { subject: rangeId, item: String(at), holder: holder.nodeId };
    return refusal("UNTRUSTED", message, { metadata, field: `items[${at}].node_id` });
  }
  return undefined;
}

function localHolder(root: RootState, shard: ShardState, slot: RangeSlot): RangeSlot["holder"] {
  const { acceptedEpoch, epoch, intendedNodeId, keyspaceId, owner } = slot.record;
  if (keyspaceOf(shard, slot).terms.dataKind !== "local") return undefined;
  // Any node takes a range that nobody has accepted. Granting those by hand is how a manual
  // keyspace gives an imported map to nodes with other ids.
  const isManual = keyspaceProfile(root, keyspaceId).policy.placement === "manual";
  if (acceptedEpoch === 0 && isManual) return undefined;
  const nodeId = acceptedEpoch === epoch ? (owner?.nodeId ?? intendedNodeId) : intendedNodeId;
  return knownHolder(slot.holder) ?? (nodeId === undefined ? undefined : root.nodes.get(nodeId));
}
