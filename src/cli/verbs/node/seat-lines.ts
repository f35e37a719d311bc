// What happens to a storage node's seat, one line each: for people, and as JSON. The caller adds
// the time of day.
import type { EventRange, SeatEvent } from "../../../library/fence/seat-events.ts";
import type { JsonValue } from "../../context.ts";
import type { KindOf } from "../directory/keyspace-kinds.ts";
import { durationToText } from "../../render/duration.ts";
import { spanJson, spanText } from "../../render/keys.ts";
import { countText } from "../../render/table.ts";

type EndCause = Extract<SeatEvent, { kind: "ended" }>["why"];
type RangeEvent = Extract<SeatEvent, { readonly rangeId: string; readonly keyspace: string }>;

const ENDED_TEXT: Readonly<Record<EndCause, string>> = {
  released: "released",
  expired: "its lease expired in the cluster",
  successor: "a successor took over",
  sessionEnded: "the session ended",
  refused: "the cluster rejected it",
  handedOver: "handed over",
  untrusted: "given up, because this node does not have its data",
};

/** The line without its time. */
export function seatEventText(event: SeatEvent, kindOf: KindOf): string {
  switch (event.kind) {
    case "registered":
      return registeredText(event);
    case "sessionOpened":
      return `session open in group ${event.group}${event.alreadyOpen ? " (already open)" : ""}`;
    case "granted":
      return `granted    ${rangeText(event, kindOf)}`;
    case "accepted":
      return `accepted   ${rangeText(event, kindOf)}`;
    case "held":
      return `serving    ${rangeText(event, kindOf)}${event.again ? " again" : ""}, ${left(event)}`;
    case "renewed":
      return `renewed    ${countText(event.rangeCount, "range")}, ${left(event)}`;
    case "renewalFailed":
      return `renewal failed: ${event.reason}, ${left(event)}: ${event.message}`;
    case "sessionClosed":
      return `session closed in group ${event.group}, ${left(event)}: ${event.message}`;
    case "pausesTooLong":
      return (
        `busy       for ${durationToText(event.longestPauseMs)} at a time: leases of ` +
        `${durationToText(event.leaseMs)} are too short for this process`
      );
    case "handingOver":
      return `draining   ${rangeText(event, kindOf)} for ${event.successorId}, ${left(event)}`;
    case "suspect":
      return `suspect    ${rangeText(event, kindOf)}, ${left(event)}`;
    case "affine":
      return `affine     ${rangeText(event, kindOf)}: still served, the cluster is unavailable`;
    case "expired":
      return `expired    ${rangeText(event, kindOf)}: no longer served`;
    case "reshaped": {
      const [before, after] = [event.before, event.after].map((ranges) =>
        ranges.map((range) => rangeText(range, kindOf)).join(" and "),
      );
      return `${event.after.length > 1 ? "split     " : "merged    "} ${before} into ${after}`;
    }
    case "ended":
      return `ended      ${rangeText(event, kindOf)}: ${ENDED_TEXT[event.why]}`;
    case "refused":
      return refusedText(event);
    case "stopped":
      return event.reason === undefined ? "stopped" : `stopped: ${event.reason}: ${event.message}`;
  }
}

/** With the wall time of this machine; the event's own clock means nothing elsewhere. */
export function seatEventJson(event: SeatEvent, at: Date, kindOf: KindOf): JsonValue {
  const { atMs: _atMs, ...rest } = event;
  const time = { at: at.toISOString() };
  if (rest.kind !== "reshaped") return { ...time, ...fieldsJson(rest, kindOf) };
  const ranges = (all: readonly EventRange[]): JsonValue =>
    all.map((range) => fieldsJson(range, kindOf));
  return { ...time, kind: rest.kind, before: ranges(rest.before), after: ranges(rest.after) };
}

function fieldsJson(source: object, kindOf: KindOf): Readonly<Record<string, JsonValue>> {
  const fields: Record<string, JsonValue> = {};
  for (const [name, value] of Object.entries(source)) {
    if (name !== "span") fields[name] = fieldJson(name, value);
  }
  const { keyspace, span } = source as Partial<EventRange>;
  if (keyspace === undefined || span === undefined) return fields;
  return { ...fields, ...spanJson(span, kindOf(keyspace)) };
}

export function isRangeEvent(event: SeatEvent): event is RangeEvent {
  return "keyspace" in event;
}

const NUMBERS_OF_64_BITS: ReadonlySet<string> = new Set([
  "epoch",
  "incarnation",
  "predecessor",
  "revision",
]);

function fieldJson(name: string, value: unknown): JsonValue {
  if (value === undefined) return null;
  if (typeof value !== "number") return value as JsonValue;
  return NUMBERS_OF_64_BITS.has(name) ? String(value) : Math.round(value);
}

function registeredText(event: Extract<SeatEvent, { kind: "registered" }>): string {
  const { nodeId, incarnation, predecessor, proven } = event;
  const isProven = predecessor !== undefined && proven;
  const proof = isProven ? `, replacing ${predecessor}, which is dead` : "";
  return `registered as ${nodeId}, incarnation ${incarnation}${proof}`;
}

function refusedText(event: Extract<SeatEvent, { kind: "refused" }>): string {
  if (event.reason === "SESSION_LIVE") {
    return "waiting for the leases of this node's previous process to expire";
  }
  const again =
    event.retryAfterMs === undefined ? "" : `, retrying in ${durationToText(event.retryAfterMs)}`;
  const range = event.rangeId === undefined ? "" : ` of range ${event.rangeId}`;
  return `${event.what}${range} refused: ${event.reason}: ${event.message}${again}`;
}

function rangeText(event: EventRange, kindOf: KindOf): string {
  const span = spanText(event.span, kindOf(event.keyspace));
  return `${event.keyspace} ${span} epoch ${event.epoch} (range ${event.rangeId})`;
}

function left({ remainingMs }: { readonly remainingMs: number | undefined }): string {
  if (remainingMs === undefined) return "nothing held";
  return remainingMs <= 0 ? "no time left" : `${durationToText(remainingMs)} left`;
}
