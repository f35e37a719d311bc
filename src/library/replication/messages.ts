/**
 * The messages between storage nodes, and their binary form (SPEC.md). Every frame has a checksum,
 * and a frame that fails it changes nothing.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import {
  bool,
  byteString,
  type Codec,
  decode,
  encode,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
  union,
  unionOf,
  type Variant,
} from "../../common/base/codec.ts";
import { crc32c } from "../../common/base/crc32c.ts";
import type { Span } from "../../common/base/span.ts";
import { ARCHIVE_REPLIES, ARCHIVE_REQUESTS } from "./archive/messages.ts";
import type { ArchiveReply, ArchiveRequest } from "./archive/messages.ts";
import { FORK, HOLDING, type SharedHolding, SPAN as span } from "./holdings/holding.ts";
import type { Change, DataRange, Entry, Receipt, ReceiptName } from "./range-mover.ts";
import type { Touched } from "./store/written.ts";
import { type Fork, type Version, VERSION } from "./holdings/version.ts";

/** Ends a session's id. An owner of 0.7.0 looks for {@link ROOM_MARK} before it. */
export const HORIZON_SUFFIX = "/horizon";
/** A node that wants a {@link SizeNotice} puts this before that suffix. Others are sent none. */
export const ROOM_MARK = "/room";
/** Ends a link's id. Every release has sent it. */
export const TIMED_SUFFIX = "/timed";
/** Cursors from this one on lead into a copy's receipt table. Lower ones are log positions. */
export const TABLE_CURSORS: number = 2 ** 53 - 2 ** 32;

export interface Frame {
  readonly payload: Bytes;
  readonly crc32c: number;
  /** Of a refusal. It is not in the payload, whose form has no room for it. */
  readonly hasNoRoom?: boolean;
}

/** Starts a session, which ends all earlier ones for the range. */
export interface Open {
  readonly kind: "open";
  readonly rangeId: string;
  readonly copyId: number;
  readonly ownerId: string;
  readonly epoch: number;
  readonly span: Span;
  /** What the owner has. */
  readonly holdings: readonly SharedHolding[];
  /** Rises with each such request, so that a late duplicate ends no session. */
  readonly serial: number;
  /** The range's shard, which after a shard split is not the one in its id. */
  readonly group: number;
}

interface InSession {
  readonly session: string;
  /** Counts from 1, so that a delayed duplicate is never applied. */
  readonly sequence: number;
}

/** Drops the receiver's data for the range, before a fresh copy. */
export interface Reset extends InSession {
  readonly kind: "reset";
}

/** Tells the receiver of a new copy how large it will be. The receiver may reject it for that. */
export interface SizeNotice extends InSession {
  readonly kind: "size";
  readonly bytes: number;
}

/** Applied atomically. A member stages those that are not complete, until one is. */
export interface Batch extends InSession {
  readonly kind: "batch";
  readonly span: Span;
  readonly changes: readonly Change[];
  /** The receiver's version afterwards. */
  readonly from: number;
  readonly to: number;
  readonly nextKey: Bytes | undefined;
  /** The copy is whole, and has been level with the owner. */
  readonly isComplete: boolean;
  /** The owner had nothing more, and held its lease, after it received the previous reply. */
  readonly isCurrent: boolean;
  readonly catchUp?: CatchUp | undefined;
  /** With `catchUp`: for how long the owner has had every receipt. Receipts then keep their age. */
  readonly reachMs?: number | undefined;
}

/** What a batch says in addition while the copy is being brought level with its owner. */
export interface CatchUp {
  /** The receiver's version afterwards, if that is still the one that the owner took over. */
  readonly base: Version | undefined;
  readonly forks: readonly Fork[];
  /** The changes are the owner's log from the receiver's version on, and nothing else. */
  readonly isLog: boolean;
  readonly isLevel: boolean;
}

/** Asks a store that replicates by itself whether it has everything up to a position. */
export interface Confirm extends InSession {
  readonly kind: "confirm";
  readonly position: number;
}

/** The live writes of several ranges, which the receiver stores with one sync. */
export interface Bundle {
  readonly kind: "bundle";
  readonly batches: readonly Omit<Batch, "kind" | "catchUp" | "reachMs">[];
}

/** The one heartbeat of a link, whatever the number of its ranges. */
export interface Heartbeat {
  readonly kind: "heartbeat";
  readonly ownerId: string;
  readonly address: string;
  readonly toNodeId: string;
  readonly linkId: string;
  readonly sequence: number;
  /** The sequence of the last heartbeat whose reply the owner has received. */
  readonly answered: number;
  /** The sessions whose copies have begun, or ceased, to have every acknowledged write. */
  readonly changed: readonly { readonly session: string; readonly isCurrent: boolean }[];
  /** The form of the message lets it be absent. */
  readonly times?: Times | undefined;
  /** The link seems slow, so the receiver should measure its links to the sender and to this. */
  readonly witness?: NodeAddress | undefined;
}

