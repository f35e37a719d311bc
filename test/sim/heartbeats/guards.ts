/**
 * Property 16 for both kinds of node over several shards: one guard admits a key, and it stops
 * before the lease in the log ends. A Heartbeat node is checked after each answer, and all nodes
 * are checked at short intervals.
 */

import { type GroupId, REVISION_INDEX_LIMIT } from "../../../src/common/base/brands.ts";
import { deadlineMs } from "../../../src/directory/machine/shard/leases/leases.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";
import { type Owner, sameOwner } from "../../../src/directory/machine/shard/types.ts";
import { SampleKeys } from "../actors/keyspaces.ts";
import {
  type Admitted,
  type Guarding,
  OneOwnerChecker,
  type ServiceView,
} from "../checkers/p16-one-owner.ts";
import type { DataWorld, NodeProcess } from "../data/world.ts";

type Guard = Guarding & { readonly seat: Owner | undefined };

export class Guards {
  readonly samples: SampleKeys = new SampleKeys();
  generation = 0;
  readonly #world: DataWorld;
  readonly #checker: OneOwnerChecker;
  readonly #ofLibrary = new WeakMap<NodeProcess, Guard>();
  readonly #terms = new Map<GroupId, number>();
  /** The kind of node that last admitted each key. */
  readonly #kinds = new Map<string, string>();

  constructor(world: DataWorld) {
    this.#world = world;
    this.#checker = new OneOwnerChecker({
      nowMs: () => world.nowMs,
      service: (guard, admitted) => this.#serviceView(guard as Guard, admitted),
    });
  }

  get ofLibrary(): Guard[] {
    return Array.from(this.#world.processes.values(), (process) => {
      const guard = this.#ofLibrary.get(process) ?? this.#guardOf(process);
      this.#ofLibrary.set(process, guard);
      return guard;
    });
  }

  check(guards: readonly Guard[]): void {
    this.#world.map.check();
    for (const guard of guards) this.#checker.onRan(guard);
  }

  onRestore(): void {
    this.generation++;
    this.#terms.clear();
    this.#world.map.forget();
  }

  #guardOf(process: NodeProcess): Guard {
    const { clock, id } = process;
    const admitted = (): Admitted[] =>
      (process.node?.seat.holds() ?? []).flatMap((hold) => {
        const { epoch, keyspace, kind, rangeId, span } = hold;
        const remainingMs = (hold.remainingMs ?? 0) / clock.rate;
        if (remainingMs <= 0 || !["held", "suspect", "draining"].includes(kind)) return [];
        const keys = this.samples.within(keyspace, span);
        return keys.map(({ name }) => ({ name, rangeId, epoch, remainingMs }));
      });
    return {
      name: id,
      get isDead() {
        return clock.isKilled;
      },
      get seat() {
        return process.node?.seat;
      },
      admitted,
      admits: (name) => admitted().some((one) => one.name === name),
    };
  }

  /** No log knows of a key between two shards, or of a lease from before a restore. */
  #serviceView(guard: Guard, { epoch, name }: Admitted): ServiceView | undefined {
    const { disks, events, map } = this.#world;
    const kind = disks.has(guard.name) ? "library node" : "Heartbeat node";
    const before = this.#kinds.get(name) ?? kind;
    this.#kinds.set(name, kind);
    if (before !== kind) events.count(`${before} to ${kind}`);
    if (epoch < this.generation * REVISION_INDEX_LIMIT) return undefined;
    const { key, keyspace } = this.samples.named(name);
    for (const state of map.shards.values()) {
      const held = state.keyspaces.toValues().find(({ terms }) => terms.name === keyspace);
      const slot = held?.ranges.containing(key);
      if (slot === undefined) continue;
      const isGranted = sameOwner(slot.record.owner, guard.seat) && slot.record.epoch >= epoch;
      const leaseMs = isGranted ? deadlineMs(state, slot) - this.#logTimeMs(state) : 0;
      return { isGranted, leaseMs, overlapMs: 0 };
    }
    return undefined;
  }

  /** The time of an entry that is appended now. A deposed leader's time does not count. */
  #logTimeMs({ group, timeMs }: ShardState): number {
    const { cluster } = this.#world;
    const cores = cluster.runningIds.flatMap(
      (id) => cluster.core(id).groups.shards.get(group)?.access.replica.core ?? [],
    );
    const term = Math.max(this.#terms.get(group) ?? 0, ...cores.map((core) => core.term));
    this.#terms.set(group, term);
    const leader = cores.find((core) => core.isLeaderReady && core.term === term);
    return Math.max(timeMs, leader?.leaderTimeMs ?? 0);
  }
}
