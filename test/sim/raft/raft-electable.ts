/**
 * Whether a group could still elect a leader (SPEC.md, R29): all that are up start from their disks
 * and speak to each other without any fault. They know of no commit but what a snapshot stands for,
 * since the commit index on a disk is a hint; and some may be gone, as long as every configuration
 * that is in force somewhere keeps its quorum.
 */

import { assert } from "../../../src/common/base/assert.ts";
import type { MonotonicMs, ReplicaId } from "../../../src/common/base/brands.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import { RaftCore } from "../../../src/directory/raft/core.ts";
import type { Outbound } from "../../../src/directory/raft/output.ts";
import { isQuorum } from "../../../src/directory/raft/quorum.ts";
import type { RaftConfig } from "../../../src/directory/raft/types.ts";
import type { Given } from "../../directory/raft/checked-core.ts";
import type { SimDisk } from "./raft-disk.ts";

interface Stored {
  readonly id: ReplicaId;
  readonly disk: SimDisk;
}

interface Sent {
  readonly from: ReplicaId;
  readonly outbound: Outbound;
}

/** Votes may be split a few times, and a learner stands only after it was asked. */
const ELECTION_TIMEOUTS_MAX = 20;

export function checkElectable(
  stored: readonly Stored[],
  config: Omit<RaftConfig, "self" | "seed">,
  prng: Prng,
): void {
  const cores = stored.map(({ id, disk }) => {
    const restored = disk.restore();
    const hardState = { ...restored.hardState, commitIndex: restored.snapshot.index };
    const seed = prng.nextUint32();
    return new RaftCore({ self: id, seed, ...config }, { ...restored, hardState });
  });
  const up = withoutSome(cores, prng);
  const ticksMax = ELECTION_TIMEOUTS_MAX * config.electionTimeoutTicksMax;
  for (let tick = 0; tick < ticksMax; tick++) {
    for (const core of up) speak(up, stepped(core, { kind: "tick" }));
    if (up.some(({ role }) => role === "leader")) return;
  }
  const ids = up.map(({ self }) => self).join(", ");
  assert(false, `R29: one of ${ids} can be elected if all restart, and no others`);
}

/** Whoever is missing, each configuration has a quorum of those that are left. */
function withoutSome(cores: readonly RaftCore[], prng: Prng): readonly RaftCore[] {
  const configurations = cores
    .map((core) => core.configuration.configuration)
    .filter(({ voters }) => voters.length > 0);
  let up = cores;
  for (const core of cores) {
    const left = up.filter((each) => each !== core);
    const isLeft = (id: ReplicaId): boolean => left.some(({ self }) => self === id);
    if (prng.chance(0.3) && configurations.every((one) => isQuorum(one, isLeft))) up = left;
  }
  return up;
}

/** Delivers what was sent, and all that it leads to. */
function speak(up: readonly RaftCore[], sent: readonly Sent[]): void {
  for (let under = sent; under.length > 0;) {
    under = under.flatMap(({ from, outbound: { to, message } }) => {
      const receiver = up.find(({ self }) => self === to);
      return receiver === undefined ? [] : stepped(receiver, { kind: "message", from, message });
    });
    if (up.some(({ role }) => role === "leader")) return;
  }
}

/** A step with its write, which is durable at once, and what is sent on both accounts. */
function stepped(core: RaftCore, given: Given): readonly Sent[] {
  const { persist, sendNow, sendAfterPersist } = core.step({ nowMs: 0 as MonotonicMs, ...given });
  const sent = [...sendNow, ...sendAfterPersist].map((outbound) => ({ from: core.self, outbound }));
  if (persist === undefined) return sent;
  const { lastTerm, lastIndex } = persist;
  return [...sent, ...stepped(core, { kind: "persisted", lastTerm, lastIndex })];
}
