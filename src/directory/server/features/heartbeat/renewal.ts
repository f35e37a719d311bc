/**
 * The part of a beat that needs a replica of the shard: it renews the node's session, waits until
 * this replica has applied the renewal, and reads the report. Every call proposes a renewal of its
 * own, so no deadline comes from one that was proposed before the beat arrived.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { bool, list, optional, struct, text, uint, union } from "../../../../common/base/codec.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { liveSession } from "../../../machine/shard/ranges/ranges.ts";
import type { Session, ShardState } from "../../../machine/shard/state.ts";
import { type Owner, ownerCodec } from "../../../machine/shard/types.ts";
import { openShard, refuseElsewhere } from "../../calls/open-shard.ts";
import { refuseSubmit, refuseUnavailable } from "../../calls/refusals.ts";
import { isElsewhere, type ShardGroup } from "../../groups/cluster-groups.ts";
import { callPeer } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, peerMethod } from "../../peers/methods.ts";
import { closedText } from "../leases/renew.ts";
import type { Serving } from "../serving.ts";
import { type Report, reportCodec } from "./report.ts";
import { PART_BYTES, Reporter } from "./reporter.ts";
import { type Cursor, cursorCodec, type Ticket, ticketCodec } from "./token.ts";

/** The most ranges that one Accept or Release may name. */
export const BATCH_TICKETS = 1_000;

export interface RenewalQuestion {
  readonly owner: Owner;
  readonly cursor: Cursor;
  readonly keyspaces: readonly string[] | undefined;
  readonly mayWaitMs: number;
  readonly isStopped: boolean;
}

export type Renewed =
  | { readonly kind: "report"; readonly report: Report }
  | { readonly kind: "noSession" }
  /** The first of the ranges that a stopped node still owns. */
  | { readonly kind: "remaining"; readonly tickets: readonly Ticket[] };

const RENEW_FOR_NODE = peerMethod<RenewalQuestion, Renewed>({
  name: "RenewForNodeWithMoves",
  framing: "held",
  target: "holder",
  retry: "hedge",
  codecs: binaryCodecs(
    struct<RenewalQuestion>({
      owner: ownerCodec,
      cursor: cursorCodec,
      keyspaces: optional(list(text)),
      mayWaitMs: uint,
      isStopped: bool,
    }),
    union<Renewed>({
      report: [1, struct({ report: reportCodec })],
      noSession: [2, struct({})],
      remaining: [3, struct({ tickets: list(ticketCodec) })],
    }),
  ),
  serve: renewHere,
});

export function renewForNode(
  host: Serving,
  request: RenewalQuestion,
  context: CallContext,
): Answered<Renewed> {
  const { group } = request.cursor;
  return isElsewhere(host, group)
    ? callPeer(host, { group, method: RENEW_FOR_NODE, request }, context)
    : renewHere(host, request, context);
}

async function renewHere(
  host: Serving,
  { cursor, isStopped, keyspaces, mayWaitMs, owner }: RenewalQuestion,
  context: CallContext,
): Answered<Renewed> {
  const { group, lastNonce, nonce, sequence, view } = cursor;
  const open = await openShard(host, group, context);
  if (!open.ok) return open;
  const shard = open.value;
  const pair = { sequence, nonce };
  const known = sequence > 1 ? [{ sequence: sequence - 1, nonce: lastNonce }] : [];
  for (;;) {
    const batcher = host.renewals.get(group);
    if (batcher === undefined) return failed(refuseElsewhere(host, group));
    // The report is read after the renewal, so the node need not have seen this revision.
    const asOf = Math.max(shard.state.revision, view.revision) as Revision;
    const call = { timeoutMs: context.timeoutMs, isForwarded: false, mayWaitMs };
    const { incarnation, nodeId } = owner;
    const renewal = { nodeId, incarnation, asOf, except: [], pair, known };
    const outcome = await batcher.renew([renewal], call);
    if (outcome.kind === "failed") return failed(refuseSubmit(shard.access, outcome));
    const kind = outcome.answers[0]?.kind;
    if (kind === "noSession") return ok({ kind });
    if (kind === "lateCopy" || kind === "sessionClosed")
      return failed(refusal("SESSION_CLOSED", closedText(owner.nodeId)));
    if (kind === "asOfAhead") return failed(refusal("CLUSTER_MISMATCH", AHEAD));
    const { revision } = outcome;
    const behind = shard.state.revision < revision && (await awaitEntry(shard, revision, context));
    if (behind) return failed(behind);
    if (host.shards.get(group) !== shard) return failed(refuseElsewhere(host, group));
    // The shard no longer kept the changes since asOf. This replica has caught up now.
    if (kind !== "extended") continue;
    const { history, state } = shard;
    const session = liveSession(state, owner);
    if (session === undefined) return ok({ kind: "noSession" });
    if (isStopped) return ok({ kind: "remaining", tickets: remaining(state, session) });
    const partBytes = host.heartbeatPartBytes ?? PART_BYTES;
    const reporter = new Reporter({ state, history, session, asOf, keyspaces, partBytes });
    return ok({ kind: "report", report: reporter.report(view) });
  }
}

const AHEAD = "the token names changes that this cluster has never made; restart the node";

async function awaitEntry(
  { access }: ShardGroup,
  revision: Revision,
  { timeoutMs }: CallContext,
): Promise<Refusal | undefined> {
  const permission = await access.read({ kind: "atLeast", revision }, timeoutMs);
  return permission.kind === "ready" ? undefined : refuseUnavailable(access, permission);
}

function remaining({ group }: ShardState, session: Session): Ticket[] {
  const tickets: Ticket[] = [];
  for (const held of session.held.values()) {
    for (const { record } of held.values()) {
      const { descriptorRevision, epoch, rangeId } = record;
      const ticket = { group, rangeId, epoch, descriptorRevision, handOverRevision: 0 as Revision };
      if (tickets.push(ticket) === BATCH_TICKETS) return tickets;
    }
  }
  return tickets;
}
