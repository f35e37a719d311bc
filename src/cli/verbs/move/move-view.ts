// A move as JSON, as a table row, as a list of fields and as a progress bar.
// The estimate of what is left comes from the rates that the cluster has measured.
import type { DataPosition, KeyspaceKind, Move, MoveRates } from "../../../common/wire/api.ts";
import type { JsonValue } from "../../context.ts";
import { durationToText } from "../../render/duration.ts";
import { spanJson, spanText } from "../../render/keys.ts";
import { type Column, fieldLines } from "../../render/table.ts";
import { estimate, type Estimate, estimateFields } from "./estimate.ts";
import { sizeText } from "./sizes.ts";

const BAR_WIDTH = 20;

export const MOVE_COLUMNS: readonly Column[] = [
  { title: "MOVE", align: "right" },
  { title: "RANGE" },
  { title: "KEYSPACE" },
  { title: "FROM" },
  { title: "TO" },
  { title: "CAUSE" },
  { title: "STEP" },
  { title: "NOTE" },
];

export function moveRow(move: Move): string[] {
  const { cause, fromNodeId, keyspace, moveId, rangeId, reason, step, toNodeId } = move;
  const note = move.waitingFor === "" ? reason : `waits for ${move.waitingFor}`;
  return [String(moveId), rangeId, keyspace, fromNodeId ?? "-", toNodeId, cause, step, note];
}

export function moveJson(move: Move, kind: KeyspaceKind): Record<string, JsonValue> {
  const { epoch, fencePosition, fromNodeId, moveId, progress, rates, snapshotPosition } = move;
  const { span, ...plain } = move;
  return {
    ...plain,
    ...spanJson(span, kind),
    moveId: String(moveId),
    fromNodeId: fromNodeId ?? null,
    epoch: String(epoch),
    progress: { ...progress },
    rates: { ...rates },
    snapshotPosition: positionJson(snapshotPosition),
    fencePosition: positionJson(fencePosition),
    estimate: remainingOf(move) ?? null,
  };
}

function positionJson(position: DataPosition | undefined): JsonValue {
  if (position === undefined) return null;
  return { epoch: String(position.epoch), offset: String(position.offset) };
}

/** Until the apply rate has been measured, the copy rate stands in for it. */
function assumedRates({ rates }: Move): MoveRates {
  return rates.applyRate > 0 ? rates : { ...rates, applyRate: rates.copyRate };
}

/** The estimate of what is left; undefined: nothing is being copied, or it is not measured yet. */
function remainingOf(move: Move): Estimate | undefined {
  const { appliedBytes, changedBytes, copiedBytes, totalBytes } = move.progress;
  const rates = assumedRates(move);
  const isMeasured =
    move.step === "copy" ? rates.copyRate > 0 && totalBytes > 0 : rates.applyRate > 0;
  if (!isMeasured || (move.step !== "copy" && move.step !== "catchUp")) return undefined;
  const leftBytes = move.step === "copy" ? Math.max(0, totalBytes - copiedBytes) : 0;
  return estimate(leftBytes, rates, Math.max(0, changedBytes - appliedBytes));
}

export function moveLines(move: Move, kind: KeyspaceKind): string[] {
  const { fencePosition, fromNodeId, progress, rates, snapshotPosition, toNodeId } = move;
  const position = (at: DataPosition | undefined): string =>
    at === undefined ? "" : `epoch ${at.epoch}, offset ${at.offset}`;
  const remaining = remainingOf(move);
  const left = remaining === undefined ? [] : estimateFields(remaining, assumedRates(move));
  const what = move.purpose === "owner" ? "ownership" : "a replica";
  const speed = rates.copyRate === 0 ? "" : ` at ${sizeText(rates.copyRate)}/s`;
  const fields: [string, string][] = [
    ["move", `${move.moveId} (${move.cause})`],
    ["range", `${move.rangeId} ${spanText(move.span, kind)} of ${move.keyspace}`],
    ["moves", `${what} ${fromNodeId === undefined ? "" : `from ${fromNodeId} `}to ${toNodeId}`],
    ["step", move.step],
    ["waits for", move.waitingFor],
    ["reason", move.reason],
    ["elapsed", durationToText(move.elapsedMs)],
    ["step deadline", move.deadlineInMs === 0 ? "" : `in ${durationToText(move.deadlineInMs)}`],
    ["copied", progress.copiedBytes === 0 ? "" : `${sizeText(progress.copiedBytes)}${speed}`],
    ...left.map(([name, value]): [string, string] => [`${name} left`, value]),
    ["snapshot at", position(snapshotPosition)],
    ["fenced at", position(fencePosition)],
    ["zone rule", move.allowSameZone ? "waived by the operator" : ""],
  ];
  return fieldLines(fields.filter(([, value]) => value !== ""));
}

/** `[########------------]  40%  copy  4MB of 10MB, 2MB/s, 3s left` */
export function progressLine(move: Move): string {
  const { copiedBytes, totalBytes } = move.progress;
  const copied = totalBytes === 0 ? 0 : Math.min(1, copiedBytes / totalBytes);
  const share = move.step === "prepare" || move.step === "copy" ? copied : 1;
  const bar = "#".repeat(Math.floor(share * BAR_WIDTH)).padEnd(BAR_WIDTH, "-");
  const percent = `${Math.floor(100 * share)}%`.padStart(4);
  const seconds = remainingOf(move)?.totalSeconds;
  const details = [
    move.step === "copy" ? `${sizeText(copiedBytes)} of ${sizeText(totalBytes)}` : "",
    move.step === "copy" ? `${sizeText(move.rates.copyRate)}/s` : "",
    seconds === null ? "not converging" : "",
    typeof seconds === "number" ? `${durationToText(seconds * 1_000)} left` : "",
  ];
  return `[${bar}] ${percent}  ${move.step}  ${details.filter(Boolean).join(", ")}`.trimEnd();
}
