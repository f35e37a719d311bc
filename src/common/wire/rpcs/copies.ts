/**
 * What storage nodes call to build, use and delete copies of ranges
 * (proto/cadastre/v1/moves.proto).
 */

import type { Epoch, GroupId, Incarnation, Revision } from "../../base/brands.ts";
import type { NodeRoom } from "../../base/room.ts";
import type { Span } from "../../base/span.ts";
import { ADDRESS_CHARS_MAX, ITEMS_MAX, PROBES_MAX, WHY_CHARS_MAX } from "../limits.ts";
import { type Codec, Flaw, mapped, optional } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { enumOf, flag, prose, text, uint32, uint64, word } from "../protobuf/scalars.ts";
import { type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { address, type Header, header, name, type Owner, owner, span } from "./common.ts";
import {
  type CopyProgress,
  copyProgress,
  type DataPosition,
  dataPosition,
  nodeRoom,
  type RangeRecord,
  rangeRecord,
} from "./records.ts";

/** What the calls of the Moves service have in common. */
export const IN_GROUP: {
  readonly group: (request: { readonly group: GroupId }) => GroupId;
} = { group: (request) => request.group };

/** Without a group, a call goes to the shard that created its range, else to the first. */
export function inDefaultShard<
  Input extends { readonly group?: GroupId | undefined; readonly rangeId?: string | undefined },
>(input: Input): Input & { readonly group: GroupId } {
  const ofRange = Number.parseInt(input.rangeId ?? "", 10);
  return { ...input, group: input.group ?? ((ofRange > 0 ? ofRange : 1) as GroupId) };
}

export interface DeletionRef {
  readonly rangeId: string;
  readonly deletionId: Revision;
}

export interface MoverAddress {
  readonly nodeId: string;
  readonly address: string;
}

const moverAddress: Codec<MoverAddress> = message({
  nodeId: name,
  address: text({ max: ADDRESS_CHARS_MAX }),
});

export interface Deletion extends DeletionRef {
  readonly keyspace: string;
  readonly span: Span;
  readonly retiredEpoch: Epoch;
  /** Where the node stores the keyspace: its name, or name@epochFloor. */
  readonly namespace?: string | undefined;
  /** The keyspace was deleted with `purgeData`. */
  readonly isPurge?: boolean | undefined;
  /** The owner of the span's first key, to compare with before deleting. */
  readonly keeper?: MoverAddress | undefined;
}

export interface CheckInRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly address: string;
  readonly deleted: readonly DeletionRef[];
  /** The node's replication protocol. */
  readonly protocol?: number | undefined;
  /** Why the node's store fails. */
  readonly storeError?: string | undefined;
  /** The nodes that its links do not reach. */
  readonly unreachable?: readonly string[] | undefined;
  /** Those of its `probes` that it reaches. */
  readonly reached?: readonly string[] | undefined;
  /** Its ranges that were never written and lack copies. */
  readonly emptyRangeIds?: readonly string[] | undefined;
  /** Set while the node runs on another store than its own. */
  readonly unacceptedStoreId?: string | undefined;
  /** Absent if its store does not state its free space. */
  readonly room?: NodeRoom | undefined;
  /** It copies with its store's own tool, so only to nodes that do the same. */
  readonly usesOwnTool?: boolean | undefined;
  readonly awaitedCopies?: readonly AwaitedCopies[] | undefined;
  /** The complete copies on an older image. Each process lists each once. */
  readonly outdatedCopies?:
    | readonly { readonly keyspace: string; readonly span: Span; readonly epoch: Epoch }[]
    | undefined;
}

/** Ranges of the caller that serve no request until another node answers. */
export interface AwaitedCopies {
  readonly keyspace: string;
  readonly nodeId: string;
  readonly rangeCount: number;
}

