/**
 * What a run suffers, by name, so that it can be run again with a part of it: single faults
 * ("7:powerCut" is the seventh of the seed) and conditions that last until all heals.
 */

import { PERFECT_CHANNELS } from "../kit/faults/faulty-channels.ts";
import { PERFECT_LINKS } from "../kit/faults/faulty-network.ts";
import { FAULTS, type Shape, UNBOUND_FAULTS } from "./shape.ts";

/** Each condition with what a shape has in its absence. */
const CONDITIONS: Readonly<Record<string, (shape: Shape) => Partial<Shape>>> = {
  memberChanges: () => ({ membersEveryMs: 0 }),
  jointTrouble: () => ({ jointTrouble: 0 }),
  snapshotTrouble: () => ({ snapshotTrouble: 0 }),
  dueTrouble: () => ({ dueTrouble: 0 }),
  lastFault: () => ({ lastFault: undefined }),
  absentOwner: () => ({ absentOwner: false }),
  fleetStall: () => ({ fleetStall: false }),
  slowReplay: () => ({ replayMs: 0 }),
  badPeerLinks: () => ({ peers: PERFECT_LINKS }),
  badClientLinks: () => ({ channels: PERFECT_CHANNELS }),
  brokenSnapshots: ({ snapshots }) => ({ snapshots: { ...snapshots, breaks: 0 } }),
  clockRates: () => ({ rates: [1] }),
  leaseReads: () => ({ leaseReads: "none" }),
};

/** Storage nodes are copied as soon as they have registered. */
export const EARLY_COPIES = "earlyCopies";

export function isTrouble(name: string): boolean {
  const fault = /^\d+:(\w+)$/.exec(name)?.[1];
  const isFault = [...FAULTS, ...UNBOUND_FAULTS].some((one) => one === fault);
  return isFault || name === EARLY_COPIES || Object.hasOwn(CONDITIONS, name);
}

export class Troubles {
  /** Those that were let happen so far, in their order. */
  readonly met = new Set<string>();
  readonly #kept: readonly string[] | undefined;

  /** `kept`: these alone happen; undefined: all. */
  constructor(kept: readonly string[] | undefined) {
    this.#kept = kept;
  }

  admit(name: string): boolean {
    if (this.#kept?.includes(name) === false) return false;
    this.met.add(name);
    return true;
  }

  /** The shape without the conditions that are not kept. */
  calm(shape: Shape): Shape {
    const calmed = { ...shape };
    for (const [name, absence] of Object.entries(CONDITIONS)) {
      if (!this.admit(name)) Object.assign(calmed, absence(shape));
    }
    return calmed;
  }
}
