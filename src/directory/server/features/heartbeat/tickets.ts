/**
 * Reads the tickets of a beat. One bad ticket rejects the whole beat, before anything is submitted.
 */

import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { Beat } from "../../../../common/wire/streams/heartbeat.ts";
import { decodeTicket, type Ticket } from "./token.ts";

export type Tickets = Readonly<Record<"done" | "refused", Ticket[]>>;

export function readTickets(beat: Beat): Result<Tickets, Refusal> {
  const tickets: Tickets = { done: [], refused: [] };
  for (const name of ["done", "refused"] as const) {
    for (const [at, bytes] of beat[name].entries()) {
      const ticket = decodeTicket(bytes);
      if (ticket !== undefined && (name === "done" || ticket.handOverRevision === 0)) {
        tickets[name].push(ticket);
        continue;
      }
      const field = `${name}[${at}]`;
      const problem =
        ticket === undefined
          ? "is not a ticket; send the ticket of an ORDER_TAKE or ORDER_RELEASE unchanged"
          : "is the ticket of an ORDER_RELEASE, which cannot be refused; list it as done";
      return failed(refusal("INVALID", `${field} ${problem}`, { field }));
    }
  }
  return ok(tickets);
}
