// Durations as people read and type them: 850ms, 3.2s, 2m 5s, 4h 10m. What is typed back
// (arguments.ts) is a part of these forms.

export { durationToText } from "../../common/base/text/duration-text.ts";

/** `14:03:07.215`, the wall clock of this machine, for lines of a running verb. */
export function wallTimeToText(at: Date): string {
  if (at.getTime() !== lastWallTime.ms) lastWallTime = { ms: at.getTime(), text: clockText(at) };
  return lastWallTime.text;
}

/** A node that takes many ranges prints hundreds of lines in one millisecond. */
let lastWallTime = { ms: NaN, text: "" };

function clockText(at: Date): string {
  const two = (value: number): string => String(value).padStart(2, "0");
  const time = [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(":");
  return `${time}.${String(at.getMilliseconds()).padStart(3, "0")}`;
}
