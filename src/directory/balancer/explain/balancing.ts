/**
 * The load planner's states, steps and findings as lines for operators.
 */

import type { Step } from "../step.ts";
import type { Finding, LoadPlan, LoadState } from "../view/load/picture.ts";
import { named } from "./crashes.ts";
import { secondsText } from "./local-data.ts";

/** Nodes that one message names. */
const NAMED_MAX = 5;

const STATE_TEXTS: Readonly<Record<LoadState, string>> = {
  collecting: "the load windows of some nodes are not full yet",
  idle: "there is too little load to balance",
  balanced: "no node stays above its share",
  balancing: "moves, splits or merges are planned or under way",
  waiting: "a move would help, but waits for a residence time, another move or a node to be ready",
  stuck: "a node is above its share, and no move or split would help",
};

export const SPREAD_TEXT = "there is too little load to balance, so new nodes are filled by count";

export function planText({ crowdedIds, nodes, state }: LoadPlan): string {
  const crowded = `other keyspaces alone overload ${named(crowdedIds)}`;
  const isFine = state === "balanced" && crowdedIds.length > 0;
  const overLimit = nodes.filter(({ limitUsed }) => limitUsed > 1);
  const limits = overLimit.slice(0, NAMED_MAX).map(({ limitUsed, nodeId }) => {
    return `${nodeId} runs at ${Math.round(100 * limitUsed)} % of its maxRequestsPerSecond`;
  });
  const first = isFine ? "this keyspace puts no node above its share" : STATE_TEXTS[state];
  return [first, ...(crowdedIds.length > 0 ? [crowded] : []), ...limits].join("; ");
}

const EDGE_REMEDY =
  "put a hash bucket before the keys and scan each bucket for a time range, or use a hash keyspace";

/** Each has the cause, and after a semicolon the remedy. */
const FINDING_TEXTS: Readonly<Record<Finding["kind"], string>> = {
  hotKey:
    "one key takes most of its requests, so no split helps; cache the key, spread it over " +
    "several keys, or give it a larger node",
  hotTenant:
    "all its requests go to one tenant, which is not split automatically; give it a larger node, " +
    "or part it with `cadastre split`",
  largeTenant:
    "it is above --split-above, but is one tenant, which is not split automatically; raise that " +
    "size, or part it with `cadastre split`",
  appendOnly: `its requests go to its newest keys, so splitting cannot spread them; ${EDGE_REMEDY}`,
  stillHot:
    "splitting has not spread its load, which goes to one key or to its newest keys; cache or " +
    `batch a hot key, and for time-ordered keys ${EDGE_REMEDY}`,
  stillLarge:
    "splitting has not divided its data, which may be under one key; spread that over several " +
    "keys, or raise --split-above",
  keepsMoving:
    "it has overloaded each node that it was moved to; give the nodes capacities that match " +
    "their speed, or add a larger one",
  slowToLoad:
    "requests had to wait for its last load, so it is not moved for 15 times as long as that " +
    "took; load it faster, or before its hand-over in an `incoming` listener",
  noSplitKey:
    "it should be split, but its owner names no key in it; let a node on Heartbeat state " +
    "middle_key in its activity, or split the range by hand",
  parked:
    "it keeps crashing its owners, so it stays without one until its next trial; " +
    "`cadastre explain range` has the evidence",
};

export function findingText({ kind, steps }: Finding): string {
  if (steps === undefined) return FINDING_TEXTS[kind];
  const noun = kind === "keepsMoving" ? "move" : "split";
  const past = steps.count === 1 ? `a ${noun}` : `${steps.count} ${noun}s`;
  const wait = `after ${past} that did not help, the next waits ${secondsText(steps.waitMs)}`;
  return FINDING_TEXTS[kind].replace("; ", ` (${wait}); `);
}

export function stepText(step: Step): string {
  if (step.kind === "merge") return `with ${step.rightId}`;
  if (step.kind === "split") return `into ${step.keys.length + 1} ranges, for its ${step.reason}`;
  const { fromNodeId, toNodeId } = step;
  return `${fromNodeId === undefined ? "a new copy" : `from ${fromNodeId}`} to ${toNodeId}`;
}
