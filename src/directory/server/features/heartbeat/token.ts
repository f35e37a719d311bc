/**
 * The tokens and tickets of Heartbeat. A token holds all that a server must know to act for a node,
 * so any server can answer the next beat. Both come back as input. They are checksummed and not
 * signed, because they can say nothing that the node could not say with the other calls.
 *
 * Running nodes keep them across upgrades. Every later release must read each form, and may write
 * a new one only from a later cluster version. Form 2 of the token is from cluster version 7, and
 * so are forms 2 and 3 of a ticket, which are those of a copy and of a drop.
 */

import type { Epoch, GroupId, Incarnation, Revision } from "../../../../common/base/brands.ts";
import { type Bytes, bytesEqual, concatBytes } from "../../../../common/base/bytes.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  decode,
  encode,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { crc32c } from "../../../../common/base/crc32c.ts";
import {
  KEY_BYTES_MAX,
  LEASE_MS_MAX,
  NAME_CHARS_MAX,
  SHARDS_MAX,
} from "../../../../common/wire/limits.ts";
import type { GivenUpRange } from "../../../machine/shard/grants/owner-reports.ts";
import { epochCodec, revisionCodec } from "../../../machine/shard/types.ts";

const FORM = 1;
const DATED_FORM = 2;
const COPY_FORM = 2;
const DROP_FORM = 3;
const CHECKSUM_BYTES = 4;
const SEQUENCE_MAX = 2 ** 48;
/** A margin is part of a lease. Later times on the node's clock are computed from it. */
const MARGIN_MS_MAX = LEASE_MS_MAX;

export interface Token {
  readonly clusterId: string;
  readonly founderMark: number | undefined;
  readonly generation: number;
  readonly nodeId: string;
  /** Names the registration, so that a repeated beat registers once. */
  readonly clientId: string;
  readonly seenRevision: Revision;
  /** This is 0 until the node has registered. */
  readonly incarnation: Incarnation;
  /** In ascending order of their groups. */
  readonly cursors: readonly Cursor[];
  /** On the node's clock. A later beat with this token has heard no answer for two leases. */
  readonly staleAtMs?: number | undefined;
}

/** Where the node stands with one shard. */
export interface Cursor {
  readonly group: GroupId;
  /** The pair of the next renewal. A retry repeats it, and two clones differ one beat later. */
  readonly sequence: number;
  readonly nonce: number;
  readonly lastNonce: number;
  /** The least time that one of the node's leases has left when it is renewed. 0: it has none. */
  readonly marginMs: number;
  /** When the last of those leases ends, on the node's clock. No deadline is taken from this. */
  readonly untilMs: number;
  readonly view: View;
}

/** What the node has been told of its ranges in one shard. */
export interface View {
  /** The node knows every change up to here that took a range out of a lease of this edition. */
  readonly revision: Revision;
  /** Part of the name of each lease. Ranges that were listed in other editions are not extended. */
  readonly edition: Revision;
  /** A listing of all the node's ranges is under way, and continues here. */
  readonly listing: Listing | undefined;
}

export interface Listing {
  readonly keyspaceId: number;
  readonly key: Bytes;
  /** A change was withheld after the listing began, so another listing must follow. */
  readonly mustRepeat: boolean;
}

/** An order to take a range, or to release it if `handOverRevision` is not 0. */
export interface Ticket extends GivenUpRange {
  readonly group: GroupId;
}

