/**
 * The resources in which a range's load is measured, and the limits of a load report.
 * Storage nodes and servers must agree on both.
 */

export interface Usage {
  readonly requests: number;
  readonly readCpuMicros: number;
  readonly writeCpuMicros: number;
  readonly logBytes: number;
  readonly networkBytes: number;
  readonly storedBytes: number;
  readonly compactionDebtBytes: number;
}

/** Resources that are consumed, so that amounts add up over time. */
export const FLOWS = [
  "requests",
  "readCpuMicros",
  "writeCpuMicros",
  "logBytes",
  "networkBytes",
] as const;

/** Resources that are occupied, so that the latest amount counts. */
export const LEVELS = ["storedBytes", "compactionDebtBytes"] as const;

export const RESOURCES: readonly (keyof Usage)[] = [...FLOWS, ...LEVELS];

export const NO_USAGE: Usage = {
  requests: 0,
  readCpuMicros: 0,
  writeCpuMicros: 0,
  logBytes: 0,
  networkBytes: 0,
  storedBytes: 0,
  compactionDebtBytes: 0,
};

export const REPORT_EVERY_MS = 5_000;
export const REPORT_RANGES_MAX = 500;
export const REPORT_REPLICA_RANGES_MAX = 32;
export const REPORT_KEYSPACES_MAX = 1_000;
export const REPORT_KEYS_MAX = 256;
export const SAMPLED_KEY_BYTES_MAX = 512;
/** A name that begins so stands for a key that may be a secret. */
export const KEY_DIGEST_PREFIX = "sha256:";
export const REQUESTS_PER_SECOND_MAX = 1e9;
export const AMOUNT_MAX = 1e15;

/** False for NaN, and for negative and absurd amounts. */
export function isAmount(amount: number): boolean {
  return amount >= 0 && amount <= AMOUNT_MAX;
}

/** Returns the part's share of the whole, for the resource in which that share is largest. */
export function largestShare(part: Usage, whole: Usage): number {
  let share = 0;
  for (const one of RESOURCES) if (part[one] > 0) share = Math.max(share, part[one] / whole[one]);
  return share;
}
