// Options of the ownership history: the reason that a change is recorded with, and a moment in
// the past.
import { InvalidArgumentError, Option } from "commander";
import { WHY_CHARS_MAX } from "../../../common/wire/limits.ts";
import { readDurationMs } from "../../flags/arguments.ts";

const ISO_TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d{1,9})?)?(Z|[+-]\d\d:?\d\d)$/;

export function reasonOption(): Option {
  return new Option("--reason <text>", "why, for `range history`").argParser((text) => {
    const reason = text.trim();
    if (reason !== "" && !reason.startsWith("--") && reason.length <= WHY_CHARS_MAX) return reason;
    throw new InvalidArgumentError(`Give a reason of 1 to ${WHY_CHARS_MAX} characters.`);
  });
}

/** Unix time in ms. The zone is required, because a guessed one would name the wrong owner. */
export function parsePastTime(text: string, nowMs: number): number {
  const agoMs = readDurationMs(text.replace(/ ago$/, ""));
  const timeMs = Number.isNaN(agoMs) ? isoTimeMs(text) : nowMs - agoMs;
  if (timeMs > nowMs) throw new InvalidArgumentError("That is in the future. Give a past time.");
  if (!Number.isNaN(timeMs)) return Math.max(1, Math.floor(timeMs));
  throw new InvalidArgumentError(
    "Give a time with its zone, as in 2026-03-01T14:30:00Z, or an age, as in 10m.",
  );
}

function isoTimeMs(text: string): number {
  const day = ISO_TIME.exec(text)?.[1] ?? "";
  // Date.parse takes February 30 for a day in March.
  return new Date(day).getUTCDate() === Number(day.slice(-2)) ? Date.parse(text) : NaN;
}
