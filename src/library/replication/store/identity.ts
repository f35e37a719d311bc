/**
 * A store's identity (law 46, decision 0095). The store holds a random id and the name of its node,
 * and the node's data directory records that id. So a node notices a store that is empty, as when
 * its volume is not mounted, or that belongs to another node.
 */

import { randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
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
import type { EpochMemory, RememberedEpoch } from "../../fence/epochs/epochs.ts";
import type { NodeData } from "../../fence/stores/node-data.ts";
import type { StoreIds } from "../../fence/stores/node-records.ts";
import type { Holdings } from "../holdings/holdings.ts";
import { namespaceOf, type RangeMover } from "../range-mover.ts";
import { distrustCopies } from "./damage.ts";
import { entryOf, isEmpty } from "./reading.ts";
import { type Holding, isComplete } from "../holdings/holding.ts";

const NAMESPACE = "#serial";
export const IDENTITY_NAMESPACE: string = NAMESPACE;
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
  /** Whether the cluster has such a keyspace with local data. */
  readonly isLocal: (keyspace: string) => boolean;
  /** The directory has seen a later state of the store, so this is an older image of it. */
  readonly isStoreOlder?: boolean | undefined;
}

/** It has taken the place of the node's own store, and no operator has confirmed that. */
interface UnacceptedStore {
  readonly kind: "unaccepted";
  readonly storeId: string;
  /** Durably records that the store gets copies of the keyspace, so that others fall behind. */
  noteRefill(keyspace: string): Promise<void>;
  accept(): Promise<void>;
}

export type StoreIdentity =
  | { readonly kind: "own" }
  | UnacceptedStore
  | { readonly kind: "foreign"; readonly ownerId: string };

/**
 * The node that the store belongs to, if that is another one. It only reads. To a new data
 * directory no store is foreign, because that is how a lost directory is replaced.
 */
export async function foreignOwnerOf(
  store: RangeMover,
  data: NodeData,
): Promise<string | undefined> {
  const { owner, storeId } = (await read(store, LABEL_KEY, LABEL)) ?? {};
  const [marked] = data.markedKeyspaces?.() ?? [];
  if (!data.storeSerial && marked === undefined) return undefined;
  const { accepted, last } = data.storeIds ?? {};
  const isOurs = storeId === accepted || storeId === last || owner?.dataUuid === data.dataUuid;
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
  const match = await matchOf({ store, holdings, stamp, label }, user);
  // An older image of the node's own store gets a new id, and so counts as a replacement.
  const isOlder =
    user.isStoreOlder === true &&
    label !== undefined &&
    label.storeId === known?.accepted &&
    !isDamaged(store, holdings, epochs);
  const isSame = match !== "differ" && !isOlder;
  const labelId = isOlder ? undefined : label?.storeId;
  const storeId = labelId ?? (isSame ? known?.last : undefined) ?? randomUUID();
  // A directory without an id of its missing store gets one that no store has.
  const accepted = known?.accepted ?? (isSame ? storeId : randomUUID());
  const serial = Math.max(expected, stamp?.serial ?? 0) + (isSame && stamp ? 0 : 1);
  const emptiedEpoch = isSame ? (stamp?.emptiedEpoch ?? 0) : highestEpoch(epochs);
  const refilled = known?.refilled ?? [];
  if (!isSame) {
    // The node has acknowledged writes to its other store, perhaps under these copies' own epochs.
    const wasLeft = storeId !== accepted && label?.owner?.dataUuid === dataUuid;
    await distrustCopies(holdings, (keyspace) => wasLeft || refilled.includes(keyspace));
  }
  const record = async (ids: StoreIds, owner: Label["owner"]): Promise<void> => {
    const entries = [
      { key: EMPTY_BYTES, value: encode(STAMP, { serial, emptiedEpoch }) },
      { key: LABEL_KEY, value: encode(LABEL, { storeId: ids.last, owner }) },
    ];
    // The store goes first, so a crash can only leave it ahead.
    await store.apply([{ namespace: NAMESPACE, entries }]);
    await data.noteStore?.(serial, ids);
  };
  const self = { nodeId, dataUuid };
  if (storeId === accepted) {
    // A store that may be another node's is claimed only when the node starts on it again.
    const owner = match === "unknown" ? label?.owner : self;
    const isRecorded = known && serial === expected && isDeepStrictEqual(label?.owner, owner);
    if (!isRecorded) await record({ accepted, last: accepted }, owner);
    return { emptiedEpoch, identity: { kind: "own" } };
  }
  // Data of another origin keeps its owner or has none, so that its real owner can have it back.
  const owner = stamp === undefined && holdings.all().length === 0 ? self : label?.owner;
  await record({ accepted, last: storeId, refilled }, owner);
  // With a new id, a store that is taken over differs from its original, if it is a clone.
  const ownId = owner === undefined || owner.dataUuid === dataUuid ? storeId : randomUUID();
  const identity = unacceptedStore(storeId, refilled, {
    refill: async (all) => data.noteStore?.(serial, { accepted, last: storeId, refilled: all }),
    accept: () => record({ accepted: ownId, last: ownId }, self),
  });
  return { emptiedEpoch, identity };
}

