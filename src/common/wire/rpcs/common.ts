/**
 * Types and codecs that all public services share (proto/cadastre/v1/common.proto): names, keys,
 * spans, owners, request ids and the header of every answer.
 */

import {
  GENERATION_LIMIT,
  type GroupId,
  type Incarnation,
  type Revision,
  type ServerId,
  type Term,
} from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { isValidSpan, type Span, WHOLE_SPAN } from "../../base/span.ts";
import {
  ADDRESS_CHARS_MAX,
  ADDRESSES_MAX,
  KEY_BYTES_MAX,
  KEY_RULE_CHARS_MAX,
  KEY_RULES_MAX,
  LABEL_VALUE_CHARS_MAX,
  LABELS_MAX,
  NAME_CHARS_MAX,
  WHY_CHARS_MAX,
} from "../limits.ts";
import { type Codec, Flaw, mapped, optional, refined } from "../protobuf/codec.ts";
import { list, mapOf, message } from "../protobuf/messages.ts";
import { rejectType } from "../protobuf/mistyped.ts";
import { bytes, string, prose, text, textFlaw, uint32, uint64 } from "../protobuf/scalars.ts";

/** Where an answer comes from and how new it is (law 19). */
export interface Header {
  readonly clusterId: string;
  readonly group: GroupId;
  readonly generation: number;
  readonly revision: Revision;
  readonly serverId: ServerId;
  readonly leaderServerId: ServerId | undefined;
  readonly term: Term;
  /** Set by a crowded server: how long to wait before adding a call because an answer is late. */
  readonly patienceMs?: number | undefined;
  /** Changes when a server is added, removed or moved. Routers have none. */
  readonly serversDigest?: number | undefined;
  /** Differs between two clusters that have the same id. */
  readonly founderMark?: number | undefined;
}

type ClusterIdentity = Pick<Header, "clusterId" | "founderMark">;

export function isSameCluster(one: ClusterIdentity, other: ClusterIdentity): boolean {
  const [mark, otherMark] = [one.founderMark, other.founderMark];
  return one.clusterId === other.clusterId && (mark ?? otherMark) === (otherMark ?? mark);
}

/** The answer of a call that returns nothing else. */
export interface HeaderAnswer {
  readonly header: Header;
}

/** Names one mutation of one client (law 5). */
export interface RequestId {
  readonly clientId: string;
  readonly sequence: number;
  readonly seenRevision: Revision;
  readonly acknowledgedBelow: number;
}

export interface Owner {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

export type Labels = Readonly<Record<string, string>>;

const NAME_RULES = {
  min: 1,
  max: NAME_CHARS_MAX,
  pattern: /^[A-Za-z0-9_.-]+$/,
  form: "made of letters, digits, _, . and -",
};

/** Keyspaces, node ids, range ids, client ids, import ids. */
export const name: Codec<string> = text(NAME_RULES);

/** For text that only describes, such as a zone: a number is sent as its text. */
export function orNumber(codec: Codec<string>): Codec<string> {
  return mapped<string, string>(
    codec,
    (wire) => wire,
    (value: unknown) => (typeof value === "number" ? String(value) : (value as string)),
  );
}

/** Why a caller asks for a change. */
export const reason: Codec<string | undefined> = optional(orNumber(prose({ max: WHY_CHARS_MAX })));

export const key: Codec<Bytes> = bytes(KEY_BYTES_MAX);

export const header: Codec<Header> = message({
  clusterId: text({ max: NAME_CHARS_MAX }),
  group: uint32(),
  generation: uint32({ max: GENERATION_LIMIT - 1 }),
  revision: uint64(),
  serverId: uint32(),
  leaderServerId: optional(uint32()),
  term: uint64(),
  patienceMs: optional(uint32()),
  serversDigest: optional(uint32()),
  founderMark: optional(uint32()),
});

export const headerAnswer: Codec<HeaderAnswer> = message({ header });

export const requestId: Codec<RequestId> = message(
  {
    clientId: name,
    sequence: uint64({ min: 1 }),
    seenRevision: uint64(),
    acknowledgedBelow: uint64(),
  },
  ({ sequence, acknowledgedBelow }) =>
    acknowledgedBelow > sequence
      ? new Flaw(`is ${acknowledgedBelow}, above the sequence ${sequence}`, "acknowledged_below")
      : undefined,
);

/** Empty ends are infinite. A span that contains no key is rejected. */
export const span: Codec<Span> = message({ startKey: key, endKey: optional(key) }, (value) =>
  isValidSpan(value) ? undefined : new Flaw("must be above start_key", "end_key"),
);

/** A filter's span: an absent one is the whole keyspace. */
export const spanOrWhole: Codec<Span> = mapped(
  optional(span),
  (given) => given ?? WHOLE_SPAN,
  (value, writer) => {
    if (value?.startKey === undefined) rejectType(writer, value, "an object with a startKey");
    return value.startKey?.length === 0 && value.endKey === undefined ? undefined : value;
  },
);

export const owner: Codec<Owner> = message({ nodeId: name, incarnation: uint64({ min: 1 }) });

export const address: Codec<string> = text({
  min: 1,
  max: ADDRESS_CHARS_MAX,
  pattern: /^[\x21-\x7e]+$/,
  form: "printable ASCII without spaces",
});

/** Each is a host:port that a client may dial. */
export const addresses: Codec<readonly string[]> = list(address, { max: ADDRESSES_MAX });

/**
 * Earlier releases sent every value but a string as empty, and keyspaces have stored it so. Its
 * text would match none of them, so it is still sent empty, and the client warns of it.
 */
const labelValue = mapped<string, string>(
  string,
  (wire) => wire,
  (value: unknown) => (typeof value === "string" ? value : ""),
);
/** Earlier releases took a list too, with its indexes as the names. */
const labelMap = mapped<Labels, Labels>(
  mapOf(labelValue),
  (wire) => wire,
  (given) => (Array.isArray(given) ? Object.fromEntries(Object.entries(given)) : given),
);

export const labels: Codec<Labels> = refined(labelMap, (all) => {
  const entries = Object.entries(all);
  if (entries.length > LABELS_MAX) {
    return new Flaw(`has ${entries.length} labels, at most ${LABELS_MAX} allowed`);
  }
  for (const [label, value] of entries) {
    const flaw = textFlaw(label, NAME_RULES);
    if (flaw !== undefined) return new Flaw(`a label's name ${flaw.problem}`);
    const valueFlaw = textFlaw(value, { max: LABEL_VALUE_CHARS_MAX });
    if (valueFlaw !== undefined) return valueFlaw.within(`["${label}"]`);
  }
  return all;
});

export const keyRules: Codec<readonly string[]> = list(
  text({ min: 1, max: KEY_RULE_CHARS_MAX, pattern: /^[ -~]*$/, form: "printable ASCII" }),
  { max: KEY_RULES_MAX },
);
