/**
 * What a shard tells a node after a renewal, and its translation to the node's clock. Times in a
 * report are the log time that was left at an entry no older than the renewal. That entry was
 * stamped after the node read its clock, so law 10 applies to them as it does to a whole lease.
 */

import type { Epoch, GroupId, Revision } from "../../../../common/base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import type { Span } from "../../../../common/base/span.ts";
import { CLOCK_RATE_ERROR, GUARD_MS } from "../../../../common/base/time/lease-timing.ts";
import type { OwnedRange, RangeUpdate } from "../../../../common/wire/streams/heartbeat.ts";
import type { OutgoingCopy, SpanDrop } from "../../../../common/wire/generated/messages.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { epochCodec } from "../../../machine/shard/types.ts";
import { type ListedCopy, listedCopyCodec, type ListedDrop, listedDropCodec } from "./moves.ts";
import {
  encodeCopyTicket,
  encodeDropTicket,
  encodeTicket,
  isName,
  type Ticket,
  ticketCodec,
  type View,
  viewCodec,
} from "./token.ts";

export interface Report {
  readonly view: View;
  readonly spans: readonly ListedSpan[];
  /** At least the size of the report in an answer. */
  readonly bytes: number;
  readonly leases: readonly { readonly keyspaceId: number; readonly leftMs: number }[];
  readonly intervalMs: number;
  readonly marginMs: number;
  /** The shards that have split off since the last view. The root may not list them here yet. */
  readonly children: readonly GroupId[];
  readonly drops?: readonly ListedDrop[] | undefined;
  /** If the node has a copy address, the shard should be told of it. */
  readonly needsCheckIn?: boolean | undefined;
}

export interface ListedSpan extends Span {
  readonly keyspaceId: number;
  readonly keyspace: string;
  readonly epochFloor: Epoch;
  readonly ranges: readonly ListedRange[];
}

export interface ListedRange extends Span {
  readonly epoch: Epoch;
  readonly mustHoldEpoch: Epoch;
  /** A range without a ticket is to be served. */
  readonly ticket: Ticket | undefined;
  /** A range without a time of its own is under its keyspace's lease. */
  readonly leftMs: number | undefined;
  readonly rangeId?: string | undefined;
  readonly copy?: ListedCopy | undefined;
}

const bounds = { startKey: byteString, endKey: optional(byteString) };

const rangeCodec = struct<ListedRange>({
  ...bounds,
  epoch: epochCodec,
  mustHoldEpoch: epochCodec,
  ticket: optional(ticketCodec),
  leftMs: optional(uint),
  rangeId: optional(text),
  copy: optional(listedCopyCodec),
});
const named = { keyspaceId: uint, keyspace: text, epochFloor: epochCodec };

export const reportCodec: Codec<Report> = struct<Report>({
  view: viewCodec,
  spans: list(struct<ListedSpan>({ ...bounds, ...named, ranges: list(rangeCodec) })),
  bytes: uint,
  leases: list(struct({ keyspaceId: uint, leftMs: uint })),
  intervalMs: uint,
  marginMs: uint,
  children: list(brandedUint<GroupId>()),
  drops: optional(list(listedDropCodec)),
  needsCheckIn: optional(bool),
});

export interface DatedReport {
  readonly group: GroupId;
  readonly report: Report;
  /** From the beat that the renewal was proposed for, even if a later answer carries the report. */
  readonly clockMs: number;
}

export interface AnswerDraft {
  readonly updates: RangeUpdate[];
  readonly leases: Record<string, number>;
  drops?: SpanDrop[];
}

export function addReport(draft: AnswerDraft, root: RootState, dated: DatedReport): void {
  const { clockMs, group, report } = dated;
  const leaseOf = (keyspaceId: number): string => `${group}.${keyspaceId}.${report.view.edition}`;
  for (const { epochFloor, keyspace, ticket, ...span } of report.drops ?? []) {
    const drop = { keyspace, span, stamp: ticket.deletionId, epochFloor };
    (draft.drops ??= []).push({ ...drop, ticket: encodeDropTicket(ticket) });
  }
  for (const { keyspaceId, leftMs } of report.leases)
    draft.leases[leaseOf(keyspaceId)] = deadlineOf(clockMs, leftMs);
  for (const { endKey, epochFloor, keyspace, keyspaceId, ranges, startKey } of report.spans) {
    // News of a deleted keyspace must not replace the ranges of the next one with its name.
    if ((root.keyspaceIds.get(keyspace) ?? 0) > keyspaceId) continue;
    const settings = root.keyspaces.get(keyspaceId)?.settings;
    const lease = leaseOf(keyspaceId);
    const toOwned = ({ copy, leftMs, rangeId, ticket, ...range }: ListedRange): OwnedRange => ({
      span: { startKey: range.startKey, endKey: range.endKey },
      epoch: range.epoch,
      order: orderOf(ticket),
      ticket: ticketOf(ticket, copy),
      lease: leftMs === undefined ? lease : "",
      untilMs: deadlineOf(clockMs, leftMs ?? 0),
      mustHoldEpoch: range.mustHoldEpoch,
      epochFloor,
      id: rangeId !== undefined ? `${group}/${keyspaceId}/${rangeId}` : undefined,
      copy: copy && toOutgoing(copy),
    });
    draft.updates.push({
      keyspace,
      span: { startKey, endKey },
      ranges: settings === undefined ? [] : ranges.map(toOwned),
      hashFunction: settings === undefined ? "" : (settings.hashFunction ?? "given"),
    });
  }
}

/** Reads the `id` of an OwnedRange. It returns undefined for any other text. */
export function readRangeId(
  id: string,
): { readonly group: GroupId; readonly keyspaceId: number; readonly rangeId: string } | undefined {
  const [group, keyspaceId, rangeId = ""] = id.split("/");
  if (!isName(rangeId)) return undefined;
  return { group: Number(group) as GroupId, keyspaceId: Number(keyspaceId), rangeId };
}

/** A release to a copy is reported as that copy's confirmation. */
function ticketOf(ticket: Ticket | undefined, copy: ListedCopy | undefined): Bytes {
  if (ticket === undefined) return EMPTY_BYTES;
  return copy === undefined ? encodeTicket(ticket) : encodeCopyTicket(copy.ticket);
}

/** The copy's own ticket has no hand-over, so listing it as done can never release the range. */
function toOutgoing({ address, maxBytesPerSecond, ticket }: ListedCopy): OutgoingCopy {
  const own = encodeCopyTicket({ ...ticket, handOverRevision: 0 as Revision });
  return { ticket: own, stamp: ticket.copyId, nodeId: ticket.nodeId, address, maxBytesPerSecond };
}

function orderOf(ticket: Ticket | undefined): OwnedRange["order"] {
  if (ticket === undefined) return "serve";
  return ticket.handOverRevision === 0 ? "take" : "release";
}

function deadlineOf(clockMs: number, leftMs: number): number {
  const ownMs = Math.floor((leftMs * (1 - CLOCK_RATE_ERROR)) / (1 + CLOCK_RATE_ERROR)) - GUARD_MS;
  return ownMs > 0 ? clockMs + ownMs : 0;
}
