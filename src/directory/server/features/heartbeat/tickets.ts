/**
 * Reads the tickets of a beat, and sorts them by shard and by the call that they become. One bad
 * ticket rejects the whole beat, before anything is submitted.
 */

import type { GroupId } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { CopyReport, Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { Beat } from "../../../../common/wire/streams/heartbeat.ts";
import { doneReport, failureReport, progressReport } from "./moves.ts";
import {
  decodeCopyTicket,
  decodeDropTicket,
  decodeTicket,
  type DropTicket,
  type Ticket,
} from "./token.ts";

const NO_TICKET = "is not a ticket; send the ticket of an order unchanged";
const NO_COPY = "is not the ticket of a copy; send that of the range's copy unchanged";

/** What a beat has for one shard. */
export class ShardTickets {
  readonly taken: Ticket[] = [];
  readonly released: Ticket[] = [];
  readonly refused: Ticket[] = [];
  readonly dropped: DropTicket[] = [];
  /** Failures come first, so that a copy which is also listed as done is not handed over. */
  readonly outcomes: CopyReport[] = [];
  readonly progress: CopyReport[] = [];

  /** These call for a round at once. Progress can wait for the next one. */
  get count(): number {
    const { dropped, outcomes, refused, released, taken } = this;
    return taken.length + released.length + refused.length + dropped.length + outcomes.length;
  }
}

export type Tickets = ReadonlyMap<GroupId, ShardTickets>;
export const NO_TICKETS: ShardTickets = new ShardTickets();

type TicketsOf = (named: { readonly group: GroupId }) => ShardTickets;

export function readTickets(beat: Beat): Result<Tickets, Refusal> {
  const tickets = new Map<GroupId, ShardTickets>();
  const of: TicketsOf = ({ group }) => {
    const found = tickets.get(group) ?? new ShardTickets();
    tickets.set(group, found);
    return found;
  };
  for (const [at, status] of beat.copies?.entries() ?? []) {
    const copy = decodeCopyTicket(status.ticket);
    if (copy === undefined) return failed(invalid(`copies[${at}].ticket`, NO_COPY));
    if (status.error === undefined) of(copy).progress.push(progressReport(copy, status));
    else of(copy).outcomes.push(failureReport(copy, status.error));
  }
  for (const name of ["refused", "done"] as const) {
    for (const [at, bytes] of beat[name].entries()) {
      const problem = name === "done" ? addDone(of, bytes) : addRefused(of, bytes);
      if (problem !== undefined) return failed(invalid(`${name}[${at}]`, problem));
    }
  }
  return ok(tickets);
}

/** Returns what is wrong with the ticket, if anything is. */
function addDone(of: TicketsOf, bytes: Bytes): string | undefined {
  const order = decodeTicket(bytes);
  if (order !== undefined) {
    of(order)[order.handOverRevision === 0 ? "taken" : "released"].push(order);
    return undefined;
  }
  const copy = decodeCopyTicket(bytes);
  const drop = decodeDropTicket(bytes);
  if (copy !== undefined) of(copy).outcomes.push(doneReport(copy));
  else if (drop !== undefined) of(drop).dropped.push(drop);
  else return NO_TICKET;
  return undefined;
}

function addRefused(of: TicketsOf, bytes: Bytes): string | undefined {
  const order = decodeTicket(bytes);
  const copy = decodeCopyTicket(bytes);
  if (order?.handOverRevision === 0) of(order).refused.push(order);
  else if (copy !== undefined) of(copy).outcomes.push(failureReport(copy, "its owner refused it"));
  else if (order === undefined && decodeDropTicket(bytes) === undefined) return NO_TICKET;
  else {
    const what = order === undefined ? "a drop" : "an ORDER_RELEASE";
    return `is the ticket of ${what}, which cannot be refused; list it as done`;
  }
  return undefined;
}

function invalid(field: string, problem: string): Refusal {
  return refusal("INVALID", `${field} ${problem}`, { field });
}
