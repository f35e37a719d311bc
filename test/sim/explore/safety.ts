/**
 * What must hold of a group (Raft, Figure 3), and what has to be remembered to judge it. These
 * speak of harm that was done, not of the rules that prevent it, and count no quorums.
 */

import { assert } from "../../../src/common/base/assert.ts";
import type { LogIndex } from "../../../src/common/base/brands.ts";
import type { Effect, Replica } from "./replicas.ts";

export interface Past {
  /** By term. */
  readonly leaders: Readonly<Record<number, number>>;
  /** Index i is at i - 1; inTerm is the term of who committed it first. */
  readonly committed: readonly { readonly entry: string | undefined; readonly inTerm: number }[];
  /** By "replica.readId": how much was committed when the read began. */
  readonly reads: Readonly<Record<string, number>>;
}

export const NO_PAST: Past = { leaders: {}, committed: [], reads: {} };

/** Throws when the effect contradicts the past. */
export function pastAfter(past: Past, { replica, readsReady }: Effect): Past {
  const { core, log, lastReadId } = replica;
  const leaders = { ...past.leaders };
  if (core.role === "leader") {
    leaders[core.term] ??= core.self;
    assert(leaders[core.term] === core.self, "election safety: a term has one leader");
  }
  const committed = [...past.committed];
  assert(core.base.index <= committed.length, "a snapshot stands for committed entries");
  for (let index = core.base.index + 1; index <= core.commitIndex; index++) {
    const { entry } = (committed[index - 1] ??= { entry: log[index], inTerm: core.term });
    assert(entry === log[index], "state machine safety: one entry is committed at an index");
  }
  const reads = { ...past.reads };
  if (lastReadId > 0) reads[`${core.self}.${lastReadId}`] ??= past.committed.length;
  for (const { readId, readIndex } of readsReady) {
    const floor = reads[`${core.self}.${readId}`] ?? Infinity;
    assert(readIndex >= floor, "fresh reads: a read covers what was committed when it began");
  }
  return { leaders, committed, reads };
}

export function checkGroup(replicas: readonly Replica[], past: Past): void {
  for (const replica of replicas) {
    if (replica.core.role === "leader") checkComplete(replica, past);
    for (const other of replicas) if (other.id < replica.id) checkMatching(replica, other);
  }
}

function checkComplete({ core, log }: Replica, { committed }: Past): void {
  const isComplete = committed.every(
    ({ entry, inTerm }, at) => inTerm > core.term || at < core.base.index || log[at + 1] === entry,
  );
  assert(isComplete, "leader completeness: a leader holds what earlier terms committed");
}

function checkMatching(one: Replica, other: Replica): void {
  const baseIndex = Math.max(one.core.base.index, other.core.base.index);
  const lastIndex = Math.min(one.core.lastIndex, other.core.lastIndex) as LogIndex;
  let hasMet = false;
  for (let index = lastIndex; index > baseIndex; index--) {
    hasMet ||= one.core.termAt(index) === other.core.termAt(index);
    const isEqual = one.log[index] === other.log[index];
    assert(!hasMet || isEqual, "log matching: logs are equal up to an entry that they share");
  }
}
