/**
 * What must hold across shard splits. The map is read from the servers' replicas, the leases from
 * the storage nodes' guards, and the events from an ordinary client's watch.
 */

import type { GroupId } from "../../../src/base/brands.ts";
import { utf8ToBytes } from "../../../src/base/bytes.ts";
import type { ShardState } from "../../../src/machine/shard/state.ts";
import type { RangeRecord } from "../../../src/machine/shard/types.ts";
import type { Descriptor } from "../../../src/wire/api.ts";
import type { MoveWorld } from "../moves/move-world.ts";
import { must } from "../must.ts";

const ONE_OWNER = 16;
const EPOCHS_RISE = 17;
const WATCH = 20;
const ONE_GROUP = 35;

export class SplitChecks {
  /** The furthest state that each shard has had on any server, also one that has died since. */
  readonly shards = new Map<GroupId, ShardState>();
  /** What the watch has shown, by range id. */
  readonly #watched = new Map<string, Descriptor>();
  readonly #epochs = new Map<string, number>();
  readonly #world: MoveWorld;
  expiries = 0;
  laterSnapshots = 0;

  constructor(world: MoveWorld) {
    this.#world = world;
  }

  /** undefined: the key is between two shards. */
  rangeOf(keyspace: string, key: string): RangeRecord | undefined {
    const found = [...this.shards.values()].flatMap(({ keyspaces }) => {
      const held = keyspaces.toValues().find(({ terms }) => terms.name === keyspace);
      return held?.ranges.containing(utf8ToBytes(key))?.record ?? [];
    });
    must(found.length <= 1, ONE_GROUP, `two shards hold key ${key} of ${keyspace}`);
    return found[0];
  }

  check(keyspace: string, keys: readonly string[]): void {
    const { cluster, processes } = this.#world;
    for (const id of cluster.runningIds) {
      for (const [group, { state }] of cluster.core(id).groups.shards) {
        if (state.revision > (this.shards.get(group)?.revision ?? 0)) this.shards.set(group, state);
      }
    }
    for (const key of keys) {
      const range = this.rangeOf(keyspace, key);
      if (range === undefined) continue;
      const name = `key ${key} of ${keyspace}`;
      must(range.epoch >= (this.#epochs.get(name) ?? 0), EPOCHS_RISE, `${name}: a lower epoch`);
      this.#epochs.set(name, range.epoch);
      for (const [nodeId, { node }] of processes) {
        const isRight = nodeId === range.owner?.nodeId || node?.seat.isHeld(keyspace, key) !== true;
        must(isRight, ONE_OWNER, `${nodeId} serves ${name}, which ${range.owner?.nodeId} owns`);
      }
    }
  }

  /** Every change must start from what the one before it left. */
  async watch(keyspace: string): Promise<void> {
    const watched = this.#watched;
    let hasStarted = false;
    for await (const frame of this.#world.cadastre.client.watch({
      keyspace,
      everyRevision: true,
    })) {
      if (frame.kind === "snapshot") {
        if (hasStarted) this.laterSnapshots++;
        hasStarted = true;
        for (const [id, one] of watched) if (one.keyspace === keyspace) watched.delete(id);
        for (const { descriptor } of frame.ranges) watched.set(descriptor.rangeId, descriptor);
      }
      const changes = frame.kind === "changes" ? frame.revisions.flatMap((one) => one.changes) : [];
      for (const { after, before, cause } of changes) {
        const id = (before ?? after)?.descriptor.rangeId ?? "";
        const [known, told] = [watched.get(id), before?.descriptor].map(summary);
        must(known === told, WATCH, `${cause} of ${id} starts from ${told}, after ${known}`);
        if (cause === "expired") this.expiries++;
        if (after === undefined) watched.delete(id);
        else watched.set(id, after.descriptor);
      }
    }
  }

  get isWatchCurrent(): boolean {
    const slots = [...this.shards.values()].flatMap(({ rangesById }) => [...rangesById.values()]);
    const isShown = (record: RangeRecord) =>
      summary(this.#watched.get(record.rangeId)) === summary(record);
    return slots.length === this.#watched.size && slots.every(({ record }) => isShown(record));
  }
}

function summary(range: Descriptor | RangeRecord | undefined): string {
  return `${range?.owner?.nodeId}/${range?.epoch}/${range?.descriptorRevision}`;
}