/** An order to send a copy, or to release the range to it if `handOverRevision` is not 0. */
export interface CopyTicket {
  readonly group: GroupId;
  readonly rangeId: string;
  readonly epoch: Epoch;
  readonly copyId: Revision;
  readonly handOverRevision: Revision;
  /** These two name the receiver. */
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

export interface DropTicket {
  readonly group: GroupId;
  readonly rangeId: string;
  readonly deletionId: Revision;
}

export const viewCodec: Codec<View> = struct<View>({
  revision: revisionCodec,
  edition: revisionCodec,
  listing: optional(struct<Listing>({ keyspaceId: uint, key: byteString, mustRepeat: bool })),
});

export const cursorCodec: Codec<Cursor> = struct<Cursor>({
  group: brandedUint<GroupId>(),
  sequence: uint,
  nonce: uint,
  lastNonce: uint,
  marginMs: uint,
  untilMs: uint,
  view: viewCodec,
});

export const ticketCodec: Codec<Ticket> = struct<Ticket>({
  group: brandedUint<GroupId>(),
  rangeId: text,
  epoch: epochCodec,
  descriptorRevision: revisionCodec,
  handOverRevision: revisionCodec,
});

export const copyTicketCodec: Codec<CopyTicket> = struct<CopyTicket>({
  group: brandedUint<GroupId>(),
  rangeId: text,
  epoch: epochCodec,
  copyId: revisionCodec,
  handOverRevision: revisionCodec,
  nodeId: text,
  incarnation: brandedUint<Incarnation>(),
});

export const dropTicketCodec: Codec<DropTicket> = struct<DropTicket>({
  group: brandedUint<GroupId>(),
  rangeId: text,
  deletionId: revisionCodec,
});

const tokenFields = {
  clusterId: text,
  founderMark: optional(uint),
  generation: uint,
  nodeId: text,
  clientId: text,
  seenRevision: revisionCodec,
  incarnation: brandedUint<Incarnation>(),
  cursors: list(cursorCodec),
};
const tokenCodec = struct<Omit<Token, "staleAtMs">>(tokenFields);
const datedTokenCodec = struct<Token>({ ...tokenFields, staleAtMs: optional(uint) });

/** Its pair is the same on every server, because the answer that adds a shard may be lost. */
export function firstCursor(group: GroupId): Cursor {
  const view = { revision: 0 as Revision, edition: 0 as Revision, listing: undefined };
  return { group, sequence: 1, nonce: 0, lastNonce: 0, marginMs: 0, untilMs: 0, view };
}

export function encodeToken(token: Token): Bytes {
  if (token.staleAtMs === undefined) return seal(tokenCodec, token);
  return seal(datedTokenCodec, token, DATED_FORM);
}

/** Returns undefined unless a server could have written the token. */
export function decodeToken(bytes: Bytes): Token | undefined {
  const token = unseal(datedTokenCodec, bytes, DATED_FORM) ?? unseal(tokenCodec, bytes);
  if (token === undefined || token.cursors.length > SHARDS_MAX) return undefined;
  const { clientId, clusterId, cursors, nodeId } = token;
  const isValid = ({ group, marginMs, sequence, view }: Cursor, at: number): boolean =>
    group > (cursors[at - 1]?.group ?? 0) &&
    group < 2 ** 32 &&
    sequence > 0 &&
    sequence < SEQUENCE_MAX &&
    marginMs <= MARGIN_MS_MAX &&
    (view.listing?.key.length ?? 0) <= KEY_BYTES_MAX;
  const hasNames = isName(clientId) && isName(nodeId) && clusterId.length <= NAME_CHARS_MAX;
  return hasNames && cursors.every(isValid) ? token : undefined;
}

export function encodeTicket(ticket: Ticket): Bytes {
  return seal(ticketCodec, ticket);
}

export function decodeTicket(bytes: Bytes): Ticket | undefined {
  const ticket = unseal(ticketCodec, bytes);
  return ticket !== undefined && isName(ticket.rangeId) && ticket.epoch > 0 ? ticket : undefined;
}

export function encodeCopyTicket(ticket: CopyTicket): Bytes {
  return seal(copyTicketCodec, ticket, COPY_FORM);
}

export function decodeCopyTicket(bytes: Bytes): CopyTicket | undefined {
  const ticket = unseal(copyTicketCodec, bytes, COPY_FORM);
  if (ticket === undefined || ticket.epoch === 0 || ticket.copyId === 0) return undefined;
  return isName(ticket.rangeId) && isName(ticket.nodeId) ? ticket : undefined;
}

export function encodeDropTicket(ticket: DropTicket): Bytes {
  return seal(dropTicketCodec, ticket, DROP_FORM);
}

export function decodeDropTicket(bytes: Bytes): DropTicket | undefined {
  const ticket = unseal(dropTicketCodec, bytes, DROP_FORM);
  return ticket !== undefined && isName(ticket.rangeId) && ticket.deletionId > 0
    ? ticket
    : undefined;
}

export function isName(name: string): boolean {
  return name.length <= NAME_CHARS_MAX && /^[\w.-]+$/.test(name);
}

function seal<T>(codec: Codec<T>, value: T, form = FORM): Bytes {
  const body = encode(codec, value);
  return concatBytes(headOf(body, form), body);
}

function unseal<T>(codec: Codec<T>, bytes: Bytes, form = FORM): T | undefined {
  const body = bytes.subarray(1 + CHECKSUM_BYTES);
  if (!bytesEqual(bytes.subarray(0, 1 + CHECKSUM_BYTES), headOf(body, form))) return undefined;
  const value = decode(codec, body);
  return value.ok ? value.value : undefined;
}

function headOf(body: Bytes, form: number): Bytes {
  const sum = crc32c(body);
  return Uint8Array.of(form, sum >>> 24, sum >>> 16, sum >>> 8, sum);
}
