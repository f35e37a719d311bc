/**
 * The codecs of values that many messages share, and that bounds alone do not describe. The rules
 * in the proto files name them (described.ts).
 */

import type { GroupId, Revision } from "../base/brands.ts";
import { type Bytes, utf8ToBytes } from "../base/bytes.ts";
import { crc32c } from "../base/crc32c.ts";
import { isValidSpan, type Span, WHOLE_SPAN } from "../base/span.ts";
import {
  ADDRESS_CHARS_MAX,
  KEY_BYTES_MAX,
  LABEL_VALUE_CHARS_MAX,
  LABELS_MAX,
  NAME_CHARS_MAX,
  PAGE_SIZE_DEFAULT,
  PAGE_SIZE_MAX,
  WHY_CHARS_MAX,
} from "./limits.ts";
import { type Codec, Flaw, mapped, optional, refined } from "./protobuf/codec.ts";
import { mapOf, message } from "./protobuf/messages.ts";
import { rejectType } from "./protobuf/mistyped.ts";
import {
  bytes,
  enumOf,
  prose,
  string,
  text,
  textFlaw,
  uint32,
  UINT32_MAX,
  uint64,
  varint,
} from "./protobuf/scalars.ts";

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

export const key: Codec<Bytes> = bytes(KEY_BYTES_MAX);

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

export const address: Codec<string> = text({
  min: 1,
  max: ADDRESS_CHARS_MAX,
  pattern: /^[\x21-\x7e]+$/,
  form: "printable ASCII without spaces",
});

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

/** One spelling inside, lower case without dashes: two spellings are not two UUIDs. */
export const uuid: Codec<string> = refined(string, (wire) => {
  const value = wire.length > 64 ? "" : wire.replaceAll("-", "").toLowerCase();
  return /^[0-9a-f]{32}$/.test(value) ? value : new Flaw("must be 32 hex digits, dashes allowed");
});

export const zone: Codec<string> = mapped(
  optional(orNumber(name)),
  (given) => given ?? "",
  (value) => value,
);

export type ReadOptions =
  | { readonly kind: "linearizable" }
  /** `group`: the revision's. A read of another group is linearizable instead. */
  | { readonly kind: "atLeast"; readonly revision: Revision; readonly group?: GroupId }
  /** With a bound (at least 1 ms): the response reflects everything acknowledged that long ago. */
  | { readonly kind: "local"; readonly maxStalenessMs?: number };

export const LINEARIZABLE: ReadOptions = { kind: "linearizable" };

interface ReadFields {
  readonly consistency: ReadOptions["kind"];
  readonly atLeastRevision: Revision | undefined;
  readonly maxStalenessMs: number | undefined;
  readonly atLeastGroup: GroupId | undefined;
}

const readFields: Codec<ReadFields> = message({
  consistency: enumOf(
    { linearizable: "LINEARIZABLE", atLeast: "AT_LEAST", local: "LOCAL" },
    "linearizable",
  ),
  atLeastRevision: optional(uint64()),
  // A bound of 0 must be rejected and not become none. One beyond 49 days is sent as 49 days.
  maxStalenessMs: optional(
    uint32({ min: 1 }, (boundMs) => Math.min(boundMs, UINT32_MAX - 1) || -1),
  ),
  atLeastGroup: optional(uint32()),
});

/** Absent: linearizable. A field that would have no effect is rejected, not ignored. */
export const readOptions: Codec<ReadOptions> = mapped(
  optional(readFields),
  (fields) => {
    if (fields === undefined) return LINEARIZABLE;
    const { consistency: kind, atLeastGroup: group, atLeastRevision, maxStalenessMs } = fields;
    if (group !== undefined && kind !== "atLeast") {
      return new Flaw("is for AT_LEAST only", "at_least_group");
    }
    if (atLeastRevision !== undefined && kind !== "atLeast") {
      return new Flaw("is for AT_LEAST only", "at_least_revision");
    }
    if (maxStalenessMs !== undefined) {
      if (kind === "local") return { kind, maxStalenessMs };
      return new Flaw("is for LOCAL only", "max_staleness_ms");
    }
    if (kind !== "atLeast") return { kind };
    return { kind, revision: atLeastRevision ?? (0 as Revision), ...(group && { group }) };
  },
  (given): ReadFields => {
    const read = given ?? LINEARIZABLE;
    const boundMs = read.kind === "local" ? read.maxStalenessMs : undefined;
    return {
      // Linearizable satisfies whatever level a caller meant, so a misspelt one is not an error.
      consistency: read.kind === "local" || read.kind === "atLeast" ? read.kind : "linearizable",
      atLeastRevision: read.kind === "atLeast" ? read.revision : undefined,
      atLeastGroup: read.kind === "atLeast" ? read.group : undefined,
      maxStalenessMs: boundMs,
    };
  },
);

export const msOrNever: Codec<number | undefined> = mapped(
  uint32({ max: UINT32_MAX }),
  (wire) => (wire === UINT32_MAX ? undefined : wire),
  (value) => value ?? UINT32_MAX,
);

/** Why a caller asks for a change. */
export const why: Codec<string> = orNumber(prose({ max: WHY_CHARS_MAX }));

export const pageSize: Codec<number> = refined(
  uint32({ max: PAGE_SIZE_MAX }),
  (size) => size || PAGE_SIZE_DEFAULT,
);

/** Decodes any value, so that the handler can count the reports that it rejects. */
export const amount: Codec<number> = varint<number>(["TYPE_UINT64"], Number, Number);

/** Nonces are only compared, so one above 2^53 is folded into 53 bits instead of rejected. */
export const nonce: Codec<number> = varint<number>(
  ["TYPE_UINT64"],
  (wire) => (typeof wire === "number" ? wire : Number(BigInt.asUintN(53, wire) ^ (wire >> 53n))),
  (value, writer) => {
    if (Number.isSafeInteger(value) && value >= 0) return value;
    // Random values of other kinds must stay distinct, or a cloned process would go unnoticed.
    const canDiffer = Number.isFinite(value) || ["string", "bigint"].includes(typeof value);
    if (!canDiffer) rejectType(writer, value, "a random whole number");
    return crc32c(utf8ToBytes(String(value)));
  },
);

/** A store's long error message must not end its node, so it is cut. */
export const cause: Codec<string> = refined(string, (given) =>
  given.slice(0, WHY_CHARS_MAX).replace(/\p{Surrogate}$/u, ""),
);
