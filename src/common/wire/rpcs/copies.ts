/**
 * What storage nodes call to build, use and delete copies of ranges
 * (proto/cadastre/v1/moves.proto).
 */

import type { GroupId, Revision } from "../../base/brands.ts";
import { SUPPORTED_FLEET_VERSION } from "../../base/cluster-version.ts";
import { described } from "../described.ts";
import type {
  CheckInAnswer,
  CheckInRequest,
  CopyReport,
  GetCopyAnswer,
  GetCopyRequest,
  Header,
  ReportCopiesRequest,
} from "../generated/messages.ts";
import { ITEMS_MAX } from "../limits.ts";
import { type Codec, Flaw, mapped } from "../protobuf/codec.ts";
import { list, message } from "../protobuf/messages.ts";
import { orUnknown, word } from "../protobuf/scalars.ts";
import { type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { header } from "./common.ts";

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

/** Offers a node for moves, and fetches its orders to delete. Call it about once a second. */
export const checkIn: Rpc<"moves", CheckInRequest, CheckInAnswer> = unary("moves", "CheckIn", {
  ...IN_GROUP,
  role: "node",
  isRoutine: true,
  retry: "idempotent",
  onSplit: "byCaller",
  // Only the leader has a use for these, which are not in the log.
  asksLeader: ({ awaitedCopies, room }) => (room ?? awaitedCopies) !== undefined,
  complete: (input) => ({ fleetVersion: SUPPORTED_FLEET_VERSION, ...input }),
});

export interface CopyRef {
  readonly rangeId: string;
  readonly nodeId: string;
  readonly copyId: Revision;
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
  complete: inDefaultShard,
});

export type CopyRefusal =
  | "NOT_FOUND"
  | "STALE_EPOCH"
  | "NOT_OWNER"
  | "SESSION_CLOSED"
  | "NO_SUCCESSOR"
  | "WRONG_GROUP"
  | "unknown";

export interface ReportCopiesAnswer {
  readonly header: Header;
  /** One per report; undefined: it was applied. */
  readonly refused: readonly (CopyRefusal | undefined)[];
}

const copyReport: Codec<CopyReport> = described(
  {},
  ({ event, handOverRevision, incarnation, position }) =>
    event === "confirmed" && !(handOverRevision && incarnation && position)
      ? new Flaw("CONFIRMED needs position, hand_over_revision and incarnation", "event")
      : undefined,
);

const copyRefusal: Codec<CopyRefusal | undefined> = mapped(
  orUnknown(
    word(
      "",
      "NOT_FOUND",
      "STALE_EPOCH",
      "NOT_OWNER",
      "SESSION_CLOSED",
      "NO_SUCCESSOR",
      "WRONG_GROUP",
    ),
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
    request: described({
      reports: list(copyReport, { min: 1, max: ITEMS_MAX }),
    }),
    answer: message({ header, refused: list(copyRefusal) }),
  },
);