export interface NodeAddress {
  readonly nodeId: string;
  readonly address: string;
}

/** A node's delays, as it has measured them itself. */
export interface Times {
  readonly storeMs: number;
  readonly pauseMs: number;
  /** The round trip of its fastest link. undefined: it has fewer than two. */
  readonly linkMs: number | undefined;
  /** It has found itself much slower than its peers, or its store fails. */
  readonly isUnfit: boolean;
}

/** The questions by which an owner finds out how a copy differs. They change nothing. */
export type Question = { readonly session: string } & (
  | { readonly kind: "touched"; readonly span: Span; readonly since: Version }
  | { readonly kind: "compare"; readonly span: Span; readonly digest: Bytes }
  | { readonly kind: "receipts"; readonly after: number }
);

/** The whole of a node's time, in the answer to a {@link ShareQuestion}. */
export const SHARE_UNITS = 10_000;

const COPY_NEEDS = ["repair", "other", "none"] as const;
/** "none": the copy has all its pages. */
export type CopyNeed = (typeof COPY_NEEDS)[number];

/** Asks the receiver of a copy for what part of the time the copy may keep it busy. */
export interface ShareQuestion {
  readonly kind: "share";
  readonly ownerId: string;
  readonly rangeId: string;
  readonly need: CopyNeed;
}

export type Request =
  | ArchiveRequest
  | ShareQuestion
  | Open
  | Reset
  | SizeNotice
  | Batch
  | Confirm
  | Bundle
  | Heartbeat
  | Question
  | { readonly kind: "leaving"; readonly nodeId: string; readonly incarnation: number }
  /** Asks an owner to open these sessions anew, because their copies were found damaged. */
  | { readonly kind: "damaged"; readonly nodeId: string; readonly sessions: readonly string[] }
  /** Asked of a range's owner, before a retired copy is deleted. */
  | ({ readonly kind: "forks" } & DataRange);

export interface KeyDigest {
  readonly key: Bytes;
  readonly digest: Bytes;
}

export type Reply =
  | ArchiveReply
  | {
      readonly kind: "opened";
      readonly session: string;
      readonly incarnation: number;
      readonly holdings: readonly SharedHolding[];
    }
  /** `hasReaders`: clients read from this node's copies, so it wants frequent heartbeats. */
  | { readonly kind: "done"; readonly hasReaders: boolean }
  | { readonly kind: "notYet" }
  | { readonly kind: "share"; readonly units: number }
  | { readonly kind: "refused"; readonly why: string }
  /** For each batch, why it was refused. */
  | { readonly kind: "bundled"; readonly refusals: readonly (string | undefined)[] }
  | {
      readonly kind: "timed";
      readonly incarnation: number;
      readonly hasReaders: boolean;
      readonly isStoreFailing: boolean;
      readonly times: Times;
    }
  /** undefined: the node does not remember that far back. */
  | { readonly kind: "touched"; readonly touched: Touched | undefined }
  /** Without `keys`, the digests match. With `nextKey`, the list stops short of the span's end. */
  | {
      readonly kind: "compared";
      readonly keys: readonly KeyDigest[] | undefined;
      readonly nextKey: Bytes | undefined;
    }
  | {
      readonly kind: "receipts";
      readonly receipts: readonly Receipt[];
      readonly next: number | undefined;
    }
  | { readonly kind: "forks"; readonly forks: readonly Fork[] };

export type ReplyOf<Kind> = Extract<Reply, { kind: Kind }>;

const receiptFields = { id: text, key: byteString, result: byteString };
const receipt = struct<Omit<Receipt, "ageMs">>(receiptFields);
const agedReceipt = struct<Receipt>({ ...receiptFields, ageMs: optional(uint) });

export const changeFields: { readonly [Name in keyof Change]-?: Codec<Change[Name]> } = {
  namespace: text,
  entries: list(struct<Entry>({ key: byteString, value: optional(byteString) })),
  receipt: optional(receipt),
};

export const AGED_CHANGES: Codec<readonly Change[]> = list(
  struct<Change>({ ...changeFields, receipt: optional(agedReceipt) }),
);

