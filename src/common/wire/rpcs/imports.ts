/**
 * Replacing a keyspace's whole map: by a list of split keys, or by an import that is staged in
 * parts (proto/cadastre/v1/keyspaces.proto). Keys must ascend, and one call fits one log entry.
 */

import { type Bytes, compareBytes } from "../../base/bytes.ts";
import { described } from "../described.ts";
import { key, name } from "../formats.ts";
import type {
  AbortImportRequest,
  CommitImportAnswer,
  CommitImportRequest,
  DefineRangesAnswer,
  DefineRangesRequest,
  HeaderAnswer,
  ImportRow,
  StageImportAnswer,
  StageImportRequest,
} from "../generated/messages.ts";
import { BULK_BYTES_MAX, REPLICAS_MAX, SPLIT_KEYS_MAX } from "../limits.ts";
import { type Codec, Flaw, optional, refined } from "../protobuf/codec.ts";
import { list } from "../protobuf/messages.ts";
import { inKeyspace, type Rpc, unary } from "../rpc.ts";

export const splitKeys: Codec<readonly Bytes[]> = refined(
  list(key, { max: SPLIT_KEYS_MAX }),
  (keys) => {
    if (keys[0]?.length === 0) return new Flaw("is empty, below every key", "[0]");
    const at = firstNotAscending(keys);
    if (at !== -1) return new Flaw("is not above the key before it", `[${at}]`);
    return tooManyBytes(keys.reduce((total, one) => total + one.length, 0)) ?? keys;
  },
);

export const defineRanges: Rpc<"keyspaces", DefineRangesRequest, DefineRangesAnswer> = unary(
  "keyspaces",
  "DefineRanges",
  {
    role: "operator",
    scope: inKeyspace,
    retry: "requestId",
    group: (request) => request.keyspace,
    onSplit: "unaffected",
    request: described({ splitKeys }),
  },
);

const IMPORT_STEP = {
  role: "operator",
  scope: inKeyspace,
  retry: "idempotent",
  group: (request: { readonly keyspace: string }) => request.keyspace,
} as const;

const replicaIds: Codec<readonly string[]> = refined(list(name, { max: REPLICAS_MAX }), (ids) =>
  new Set(ids).size === ids.length ? ids : new Flaw("names a node twice"),
);

const importRow: Codec<ImportRow> = described({
  intendedReplicas: optional(replicaIds),
});

export const stageImport: Rpc<"keyspaces", StageImportRequest, StageImportAnswer> = unary(
  "keyspaces",
  "StageImport",
  {
    ...IMPORT_STEP,
    onSplit: "unaffected",
    request: described({ rows: list(importRow, { min: 1 }) }, ({ part, rows }) =>
      rowsFlaw(part, rows)?.within("rows"),
    ),
  },
);

export const commitImport: Rpc<"keyspaces", CommitImportRequest, CommitImportAnswer> = unary(
  "keyspaces",
  "CommitImport",
  {
    ...IMPORT_STEP,
    onSplit: "unaffected",
  },
);

export const abortImport: Rpc<"keyspaces", AbortImportRequest, HeaderAnswer> = unary(
  "keyspaces",
  "AbortImport",
  {
    ...IMPORT_STEP,
    onSplit: "unaffected",
  },
);

export function hasReplicas(rows: readonly ImportRow[]): boolean {
  return rows.some(({ intendedReplicas }) => Boolean(intendedReplicas?.length));
}

function rowsFlaw(part: number, rows: readonly ImportRow[]): Flaw | undefined {
  const startsAtMinusInfinity = rows[0]?.startKey.length === 0;
  if (part === 0 && !startsAtMinusInfinity) {
    return new Flaw("must be empty: part 0 starts at -inf", "[0].start_key");
  }
  if (part > 0 && startsAtMinusInfinity) {
    return new Flaw("is empty: only part 0 starts at -inf", "[0].start_key");
  }
  const at = firstNotAscending(rows.map((row) => row.startKey));
  if (at !== -1) return new Flaw("is not above the key before it", `[${at}].start_key`);
  return tooManyBytes(rows.reduce((total, row) => total + importRowBytes(row), 0));
}

/** What counts towards {@link BULK_BYTES_MAX} in an import part. */
export function importRowBytes(row: ImportRow): number {
  const replicaBytes = row.intendedReplicas?.join("").length ?? 0;
  return row.startKey.length + (row.intendedNodeId?.length ?? 0) + replicaBytes;
}

/** Position of the first key that does not lie above its predecessor; -1: none. */
function firstNotAscending(keys: readonly Bytes[]): number {
  return keys.findIndex((one, at) => {
    const previous = keys[at - 1];
    return previous !== undefined && compareBytes(previous, one) >= 0;
  });
}

function tooManyBytes(bytesTotal: number): Flaw | undefined {
  if (bytesTotal <= BULK_BYTES_MAX) return undefined;
  return new Flaw(`holds ${bytesTotal} bytes, at most ${BULK_BYTES_MAX} allowed; send it in parts`);
}
