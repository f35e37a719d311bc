/**
 * Admits a storage node only if its local data belongs to this cluster (law 49). A starting node
 * asks before it registers, and a running one states its lineage whenever it asks for a session.
 */

import { generationOf, ROOT_GROUP, type Revision } from "../../../../common/base/brands.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { askRoot } from "../../calls/group-calls.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import type { Answered } from "../../peers/methods.ts";
import { storePositionFor } from "../moves/store-positions.ts";
import type { Handler, Serving } from "../serving.ts";
import { ownLineage } from "./founding.ts";
import { identityOf } from "./generation-id.ts";
import { holdingsOf } from "./holdings.ts";
import { noteStray } from "./strays.ts";

const STRAY_RETRY_MS = 2_000;

export const checkLineage: Handler<"checkLineage"> = async (groups, given, context) => {
  const request = { ...given, dataUuid: given.dataUuid.replaceAll("-", "").toLowerCase() };
  const unread = await readLineage(groups, context);
  if (unread !== undefined) return failed(unread);
  const answer = (isAdmitted: boolean): api.CheckLineageAnswer => ({
    header: headerOf(groups, ROOT_GROUP),
    lineage: groups.rootState.lineage,
    ...identityOf(groups.rootState),
    isAdmitted,
    ...storePositionFor(groups.rootState, request),
  });
  const { epochs, lineage } = request;
  const isPlain =
    lineage === undefined ? epochs.length === 0 : lineage === groups.rootState.lineage;
  if (isPlain) return ok(answer(true));
  const holdings = await holdingsOf(groups, request, context);
  if (!holdings.ok) return holdings;
  const { isAhead, isExpected, isListed } = holdings.value;
  const isOwn =
    lineage === undefined ? ok(isListed) : await takes(groups, lineage, isExpected, context);
  if (!isOwn.ok) return isOwn;
  if (isOwn.value) return ok(answer(true));
  const { dataUuid, generation, nodeId } = request;
  const stray = { nodeId, dataUuid, lineage, generation, isAhead };
  const isAdopted = await noteStray(groups, stray, context);
  return ok({ ...answer(isAdopted), ...(isAdopted && { isAdopted }) });
};

/** Refuses the session of a running node whose servers were replaced by another lineage's. */
export async function refuseOtherLineage(
  groups: Serving,
  { lineage, owner: { incarnation, nodeId } }: api.OpenSessionRequest,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  // A lineage never changes, so a match needs no read.
  if (lineage === undefined || lineage === groups.rootState.lineage) return undefined;
  const unread = await readLineage(groups, context);
  if (unread !== undefined) return unread;
  const root = groups.rootState;
  const isRegistered = root.nodes.get(nodeId)?.incarnation === incarnation;
  // A process that a restored cluster does not know is told to restart, and is judged then.
  if (root.lineage === undefined && root.generation > 0 && !isRegistered) return undefined;
  const isOwn = await takes(groups, lineage, root.generation > 0, context);
  if (!isOwn.ok) return isOwn.error;
  if (isOwn.value) return undefined;
  const generation = generationOf(incarnation as number as Revision);
  const stray = { nodeId, dataUuid: undefined, lineage, generation, isAhead: true };
  await noteStray(groups, stray, context);
  const message = "the local data of this node belongs to another cluster; check the endpoints";
  return refusal("UNTRUSTED", message, { field: "lineage", retryAfterMs: STRAY_RETRY_MS });
}

/** A read of the root, after which a new cluster has its lineage. */
async function readLineage(
  groups: Serving,
  context: CallContext,
): Promise<api.Refusal | undefined> {
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return unread;
  const root = groups.rootState;
  if (root.lineage !== undefined || root.generation > 0) return undefined;
  const set = await askRoot(groups, { command: ownLineage(root) }, context);
  return set.ok ? await readBarrier(groups.root, context) : set.error;
}

/**
 * Whether the cluster has this lineage. One that was restored without any takes it from a node that
 * it expects.
 */
async function takes(
  groups: Serving,
  lineage: string,
  isExpected: boolean,
  context: CallContext,
): Answered<boolean> {
  if (groups.rootState.lineage === undefined && isExpected) {
    const set = await askRoot(groups, { command: { kind: "setLineage", lineage } }, context);
    const unread = set.ok ? await readBarrier(groups.root, context) : set.error;
    if (unread !== undefined) return failed(unread);
  }
  return ok(groups.rootState.lineage === lineage);
}
