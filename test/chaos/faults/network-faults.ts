/**
 * Faults of the ways between servers, and of storage nodes to all of them. Other clients reach
 * every server all the time.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { type Disturbance, drawServer, type Field, type Injected } from "./disturbance.ts";
import { between, type Way } from "./links.ts";
import type { Passage } from "./tcp-proxy.ts";

const CUT: Passage = { kind: "swallowed" };
/** Less than an election takes, and more than one. */
const DELAYS_MS_MAX = [100, 400, 1_500] as const;

/** Between two times that connections break: before they are made again, and long after. */
const FLAP_MS = { min: 50, max: 1_000 } as const;

export const NETWORK_FAULTS: readonly Disturbance[] = [
  {
    name: "cut-one-way",
    kind: "fault",
    inject: async (field, prng) => {
      const from = await drawServer(field, prng);
      const to = prng.pick(othersOf(field, from));
      const way = prng.chance(0.5) ? { from, to } : { from: to, to: from };
      return impose(field, [way], CUT);
    },
  },
  {
    name: "cut-two-ways",
    kind: "fault",
    inject: async (field, prng) => {
      const one = await drawServer(field, prng);
      return impose(field, between(one, prng.pick(othersOf(field, one))), CUT);
    },
  },
  {
    name: "server-isolated",
    kind: "fault",
    inject: async (field, prng) => {
      const one = await drawServer(field, prng);
      const ways = othersOf(field, one).flatMap((other) => between(one, other));
      return impose(field, ways, CUT);
    },
  },
  {
    name: "server-deaf",
    kind: "fault",
    inject: async (field, prng) => {
      const to = await drawServer(field, prng);
      return impose(
        field,
        othersOf(field, to).map((from) => ({ from, to })),
        CUT,
      );
    },
  },
  {
    name: "cut-partly",
    kind: "fault",
    // Who hears whom is drawn for each ordered pair: chains, rings, and islands that overlap.
    inject: (field, prng) => {
      const ways = allWays(field).filter(() => prng.chance(0.35));
      return Promise.resolve(impose(field, ways, CUT));
    },
  },
  {
    name: "held-up",
    kind: "fault",
    inject: (field, prng) => {
      const msMax = prng.pick(DELAYS_MS_MAX);
      const ways = allWays(field).filter(() => prng.chance(0.6));
      return Promise.resolve(impose(field, ways, { kind: "held", msMin: msMax / 2, msMax }));
    },
  },
  {
    name: "reordered",
    kind: "fault",
    // Nothing up to a lot, each connection its own: late streams come after their successors.
    inject: (field, prng) => {
      const msMax = prng.pick(DELAYS_MS_MAX);
      const undo = impose(field, allWays(field), { kind: "held", msMin: 0, msMax });
      field.cluster.links.reset(someWays(field, prng));
      return Promise.resolve(undo);
    },
  },
  {
    name: "owner-cut-off",
    kind: "fault",
    // Long enough, now and then, for its leases to end while the group works on.
    inject: (field, prng) => Promise.resolve(watched(CUT, (one) => field.owners.impose(prng, one))),
  },
  {
    name: "owner-held-up",
    kind: "fault",
    inject: (field, prng) => {
      const msMax = prng.pick(DELAYS_MS_MAX);
      const held = { kind: "held", msMin: msMax / 2, msMax } as const;
      return Promise.resolve(watched(held, (one) => field.owners.impose(prng, one)));
    },
  },
  {
    name: "connections-flap",
    kind: "fault",
    inject: (field, prng) => {
      const everyMs = prng.nextInteger(FLAP_MS.min, FLAP_MS.max);
      let broken = 0;
      const flap = (): void => void (broken += field.cluster.links.reset(someWays(field, prng)));
      const timer = setInterval(flap, everyMs);
      flap();
      return Promise.resolve({
        what: `every ${everyMs} ms`,
        ways: allWays(field),
        heal: () => clearInterval(timer),
        hasBitten: () => broken > 0,
      });
    },
  },
];

function impose({ cluster }: Field, ways: readonly Way[], passage: Passage): Injected | undefined {
  if (ways.length === 0) return undefined;
  return watched(passage, (one) => ({
    what: textOf(ways),
    ways,
    heal: cluster.links.impose(ways, one),
  }));
}

/** A passage bites when something meets it. */
function watched(
  passage: Passage,
  inject: (passage: Passage) => Injected | undefined,
): Injected | undefined {
  let wasMet = false;
  const injected = inject({ ...passage, onMet: () => (wasMet = true) });
  return injected && { ...injected, hasBitten: () => wasMet };
}

function allWays({ cluster: { ids } }: Field): readonly Way[] {
  return ids.flatMap((from) => ids.filter((to) => to !== from).map((to) => ({ from, to })));
}

function someWays(field: Field, prng: Prng): readonly Way[] {
  return allWays(field).filter(() => prng.chance(0.5));
}

function othersOf({ cluster }: Field, id: number): readonly number[] {
  return cluster.ids.filter((other) => other !== id);
}

function textOf(ways: readonly Way[]): string {
  return ways.map(({ from, to }) => `${from}>${to}`).join(" ");
}
