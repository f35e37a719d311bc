/**
 * One round of the node protocol with one shard, on a node's behalf: the server submits the node's
 * tickets, renews its session, and opens or closes the session as needed. Every call in a round is
 * safe to repeat, and safe if it arrives late.
 */

import { failed, ok } from "../../../../common/base/result.ts";
import type { NodeRoom } from "../../../../common/base/room.ts";
import type { ApiServices, CallContext } from "../../../../common/wire/api-services.ts";
import type { Reason } from "../../../../common/wire/errors.ts";
import type { NodeIdentity } from "../../../../common/wire/streams/heartbeat.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { inTime } from "../../peers/countdown.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { BATCH_TICKETS, renewForNode, type RenewalQuestion } from "./renewal.ts";
import type { Report } from "./report.ts";
import { openWithStored, STORED_WANTED, type StoredList } from "./stored.ts";
import type { ShardTickets } from "./tickets.ts";
import type { Ticket } from "./token.ts";

/** The shard has answered, but an earlier process or a restore keeps the session from opening. */
const WAITS: ReadonlySet<Reason> = new Set(["SESSION_LIVE", "LEASE_HELD", "UNTRUSTED"]);

export interface Round extends RenewalQuestion {
  readonly services: ApiServices;
  readonly node: NodeIdentity;
  readonly tickets: ShardTickets;
  readonly stored: StoredList | undefined;
  readonly room: NodeRoom | undefined;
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
  const { cursor, isStopped, node, owner, services, stored, tickets } = round;
  const session = { owner, group: cursor.group };
  if (tickets.count + tickets.progress.length > 0)
    await inTime(host.timers, round.ticketsMs, submitTickets(round, context));
  for (;;) {
    const renewed = await renewForNode(host, round, context);
    if (!renewed.ok) return renewed;
    const { value } = renewed;
    if (value.kind === "remaining") return await releaseRemaining(round, value.tickets, context);
    if (value.kind === "report") return await complete(host, round, value.report, context);
    if (isStopped) return ok({ kind: "closed" });
    if (node.reportsStored === true && stored === undefined)
      return ok({ kind: "waiting", notice: STORED_WANTED });
    const opened = await (stored === undefined
      ? services.ownership.openSession(session, context)
      : openWithStored({ ...round, stored }, session, context));
    // The shard needs the earlier pages too, or its replica had not applied the report yet.
    if (opened.ok && opened.value.reportEpochsFirst === true)
      return ok({ kind: "waiting", notice: STORED_WANTED });
    if (opened.ok) continue;
    const { message, reason } = opened.error;
    // A node logs each new notice, so the countdown is left out.
    const notice = message.replace(/ \(at most [^)]*\)$/, "");
    return WAITS.has(reason) ? ok({ kind: "waiting", notice }) : opened;
  }
}

async function complete(
  host: Serving,
  round: Round,
  report: Report,
  context: CallContext,
): Answered<RoundResult> {
  const checkingIn = report.needsCheckIn === true ? checkIn(round, context) : undefined;
  if (checkingIn !== undefined) await inTime(host.timers, round.ticketsMs, checkingIn);
  // Only the root knows a keyspace's hash function.
  const { lastKeyspaceId } = host.rootState;
  const lags = report.spans.some(({ keyspaceId }) => keyspaceId > lastKeyspaceId);
  const unread = lags ? await readBarrier(host.root, context) : undefined;
  if (unread !== undefined) return failed(unread);
  // If the check-in of a drop has failed, the node would otherwise repeat it without a pause.
  const { dropped } = round.tickets;
  if (dropped.length === 0) return ok({ kind: "report", report });
  const drops = report.drops?.filter(({ ticket: { deletionId, rangeId } }) =>
    dropped.every((one) => one.deletionId !== deletionId || one.rangeId !== rangeId),
  );
  return ok({ kind: "report", report: { ...report, drops } });
}

/** The outcomes are not needed: the report shows them, and the node repeats any other ticket. */
function submitTickets(round: Round, context: CallContext): Promise<unknown> {
  const { cursor, owner, services, tickets } = round;
  const { accept, release } = services.ownership;
  const session = { owner, group: cursor.group };
  const submit = (call: typeof release, all: readonly Ticket[], untrusted = false): unknown => {
    const ranges = all.slice(0, BATCH_TICKETS);
    return ranges.length > 0 && call({ ...session, ranges, untrusted }, context);
  };
  const reports = [...tickets.outcomes, ...tickets.progress].slice(0, BATCH_TICKETS);
  return Promise.all([
    submit(accept, tickets.taken),
    submit(release, tickets.released),
    submit(release, tickets.refused, true),
    reports.length > 0 && services.moves.reportCopies({ ...session, reports }, context),
    tickets.dropped.length > 0 && checkIn(round, context),
  ]);
}

/** Returns undefined for a node that takes no part in moves. */
function checkIn(round: Round, context: CallContext): Promise<unknown> | undefined {
  const { cursor, node, owner, room, services, tickets } = round;
  const address = node.copyAddress;
  if (address === undefined) return undefined;
  const deleted = tickets.dropped.slice(0, BATCH_TICKETS);
  const request = { owner, group: cursor.group, address, usesOwnTool: true, room, deleted };
  return services.moves.checkIn(request, context);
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