export interface CheckInAnswer {
  readonly header: Header;
  readonly deletions: readonly Deletion[];
  /** 0: no report is wanted. */
  readonly checkId: Revision;
  /** The protocol that the shard has recorded for this process. */
  readonly protocol?: number | undefined;
  /** Changes whenever a keyspace's `minInSync` does. */
  readonly keyspacesRevision?: Revision | undefined;
  /** Nodes to try, because a third node reaches neither them nor the caller. */
  readonly probes?: readonly MoverAddress[] | undefined;
  /** With `checkId`: the data of in-sync copies is to be compared too. */
  readonly checksData?: boolean | undefined;
  /** The planner tells a slow node from one whose store fails. */
  readonly knowsSlowNodes?: boolean | undefined;
  /** The shard has recorded the `unacceptedStoreId` of this call. */
  readonly knowsStores?: boolean | undefined;
  /** An operator has accepted that store. */
  readonly isStoreAccepted?: boolean | undefined;
}

/** Offers a node for moves, and fetches its orders to delete. Call it about once a second. */
export const checkIn: Rpc<"moves", CheckInRequest, CheckInAnswer> = unary("moves", "CheckIn", {
  ...IN_GROUP,
  role: "node",
  isRoutine: true,
  retry: "idempotent",
  onSplit: "byCaller",
  // Only the leader has a use for these, which are not in the log.
  asksLeader: ({ awaitedCopies, room }) => (room ?? awaitedCopies) !== undefined,
  request: message({
    owner,
    group: uint32(),
    address,
    deleted: list(message({ rangeId: name, deletionId: uint64({ min: 1 }) }), { max: ITEMS_MAX }),
    protocol: optional(uint32()),
    storeError: optional(prose({ max: WHY_CHARS_MAX })),
    unreachable: optional(list(name, { max: PROBES_MAX })),
    reached: optional(list(name, { max: PROBES_MAX })),
    emptyRangeIds: optional(list(name, { max: ITEMS_MAX })),
    unacceptedStoreId: optional(name),
    room: optional(nodeRoom),
    usesOwnTool: flag,
    outdatedCopies: optional(
      list(message({ keyspace: name, span, epoch: uint64() }), { max: PROBES_MAX }),
    ),
    awaitedCopies: optional(
      list(message({ keyspace: name, nodeId: name, rangeCount: uint32() }), { max: PROBES_MAX }),
    ),
  }),
  answer: message({
    header,
    deletions: list(
      message({
        rangeId: name,
        deletionId: uint64(),
        keyspace: name,
        span,
        retiredEpoch: uint64(),
        namespace: optional(text({ max: WHY_CHARS_MAX })),
        isPurge: flag,
        keeper: optional(moverAddress),
      }),
    ),
    checkId: uint64(),
    protocol: optional(uint32()),
    keyspacesRevision: optional(uint64()),
    probes: optional(list(moverAddress)),
    checksData: flag,
    knowsSlowNodes: flag,
    knowsStores: flag,
    isStoreAccepted: flag,
  }),
});

export interface CopyRef {
  readonly rangeId: string;
  readonly nodeId: string;
  readonly copyId: Revision;
}

export interface GetCopyRequest extends CopyRef {
  readonly group: GroupId;
}

export interface GetCopyAnswer {
  readonly header: Header;
  readonly range: RangeRecord;
  readonly holder: Owner | undefined;
  readonly address: string;
  readonly maxBytesPerSecond: number;
  /** The move's cause, if the copy becomes the successor once it has caught up. */
  readonly handOverCause?: string | undefined;
  /** The cause of the move that builds the copy. */
  readonly moveCause?: string | undefined;
  /** That move began because the range was reported as empty. */
  readonly isOfEmptyRange?: boolean | undefined;
  /** The copy is being built for a range with fewer working copies than `minInSync`. */
  readonly isBelowMinInSync?: boolean | undefined;
}

/** A linearizable read of one copy. It fails with NOT_FOUND once the copy has been removed. */
export const getCopy: Rpc<
  "moves",
  GetCopyRequest,
  GetCopyAnswer,
  Loose<GetCopyRequest, "group">