const inSession = { session: text, sequence: uint };
const holdings = list(HOLDING);
const forks = list(FORK);
const nextKey = optional(byteString);
const open = { rangeId: text, copyId: uint, ownerId: text, epoch: uint, span, holdings };
/** Written as an optional number, and always present. */
const stated = optional(uint) as Codec<number>;
const batch = {
  ...inSession,
  span,
  changes: list(struct<Change>(changeFields)),
  from: uint,
  to: uint,
  nextKey,
  isComplete: bool,
  isCurrent: bool,
};
const catchUp = optional(
  struct<CatchUp>({ base: optional(VERSION), forks, isLog: bool, isLevel: bool }),
);
const heartbeat = {
  ownerId: text,
  address: text,
  toNodeId: text,
  linkId: text,
  sequence: uint,
  answered: uint,
  changed: list(struct({ session: text, isCurrent: bool })),
};
const times = struct<Times>({
  storeMs: uint,
  pauseMs: uint,
  linkMs: optional(uint),
  isUnfit: bool,
});
const witness = optional(struct({ nodeId: text, address: text }));

/** Request tag 1 and reply tag 6 are retired. */
const REQUESTS: { readonly [One in Request as One["kind"]]: Variant<One> } = {
  ...ARCHIVE_REQUESTS,
  open: { tag: 5, fields: struct({ ...open, serial: stated, group: stated }) },
  reset: { tag: 2, fields: struct(inSession) },
  size: { tag: 30, fields: struct({ ...inSession, bytes: uint }) },
  batch: {
    tag: 3,
    fields: struct<Bundle["batches"][number]>(batch),
    later: [
      { tag: 6, when: "catchUp", fields: struct({ ...batch, catchUp }) },
      {
        tag: 14,
        when: "reachMs",
        fields: struct({
          ...batch,
          changes: AGED_CHANGES,
          catchUp,
          reachMs: optional(uint),
        }),
      },
    ],
  },
  confirm: { tag: 4, fields: struct({ ...inSession, position: uint }) },
  bundle: { tag: 7, fields: struct({ batches: list(struct(batch)) }) },
  heartbeat: {
    tag: 8,
    fields: struct<Omit<Heartbeat, "kind" | "times" | "witness">>(heartbeat),
    later: [
      { tag: 29, when: "times", fields: struct({ ...heartbeat, times: optional(times), witness }) },
    ],
  },
  touched: { tag: 9, fields: struct({ session: text, span, since: VERSION }) },
  compare: { tag: 10, fields: struct({ session: text, span, digest: byteString }) },
  receipts: { tag: 11, fields: struct({ session: text, after: uint }) },
  damaged: { tag: 28, fields: struct({ nodeId: text, sessions: list(text) }) },
  share: { tag: 25, fields: struct({ ownerId: text, rangeId: text, need: oneOf(COPY_NEEDS) }) },
  leaving: { tag: 12, fields: struct({ nodeId: text, incarnation: uint }) },
  forks: { tag: 13, fields: struct({ namespace: text, span }) },
};

export const REQUEST: Codec<Request> = unionOf(
  new Map(Object.entries(REQUESTS) as [string, Variant<Request>][]),
);

const touched = struct<Touched>({
  keys: list(byteString),
  receipts: list(struct<ReceiptName>({ id: text, key: byteString })),
});
const keyDigests = list(struct<KeyDigest>({ key: byteString, digest: byteString }));

export const REPLY: Codec<Reply> = union<Reply>({
  ...ARCHIVE_REPLIES,
  opened: [1, struct({ session: text, incarnation: uint, holdings })],
  done: [2, struct({ hasReaders: bool })],
  notYet: [3, struct({})],
  share: [19, struct({ units: uint })],
  refused: [4, struct({ why: text })],
  bundled: [5, struct({ refusals: list(optional(text)) })],
  timed: [20, struct({ incarnation: uint, hasReaders: bool, isStoreFailing: bool, times })],
  touched: [7, struct({ touched: optional(touched) })],
  compared: [8, struct({ keys: optional(keyDigests), nextKey })],
  receipts: [9, struct({ receipts: list(receipt), next: optional(uint) })],
  forks: [10, struct({ forks })],
});

export function toFrame<T>(codec: Codec<T>, message: T): Frame {
  const payload = encode(codec, message);
  return { payload, crc32c: crc32c(payload) };
}

/** Throws if the frame is damaged, or comes from a release with other messages. */
export function fromFrame<T>(codec: Codec<T>, frame: Frame): T {
  if (crc32c(frame.payload) !== frame.crc32c) throw new Error("a frame failed its checksum");
  // The slices of a Buffer would be views that keep the whole frame alive.
  const { buffer, byteLength, byteOffset } = frame.payload;
  const read = decode(codec, new Uint8Array(buffer, byteOffset, byteLength));
  if (!read.ok) throw new Error(`a frame cannot be read: ${read.error}`);
  return read.value;
}
