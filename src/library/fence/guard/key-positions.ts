/**
 * The positions of keys that are given as strings. A hash keyspace's bounds are positions, so the
 * guard needs the keyspace's hash function. The renewal that starts a lease states it. A server
 * whose root replica lags does not, and then the list of keyspaces is read after a grant.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import type { Key } from "../../../common/base/key.ts";
import { asCoordinationError } from "../../client/errors.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import { keyspacesByName } from "../../client/shards/keyspace-list.ts";
import { sleep, Waker } from "../../client/wait.ts";
import { type HashFunction, positionOf } from "../../../common/keys/position.ts";
import type { GroupContext } from "../group/group-context.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import type { EventRange } from "../seat-events.ts";

/** Requests can name any keyspace, so they must not cause more reads than this allows. */
const READ_INTERVAL_MS = 1_000;

interface PositionsContext extends Pick<GroupContext, "client" | "timers" | "stopped"> {
  readonly groups: readonly { readonly keeper: LeaseKeeper }[];
}

export class KeyPositions {
  readonly #with: PositionsContext;
  readonly #functions = new Map<string, HashFunction>();
  /** By keyspace name. A keyspace that was deleted and created again has a higher one. */
  readonly #epochFloors = new Map<string, number>();
  readonly #waker = new Waker();
  /** The keyspaces whose records are to be read. */
  readonly #wanted = new Set<string>();

  constructor(context: PositionsContext) {
    this.#with = context;
  }

  /** Bytes are a position already. undefined: the keyspace's hash function is not known yet. */
  of(keyspace: string, key: Key): Bytes | undefined {
    if (typeof key !== "string") return key;
    const hashFunction = this.#functions.get(keyspace) ?? this.#find(keyspace);
    return hashFunction && positionOf(hashFunction, key);
  }

  onGranted({ epochFloor, keyspace }: EventRange): void {
    const [before, now] = [this.#epochFloors.get(keyspace), epochFloor ?? 0];
    if (before === now) return;
    this.#epochFloors.set(keyspace, now);
    if (before !== undefined) this.#functions.delete(keyspace);
    this.#find(keyspace);
  }

  onHeld({ group, keyspace }: EventRange): void {
    const held = this.#with.groups.find(({ keeper }) => keeper.group === group);
    const stated = held?.keeper.durations.get(keyspace)?.hashFunction;
    if (stated !== undefined && stated !== "unknown") this.#functions.set(keyspace, stated);
  }

  keyspaces(): string[] {
    const stated = this.#with.groups.flatMap(({ keeper }) => keeper.keyspaces());
    return [...stated, ...this.#functions.keys(), ...this.#epochFloors.keys()];
  }

  /** Drops a deleted keyspace here and in the keepers. False: it has a hold, and stays. */
  forget(keyspace: string): boolean {
    if (!this.#with.groups.every(({ keeper }) => keeper.forget(keyspace))) return false;
    this.#functions.delete(keyspace);
    this.#epochFloors.delete(keyspace);
    return true;
  }

  /** Runs until the seat stops. */
  async run(): Promise<void> {
    const { stopped, timers } = this.#with;
    while (!stopped.aborted) {
      if (this.#wanted.size > 0) await sleep(timers, await this.#read(), stopped);
      else await this.#waker.pause(timers, undefined, stopped);
    }
  }

  /** Asks for a read if no shard has stated the function. */
  #find(keyspace: string): HashFunction | undefined {
    for (const { keeper } of this.#with.groups) {
      const stated = keeper.durations.get(keyspace)?.hashFunction;
      if (stated === "unknown") return undefined;
      if (stated !== undefined) return stated;
    }
    // The names come from requests, so there can be any number. Beyond this, all are read.
    if (this.#wanted.size <= ITEMS_MAX) this.#wanted.add(keyspace);
    this.#waker.wake();
    return undefined;
  }

  /** Returns the time until the next read may start. After a failure, the next key asks again. */
  async #read(): Promise<number> {
    const { client, stopped: signal } = this.#with;
    const names = [...this.#wanted];
    this.#wanted.clear();
    try {
      for (const [name, { hashFunction }] of await keyspacesByName(client, { names, signal }))
        this.#functions.set(name, hashFunction ?? "given");
      return READ_INTERVAL_MS;
    } catch (error) {
      return Math.max(asCoordinationError(error).refusal.retryAfterMs ?? 0, READ_INTERVAL_MS);
    }
  }
}
