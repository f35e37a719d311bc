// The --lease option of `keyspace create` and `keyspace update`. A duration outside the limits is
// rejected before any server is asked.
import { InvalidArgumentError } from "commander";
import { LEASE_MS_MAX, LEASE_MS_MIN } from "../../../common/wire/limits.ts";
import { parseDurationMs } from "../../flags/arguments.ts";
import { durationToText } from "../../render/duration.ts";

export function parseLease(text: string): number {
  const ms = parseDurationMs(text);
  if (ms >= LEASE_MS_MIN && ms <= LEASE_MS_MAX) return ms;
  const bounds = `${durationToText(LEASE_MS_MIN)} to ${durationToText(LEASE_MS_MAX)}`;
  throw new InvalidArgumentError(`A lease lasts ${bounds}.`);
}
