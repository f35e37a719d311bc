/**
 * The lasting faults of the planner's checker, each with the parts that the verdict may blame.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { Fault } from "../gray/waits/fault.ts";
import { CALLERS, type Listener, type Stage } from "./stage.ts";

export const MINUTE_MS = 60_000;
/** The key whose range is slow to load. */
const LARGE = "n";

export interface Culprit {
  /** Whether the verdict may blame the node now. */
  readonly isFaulty: (nodeId: string) => boolean;
  /** One of the verdict's texts must match. */
  readonly named: RegExp;
  /** Requests go on failing, because nothing that the planner does can help. */
  readonly isLasting?: boolean;
}

export interface Trouble {
  readonly hasStore: boolean;
  /** The fleet has the sound nodes a, b, and perhaps more. Node x is for the trouble to start. */
  readonly begin: (stage: Stage, prng: Prng) => Promise<Culprit>;
}

const ONLY_X: Culprit = { isFaulty: (nodeId) => nodeId === "x", named: /\bx\b/ };
export const ON_ABORT = ["ignores", "rejects", "resolves"] as const;

/** The range of one key takes so long to load on every node. */
export function slowLoad(stage: Stage, ms: number, onAbort: (typeof ON_ABORT)[number]): Listener {
  return (_nodeId, has, signal) =>
    has(LARGE) &&
    new Promise<void>((resolve, reject) => {
      stage.cluster.clock.after(ms, resolve);
      if (onAbort === "resolves") signal.addEventListener("abort", () => resolve());
      if (onAbort === "rejects") signal.addEventListener("abort", () => reject(new Error("gone")));
    });
}

/** Node x joins with a fault, and a drain of node a gives it ranges. */
function receiver(name: string): Trouble {
  return {
    hasStore: true,
    async begin(stage, prng) {
      const way = name.startsWith("link") ? "hangs" : prng.pick(["hangs", "fails"] as const);
      const fault = new Fault({ name, way });
      stage.transfers.intercept = ({ deliver, to }) =>
        to === "x" ? fault.at("transfer", deliver) : deliver();
      await stage.start("x", true, fault);
      fault.isOn = true;
      await stage.drain("a");
      return ONLY_X;
    },
  };
}

export const TROUBLES: Record<string, Trouble> = {
  none: { hasStore: false, begin: async () => ({ isFaulty: () => false, named: /^$/ }) },
  "slow load": {
    hasStore: false,
    async begin(stage, prng) {
      const load = slowLoad(stage, prng.pick([2, 12, 25]) * MINUTE_MS, prng.pick(ON_ABORT));
      const triedIds = new Set<string>();
      stage.listener = (nodeId, has, signal) => {
        if (has(LARGE)) triedIds.add(nodeId);
        return load(nodeId, has, signal);
      };
      await stage.start("x", false);
      await stage.drain(stage.ownerOf(LARGE));
      return { isFaulty: (nodeId) => triedIds.has(nodeId), named: /listener/ };
    },
  },
  "hung listener": {
    hasStore: false,
    async begin(stage, prng) {
      const hangs = prng.chance(0.5);
      stage.listener = (nodeId) =>
        nodeId === "x" && (hangs ? new Promise(() => {}) : Promise.reject(new Error("no")));
      await stage.start("x", false);
      await stage.drain("a");
      return ONLY_X;
    },
  },
  "receiver's store": receiver("RangeMover.apply"),
  "receiver's link": receiver("transfer"),
  "receiver's acceptance": receiver("link.out.accept"),
  "node cut from the server": {
    hasStore: false,
    async begin(stage, prng) {
      const fault = new Fault({ name: `link.${prng.pick(["out", "back"])}.all`, way: "hangs" });
      await stage.start("x", false, fault);
      await stage.drain("a");
      await stage.cluster.clock.advance(MINUTE_MS);
      fault.isOn = true;
      return ONLY_X;
    },
  },
  "node cut from its callers": {
    hasStore: false,
    async begin(stage, prng) {
      await stage.start("x", false);
      await stage.drain("a");
      const how = prng.pick(["refused", "silent"] as const);
      for (const callerId of CALLERS) stage.cut(callerId, "x", how);
      return { ...ONLY_X, isLasting: true };
    },
  },
  "caller cut from the nodes": {
    hasStore: false,
    async begin(stage, prng) {
      const how = prng.pick(["refused", "silent"] as const);
      for (const nodeId of stage.nodes.keys()) stage.cut("caller-1", nodeId, how);
      return { isFaulty: () => false, named: /cannot reach|cut off/, isLasting: true };
    },
  },
};
