/**
 * Renew: one session's renewal, gathered with others (renewal-batcher.ts), and its answer (law 8).
 * Its size is judged here, before it becomes part of an entry.
 */

import { generationOf, type Revision } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { joinSpans, type Span } from "../../../../common/base/span.ts";
import { OwnerIndex } from "../../../fanout/owner-index.ts";
import type {
  ExceptedSpan,
  LeaseTerm,
  RenewalAnswer,
} from "../../../machine/shard/sessions/renewals.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { BULK_BYTES_MAX } from "../../../../common/wire/limits.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { findKeyspace } from "../../calls/find-keyspace.ts";
import { type ClusterGroups, type ShardGroup, shardOf } from "../../groups/cluster-groups.ts";
import { shardHeader, toRangeRecord } from "../../calls/records.ts";
import { refuseSubmit, refuseSuperseded } from "../../calls/refusals.ts";
import { exceptBytes } from "./renewal-batcher.ts";
import { catchUp, unexpected } from "../../calls/group-calls.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { Handler, Serving } from "../serving.ts";

export const renew: Handler<"renew"> = async (groups, request, context) => {
  const found = shardOf(groups, request.group);
  if (!found.ok) return found;
  const shard = found.value;
  if (isSuperseded(groups, shard, request)) return failed(refuseSuperseded());
  const except = await findExcepted(groups, shard, request, context);
  if (!except.ok) return except;
  const { nodeId, incarnation } = request.owner;
  const batcher = groups.renewals.get(request.group);
  if (batcher === undefined) return failed(unexpected("no batcher"));
  const { asOf, pair, known } = request;
  const renewal = { nodeId, incarnation, asOf, except: except.value, pair, known };
  const call = { timeoutMs: context.timeoutMs, isForwarded: false, mayWaitMs: request.mayWaitMs };
  const outcome = await batcher.renew([renewal], call);
  if (outcome.kind === "failed") return failed(refuseSubmit(shard.access, outcome));
  const { revision, answers } = outcome;
  const [answer] = answers;
  if (answer?.kind !== "extended") return failed(refuseRenewal(groups, request, revision, answer));
  const ranges = answer.changes.map(({ range }) => range);
  const behind = await catchUp(shard, ranges, revision, context);
  if (behind !== undefined) return failed(behind);
  return ok({
    header: shardHeader(groups, shard, revision),
    durations: answer.durations.map((term) => toLeaseDuration(groups, shard.state, term)),
    changes: answer.changes.map(({ revision: at, kind, range }) => ({
      revision: at,
      kind,
      range: toRangeRecord(shard.state, range),
    })),
    changedRevision: OwnerIndex.of(shard.history).lastOf(nodeId),
    summonedRevision: shard.summons.revisionOf(nodeId),
  });
};

/**
 * A shard of an earlier generation has missed the node's renewals, and would take it for a copy.
 * But a restore may also have chosen too low a generation. So a restored shard that has not met
 * the node lets it open a session, and learns of the mistake from its epoch report.
 */
function isSuperseded(
  { rootState: { generation } }: ClusterGroups,
  { state }: ShardGroup,
  { asOf, owner }: api.RenewRequest,
): boolean {
  if (generationOf(asOf) <= generation) return false;
  return generation === 0 || state.incarnations.has(owner.nodeId);
}

/**
 * Its keys become part of an entry, whose size is bounded. Joined, because the group looks at every
 * range of a span, and would look at those of a repeated one again and again.
 */
async function findExcepted(
  groups: ClusterGroups,
  shard: ShardGroup,
  request: api.RenewRequest,
  context: CallContext,
): Promise<Result<readonly ExceptedSpan[], api.Refusal>> {
  const bytes = exceptBytes(request.except.map(({ span }) => span));
  if (bytes > BULK_BYTES_MAX) {
    const message = `except has ${bytes} bytes of keys, at most ${BULK_BYTES_MAX} are allowed`;
    const metadata = { bytes: String(bytes), bytes_max: String(BULK_BYTES_MAX) };
    return failed(refusal("INVALID", message, { metadata, field: "except" }));
  }
  const byKeyspace = new Map<number, Span[]>();
  for (const [at, { keyspace, span }] of request.except.entries()) {
    // The node may not have heard of a deletion yet, and must not lose its other leases by that.
    if (isDeleted(shard, keyspace)) continue;
    const place = await findKeyspace(groups, keyspace, context.timeoutMs);
    if (!place.ok && isDeleted(shard, keyspace)) continue;
    if (!place.ok) return failed({ ...place.error, field: `except[${at}].keyspace` });
    const { keyspaceId } = place.value;
    byKeyspace.set(keyspaceId, [...(byKeyspace.get(keyspaceId) ?? []), span]);
  }
  const except = [...byKeyspace].flatMap(([keyspaceId, spans]) =>
    joinSpans(spans).map((span) => ({ keyspaceId, ...span })),
  );
  return ok(except);
}

function isDeleted({ state }: ShardGroup, keyspace: string): boolean {
  return (
    state.deletedKeyspaces.some(({ name }) => name === keyspace) &&
    !state.keyspaces.toValues().some(({ terms }) => terms.name === keyspace)
  );
}

function refuseRenewal(
  { rootState: { lineage } }: ClusterGroups,
  { owner, asOf, pair }: api.RenewRequest,
  revision: Revision,
  answer: Exclude<RenewalAnswer, { readonly kind: "extended" }> | undefined,
): api.Refusal {
  const { nodeId } = owner;
  const metadata = { node_id: nodeId, as_of: String(asOf), revision: String(revision) };
  switch (answer?.kind) {
    case "noSession": {
      const message = `storage node ${nodeId} has no open session of this incarnation; open one`;
      return refusal("NO_SESSION", message, {
        metadata: { ...metadata, ...(lineage && { lineage }) },
      });
    }
    case "asOfAhead": {
      const message = `as_of ${asOf} is above the renewal's revision ${revision}; refresh the view`;
      return refusal("INVALID", message, { metadata, field: "as_of" });
    }
    case "viewTooOld": {
      const floor = String(answer.floor);
      const message = `the view is older than the changes kept; refresh it to at least ${floor}`;
      return refusal("VIEW_TOO_OLD", message, { metadata: { ...metadata, floor }, field: "as_of" });
    }
    case "lateCopy": {
      const last = String(answer.lastSequence);
      const message =
        `renewal ${pair.sequence} is an older copy, renewal ${last} was applied; a process that ` +
        `never sent that one is a copy of ${nodeId}'s, and must stop`;
      return refusal("LATE_COPY", message, { metadata: { ...metadata, last_sequence: last } });
    }
    case "sessionClosed":
      return refusal("SESSION_CLOSED", closedText(nodeId), { metadata });
    case undefined:
      return unexpected("renewed");
  }
}

/** What a server does not know yet of a keyspace's mode is the safe one. */
export function toLeaseDuration(
  { rootState }: Serving,
  { keyspaces }: ShardState,
  { keyspaceId, keyspace, durationMs, renewIntervalMs }: LeaseTerm,
): api.LeaseDuration {
  const servesOn = keyspaces.get(keyspaceId)?.terms.leaseMode === "affinity";
  const settings = rootState.keyspaces.get(keyspaceId)?.settings;
  const hashFunction = settings && (settings.hashFunction ?? "given");
  return { keyspace, durationMs, renewIntervalMs, servesOn, hashFunction };
}

export function closedText(nodeId: string): string {
  return (
    `storage node ${nodeId} has two processes of one incarnation (a copied machine, or ` +
    "reverted servers); stop any copy, restart the node"
  );
}
