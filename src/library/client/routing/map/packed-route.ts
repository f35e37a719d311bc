/**
 * A descriptor as the value of a row, and a route that unpacks it only for who asks. All varints:
 *
 *   epoch, the owner's number (0: none), descriptor revision, group, incarnation,
 *   range id (1 and its three numbers, or 0 and a text), range replicas (2 x number + in sync)
 */

import { defined } from "../../../../common/base/assert.ts";
import type { Epoch, GroupId, Incarnation, Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import { ByteReader, ByteWriter } from "../../../../common/base/codec.ts";
import type { Descriptor, RangeReplica } from "../../../../common/wire/api.ts";
import { type Block, keyAt, rowCount, valueAt } from "./block.ts";
import type { Targets } from "./targets.ts";

/** The last known route of a key. It is immutable, and does not follow later cache updates. */
export interface CachedRoute {
  /** Send it with the request, so that the node can reject a stale route. */
  readonly epoch: Epoch;
  /** undefined: nobody owns the range. */
  readonly nodeId: string | undefined;
  /** The entry of `addresses` to try: the first, until it has failed. */
  readonly address: string | undefined;
  /** The node's addresses, in its own order. Empty: it has none, or they are not known yet. */
  readonly addresses: readonly string[];
  /** Built on each access. Its span excludes keys for which the cache has a newer route. */
  readonly descriptor: Descriptor;
}

/** What all rows of a map have in common. */
export interface Legend {
  readonly targets: Targets;
  /** Replaced when a node's number is freed, so a route keeps the names that it was made with. */
  readonly names: { readonly keyspace: string; readonly nodeIds: Targets["nodeIds"] };
}

/** As the directory makes them; as numbers they take half the room. */
const NUMBERED_ID = /^(0|[1-9]\d{0,14})\.(0|[1-9]\d{0,14})\.(0|[1-9]\d{0,14})$/;

const writer = new ByteWriter();

export function descriptorToValue(descriptor: Descriptor, targets: Targets): Bytes {
  const { owner } = descriptor;
  const idParts = NUMBERED_ID.exec(descriptor.rangeId)?.slice(1);
  writer.clear();
  writer.uint(descriptor.epoch);
  writer.uint(owner === undefined ? 0 : targets.of(owner.nodeId).number);
  writer.uint(descriptor.descriptorRevision);
  writer.uint(descriptor.group);
  writer.uint(owner?.incarnation ?? 0);
  writer.uint(idParts === undefined ? 0 : 1);
  if (idParts === undefined) writer.text(descriptor.rangeId);
  else for (const part of idParts) writer.uint(Number(part));
  for (const { inSync, nodeId } of descriptor.replicas) {
    writer.uint(2 * targets.of(nodeId).number + Number(inSync));
  }
  return writer.finish();
}

/** undefined: the value is empty. */
export function ownerOfValue(value: Bytes): [epoch: number, node: number] | undefined {
  if (value.length === 0) return undefined;
  const reader = new ByteReader(value);
  return [reader.uint(), reader.uint()];
}

/** The numbers of the owner and the range replicas. */
export function nodesOfValue(value: Bytes): number[] {
  const reader = new ByteReader(value);
  reader.uint();
  const numbers = [reader.uint()];
  for (let field = 0; field < 3; field++) reader.uint();
  if (reader.uint() === 0) reader.text();
  else for (let part = 0; part < 3; part++) reader.uint();
  while (reader.remaining > 0) numbers.push(reader.uint() >> 1);
  return numbers;
}

/** Along the log it rises with every change to a key's descriptor, a new epoch included (law 4). */
export function revisionOfValue(value: Bytes): Revision {
  return afterOwner(value).uint() as Revision;
}

export class PackedRoute implements CachedRoute {
  readonly epoch: Epoch;
  readonly nodeId: string | undefined;
  readonly address: string | undefined;
  readonly addresses: readonly string[];
  readonly #names: Legend["names"];
  readonly #leaf: Block;
  readonly #row: number;

  /** `epoch` and the node's `number` are those of the row, which is not read for them. */
  constructor(legend: Legend, leaf: Block, row: number, epoch: number, number: number) {
    this.epoch = epoch as Epoch;
    this.nodeId = legend.targets.nodeIds[number];
    this.address = legend.targets.preferred[number];
    this.addresses = legend.targets.addresses[number] as readonly string[];
    this.#names = legend.names;
    this.#leaf = leaf;
    this.#row = row;
  }

  get descriptor(): Descriptor {
    const { epoch, nodeId } = this;
    const { keyspace, nodeIds } = this.#names;
    const [leaf, row] = [this.#leaf, this.#row];
    const reader = afterOwner(valueAt(leaf, row));
    const descriptorRevision = reader.uint() as Revision;
    const group = reader.uint() as GroupId;
    const incarnation = reader.uint() as Incarnation;
    const rangeId =
      reader.uint() === 0 ? reader.text() : `${reader.uint()}.${reader.uint()}.${reader.uint()}`;
    const replicas: RangeReplica[] = [];
    while (reader.remaining > 0) {
      const word = reader.uint();
      const replicaId = defined(nodeIds[word >> 1], "a range names a known node");
      replicas.push({ nodeId: replicaId, inSync: word % 2 === 1 });
    }
    const endKey = row + 1 < rowCount(leaf) ? keyAt(leaf, row + 1).slice() : undefined;
    const span = { startKey: keyAt(leaf, row).slice(), endKey };
    const owner = nodeId === undefined ? undefined : { nodeId, incarnation };
    return { rangeId, keyspace, span, epoch, owner, replicas, descriptorRevision, group };
  }
}

function afterOwner(value: Bytes): ByteReader {
  const reader = new ByteReader(value);
  reader.uint();
  reader.uint();
  return reader;
}
