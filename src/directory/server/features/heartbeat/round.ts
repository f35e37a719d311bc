/**
 * One round of the node protocol with one shard, on a node's behalf: the server submits the node's
 * tickets, renews its session, and opens or closes the session as needed. Every call in a round is
 * safe to repeat, and safe if it arrives late.
 */

import { failed, ok } from "../../../../common/base/result.ts";
import type { ApiServices, CallContext } from "../../../../common/wire/api-services.ts";
import type { Reason } from "../../../../common/wire/errors.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { inTime } from "../../peers/countdown.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { BATCH_TICKETS, renewForNode, type RenewalQuestion } from "./renewal.ts";
import type { Report } from "./report.ts";
import type { Ticket } from "./token.ts";

/** The shard has answered, but an earlier process or a restore keeps the session from opening. */
const WAITS: ReadonlySet<Reason> = new Set(["SESSION_LIVE", "LEASE_HELD", "UNTRUSTED"]);

export interface Round extends RenewalQuestion {
  readonly services: ApiServices;
  readonly done: readonly Ticket[];
  readonly refused: readonly Ticket[];
  /** Slow tickets hold the renewal back for at most this long. */
  readonly ticketsMs: number;
}

export type RoundResult =
  | { readonly kind: "report"; readonly report: Report }
  | { readonly kind: "waiting"; readonly notice: string }
  | { readonly kind: "releasing" | "closed" };

export async function runRound(
  host: Serving,
  round: Round,
  context: CallContext,
): Answered<RoundResult> {
  const { cursor, isStopped, owner, services } = round;
  const session = { owner, group: cursor.group };
  if (round.done.length + round.refused.length > 0)
    await inTime(host.timers, round.ticketsMs, submitTickets(round, context));
  for (;;) {
    const renewed = await renewForNode(host, round, context);
    if (!renewed.ok) return renewed;
    const { value } = renewed;
    if (value.kind === "remaining") return await releaseRemaining(round, value.tickets, context);
    if (value.kind === "report") {
      // Only the root knows a keyspace's hash function.
      const { lastKeyspaceId } = host.rootState;
      const lags = value.report.spans.some(({ keyspaceId }) => keyspaceId > lastKeyspaceId);
      const unread = lags ? await readBarrier(host.root, context) : undefined;
      return unread === undefined ? ok(value) : failed(unread);
    }
    if (isStopped) return ok({ kind: "closed" });
    const opened = await services.ownership.openSession(session, context);
    if (opened.ok) continue;
    const { message, reason } = opened.error;
    // A node logs each new notice, so the countdown is left out.
    const notice = message.replace(/ \(at most [^)]*\)$/, "");
    return WAITS.has(reason) ? ok({ kind: "waiting", notice }) : opened;
  }
}

/** The outcomes are not needed: the report shows them, and the node repeats any other ticket. */
function submitTickets(round: Round, context: CallContext): Promise<unknown> {
  const { cursor, done, owner, refused } = round;
  const { accept, release } = round.services.ownership;
  const submit = (call: typeof release, all: readonly Ticket[], untrusted = false): unknown => {
    const ranges = all.slice(0, BATCH_TICKETS);
    return ranges.length > 0 && call({ owner, group: cursor.group, ranges, untrusted }, context);
  };
  const taken = done.filter(({ handOverRevision }) => handOverRevision === 0);
  const released = done.filter(({ handOverRevision }) => handOverRevision !== 0);
  return Promise.all([
    submit(accept, taken),
    submit(release, released),
    submit(release, refused, true),
  ]);
}

async function releaseRemaining(
  { cursor: { group }, owner, services: { ownership } }: Round,
  ranges: readonly Ticket[],
  context: CallContext,
): Answered<RoundResult> {
  if (ranges.length > 0) {
    const released = await ownership.release({ owner, group, ranges, untrusted: false }, context);
    if (!released.ok) return released;
  }
  const closed = await ownership.closeSession({ owner, group }, context);
  if (closed.ok) return ok({ kind: "closed" });
  return closed.error.reason === "LEASE_HELD" ? ok({ kind: "releasing" }) : closed;
}
