// How long a move takes. Changes pile up while the snapshot is copied, and the backlog then shrinks
// only by the difference between the apply rate and the change rate.
import type { MoveRates } from "../../../common/wire/api.ts";
import { durationToText } from "../../render/duration.ts";
import { sizeText } from "./sizes.ts";

/** A type and not an interface, so that it is a JSON value. */
export type Estimate = {
  readonly copySeconds: number;
  /** When the snapshot has been copied. */
  readonly backlogBytes: number;
  /** null: the backlog never shrinks. */
  readonly catchUpSeconds: number | null;
  readonly totalSeconds: number | null;
  readonly converges: boolean;
};

/** `sizeBytes` is what is left of the snapshot, and `backlogSoFar` what has piled up already. */
export function estimate(sizeBytes: number, rates: MoveRates, backlogSoFar = 0): Estimate {
  const { applyRate, changeRate, copyRate } = rates;
  const copySeconds = sizeBytes === 0 ? 0 : sizeBytes / copyRate;
  const backlogBytes = Math.round(backlogSoFar + copySeconds * changeRate);
  const converges = applyRate > changeRate;
  const catchUpSeconds = converges ? backlogBytes / (applyRate - changeRate) : null;
  const totalSeconds = catchUpSeconds === null ? null : copySeconds + catchUpSeconds;
  return { copySeconds, backlogBytes, catchUpSeconds, totalSeconds, converges };
}

export function estimateFields(result: Estimate, rates: MoveRates): [string, string][] {
  const { backlogBytes, catchUpSeconds, copySeconds, totalSeconds } = result;
  const never =
    `never: changes arrive at ${sizeText(rates.changeRate)}/s and are applied at ` +
    `${sizeText(rates.applyRate)}/s; reduce the writes or split the range`;
  return [
    ["copy", durationToText(copySeconds * 1_000)],
    ["backlog", sizeText(backlogBytes)],
    ["catch-up", catchUpSeconds === null ? never : durationToText(catchUpSeconds * 1_000)],
    ["total", totalSeconds === null ? "it cannot converge" : durationToText(totalSeconds * 1_000)],
  ];
}
