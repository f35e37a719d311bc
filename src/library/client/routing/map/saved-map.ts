/**
 * A map as bytes, from which a client starts while the directory is away: a head, the leaves as
 * they lie in memory, and a CRC-32C of both. What cannot be read is as good as none.
 */

import type { Incarnation, Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  brandedUint,
  byteString,
  ByteWriter,
  decode,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { crc32c } from "../../../../common/base/crc32c.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { KeyspaceRecord, NodeAddresses, Owner } from "../../../../common/wire/api.ts";
import type { Block } from "./block.ts";
import { RouteMap } from "./route-map.ts";

/** The forms cover block.ts and packed-route.ts too. In the second, a secret follows the form. */
const FORM = 1;
const FORM_WITH_SECRET = 2;
const CRC_BYTES = 4;
/** Summed up in about a millisecond. */
const PART_BYTES = 256 * 1024;

/** Which keyspace a map is of, and what routing must know of that. */
export interface Terms extends Pick<
  KeyspaceRecord,
  "name" | "hashFunction" | "leaseDurationMs" | "createdRevision"
> {
  readonly clusterId: string;
  /** The shards of a split keyspace. They are not saved. */
  readonly spans?: KeyspaceRecord["spans"];
}

export interface SavedMap {
  readonly terms: Terms;
  /** The largest that anything in the map was told at. */
  readonly revision: Revision;
  readonly resumeToken: Bytes | undefined;
  readonly map: RouteMap;
  /** The keyspace's caller secret. */
  readonly secret?: string | undefined;
}

interface Head extends Omit<SavedMap, "map" | "secret"> {
  readonly nodes: readonly { readonly nodeId: string; readonly told: NodeAddresses | undefined }[];
}

interface Whole {
  readonly head: Head;
  readonly leaves: readonly Bytes[];
}

const revision = brandedUint<Revision>();
const owner = struct<Owner>({ nodeId: text, incarnation: brandedUint<Incarnation>() });
const told = struct<NodeAddresses>({ owner, addresses: list(text), revision });
const head = struct<Head>({
  terms: struct<Omit<Terms, "spans">>({
    clusterId: text,
    name: text,
    createdRevision: revision,
    hashFunction: optional(oneOf(["given", "xxh64", "murmur3-cassandra", "crc16-redis"])),
    leaseDurationMs: uint,
  }),
  revision,
  resumeToken: optional(byteString),
  nodes: list(struct<Head["nodes"][number]>({ nodeId: text, told: optional(told) })),
});
const body = { head, leaves: list(byteString) };
const plain = struct<Whole>(body);
const withSecret = struct<Whole & { secret: string }>({ secret: text, ...body });

/** Of the map as it is now, however late the parts are taken. */
export function savedMapToParts({ map, resumeToken, secret, ...saved }: SavedMap): Iterable<Bytes> {
  const writer = new ByteWriter();
  writer.byte(secret === undefined ? FORM : FORM_WITH_SECRET);
  if (secret !== undefined) text.write(writer, secret);
  // A node's number is its place in the list, so a free number gets a name that no node can have.
  const nodes = map.targets.all.map((one, at) => one ?? { nodeId: `#${at}`, told: undefined });
  head.write(writer, { ...saved, resumeToken, nodes });
  return withLeaves(writer, map.leaves());
}

/** Total; the error says why it is no map. */
export function bytesToSavedMap(bytes: Bytes): Result<SavedMap, string> {
  const length = bytes.length - CRC_BYTES;
  const isKnown = bytes[0] === FORM || bytes[0] === FORM_WITH_SECRET;
  if (length < 1 || !isKnown) return failed("this version cannot read its format");
  // Not a Buffer, whose slices are no copies: each leaf needs memory of its own.
  const summed = new Uint8Array(bytes.buffer, bytes.byteOffset, length);
  const crc = new DataView(bytes.buffer, bytes.byteOffset).getUint32(length, true);
  if (crc !== crc32c(summed)) return failed("it is damaged");
  const rest = summed.subarray(1);
  const read: Result<Whole & Pick<SavedMap, "secret">, string> =
    bytes[0] === FORM ? decode(plain, rest) : decode(withSecret, rest);
  if (!read.ok) return read;
  const { nodes, ...saved } = read.value.head;
  const leaves = read.value.leaves.map(({ buffer }) => new DataView(buffer));
  const map = new RouteMap(saved.terms.name, leaves);
  for (const node of nodes) {
    const target = map.targets.of(node.nodeId);
    if (node.told !== undefined) target.learn(node.told);
  }
  return ok({ ...saved, map, secret: read.value.secret });
}

function* withLeaves(writer: ByteWriter, leaves: readonly Block[]): Generator<Bytes> {
  let crc = 0;
  writer.uint(leaves.length);
  for (const leaf of leaves) {
    writer.bytes(new Uint8Array(leaf.buffer));
    if (writer.length < PART_BYTES && leaf !== leaves.at(-1)) continue;
    crc = crc32c(writer.view(), crc);
    yield writer.takeFront(writer.length);
  }
  const end = new Uint8Array(CRC_BYTES);
  new DataView(end.buffer).setUint32(0, crc, true);
  yield end;
}
