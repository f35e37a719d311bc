// Events of the ownership history as JSON and as text.
// Reasons are other people's text, so control characters in them are escaped.
import { changeText } from "../../../common/base/text/change-text.ts";
import { printableLine } from "../../../common/base/text/printable.ts";
import type { HistoryEvent, KeyspaceKind, PastRange } from "../../../common/wire/api.ts";
import type { JsonValue } from "../../context.ts";
import { ownerJson } from "../../render/json.ts";
import { spanJson } from "../../render/keys.ts";
import { ownerText } from "../../render/owner.ts";
import type { Column } from "../../render/table.ts";

export const EVENT_COLUMNS: readonly Column[] = [
  { title: "REVISION", align: "right" },
  { title: "TIME" },
  { title: "RANGE" },
  { title: "EPOCH", align: "right" },
  { title: "OWNER" },
  { title: "CHANGE" },
  { title: "ASKED BY" },
  { title: "REASON" },
];

export function eventRow(event: HistoryEvent): string[] {
  const { revision, rangeId, epoch, owner, actor = "-", reason = "-" } = event;
  const state = [rangeId, String(epoch), ownerText(owner, undefined)];
  return [
    String(revision),
    timeOf(event) ?? "-",
    ...state,
    changeText(event),
    actor,
    printableLine(reason),
  ];
}

export function eventLine(event: HistoryEvent): string {
  const { revision, actor, reason } = event;
  const parts = [
    `revision ${revision}`,
    timeOf(event),
    changeText(event),
    actor && `asked by ${actor}`,
  ];
  return printableLine(parts.filter(Boolean).join(", ") + (reason ? `: ${reason}` : ""));
}

export function pastRangeJson(
  { rangeId, span, epoch, owner }: PastRange,
  kind: KeyspaceKind,
): Record<string, JsonValue> {
  return { rangeId, ...spanJson(span, kind), epoch: String(epoch), owner: ownerJson(owner) };
}

export function eventJson(event: HistoryEvent | undefined, kind: KeyspaceKind): JsonValue {
  if (event === undefined) return null;
  return {
    revision: String(event.revision),
    time: timeOf(event) ?? null,
    cause: event.cause,
    actor: event.actor ?? null,
    reason: event.reason ?? null,
    ...pastRangeJson(event, kind),
    previousOwner: ownerJson(event.previousOwner),
    fromRangeIds: event.fromRangeIds,
    toRangeIds: event.toRangeIds,
  };
}

function timeOf({ timeMs }: HistoryEvent): string | undefined {
  return timeMs === undefined ? undefined : new Date(timeMs).toISOString();
}