/** Writes its records one at a time, so that none undoes the acceptance. */
function unacceptedStore(
  storeId: string,
  refilled: readonly string[],
  write: { refill(keyspaces: readonly string[]): Promise<void>; accept(): Promise<void> },
): UnacceptedStore {
  const keyspaces = new Set(refilled);
  let [last, isAccepted] = [Promise.resolve(), false];
  const inTurn = (work: () => Promise<void>): Promise<void> => (last = last.then(work, work));
  return {
    kind: "unaccepted",
    storeId,
    noteRefill: (keyspace) =>
      inTurn(async () => {
        if (!isAccepted && !keyspaces.has(keyspace)) await write.refill([...keyspaces, keyspace]);
        keyspaces.add(keyspace);
      }),
    accept: () =>
      inTurn(async () => {
        if (!isAccepted) await write.accept();
        isAccepted = true;
      }),
  };
}

interface FoundStore {
  readonly store: RangeMover;
  readonly holdings: Holdings;
  readonly stamp: Stamp | undefined;
  readonly label: Label | undefined;
}

/** "differ": the node's last process had another store, or this one was another node's. */
async function matchOf(
  { holdings, label, stamp, store }: FoundStore,
  { data, epochs, isLocal, nodeId }: StoreUser,
): ReturnType<typeof compareGrants> {
  const { dataUuid, storeIds: known, storeSerial: expected = 0 } = data;
  if (stamp !== undefined && expected > 0 && stamp.serial !== expected) return "differ";
  if (known !== undefined && stamp !== undefined && label !== undefined)
    return label.storeId === known.last ? "agree" : "differ";
  if (known === undefined && (stamp !== undefined || expected === 0)) {
    const { owner } = label ?? {};
    if (owner && owner.nodeId !== nodeId && owner.dataUuid !== dataUuid) return "differ";
    return compareGrants(store, holdings, data, isLocal);
  }
  return isDamaged(store, holdings, epochs) ? "agree" : "differ";
}

/** Damage can take these records too, and the store itself then refuses what it has lost. */
function isDamaged(store: RangeMover, holdings: Holdings, epochs: EpochMemory): boolean {
  const namespaces = [...holdings.namespaces(), ...(epochs.markedKeyspaces?.() ?? [])];
  return namespaces.some((namespace) => store.damage?.in({ namespace, span: WHOLE_SPAN }));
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

// Judges a store for a data directory of release 0.4.0 or earlier, which has no id to compare. An
// owner records each grant in its directory and then in its store, so the two should agree.

/** "unknown": the directory has no grants that could tell, as when the store keeps the epochs. */
async function compareGrants(
  store: RangeMover,
  holdings: Holdings,
  data: NodeData,
  isLocal: (keyspace: string) => boolean,
): Promise<"agree" | "differ" | "unknown"> {
  const marks = [...(data.marks?.() ?? [])].filter(({ keyspace }) => isLocal(keyspace));
  const held = holdings.all();
  if (marks.length === 0) return held.length === 0 && !data.storeSerial ? "agree" : "unknown";
  if (held.length === 0 && !data.storeSerial) {
    // The node has never had a mover, or it had one of 0.3.0 and that store is missing.
    const mayBeMissing = data.predatesStoreSerial === true && (await hasNoData(store, marks));
    return mayBeMissing ? "differ" : "agree";
  }
  const owned = held.filter(({ keyspace, role }) => role === "owner" && isLocal(keyspace));
  const markOf = ({ keyspace, span }: Holding): number => data.highWater(keyspace, span);
  if (owned.some((one) => markOf(one) < one.epoch)) return "differ";
  if (!marks.every((mark) => isAccountedFor(holdings, mark))) return "differ";
  return owned.some((one) => markOf(one) === one.epoch) ? "agree" : "unknown";
}

/** Whether the store has the data of a range that the node has owned, or says what became of it. */
function isAccountedFor(holdings: Holdings, { epoch, keyspace, span }: RememberedEpoch): boolean {
  return holdings.floorsOf(keyspace).some((epochFloor) => {
    const found = holdings.overlapping({ namespace: namespaceOf({ keyspace, epochFloor }), span });
    return found.some((one) => isComplete(one) || one.epoch >= epoch);
  });
}

async function hasNoData(store: RangeMover, marks: readonly RememberedEpoch[]): Promise<boolean> {
  for (const namespace of new Set(marks.map(({ keyspace }) => keyspace))) {
    const range = { namespace, span: WHOLE_SPAN };
    if (store.damage?.in(range) !== undefined || !(await isEmpty(store, range))) return false;
  }
  return true;
}
