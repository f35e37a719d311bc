/**
 * Moves for a node that copies with its store's own tool (law 53, decision 0126). The node's copies
 * and drops are read from the shard, and its tickets become the reports of law 25. A ticket names
 * the epoch, the copy and the hand-over, so one that comes late or twice changes nothing.
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { COPIES_PROTOCOL } from "../../../../common/base/cluster-version.ts";
import {
  byteString,
  type Codec,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import type { Span } from "../../../../common/base/span.ts";
import type { CopyReport } from "../../../../common/wire/api.ts";
import type { CopyStatus } from "../../../../common/wire/generated/messages.ts";
import { liveMover, usesOwnTool } from "../../../machine/shard/moves/in-sync.ts";
import { isBeforeCutover, movesOwner } from "../../../machine/shard/moves/records.ts";
import type { ShardState } from "../../../machine/shard/state.ts";
import { epochCodec, type Owner, type RangeRecord } from "../../../machine/shard/types.ts";
import { deletionsFor, handedOnDeletions } from "../moves/deletions.ts";
import { type CopyTicket, copyTicketCodec, type DropTicket, dropTicketCodec } from "./token.ts";

/** A drop may have two keys of 4 KiB. The others are listed when these are done. */
const DROPS_MAX = 16;

export interface ListedCopy {
  /** It has a `handOverRevision` once the range is to be released to this copy. */
  readonly ticket: CopyTicket;
  readonly address: string;
  readonly maxBytesPerSecond: number;
}

export interface ListedDrop extends Span {
  readonly ticket: DropTicket;
  readonly keyspace: string;
  readonly epochFloor: Epoch;
}

export const listedCopyCodec: Codec<ListedCopy> = struct<ListedCopy>({
  ticket: copyTicketCodec,
  address: text,
  maxBytesPerSecond: uint,
});

export const listedDropCodec: Codec<ListedDrop> = struct<ListedDrop>({
  startKey: byteString,
  endKey: optional(byteString),
  ticket: dropTicketCodec,
  keyspace: text,
  epochFloor: epochCodec,
});

/** The copy that the range's owner is to send. Any other kind of move stalls, and is aborted. */
export function copyToSend(state: ShardState, record: RangeRecord): ListedCopy | undefined {
  const { epoch, handOverRevision, rangeId, replicas } = record;
  const move = state.moves.active.get(rangeId);
  if (move === undefined || !isBeforeCutover(move) || !movesOwner(move)) return undefined;
  const { options, senderId, toNodeId: nodeId } = move;
  const copy = replicas.find((one) => one.nodeId === nodeId && !one.inSync);
  const receiver = liveMover(state, nodeId);
  if (copy === undefined || receiver === undefined) return undefined;
  if (!usesOwnTool(state, senderId) || !usesOwnTool(state, nodeId)) return undefined;
  const named = { group: state.group, rangeId, epoch, nodeId, copyId: copy.copyId };
  return {
    ticket: { ...named, handOverRevision, incarnation: receiver.incarnation },
    address: receiver.address,
    maxBytesPerSecond: options.maxBytesPerSecond,
  };
}

export function dropsOf(state: ShardState, owner: Owner): ListedDrop[] {
  if (!usesOwnTool(state, owner.nodeId)) return [];
  const orders = deletionsFor(state, { owner, deleted: [], protocol: COPIES_PROTOCOL });
  return orders.slice(0, DROPS_MAX).map(({ deletionId, keyspace, namespace, rangeId, span }) => ({
    ...span,
    ticket: { group: state.group, rangeId, deletionId },
    keyspace,
    epochFloor: Number(namespace?.split("@")[1] ?? 0) as Epoch,
  }));
}

/** A check-in also ends the drops that a shard split has handed on. */
export function needsCheckIn(state: ShardState, { nodeId }: Owner): boolean {
  return liveMover(state, nodeId) === undefined || handedOnDeletions(state, nodeId).length > 0;
}

/** The report for a ticket that the node has listed as done. */
export function doneReport(ticket: CopyTicket): CopyReport {
  const { handOverRevision, incarnation } = ticket;
  if (handOverRevision === 0) return { ...subjectOf(ticket), event: "caughtUp" };
  // The tool has no positions, so the data ends somewhere in the owner's epoch.
  const position = { epoch: ticket.epoch, offset: 0 };
  return { ...subjectOf(ticket), event: "confirmed", handOverRevision, incarnation, position };
}

export function failureReport(ticket: CopyTicket, why: string): CopyReport {
  return { ...subjectOf(ticket), event: "failed", why };
}

export function progressReport(ticket: CopyTicket, status: CopyStatus): CopyReport {
  const { backlogBytes, copiedBytes = 0, totalBytes } = status;
  // The node counts all its passes together, and the shard judges only the difference of these two.
  const changes = { changedBytes: copiedBytes + (backlogBytes ?? 0), appliedBytes: copiedBytes };
  if (backlogBytes !== undefined) {
    const progress = { totalBytes, copiedBytes, ...changes };
    return { ...subjectOf(ticket), event: "catchingUp", progress };
  }
  const event = status.copiedBytes === undefined ? "waiting" : "copying";
  const progress = { totalBytes, copiedBytes, changedBytes: 0, appliedBytes: 0 };
  return { ...subjectOf(ticket), event, progress };
}

function subjectOf({ copyId, epoch, nodeId, rangeId }: CopyTicket): Omit<CopyReport, "event"> {
  return { rangeId, epoch, nodeId, copyId };
}
