/**
 * What a server does with the list of spans that a Heartbeat node stores. It checks their lineage,
 * shows their epochs to each shard (law 49), and reports them to a restored one (law 31).
 */

import { generationOf, type GroupId, type Revision } from "../../../../common/base/brands.ts";
import { largest } from "../../../../common/base/collections/largest.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import type { KeyEpoch, OpenSessionAnswer, Owner, Refusal } from "../../../../common/wire/api.ts";
import type { ApiServices, CallContext } from "../../../../common/wire/api-services.ts";
import { ITEMS_MAX, KEY_EPOCHS_MAX } from "../../../../common/wire/limits.ts";
import type { EpochMark } from "../../../../common/wire/rpcs/cluster/backups.ts";
import { NO_DATA_UUID, type NodeIdentity } from "../../../../common/wire/streams/heartbeat.ts";
import type { StoredData, StoredSpan } from "../../../../common/wire/generated/messages.ts";
import type { Answered } from "../../peers/methods.ts";

export const STORED_WANTED = "the server is waiting for the list of this node's stored spans";

/** What the shards have had of a stream's lists. */
export interface Reports {
  /** These want every span, and have missed the first pages of the last list. */
  readonly asking: Set<GroupId>;
  /** These have had a whole list. The node may wait long for its session after that. */
  readonly reportedTo: Set<GroupId>;
}

/** A list whose last page has come. `spans` are those of that page. */
export interface StoredList extends StoredData, Reports {
  /** The highest epochs of the whole list in each shard. */
  readonly highest: readonly KeyEpoch[];
  /** The shards that have had the earlier pages. undefined: there were none. */
  readonly following: ReadonlySet<GroupId> | undefined;
  readonly partnerIds: readonly string[] | undefined;
}

export interface StoringNode {
  readonly services: ApiServices;
  readonly node: NodeIdentity;
  readonly stored: StoredList;
}

interface Page extends Omit<StoringNode, "stored">, Pick<StoredData, "spans"> {
  readonly isLast: boolean;
  readonly partnerIds?: readonly string[] | undefined;
}

interface Session {
  readonly owner: Owner;
  readonly group: GroupId;
}

/** Whether the node's data belongs to this cluster. If not, the cluster lists it as a problem. */
export async function isAdmitted(storing: StoringNode, context: CallContext): Answered<boolean> {
  const { node, services, stored } = storing;
  const { highest, lineage } = stored;
  const epochs = largest(highest, KEY_EPOCHS_MAX, ({ epoch }) => epoch).map((one) => ({
    ...one,
    group: 0 as GroupId,
  }));
  const generation = generationOf(Math.max(0, ...epochs.map((one) => one.epoch)) as Revision);
  const { dataUuid = NO_DATA_UUID, nodeId } = node;
  const request = { nodeId, dataUuid, lineage, epochs, generation };
  const checked = await services.ownership.checkLineage(request, context);
  return checked.ok ? ok(checked.value.isAdmitted) : checked;
}

/** Opens the node's session, and first reports its spans if a restored shard asks for them. */
export async function openWithStored(
  { node, services, stored }: StoringNode,
  session: Session,
  context: CallContext,
): Answered<OpenSessionAnswer> {
  const { asking, clusterId, following, highest, lineage, reportedTo, spans } = stored;
  const { openSession } = services.ownership;
  const epochs = highest.filter(({ group }) => group === session.group);
  const seen = lineage && clusterId ? { clusterId, lineage, epochs } : undefined;
  const request = { ...session, lineage, seen, canReportEpochs: true };
  const hasReportedEpochs = reportedTo.has(session.group);
  const opened = await openSession({ ...request, hasReportedEpochs }, context);
  if (!opened.ok || opened.value.reportEpochsFirst !== true) return opened;
  if (following?.has(session.group) === false) {
    asking.add(session.group);
    return opened;
  }
  const lastPage = { services, node, spans, isLast: true, partnerIds: stored.partnerIds };
  const error = await reportSpans(lastPage, session, context);
  if (error !== undefined) return failed(error);
  reportedTo.add(session.group);
  return await openSession({ ...request, hasReportedEpochs: true }, context);
}

/** Sends one page of the list to a restored shard. */
export async function reportSpans(
  page: Page,
  session: Session,
  context: CallContext,
): Promise<Refusal | undefined> {
  const { node, services, spans } = page;
  for (let at = 0; at === 0 || at < spans.length; at += ITEMS_MAX) {
    const marks = spans.slice(at, at + ITEMS_MAX).map((span) => toMark(node, span));
    const isLast = page.isLast && at + ITEMS_MAX >= spans.length;
    const request = { ...session, marks, isLast, partnerIds: isLast ? page.partnerIds : undefined };
    const reported = await services.ownership.reportEpochs(request, context);
    if (!reported.ok) return reported.error;
  }
  return undefined;
}

/** A restore has the losing copies dropped if their marks say what they hold. */
function toMark({ copyAddress }: NodeIdentity, stored: StoredSpan): EpochMark {
  const { epochFloor, ...mark } = stored;
  if (copyAddress === undefined) return mark;
  return { ...mark, epochFloor, holds: mark.isCopy ? "partial" : "complete" };
}
