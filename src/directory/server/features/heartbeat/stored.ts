/**
 * What a server does with the list of spans that a Heartbeat node stores. It checks their lineage,
 * shows their epochs to each shard (law 49), and reports them to a restored one (law 31).
 */

import { generationOf, type GroupId, type Revision } from "../../../../common/base/brands.ts";
import { LINEAGE_VERSION } from "../../../../common/base/cluster-version.ts";
import { largest } from "../../../../common/base/collections/largest.ts";
import { ok } from "../../../../common/base/result.ts";
import { spanContains } from "../../../../common/base/span.ts";
import type { KeyEpoch, OpenSessionAnswer, Owner } from "../../../../common/wire/api.ts";
import type { ApiServices, CallContext } from "../../../../common/wire/api-services.ts";
import { ITEMS_MAX, KEY_EPOCHS_MAX } from "../../../../common/wire/limits.ts";
import type { EpochMark } from "../../../../common/wire/rpcs/cluster/backups.ts";
import {
  type Beat,
  type BeatAnswer,
  NO_DATA_UUID,
  type NodeIdentity,
} from "../../../../common/wire/streams/heartbeat.ts";
import type { StoredData, StoredSpan } from "../../../../common/wire/streams/heartbeat-store.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type { Answered } from "../../peers/methods.ts";
import { decodeToken } from "./token.ts";

export const STORED_WANTED = "the server is waiting for the list of this node's stored spans";

export interface StoringNode {
  readonly root: RootState;
  readonly services: ApiServices;
  readonly node: NodeIdentity;
  readonly stored: StoredData;
}

/**
 * A beat from before a restore may arrive after it. The node may have taken ranges since it read
 * that list, so a list counts only if it answers a server of this generation.
 */
export function currentStored({ generation }: RootState, beat: Beat): StoredData | undefined {
  if (beat.stored === undefined || beat.node.reportsStored !== true) return undefined;
  return decodeToken(beat.token)?.generation === generation ? beat.stored : undefined;
}

/** The lineage goes only to a node whose data was admitted, because it replaces the node's own. */
export function storeFields(
  { lineage }: RootState,
  { node }: Beat,
  state: { readonly isAdmitted: boolean; readonly lacksSession: boolean },
): Pick<BeatAnswer, "lineage" | "wantsStored"> | undefined {
  if (node.reportsStored !== true) return undefined;
  return { lineage: state.isAdmitted ? lineage : undefined, wantsStored: state.lacksSession };
}

/** Whether the node's data belongs to this cluster. If not, the cluster lists it as a problem. */
export async function isAdmitted(storing: StoringNode, context: CallContext): Answered<boolean> {
  const { node, root, services, stored } = storing;
  const { lineage, spans } = stored;
  if (lineage === undefined && root.version < LINEAGE_VERSION) return ok(true);
  const epochs = highestEpochs(spans, 0 as GroupId);
  const generation = generationOf(Math.max(0, ...epochs.map((one) => one.epoch)) as Revision);
  const { dataUuid = NO_DATA_UUID, nodeId } = node;
  const request = { nodeId, dataUuid, lineage, epochs, generation };
  const checked = await services.ownership.checkLineage(request, context);
  return checked.ok ? ok(checked.value.isAdmitted) : checked;
}

/**
 * Opens the node's session, and first reports its spans if a restored shard asks for them. The node
 * may wait long for the session, so the shards that have had its report are kept in `reportedTo`.
 */
export async function openWithStored(
  storing: StoringNode & { readonly reportedTo: Set<GroupId> },
  session: { readonly owner: Owner; readonly group: GroupId },
  context: CallContext,
): Answered<OpenSessionAnswer> {
  const { node, reportedTo, root, services, stored } = storing;
  const { clusterId, lineage, spans } = stored;
  const { openSession, reportEpochs } = services.ownership;
  const inShard = spans.filter((span) => groupOf(root, span) === session.group);
  const epochs = highestEpochs(inShard, session.group);
  const seen = lineage && clusterId ? { clusterId, lineage, epochs } : undefined;
  const request = { ...session, lineage, seen, canReportEpochs: true };
  const hasReportedEpochs = reportedTo.has(session.group);
  const opened = await openSession({ ...request, hasReportedEpochs }, context);
  if (!opened.ok || opened.value.reportEpochsFirst !== true) return opened;
  for (let at = 0, isLast = false; !isLast; at += ITEMS_MAX) {
    const marks = spans.slice(at, at + ITEMS_MAX).map((span) => toMark(node, span));
    isLast = at + ITEMS_MAX >= spans.length;
    const reported = await reportEpochs({ ...session, marks, isLast }, context);
    if (!reported.ok) return reported;
  }
  reportedTo.add(session.group);
  return await openSession({ ...request, hasReportedEpochs: true }, context);
}

/** A restore has the losing copies dropped if their marks say what they hold. */
function toMark({ copyAddress }: NodeIdentity, stored: StoredSpan): EpochMark {
  const { epochFloor, ...mark } = stored;
  if (copyAddress === undefined) return mark;
  return { ...mark, epochFloor, holds: mark.isCopy ? "partial" : "complete" };
}

function highestEpochs(spans: readonly StoredSpan[], group: GroupId): KeyEpoch[] {
  return largest(spans, KEY_EPOCHS_MAX, ({ epoch }) => epoch).map(({ epoch, keyspace, span }) => {
    return { keyspace, key: span.startKey, epoch, group };
  });
}

function groupOf(root: RootState, { keyspace, span }: StoredSpan): GroupId | undefined {
  const parts = root.keyspaces.get(root.keyspaceIds.get(keyspace) ?? 0)?.spans;
  return parts?.find((part) => spanContains(part, span.startKey))?.group;
}
