/**
 * The probe of a node's own store (law 38). It runs every few seconds, and at once after an error.
 */

import { createHash } from "node:crypto";
import { EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../common/base/span.ts";
import { limited, sleep, Waker } from "../../client/wait.ts";
import type { Holding } from "../holdings/holding.ts";
import { messageOf, type MoverContext } from "../ports.ts";
import type { RangeMover } from "../range-mover.ts";
import type { Traffic } from "../slow/delays.ts";

const PROBE_EVERY_MS = 5_000;
const PROBE_GAP_MS = 50;
const SLOW_PROBE_EVERY_MS = 500;
const FAILING_PROBE_EVERY_MS = 1_000;
/** A hanging store is timed in slices, so that a pause of the process counts as one slice only. */
const SLICE_MS = 1_000;
const SLICES_MAX = 10;
/** A store that has hung counts as working again once a probe takes no more than these. */
const RECOVERED_SLICES_MAX = SLICES_MAX / 2;

/** A full disk may still take the checkpoint, which replaces a few bytes. */
const FILLER_BYTES = 64 * 1024;
const NAMESPACE = "#probe";

/** Asks for a probe ahead of its time. */
export class Probes extends Waker {
  isSuspected = false;
  readonly traffic: Traffic = { begunBytes: 0, endedBytes: 0 };

  suspect(): void {
    this.isSuspected = true;
    this.wake();
  }
}

export interface HealthHooks {
  readonly probes: Probes;
  /** Whether the node owns a range of the namespace. */
  readonly isInUse: (namespace: string) => boolean;
  /** Called about once a second while the store fails, and once with undefined when it recovers. */
  readonly onVerdict: (error: string | undefined) => void;
  readonly onProbed: () => void;
  /** A write that had failed turns out to have taken effect. */
  readonly onApplied: (holding: Holding) => void;
}

/** Runs until the node stops. */
export async function probeRegularly(
  { delays, holdings, isBusy, stopped, tail, timers }: MoverContext,
  { isInUse, onApplied, onProbed, onVerdict, probes }: HealthHooks,
): Promise<void> {
  if (tail === undefined) return;
  const isUnused = (namespace: string): boolean =>
    !isInUse(namespace) && !isBusy({ keyspace: namespace.replace(/@.*/, ""), span: WHOLE_SPAN });
  let failures = 0;
  let isHung = false;
  let wasSuspected = false;
  // A store that fails from the start must be known for it before any sole copy is moved there.
  probes.wake();
  for (;;) {
    // An application whose handlers keep throwing should not keep its disk busy with probes.
    await sleep(
      timers,
      failures > 1 || (wasSuspected && failures === 0) ? FAILING_PROBE_EVERY_MS : PROBE_GAP_MS,
      stopped,
    );
    const everyMs = delays.store.hasAbove(delays.harmlessMs) ? SLOW_PROBE_EVERY_MS : PROBE_EVERY_MS;
    if (failures === 0) await probes.pause(timers, everyMs, stopped);
    if (stopped.aborted) return;
    wasSuspected = probes.isSuspected;
    probes.isSuspected = false;
    const unused = tail.followed().filter(isUnused);
    const room = wasSuspected ? tryRoom(tail.store) : Promise.resolve();
    const probe = holdings
      .settle(() => room.then(() => delays.timeProbe(() => tail.checkpoint())), onApplied)
      .then(() => tryReads(tail.store))
      .then(() => undefined, messageOf);
    let ended = await limited(probe, timers, SLICE_MS);
    let slices = 1;
    for (; ended.kind !== "answered"; slices++) {
      if (isAborted(stopped)) return;
      if (slices >= SLICES_MAX) isHung = true;
      if (isHung) {
        failures = 2;
        onVerdict(`the node's store has not answered for ${(SLICES_MAX * SLICE_MS) / 1_000} s`);
      }
      ended = await limited(probe, timers, SLICE_MS);
    }
    if (slices <= RECOVERED_SLICES_MAX) isHung = false;
    if (!isHung) {
      // One error may be a passing one, and should not move every range of the node.
      if (failures > (ended.value === undefined ? 1 : 0)) onVerdict(ended.value);
      failures = ended.value === undefined ? 0 : failures + 1;
    }
    onProbed();
    // Only after a good probe is it certain that no failed write of a handler can still appear.
    for (const namespace of failures === 0 ? unused : []) {
      tail.unfollow(namespace, () => isUnused(namespace)).catch(() => {});
    }
  }
}

/** Every write waits for these, and a checkpoint needs none of them on a node without ranges. */
async function tryReads(store: RangeMover): Promise<void> {
  await store.changes({ namespace: NAMESPACE, span: WHOLE_SPAN }, Number.MAX_SAFE_INTEGER, 1);
  await store.receipt(NAMESPACE);
  await store.receiptTable?.get(NAMESPACE, { id: NAMESPACE, key: EMPTY_BYTES });
}

async function tryRoom(store: RangeMover): Promise<void> {
  // A hash does not compress.
  const filler = createHash("shake128", { outputLength: FILLER_BYTES }).digest();
  for (const value of [filler, undefined]) {
    await store.apply([{ namespace: NAMESPACE, entries: [{ key: EMPTY_BYTES, value }] }]);
  }
}

function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}
