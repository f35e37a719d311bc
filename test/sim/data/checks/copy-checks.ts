/** Comparisons of the nodes' disks with the map, with each other, and with what clients saw. */

import { type Span, spanContains } from "../../../../src/common/base/span.ts";
import type { RangeRecord } from "../../../../src/directory/machine/shard/types.ts";
import type { Entry } from "../../../../src/library/replication/range-mover.ts";
import { findReceipt } from "../../../../src/library/replication/store/reading.ts";
import { hashOf } from "../../runner/hash.ts";
import { must } from "../../properties/must.ts";
import { show } from "../events.ts";
import type { Load } from "../load.ts";
import { describeRange, inSyncOf } from "./map-checks.ts";
import { COPIES_EQUAL, HEALS, WRITES_KEPT } from "./properties.ts";
import type { DataWorld } from "../world.ts";

/** Names a range that is not served, lacks a copy, or has a copy without an acknowledged write. */
export function notWhole(world: DataWorld, load: Load): string | undefined {
  const { name, replicas = 1 } = load.keyspace;
  const ranges = world.map.rangesOf(name);
  const starts = new Set(ranges.map(({ startKey }) => startKey.join()));
  const isTiled = starts.has("") && ranges.every(({ endKey }) => starts.has(endKey?.join() ?? ""));
  if (!isTiled) return `a part of ${name} is in no shard`;
  for (const range of ranges) {
    const { acceptedEpoch, epoch, owner, rangeId } = range;
    const served = world.processes.get(owner?.nodeId ?? "")?.node?.ranges();
    const isServed = acceptedEpoch === epoch && served?.some((one) => one.rangeId === rangeId);
    if (isServed !== true) return `nobody serves ${describeRange(range)}`;
    const members = inSyncOf(range).filter((id) => world.processes.get(id)?.node !== undefined);
    if (members.length !== replicas) return `not ${replicas} copies of ${describeRange(range)}`;
    const wrong = members.map((id) => load.wrongOn(id, range)).find(Boolean);
    if (wrong !== undefined) return `${wrong}, in ${describeRange(range)}`;
  }
  return undefined;
}

/** Holds during faults too. Later writes would hide a stale value before the copies are at rest. */
export function checkMembers(world: DataWorld, load: Load): void {
  world.map.check();
  for (const range of world.map.rangesOf(load.keyspace.name)) {
    for (const { inSync, nodeId } of range.replicas) {
      const wrong = inSync && nodeId !== world.damagedId ? load.wrongOn(nodeId, range) : undefined;
      if (wrong !== undefined) must(false, WRITES_KEPT, `${wrong}, in ${describeRange(range)}`);
    }
  }
}

/** Names a node that has data of a range without being one of its in-sync copies. */
export function orphanOf(world: DataWorld, load: Load): string | undefined {
  for (const range of world.map.rangesOf(load.keyspace.name)) {
    const strangers = world.nodeIds.filter((id) => !inSyncOf(range).includes(id));
    const id = strangers.find((one) => hasLeftovers(world, one, load, range));
    if (id !== undefined) return `${id} has orphaned data of ${describeRange(range)}`;
  }
  return undefined;
}

/** Names a node that has any data of a keyspace that was deleted with `purgeData`. */
export function notPurged(world: DataWorld, load: Load): string | undefined {
  const id = world.nodeIds.find((one) => hasLeftovers(world, one, load));
  return id && `${id} has data of the purged ${load.namespace}`;
}

/**
 * The end of every profile, once the faults have healed and the clients have stopped. The copies
 * are compared before the last writes too, because those would overwrite a difference.
 */
export async function checkAtRest(world: DataWorld, load: Load): Promise<void> {
  for (const call of [
    (key: string) => load.read(key),
    (key: string) => load.write("append", key),
  ]) {
    const answered = await world.pacer.wait(Promise.all(load.keys.map(call)));
    const key = load.keys[answered.indexOf(false)];
    must(
      key === undefined,
      HEALS,
      `key ${key} of ${load.keyspace.name} is not served after healing`,
    );
    for (const range of world.map.rangesOf(load.keyspace.name)) {
      checkEqual(world, load, range);
      if (load.keepsAllReceipts) await checkReceipts(world, load, range);
    }
  }
  load.checkOneWriter();
}

function checkEqual(world: DataWorld, load: Load, range: RangeRecord): void {
  const members = inSyncOf(range);
  const all = members.flatMap((id) => entriesOn(world, id, load, range));
  for (const id of members) {
    const wrong = load.wrongOn(id, range);
    must(wrong === undefined, WRITES_KEPT, `${wrong}, in ${describeRange(range)}`);
    const own = new Set(entriesOn(world, id, load, range).map(hashOf));
    const lacked = all.find((entry) => !own.has(hashOf(entry)));
    must(!lacked, COPIES_EQUAL, `${id} lacks ${show(lacked)} of ${describeRange(range)}`);
  }
}

/** Whichever copy takes over must give a repeat the same answer. An empty result is no receipt. */
async function checkReceipts(world: DataWorld, load: Load, range: RangeRecord): Promise<void> {
  const stores = inSyncOf(range).map((id) => world.diskOf(id).store);
  for (const store of stores) {
    // A long run of appends overruns even the default log, which then forgets its first receipts.
    // A copy that was built from it afterwards lacks them too, although its own log is whole.
    const { isTruncated } = await store.changes({ namespace: load.namespace, span: range }, 0, 1);
    if (world.options.hasTable !== true && isTruncated) return;
  }
  for (const { id, key } of load.receipts.filter((one) => spanContains(range, one.key))) {
    const found = await Promise.all(
      stores.map((store) => findReceipt(store, id, [{ namespace: load.namespace, key }])),
    );
    if (new Set(found.map((one) => one?.result.join() ?? "")).size <= 1) continue;
    const results = show(found.map((one) => one?.result));
    must(
      false,
      COPIES_EQUAL,
      `receipt ${id} of ${show(key)} is ${results} in ${describeRange(range)}`,
    );
  }
}

/** Data that a rollback has brought back after its deletion is left to `range check`. */
function hasLeftovers(world: DataWorld, id: string, load: Load, span?: Span): boolean {
  const revived = world.diskOf(id).revived.filter(({ namespace }) => namespace === load.namespace);
  return entriesOn(world, id, load, span).some(
    ({ key }) => !revived.some((range) => spanContains(range.span, key)),
  );
}

function entriesOn(world: DataWorld, id: string, { namespace }: Load, span?: Span): Entry[] {
  return [...world.diskOf(id).store.entries(namespace, span)];
}
