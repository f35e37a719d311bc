/**
 * What must hold of the map at every step. The map is read from the servers' replicas, the leases
 * from the storage nodes' guards, and the events from an ordinary client's watch.
 */

import type { GroupId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Cadastre, StorageNode } from "../../../../src/index.ts";
import type { ShardState } from "../../../../src/directory/machine/shard/state.ts";
import type { RangeRecord } from "../../../../src/directory/machine/shard/types.ts";
import type { Descriptor } from "../../../../src/common/wire/api.ts";
import type { VirtualCluster } from "../../../kit/virtual/cluster.ts";
import { must } from "../../properties/must.ts";
import { type Events, show } from "../events.ts";
import { KEYS, KEYSPACE, PLAIN } from "../layout.ts";
import { EPOCHS_RISE, MIN_IN_SYNC, ONE_GROUP, ONE_OWNER, WATCH } from "./properties.ts";
import { rejectionOf } from "../rejection.ts";

interface Surroundings {
  readonly cadastre: Cadastre;
  readonly cluster: VirtualCluster;
  readonly events: Events;
  readonly lostIds: ReadonlySet<string>;
  readonly options: { readonly minInSync?: number };
  readonly processes: ReadonlyMap<string, { readonly node: StorageNode | undefined }>;
}

export class MapChecks {
  /** The furthest state that each shard has had on any server, also one that has died since. */
  readonly shards = new Map<GroupId, ShardState>();
  /** What the watch has shown, by range id. */
  readonly #watched = new Map<string, Descriptor>();
  readonly #watchedKeyspaces: string[] = [];
  /** The range of each sampled key at the previous step. */
  readonly #before = new Map<string, RangeRecord>();
  /** The latest line of the trace about each range and move. */
  readonly #told = new Map<string, string>();
  readonly #toldRevisions = new Map<GroupId, number>();
  readonly #world: Surroundings;
  #restores = 0;
  laterSnapshots = 0;

  constructor(world: Surroundings) {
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

  rangesOf(keyspace: string): RangeRecord[] {
    return [...this.shards.values()].flatMap(({ keyspaces }) => {
      const held = keyspaces.toValues().find(({ terms }) => terms.name === keyspace);
      return Array.from(held?.ranges.values() ?? [], ({ record }) => record);
    });
  }

  /** A restore takes the map back in time. */
  forget(): void {
    this.#restores++;
    this.shards.clear();
    this.#before.clear();
  }

  check(): void {
    const { cluster } = this.#world;
    for (const id of cluster.runningIds) {
      for (const [group, { state }] of cluster.core(id).groups.shards) {
        if (state.revision > (this.shards.get(group)?.revision ?? 0)) this.shards.set(group, state);
      }
    }
    for (const [group, state] of this.shards) this.#trace(group, state);
    for (const keyspace of [KEYSPACE, PLAIN]) for (const key of KEYS) this.#checkKey(keyspace, key);
  }

  /** Only a restore may end a watch. It then starts over. */
  async watch(keyspace: string): Promise<void> {
    this.#watchedKeyspaces.push(keyspace);
    for (let ends = 1; ; ends++) {
      const error = await rejectionOf(this.#follow(keyspace));
      must(ends <= this.#restores, WATCH, `the watch of ${keyspace} ended: ${error?.message}`);
    }
  }

  /** Every change must start from what the one before it left. */
  async #follow(keyspace: string): Promise<void> {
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
        this.#world.events.count(`range ${cause}`);
        if (after === undefined) watched.delete(id);
        else watched.set(id, after.descriptor);
      }
    }
  }

  /** Names a shard split that has left something behind, or a watch that is not current. */
  get unfinished(): string | undefined {
    const isSealed = [...this.shards.values()].some(({ outbound, seal }) => outbound ?? seal);
    if (isSealed) return "a shard is still sealed";
    const ranges = this.#watchedKeyspaces.flatMap((keyspace) => this.rangesOf(keyspace));
    const isShown = (record: RangeRecord) =>
      summary(this.#watched.get(record.rangeId)) === summary(record);
    const isCurrent = ranges.length === this.#watched.size && ranges.every(isShown);
    return isCurrent ? undefined : "the watch does not show the map";
  }

  #checkKey(keyspace: string, key: string): void {
    const { lostIds, options, processes } = this.#world;
    const range = this.rangeOf(keyspace, key);
    if (range === undefined) return;
    const name = `key ${key} of ${keyspace}`;
    const before = this.#before.get(name) ?? range;
    this.#before.set(name, range);
    must(range.epoch >= before.epoch, EPOCHS_RISE, `${name}: a lower epoch`);
    for (const [nodeId, { node }] of processes) {
      if (nodeId === range.owner?.nodeId) continue;
      if (node?.seat.isHeld(keyspace, utf8ToBytes(key)) !== true) continue;
      must(false, ONE_OWNER, `${nodeId} serves ${name}, which ${range.owner?.nodeId} owns`);
    }
    const { minInSync = 1 } = options;
    const members = inSyncOf(range);
    if (Math.max(1, members.length) >= minInSync) return;
    const kept = inSyncOf(before).filter((id) => !lostIds.has(id));
    const what = `the in-sync set of ${name} shrank from ${kept.join()} to ${members.join()}`;
    must(kept.length < minInSync, MIN_IN_SYNC, what);
  }

  #trace(group: GroupId, { moves, rangesById, revision }: ShardState): void {
    if (this.#toldRevisions.get(group) === revision) return;
    this.#toldRevisions.set(group, revision);
    const { events } = this.#world;
    const tell = (id: string, line: string): boolean => {
      if (this.#told.get(id) === line) return false;
      this.#told.set(id, line);
      events.say(line);
      return true;
    };
    for (const { record } of rangesById.values()) tell(record.rangeId, describeRange(record));
    for (const move of [...moves.finished.values(), ...moves.unfinished()]) {
      const { cause, fromNodeId = "nobody", moveId, rangeId, reason, step, toNodeId } = move;
      const name = `move ${moveId} of ${rangeId} from ${fromNodeId} to ${toNodeId} (${cause})`;
      if (tell(name, `${name}: ${step} ${reason}`)) events.count(`move ${step}`);
    }
  }
}

/** A range that lists no copies has only its owner's. */
export function inSyncOf({ owner, replicas }: RangeRecord): string[] {
  if (replicas.length === 0) return owner === undefined ? [] : [owner.nodeId];
  return replicas.filter(({ inSync }) => inSync).map(({ nodeId }) => nodeId);
}

/** A question mark follows an epoch that is not accepted yet, and a copy that is not in sync. */
export function describeRange(range: RangeRecord): string {
  const { acceptedEpoch, endKey, epoch, owner, rangeId, replicas, startKey, successor } = range;
  const copies = replicas.map(({ inSync, nodeId }) => (inSync ? nodeId : `${nodeId}?`));
  return (
    `range ${rangeId} [${show(startKey)}, ${show(endKey ?? "end")})` +
    ` of keyspace ${range.keyspaceId}: owner ${owner?.nodeId ?? "none"}` +
    `, epoch ${epoch}${acceptedEpoch === epoch ? "" : "?"}` +
    `, copies ${show(copies)}${successor ? `, successor ${successor.nodeId}` : ""}`
  );
}

function summary(range: Descriptor | RangeRecord | undefined): string {
  return `${range?.owner?.nodeId}/${range?.epoch}/${range?.descriptorRevision}`;
}
