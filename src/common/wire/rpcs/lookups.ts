/**
 * Reading the map: lookups by key, one range by its id, and lists of ranges
 * (proto/cadastre/v1/directory.proto). Reads are linearizable unless `read` says otherwise.
 */

import type { Bytes } from "../../base/bytes.ts";
import { type Key, keyToBytes, type WithKey } from "../../base/key.ts";
import { type Span, WHOLE_SPAN } from "../../base/span.ts";
import { ITEMS_MAX } from "../limits.ts";
import { cached, type Codec, Flaw, optional, present } from "../protobuf/codec.ts";
import { list, message, numbers, partOf } from "../protobuf/messages.ts";
import { booleanOf } from "../protobuf/mistyped.ts";
import { bool, flag, uint64 } from "../protobuf/scalars.ts";
import { inKeyspace, type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { addresses, header, key, name, spanOrWhole, type Header } from "./common.ts";
import {
  LINEARIZABLE,
  pageFields,
  pageRequest,
  pageToken,
  type ReadAnswer,
  type ReadOptions,
  readOptions,
  staleness,
  type ShardChoice,
  group,
} from "./reads.ts";
import { type RangeRecord, rangeRecord, type Route, route } from "./records.ts";

/** In a hash keyspace. */
const POSITION_BYTES = 8;

export interface LookupRequest extends ShardChoice {
  readonly keyspace: string;
  readonly key: Bytes;
  readonly read: ReadOptions;
  /**
   * The server hashes `key`. Without that, a key of a hash keyspace must be a position. The
   * library's default is true for a string, and false for bytes.
   */
  readonly hashKey?: boolean | undefined;
}

export interface LookupAnswer extends ReadAnswer {
  readonly route: Route;
  /** Where the key lies; only with `hashKey`. */
  readonly position?: Bytes | undefined;
}

export const lookup: Rpc<
  "directory",
  LookupRequest,
  LookupAnswer,
  WithKey<Loose<LookupRequest, "read">>
> = unary("directory", "Lookup", {
  role: "reader",
  scope: inKeyspace,
  retry: "read",
  group: (request) => request.group ?? request.keyspace,
  routingKey: (request) => ({ key: request.key, mustHash: booleanOf(request.hashKey) }),
  onSplit: "byHandler",
  request: message({ keyspace: name, key, read: readOptions, hashKey: flag, group }),
  answer: message({ header, route, staleness, position: present(key) }),
  complete: (input) => ({
    ...input,
    key: keyToBytes(input.key),
    hashKey: input.hashKey ?? (isText(input.key) || undefined),
    read: input.read ?? LINEARIZABLE,
  }),
});

export interface LookupBatchRequest extends ShardChoice {
  readonly keyspace: string;
  readonly keys: readonly Bytes[];
  readonly read: ReadOptions;
  /** As `hashKey` of a single lookup, for all keys. */
  readonly hashKeys?: boolean | undefined;
}

export interface LookupBatchAnswer extends ReadAnswer {
  readonly routes: readonly Route[];
  readonly routeOfKey: readonly number[];
  /** Where each key lies; only with `hashKeys`. */
  readonly positions?: readonly Bytes[] | undefined;
  /** If the keys lie in several shards. A route is as of the header of its descriptor's group. */
  readonly otherHeaders?: readonly Header[] | undefined;
}

export const lookupBatchRequest: Codec<LookupBatchRequest> = message({
  keyspace: name,
  keys: list(key, { min: 1, max: ITEMS_MAX }),
  read: readOptions,
  hashKeys: flag,
  group,
});

export const lookupBatchAnswer: Codec<LookupBatchAnswer> = message(
  {
    header,
    // Routes are most of the answer, and the same ones are asked for again and again.
    routes: list(cached(route)),
    routeOfKey: numbers({}),
    staleness,
    positions: optional(list(key, { max: ITEMS_MAX })),
    otherHeaders: optional(list(header)),
  },
  ({ routes, routeOfKey }) => {
    const strayAt = routeOfKey.findIndex((index) => index >= routes.length);
    return strayAt === -1 ? undefined : new Flaw("names no route", `route_of_key[${strayAt}]`);
  },
);

export const lookupBatch: Rpc<
  "directory",
  LookupBatchRequest,
  LookupBatchAnswer,
  Omit<Loose<LookupBatchRequest, "read">, "keys"> & { readonly keys: readonly Key[] }
> = unary("directory", "LookupBatch", {
  role: "reader",
  scope: inKeyspace,
  retry: "read",
  group: (request) => request.group ?? request.keyspace,
  routingKey: ({ keys: [first], hashKeys }) =>
    first && { key: first, mustHash: booleanOf(hashKeys) },
  onSplit: "byHandler",
  request: lookupBatchRequest,
  answer: lookupBatchAnswer,
  complete: (input) => ({
    ...input,
    keys: input.keys.map(keyToBytes),
    hashKeys: input.hashKeys ?? hashesByDefault(input.keys),
    read: input.read ?? LINEARIZABLE,
  }),
});

/** One flag covers the whole batch, so text beside what may be a position cannot be told apart. */
function hashesByDefault(keys: readonly Key[]): true | undefined {
  if (!keys.some(isText)) return undefined;
  if (!keys.some((key) => typeof key !== "string" && key.length === POSITION_BYTES)) return true;
  // A hash keyspace refuses such text as a position, and a range keyspace takes both as keys.
  if (keys.some((key) => isText(key) && keyToBytes(key).length !== POSITION_BYTES))
    return undefined;
  throw new RangeError("the batch mixes text with bytes that may be positions; set hashKeys");
}

/** Text is never a position, even if it has eight bytes. "" stands for the start of a keyspace. */
function isText(given: Key): boolean {
  return typeof given === "string" && given !== "";
}

export interface GetRangeRequest extends ShardChoice {
  readonly rangeId: string;
  readonly read: ReadOptions;
}

export interface GetRangeAnswer extends ReadAnswer {
  readonly range: RangeRecord;
  readonly leaseRemainingMs: number;
  readonly addresses: readonly string[];
}

export const getRange: Rpc<
  "directory",
  GetRangeRequest,
  GetRangeAnswer,
  Loose<GetRangeRequest, "read">
> = unary("directory", "GetRange", {
  role: "reader",
  scope: onRange,
  retry: "read",
  group: (request) => request.group,
  onSplit: "searchById",
  request: message({ rangeId: name, read: readOptions, group }),
  answer: message({ header, range: rangeRecord, leaseRemainingMs: uint64(), addresses, staleness }),
  complete: (input) => ({ ...input, read: input.read ?? LINEARIZABLE }),
});

export interface ListRangesRequest extends ShardChoice {
  readonly keyspace: string;
  readonly span: Span;
  readonly nodeId: string | undefined;
  readonly unownedOnly: boolean;
  readonly pageSize: number;
  readonly pageToken: string;
  readonly read: ReadOptions;
}

export type ListRangesInput = Loose<
  ListRangesRequest,
  "span" | "nodeId" | "unownedOnly" | "pageSize" | "pageToken" | "read"
>;

export interface ListRangesAnswer extends ReadAnswer {
  readonly ranges: readonly RangeRecord[];
  /** Empty: the last page. */
  readonly nextPageToken: string;
  /** If the page reaches into further shards. */
  readonly otherHeaders?: readonly Header[] | undefined;
}

/** One page. Defaults: the whole keyspace, any node, owned or not, from the first page. */
export const listRanges: Rpc<"directory", ListRangesRequest, ListRangesAnswer, ListRangesInput> =
  unary("directory", "ListRanges", {
    role: "reader",
    scope: inKeyspace,
    retry: "read",
    group: (request) => request.group ?? request.keyspace,
    routingKey: (request) => ({ key: request.span.startKey }),
    onSplit: "byHandler",
    request: partOf({
      keyspace: name,
      span: spanOrWhole,
      nodeId: optional(name),
      unownedOnly: bool,
      ...pageFields,
      group,
      read: readOptions,
    }),
    answer: message({
      header,
      ranges: list(rangeRecord),
      nextPageToken: pageToken,
      staleness,
      otherHeaders: optional(list(header)),
    }),
    masks: "ranges",
    complete: ({ keyspace, span = WHOLE_SPAN, nodeId, unownedOnly = false, ...input }) => {
      const read = input.read ?? LINEARIZABLE;
      return {
        keyspace,
        span,
        nodeId,
        unownedOnly,
        ...pageRequest(input),
        read,
        group: input.group,
      };
    },
  });
