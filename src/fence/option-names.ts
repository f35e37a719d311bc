/**
 * The options that each entry point of `cadastre/fence` knows. Any other gets a warning.
 * The type checker keeps the lists complete.
 */

import { type OptionCheck, optionCheck, type OptionNames } from "../base/unknown-options.ts";
import type { Seat } from "./seat.ts";
import type { SeatOptions } from "./seat-options.ts";

export const SEAT_OPTIONS: OptionNames<SeatOptions> = {
  client: true,
  nodeId: true,
  dataUuid: true,
  addresses: true,
  zone: true,
  labels: true,
  capacity: true,
  reportLoad: true,
  maxRequestsPerSecond: true,
  keyspaces: true,
  start: true,
  voidProof: true,
  clock: true,
  timers: true,
  epochs: true,
  freshNonce: true,
  openSender: true,
  longestPauseMs: true,
  onEvent: true,
  prng: true,
  drainMs: true,
  decideBounds: true,
  isHealthy: true,
  copies: true,
  users: true,
  registerDeadlineMs: true,
  signal: true,
  wait: true,
  onWait: true,
};

export const warnOfSeatOptions: OptionCheck = optionCheck<SeatOptions>("takeSeat", SEAT_OPTIONS);

export const warnOfReleaseOptions: OptionCheck = optionCheck<
  NonNullable<Parameters<Seat["release"]>[1]>
>("seat.release", { drain: true });

export const warnOfLeaveOptions: OptionCheck = optionCheck<
  NonNullable<Parameters<Seat["leave"]>[0]>
>("seat.leave", { timeoutMs: true });

export const warnOfCloseOptions: OptionCheck = optionCheck<Parameters<Seat["close"]>[0]>(
  "seat.close",
  { release: true, drain: true },
);