> = unary("moves", "GetCopy", {
  ...IN_GROUP,
  role: "reader",
  scope: onRange,
  retry: "read",
  admission: "keepsRanges",
  onSplit: "byHandler",
  request: message({ rangeId: name, nodeId: name, copyId: uint64({ min: 1 }), group: uint32() }),
  answer: message({
    header,
    range: rangeRecord,
    holder: optional(owner),
    address: text({ max: ADDRESS_CHARS_MAX }),
    maxBytesPerSecond: uint64(),
    handOverCause: optional(prose({ max: WHY_CHARS_MAX })),
    moveCause: optional(prose({ max: WHY_CHARS_MAX })),
    isOfEmptyRange: flag,
    isBelowMinInSync: flag,
  }),
  complete: inDefaultShard,
});

export type CopyEvent =
  | "copying"
  | "catchingUp"
  | "caughtUp"
  | "confirmed"
  | "failed"
  | "withdrawn"
  | "stepDown"
  | "isolated"
  | "waiting";

export interface CopyReport extends CopyRef {
  readonly epoch: Epoch;
  readonly event: CopyEvent;
  readonly position?: DataPosition | undefined;
  readonly progress?: CopyProgress | undefined;
  readonly handOverRevision?: Revision | undefined;
  readonly incarnation?: Incarnation | undefined;
  readonly why?: string | undefined;
}

export interface ReportCopiesRequest {
  readonly owner: Owner;
  readonly group: GroupId;
  readonly reports: readonly CopyReport[];
}

export type CopyRefusal =
  | "NOT_FOUND"
  | "STALE_EPOCH"
  | "NOT_OWNER"
  | "SESSION_CLOSED"
  | "NO_SUCCESSOR"
  | "WRONG_GROUP";

export interface ReportCopiesAnswer {
  readonly header: Header;
  /** One per report; undefined: it was applied. */
  readonly refused: readonly (CopyRefusal | undefined)[];
}

const copyReport: Codec<CopyReport> = message(
  {
    rangeId: name,
    epoch: uint64({ min: 1 }),
    nodeId: name,
    copyId: uint64({ min: 1 }),
    event: enumOf({
      copying: "COPYING",
      catchingUp: "CATCHING_UP",
      caughtUp: "CAUGHT_UP",
      confirmed: "CONFIRMED",
      failed: "COPY_FAILED",
      withdrawn: "COPY_WITHDRAWN",
      stepDown: "STEP_DOWN",
      isolated: "ISOLATED",
      waiting: "COPY_WAITING",
    }),
    position: optional(dataPosition),
    progress: optional(copyProgress),
    handOverRevision: optional(uint64()),
    incarnation: optional(uint64()),
    why: optional(prose({ max: WHY_CHARS_MAX })),
  },
  ({ event, handOverRevision, incarnation, position }) =>
    event === "confirmed" && !(handOverRevision && incarnation && position)
      ? new Flaw("CONFIRMED needs position, hand_over_revision and incarnation", "event")
      : undefined,
);

const copyRefusal: Codec<CopyRefusal | undefined> = mapped(
  word(
    "",
    "NOT_FOUND",
    "STALE_EPOCH",
    "NOT_OWNER",
    "SESSION_CLOSED",
    "NO_SUCCESSOR",
    "WRONG_GROUP",
  ),
  (told) => (told === "" ? undefined : told),
  (refused) => refused ?? "",
);

/** Called by an owner. Writes wait for some reports, so they may use reserved capacity. */
export const reportCopies: Rpc<"moves", ReportCopiesRequest, ReportCopiesAnswer> = unary(
  "moves",
  "ReportCopies",
  {
    ...IN_GROUP,
    role: "node",
    isRoutine: true,
    retry: "idempotent",
    admission: "keepsRanges",
    onSplit: "byCaller",
    request: message({
      owner,
      group: uint32(),
      reports: list(copyReport, { min: 1, max: ITEMS_MAX }),
    }),
    answer: message({ header, refused: list(copyRefusal) }),
  },
);
