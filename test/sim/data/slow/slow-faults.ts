/** The lasting faults of the slow profile. A severity of 0 is harmless, and 1 is the worst. */

import { there } from "../../../kit/there.ts";
import type { DataWorld } from "../world.ts";

/** Law 43 covers a twentieth of the default lease. */
const ALIKE_MS_MAX = 500;
/** A process runs for so long between two blocks. */
const GAP_MS = 20;

export interface SlowFault {
  /** Who is struck: one node, the link between two, two nodes, or all alike. */
  readonly scope: "node" | "link" | "two" | "all";
  /** The ends of its scale. */
  readonly scale: readonly [number, number];
  /** In this part of the scale, the node must be named, and must then cost nothing. */
  readonly plain?: readonly [number, number];
  /** Returns how to end it. */
  readonly begin: (world: DataWorld, ids: readonly [string, string], size: number) => () => void;
}

export const SLOW_FAULTS = {
  "slow disk": {
    scope: "node",
    scale: [10, 30_000],
    plain: [200, 30_000],
    begin: (world, [id], ms) => slowDisks(world, [id], ms),
  },
  "slow links": {
    scope: "node",
    scale: [20, 5_000],
    plain: [500, 800],
    begin: (world, [id], ms) => slowLinks(world, ms, (...ends) => ends.includes(id)),
  },
  "slow link": {
    scope: "link",
    scale: [20, 5_000],
    begin: (world, ids, ms) => slowLinks(world, ms, (...ends) => ids.every(isIn(ends))),
  },
  "lossy links": {
    scope: "node",
    scale: [0.005, 1],
    begin: ({ links }, [id], share) => {
      const noise = { nodeIds: [id], mishap: "lost", share } as const;
      links.noises.add(noise);
      return () => links.noises.delete(noise);
    },
  },
  "lasting cut": {
    scope: "link",
    scale: [1, 1],
    begin: ({ links, nodeIds, prng }, [id, other]) => {
      const peers = prng.pick([[other], nodeIds]);
      const cut = prng.pick([
        { from: [id], to: peers },
        { from: peers, to: [id] },
      ]);
      links.cuts.add(cut);
      return () => links.cuts.delete(cut);
    },
  },
  "blocking process": { scope: "node", scale: [30, 20_000], plain: [700, 900], begin: block },
  "two slow disks": {
    scope: "two",
    scale: [10, 1_000],
    begin: slowDisks,
  },
  "all disks slow": {
    scope: "all",
    scale: [50, ALIKE_MS_MAX],
    begin: (world, _ids, ms) => slowDisks(world, world.nodeIds, ms),
  },
  "all links slow": {
    scope: "all",
    scale: [50, ALIKE_MS_MAX],
    begin: (world, _ids, ms) => slowLinks(world, ms, () => true),
  },
} as const satisfies Record<string, SlowFault>;

/** The scale is logarithmic. */
export function sizeOf({ scale: [least, most] }: SlowFault, severity: number): number {
  return least * (most / least) ** severity;
}

function isIn(ids: readonly string[]): (id: string) => boolean {
  return (id) => ids.includes(id);
}

function slowDisks(world: DataWorld, ids: readonly string[], syncMs: number): () => void {
  for (const id of ids) world.diskOf(id).syncMs = syncMs;
  return () => {
    for (const id of ids) world.diskOf(id).syncMs = 0;
  };
}

function slowLinks(
  { links }: DataWorld,
  roundTripMs: number,
  isSlow: (from: string, to: string) => boolean,
): () => void {
  links.delayMs = (from, to) => (isSlow(from, to) ? roundTripMs / 2 : 0);
  return () => (links.delayMs = () => 0);
}

function block(world: DataWorld, [id]: readonly string[], ms: number): () => void {
  const ending = new AbortController();
  const keepBlocking = async (): Promise<void> => {
    while (!ending.signal.aborted) {
      const clock = world.processes.get(there(id))?.clock;
      clock?.pause();
      await world.pass(ms);
      clock?.resume();
      await world.pass(GAP_MS);
    }
  };
  world.pacer.inBackground(keepBlocking());
  return () => ending.abort();
}
