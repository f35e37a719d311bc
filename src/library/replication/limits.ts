/**
 * The sizes at which replication changes its method. They are an input, so that the simulation can
 * cross each of them with a few hundred bytes. No option sets them.
 */

import { PAGE_BYTES } from "./store/reading.ts";

export interface MoverLimits {
  /** One step of a catch-up. */
  readonly pageBytes: number;
  /** The largest patch that is sent as one batch. */
  readonly patchBytes: number;
  /** The live writes that a link sends at once. */
  readonly bundleBytes: number;
  /** The live writes that wait for a copy which no request waits for. */
  readonly outboxBytes: number;
  /** For all trails of a node together. */
  readonly trailBytes: number;
}

export const MOVER_LIMITS: MoverLimits = {
  pageBytes: PAGE_BYTES,
  // Half of the largest frame.
  patchBytes: 32 * PAGE_BYTES,
  bundleBytes: 2 * PAGE_BYTES,
  outboxBytes: 16 * PAGE_BYTES,
  trailBytes: 16 * PAGE_BYTES,
};
