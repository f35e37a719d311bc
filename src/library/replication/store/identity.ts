/**
 * A store's identity (law 46, decision 0095). The store holds a random id and the name of its node,
 * and the node's data directory records that id. So a node notices a store that is empty, as when
 * its volume is not mounted, or that belongs to another node.
 */

import { randomUUID } from "node:crypto";
import { type Bytes, EMPTY_BYTES, utf8ToBytes } from "../../../common/base/bytes.ts";
import {
  type Codec,
  decode,
  encode,
  optional,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import { largest } from "../../../common/base/collections/extremes.ts";
import { WHOLE_SPAN } from "../../../common/base/span.ts";
import type { EpochMemory } from "../../fence/epochs/epochs.ts";
import type { NodeData } from "../../fence/stores/node-data.ts";
import type { Holdings } from "../holdings/holdings.ts";
import type { RangeMover } from "../range-mover.ts";
import { entryOf } from "./reading.ts";

const NAMESPACE = "#serial";
const LABEL_KEY = utf8ToBytes("id");

/** Release 0.4.0 reads this record too. */
interface Stamp {
  /** Rises whenever the node starts on another store than the last time. */
  readonly serial: number;
  /** Up to this epoch, the node may have used another store. 0: it never has. */
  readonly emptiedEpoch: number;
}

interface Label {
  readonly storeId: string;
  /** undefined: the store has data from before labels, and no node has yet been sure of it. */
  readonly owner: { readonly nodeId: string; readonly dataUuid: string } | undefined;
}

const STAMP = struct<Stamp>({ serial: uint, emptiedEpoch: uint });
const LABEL = struct<Label>({
  storeId: text,
  owner: optional(struct({ nodeId: text, dataUuid: text })),
});

export interface StoreUser {
  readonly nodeId: string;
  readonly data: NodeData;
  /** The node's data directory, unless the application keeps the marks elsewhere. */
  readonly epochs: EpochMemory;
}

export type StoreIdentity =
  | { readonly kind: "own" }
  /** It has taken the place of the node's own store, and no operator has confirmed that. */
  | { readonly kind: "unaccepted"; readonly storeId: string; accept(): Promise<void> }
  | { readonly kind: "foreign"; readonly ownerId: string };

/**
 * The node that the store belongs to, if that is another one. It only reads. A new data directory
 * may take any store over, because that is how a lost directory is replaced.
 */
export async function foreignOwnerOf(
  store: RangeMover,
  data: NodeData,
): Promise<string | undefined> {
  const { owner, storeId } = (await read(store, LABEL_KEY, LABEL)) ?? {};
  const [marked] = data.markedKeyspaces?.() ?? [];
  if (!data.storeSerial && marked === undefined) return undefined;
  const isOurs = storeId === data.storeIds?.accepted || owner?.dataUuid === data.dataUuid;
  return isOurs ? undefined : owner?.nodeId;
}

/** Records the store and the directory in each other. The store must not be foreign. */
export async function identifyStore(
  store: RangeMover,
  holdings: Holdings,
  user: StoreUser,
): Promise<{ readonly emptiedEpoch: number; readonly identity: StoreIdentity }> {
  const { data, epochs, nodeId } = user;
  const { dataUuid, storeIds: known, storeSerial: expected = 0 } = data;
  const [stamp, label] = await Promise.all([
    read(store, EMPTY_BYTES, STAMP),
    read(store, LABEL_KEY, LABEL),
  ]);
  const isSame = isLastStore({ store, holdings, stamp, label }, user);
  const storeId = label?.storeId ?? (isSame ? known?.last : undefined) ?? randomUUID();
  // A directory of an earlier release has no id of the missing store, so it gets one that none has.
  const accepted = known?.accepted ?? (isSame ? storeId : randomUUID());
  const serial = Math.max(expected, stamp?.serial ?? 0) + (isSame && stamp ? 0 : 1);
  const emptiedEpoch = isSame ? (stamp?.emptiedEpoch ?? 0) : highestEpoch(epochs);
  const record = async (acceptedId: string, owner: Label["owner"]): Promise<void> => {
    const entries = [
      { key: EMPTY_BYTES, value: encode(STAMP, { serial, emptiedEpoch }) },
      { key: LABEL_KEY, value: encode(LABEL, { storeId, owner }) },
    ];
    // The store goes first, so a crash can only leave it ahead.
    await store.apply([{ namespace: NAMESPACE, entries }]);
    await data.noteStore?.(serial, { accepted: acceptedId, last: storeId });
  };
  const accept = (): Promise<void> => record(storeId, { nodeId, dataUuid });
  if (storeId === accepted && !isBorrowed(label, user)) {
    const isRecorded = known && serial === expected && label?.owner?.dataUuid === dataUuid;
    if (!isRecorded || label.owner.nodeId !== nodeId) await accept();
    return { emptiedEpoch, identity: { kind: "own" } };
  }
  // Data of unknown origin gets no owner, so that its real owner can still have it back.
  const isBlank = stamp === undefined && holdings.all().length === 0;
  await record(accepted, isBlank ? { nodeId, dataUuid } : label?.owner);
  return { emptiedEpoch, identity: { kind: "unaccepted", storeId, accept } };
}

interface FoundStore {
  readonly store: RangeMover;
  readonly holdings: Holdings;
  readonly stamp: Stamp | undefined;
  readonly label: Label | undefined;
}

/** Whether the node's last process had this store, or none. */
function isLastStore({ holdings, label, stamp, store }: FoundStore, user: StoreUser): boolean {
  const { data, epochs } = user;
  const { storeIds: known, storeSerial: expected = 0 } = data;
  if (stamp !== undefined && expected > 0 && stamp.serial !== expected) return false;
  if (known !== undefined && stamp !== undefined && label !== undefined)
    return label.storeId === known.last && !isBorrowed(label, user);
  if (known === undefined && (stamp !== undefined || expected === 0))
    return !wasOwnedByAnother(holdings, epochs);
  // Damage can take these records too, and the store itself then refuses what it has lost.
  const namespaces = [...holdings.namespaces(), ...(epochs.markedKeyspaces?.() ?? [])];
  return namespaces.some((namespace) => store.damage?.in({ namespace, span: WHOLE_SPAN }));
}

/** Another node has taken the store over since, or a clone of it. */
function isBorrowed(label: Label | undefined, { data, nodeId }: StoreUser): boolean {
  const owner = label?.owner;
  if (data.storeIds === undefined || owner === undefined) return false;
  return owner.nodeId !== nodeId && owner.dataUuid !== data.dataUuid;
}

/**
 * Tells apart stores of earlier releases. A node records a grant's epoch before its store does, so
 * the store is another's if the node has no record of any range that the store has served.
 */
function wasOwnedByAnother(holdings: Holdings, epochs: EpochMemory): boolean {
  const marked = new Set(epochs.markedKeyspaces?.());
  const owned = holdings.all().filter((one) => one.role === "owner" && marked.has(one.keyspace));
  const isUnknown = owned.every((one) => epochs.highWater(one.keyspace, one.span) < one.epoch);
  return owned.length > 0 && isUnknown;
}

function highestEpoch(epochs: EpochMemory): number {
  if (epochs.marks === undefined) return Number.MAX_SAFE_INTEGER;
  return largest([0, ...Array.from(epochs.marks(), ({ epoch }) => epoch)]);
}

async function read<T>(store: RangeMover, key: Bytes, codec: Codec<T>): Promise<T | undefined> {
  const { value } = await entryOf(store, NAMESPACE, key);
  const decoded = value && decode(codec, new Uint8Array(value));
  return decoded?.ok === true ? decoded.value : undefined;
}
