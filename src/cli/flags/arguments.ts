// Parsers of option values that several verbs share. Each throws commander's own error for a bad
// value, so that the message names the option.
import { InvalidArgumentError } from "commander";
import { durationToText } from "../../common/base/text/duration-text.ts";

const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;
const DURATION = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/;
/** Node fires a timer of more than 24.8 days at once. */
const WAIT_MS_MAX = 24 * UNIT_MS.d;
const SRV_NAME = /^srv:[\w.-]+$/;
const PORT_MAX = 65_535;

/** "500ms", "5s", "1.5m", "2h" or "7d" in whole milliseconds. Any other text gives NaN. */
export function readDurationMs(text: string): number {
  const [, amount, unit] = DURATION.exec(text) ?? [];
  return Math.round(Number(amount) * UNIT_MS[unit as keyof typeof UNIT_MS]);
}

/** A duration above zero. The caller sets the upper limit. */
export function parseDurationMs(text: string): number {
  const ms = readDurationMs(text);
  if (Number.isSafeInteger(ms) && ms > 0) return ms;
  throw new InvalidArgumentError("Give a duration above zero, for example 500ms, 5s or 2m.");
}

/** The parser of a duration above zero and up to a limit. */
export function durationUpTo(maxMs: number): (text: string) => number {
  return (text) => {
    const ms = parseDurationMs(text);
    if (ms <= maxMs) return ms;
    throw new InvalidArgumentError(`Give at most ${durationToText(maxMs)}.`);
  };
}

/** A duration that the command itself waits for. */
export const parseWaitMs: (text: string) => number = durationUpTo(WAIT_MS_MAX);

/** "host:port,host:port" as a list; "srv:NAME" stands for the servers of that name in the DNS. */
export function parseEndpoints(text: string): readonly string[] {
  const endpoints = text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
  if (endpoints.length === 0)
    throw new InvalidArgumentError("Give host:port, or a comma-separated list of them.");
  const bad = endpoints.find((endpoint) => !isHostPort(endpoint) && !SRV_NAME.test(endpoint));
  if (bad !== undefined)
    throw new InvalidArgumentError(`"${bad}" is not host:port.${bracketHint(bad)}`);
  return endpoints;
}

/** One "host:port". */
export function parseAddress(text: string): string {
  if (isHostPort(text)) return text;
  throw new InvalidArgumentError(`Give host:port.${bracketHint(text)}`);
}

/** A server id: a whole number from 1. */
export function parseServerId(text: string): number {
  return parseWholeNumber(text, { min: 1, max: 2 ** 31 - 1, what: "a server id" });
}

/** A port that can be listened on. */
export function parsePort(text: string): number {
  return parseWholeNumber(text, { min: 1, max: PORT_MAX, what: "a port" });
}

export function parseWholeNumber(
  text: string,
  bounds: { readonly min: number; readonly max: number; readonly what: string },
): number {
  const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= bounds.min && value <= bounds.max) return value;
  throw new InvalidArgumentError(`Give ${bounds.what} from ${bounds.min} to ${bounds.max}.`);
}

function isHostPort(text: string): boolean {
  const [, port] = /^(?:\[[0-9a-fA-F:.]+\]|[^\s:/]+):(\d{1,5})$/.exec(text) ?? [];
  return port !== undefined && Number(port) >= 1 && Number(port) <= PORT_MAX;
}

function bracketHint(text: string): string {
  return /^[\da-f]*:[\da-f]*:/i.test(text) ? " An IPv6 host needs brackets, as in [::1]:80." : "";
}
