/**
 * What one seed does to its group: sizes and a mix of faults, drawn anew for each seed, so that
 * every seed leaves some faults out and presses others (swarm testing).
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import type { Troubles } from "../troubles.ts";

export const FAULT_KINDS = [
  "crash",
  "powerCut",
  "cutOneWay",
  "isolate",
  "partition",
  "pause",
  "clockJump",
  "slowDisk",
  "hungDisk",
  "oldMessages",
  "unreachable",
  "transfer",
  "lose",
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** More than a run writes. */
const AMPLE_LOG_BYTES = 10_000_000;

export interface FaultMix {
  readonly voters: number;
  readonly tickMs: number;
  readonly leaseReads: boolean;
  readonly inflightMessagesMax: number;
  readonly appendBytesMax: number;
  readonly uncommittedBytesMax: number;
  readonly uncommittedEntriesMax: number;
  readonly promotionLagBytesMax: number;
  readonly pendingReadsMax: number;
  /** Entries applied between two checkpoints; 0: none is ever taken. */
  readonly checkpointEvery: number;
  readonly logTrailingBytes: number;
  readonly logHeldBytesMax: number;
  /** How long a checkpoint and a transfer take, at most. */
  readonly snapshotMsMax: number;
  /** What a transfer takes on top of that: a large state is outrun by checkpoints every time. */
  readonly fetchMsMin: number;
  /** Chances per message. */
  readonly loss: number;
  readonly duplication: number;
  readonly longDelay: number;
  readonly delayMsMax: number;
  readonly diskMsMax: number;
  /** Persist steps that share one write. */
  readonly diskStepsMax: number;
  readonly faults: readonly FaultKind[];
  /** Whether a fault of one replica mostly hits one that leads. */
  readonly huntsLeaders: boolean;
  readonly faultEveryMs: number;
  /** Changes of members that are asked for, beside the faults; 0: none. */
  readonly changeEveryMs: number;
  readonly proposeEveryMs: number;
  readonly proposeBurst: number;
  readonly readEveryMs: number;
  /** Whether crashes and cuts are noticed by the peers' transports. */
  readonly noticesBreaks: boolean;
  /** Whether proposals are rare until the faults heal, and the hosts of idle replicas sleep. */
  readonly idles: boolean;
}

export function drawFaultMix(prng: Prng): FaultMix {
  const faults = FAULT_KINDS.filter(() => prng.chance(0.5));
  const logHeldBytesMax = prng.pick([2_000, 20_000, AMPLE_LOG_BYTES]);
  const mix = {
    voters: prng.chance(0.25) ? 5 : 3,
    tickMs: 50,
    // They rely on clocks.
    leaseReads: !faults.includes("clockJump") && prng.chance(0.6),
    inflightMessagesMax: prng.pick([1, 2, 4, 16]),
    appendBytesMax: prng.pick([1, 80, 300, 4_096]),
    uncommittedBytesMax: prng.pick([150, 1_000, 1_000_000]),
    uncommittedEntriesMax: prng.pick([1, 10, 50_000]),
    promotionLagBytesMax: prng.pick([100, 2_000]),
    pendingReadsMax: prng.pick([1, 4, 64]),
    checkpointEvery: prng.pick([0, 3, 20, 100]),
    logTrailingBytes: prng.pick([0, 200, 2_000]),
    logHeldBytesMax,
    snapshotMsMax: prng.pick([5, 100, 1_500]),
    // A log that cannot hold what comes during a transfer brings nobody up (R23).
    fetchMsMin: logHeldBytesMax === AMPLE_LOG_BYTES ? prng.pick([0, 1_000]) : 0,
    loss: prng.pick([0, 0, 0.02, 0.1, 0.3]),
    duplication: prng.pick([0, 0.02, 0.2]),
    longDelay: prng.pick([0, 0.02, 0.1]),
    delayMsMax: prng.pick([1, 5, 30, 120]),
    diskMsMax: prng.pick([0, 2, 20, 200]),
    diskStepsMax: prng.pick([1, 3, 1_000]),
    faults: faults.length === 0 ? (["crash"] as const) : faults,
    huntsLeaders: prng.chance(0.5),
    faultEveryMs: prng.pick([300, 700, 1_500]),
    changeEveryMs: prng.pick([0, 150, 600, 2_000]),
    proposeEveryMs: prng.pick([20, 60, 200]),
    proposeBurst: prng.pick([1, 3, 12]),
    readEveryMs: prng.pick([20, 100, 400]),
    noticesBreaks: prng.chance(0.5),
  };
  return { ...mix, idles: mix.proposeEveryMs === 200 && mix.proposeBurst > 1 };
}

/** Each lasting condition with what a mix has in its absence. */
const CONDITIONS: Readonly<Record<string, Partial<FaultMix>>> = {
  memberChanges: { changeEveryMs: 0 },
  checkpoints: { checkpointEvery: 0 },
  leaseReads: { leaseReads: false },
  loss: { loss: 0 },
  duplication: { duplication: 0 },
  longDelays: { longDelay: 0 },
};

/** The mix without the conditions that are not kept. */
export function calm(mix: FaultMix, troubles: Troubles): FaultMix {
  const calmed = { ...mix };
  for (const [name, absence] of Object.entries(CONDITIONS)) {
    if (!troubles.admit(name)) Object.assign(calmed, absence);
  }
  return calmed;
}
