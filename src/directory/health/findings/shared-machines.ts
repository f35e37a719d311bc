/**
 * Ranges with several in-sync copies on one machine (decision 0158).
 */

import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import { type Machines, mateCount, shareMachine } from "../../balancer/view/rules/machines.ts";
import { machinesOf } from "../../machine/root/registry/machines.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { Finding } from "../problems.ts";

/** A count reads every range, so that of a large keyspace is reused: for 10 s with a million. */
const RANGES_PER_MS = 100;

interface Count {
  readonly rangeCount: number;
  /** The nodes on one machine that have copies of the first such range. */
  readonly nodeIds: readonly string[];
  readonly untilMs: number;
}

const COUNTS = new WeakMap<Keyspace, Count>();

export function* sharedMachineFindings({ nowMs, root, shard }: ViewSource): Generator<Finding> {
  const machines = machinesOf(root);
  for (const [keyspaceId, listed] of shard.moves.copies.entries()) {
    const keyspace = shard.keyspaces.get(keyspaceId);
    if (keyspace?.isClosed !== false || !shareMachine(machines, listed.keys())) continue;
    let count = COUNTS.get(keyspace);
    if (count === undefined || nowMs >= count.untilMs) count = countOf(machines, keyspace, nowMs);
    COUNTS.set(keyspace, count);
    if (count.rangeCount === 0) continue;
    const { name } = keyspace.terms;
    const cause = `in one such range, ${count.nodeIds.join(" and ")} run on one machine`;
    const about = { subject: name, keyspace: name };
    yield { kind: "copiesShareMachine", ...about, count: count.rangeCount, cause };
  }
}

function countOf(machines: Machines, { ranges }: Keyspace, nowMs: number): Count {
  let rangeCount = 0;
  let nodeIds: readonly string[] = [];
  for (const row of ranges.toRows()) {
    const { replicas } = ranges.rows.status(row);
    const copyIds = replicas.filter(({ inSync }) => inSync).map(({ nodeId }) => nodeId);
    if (!shareMachine(machines, copyIds)) continue;
    if (rangeCount === 0) nodeIds = firstMates(machines, copyIds);
    rangeCount++;
  }
  return { rangeCount, nodeIds, untilMs: nowMs + Math.floor(ranges.size / RANGES_PER_MS) };
}

function firstMates(machines: Machines, copyIds: readonly string[]): readonly string[] {
  const first = copyIds.find((nodeId) => mateCount({ machines }, { copyIds }, nodeId) > 0);
  const machine = machines.get(first ?? "");
  return copyIds.filter((nodeId) => machines.get(nodeId) === machine);
}
