/**
 * Reading the map: lookups by key, one range by its id, and lists of ranges
 * (proto/cadastre/v1/directory.proto). Reads are linearizable unless `read` says otherwise.
 */

import { type Key, keyToBytes, type WithKey } from "../../base/key.ts";
import { WHOLE_SPAN } from "../../base/span.ts";
import { described } from "../described.ts";
import { LINEARIZABLE } from "../formats.ts";
import type {
  GetRangeAnswer,
  GetRangeRequest,
  ListRangesAnswer,
  ListRangesRequest,
  LookupAnswer,
  LookupBatchAnswer,
  LookupBatchRequest,
  LookupRequest,
} from "../generated/messages.ts";
import { cached, type Codec, Flaw } from "../protobuf/codec.ts";
import { list } from "../protobuf/messages.ts";
import { booleanOf } from "../protobuf/mistyped.ts";
import { inKeyspace, type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { pageRequest } from "./reads.ts";
import { route } from "./records.ts";

/** In a hash keyspace. */
const POSITION_BYTES = 8;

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
  complete: (input) => ({
    ...input,
    key: keyToBytes(input.key),
    hashKey: input.hashKey ?? ((isText(input.key) && !input.isPosition) || undefined),
    isPosition: statedPosition(input.isPosition, input.hashKey),
    read: input.read ?? LINEARIZABLE,
  }),
});

export const lookupBatchRequest: Codec<LookupBatchRequest> = described();

export const lookupBatchAnswer: Codec<LookupBatchAnswer> = described(
  {
    // Routes are most of the answer, and the same ones are asked for again and again.
    routes: list(cached(route)),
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
  answer: lookupBatchAnswer,
  complete: (input) => ({
    ...input,
    keys: input.keys.map(keyToBytes),
    hashKeys: input.hashKeys ?? ((areKeys(input.keys) && !input.isPosition) || undefined),
    isPosition: statedPosition(input.isPosition, input.hashKeys),
    read: input.read ?? LINEARIZABLE,
  }),
});

/**
 * The library always sends the field, so a server refuses its unmarked bytes at any fleet version.
 * A caller that says not to hash its bytes has marked them too.
 */
export function statedPosition(
  isPosition: boolean | undefined,
  hashKey: boolean | undefined,
): boolean {
  return isPosition ?? hashKey === false;
}

/** One flag covers the whole batch, so text beside what may be a position stays unmarked. */
function areKeys(keys: readonly Key[]): boolean {
  const mayBePosition = (key: Key): boolean =>
    typeof key !== "string" && key.length === POSITION_BYTES;
  return keys.some(isText) && !keys.some(mayBePosition);
}

/** Text is never a position, even if it has eight bytes. "" stands for the start of a keyspace. */
function isText(given: Key): boolean {
  return typeof given === "string" && given !== "";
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
  complete: (input) => ({ ...input, read: input.read ?? LINEARIZABLE }),
});

export type ListRangesInput = Loose<
  ListRangesRequest,
  "span" | "nodeId" | "unownedOnly" | "pageSize" | "pageToken" | "read"
>;

/** One page. Defaults: the whole keyspace, any node, owned or not, from the first page. */
export const listRanges: Rpc<"directory", ListRangesRequest, ListRangesAnswer, ListRangesInput> =
  unary("directory", "ListRanges", {
    role: "reader",
    scope: inKeyspace,
    retry: "read",
    group: (request) => request.group ?? request.keyspace,
    routingKey: (request) => ({ key: request.span.startKey }),
    onSplit: "byHandler",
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
