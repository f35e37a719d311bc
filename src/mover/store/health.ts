/**
 * The probe of a node's own store (law 38). It runs every few seconds, and at once after an error.
 */

import { limited, sleep, type Waker } from "../../client/wait.ts";
import type { Holding } from "../holding.ts";
import { messageOf, type MoverContext, RETRY_MS } from "../ports.ts";

const PROBE_EVERY_MS = 5_000;
const FAILING_PROBE_EVERY_MS = 1_000;
/** A hanging store is timed in slices, so that a pause of the process counts as one slice only. */
const SLICE_MS = 1_000;
const SLICES_MAX = 10;

export interface HealthHooks {
  /** Ends the pause between two probes. */
  readonly waker: Waker;
  /** Called about once a second while the store fails, and once with undefined when it recovers. */
  readonly onVerdict: (error: string | undefined) => void;
  /** A write that had failed turns out to have taken effect. */
  readonly onApplied: (holding: Holding) => void;
}

/** Runs until the node stops. */
export async function probeRegularly(
  { holdings, stopped, tail, timers }: MoverContext,
  { onApplied, onVerdict, waker }: HealthHooks,
): Promise<void> {
  if (tail === undefined) return;
  let failures = 0;
  for (;;) {
    await sleep(timers, failures > 1 ? FAILING_PROBE_EVERY_MS : RETRY_MS / 2, stopped);
    if (failures === 0) await waker.pause(timers, PROBE_EVERY_MS, stopped);
    if (stopped.aborted) return;
    const probe = holdings
      .settle(() => tail.checkpoint(), onApplied)
      .then(() => undefined, messageOf);
    let ended = await limited(probe, timers, SLICE_MS);
    for (let slices = 1; ended.kind !== "answered"; slices++) {
      if (isAborted(stopped)) return;
      if (slices >= SLICES_MAX) {
        failures = 2;
        onVerdict(`the node's store has not answered for ${(SLICES_MAX * SLICE_MS) / 1_000} s`);
      }
      ended = await limited(probe, timers, SLICE_MS);
    }
    // One error may be a passing one, and should not move every range of the node.
    if (failures > (ended.value === undefined ? 1 : 0)) onVerdict(ended.value);
    failures = ended.value === undefined ? 0 : failures + 1;
  }
}

function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}
