/**
 * Ownership history: the changes of a key or a range, and a key's owner at an earlier moment
 * (proto/cadastre/v1/history.proto).
 */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { described } from "../described.ts";
import type {
  GetHistoryAnswer,
  GetHistoryRequest,
  ListEventsAnswer,
  ListEventsRequest,
  LookupAtAnswer,
  LookupAtRequest,
} from "../generated/messages.ts";
import { Flaw } from "../protobuf/codec.ts";
import { inKeyspace, type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { statedPosition } from "./lookups.ts";

/** Lists the changes of a key or a range, through the splits and merges that led to it. */
export const getHistory: Rpc<
  "directory",
  GetHistoryRequest,
  GetHistoryAnswer,
  Loose<GetHistoryRequest, "key">
> = unary("directory", "GetHistory", {
  role: "reader",
  scope: ({ keyspace, rangeId = "" }) =>
    keyspace === undefined ? onRange({ rangeId }) : inKeyspace({ keyspace }),
  retry: "read",
  group: "any",
  onSplit: "byHandler",
  request: described({}, unclearSubject),
  complete: (input) => ({
    ...input,
    key: input.key ?? EMPTY_BYTES,
    isPosition: statedPosition(input.isPosition, input.hashKey),
  }),
});

function unclearSubject(request: GetHistoryRequest): Flaw | undefined {
  if (request.rangeId !== undefined) {
    return request.key.length > 0 ? new Flaw("does not go with range_id", "key") : undefined;
  }
  return request.keyspace === undefined
    ? new Flaw("is required without range_id", "keyspace")
    : undefined;
}

/** Says who owned a key at a revision or a time. Fails with COMPACTED outside the retention. */
export const lookupAt: Rpc<"directory", LookupAtRequest, LookupAtAnswer> = unary(
  "directory",
  "LookupAt",
  {
    role: "reader",
    scope: inKeyspace,
    retry: "read",
    group: "any",
    onSplit: "byHandler",
    request: described<LookupAtRequest>({}, ({ revision, timeMs }) =>
      (revision === undefined) === (timeMs === undefined)
        ? new Flaw("set either this or time_ms, to 1 or more", "revision")
        : undefined,
    ),
    complete: (input) => ({
      ...input,
      isPosition: statedPosition(input.isPosition, input.hashKey),
    }),
  },
);

/** Lists the latest changes of a whole shard. */
export const listEvents: Rpc<"directory", ListEventsRequest, ListEventsAnswer> = unary(
  "directory",
  "ListEvents",
  {
    role: "reader",
    scope: () => ({ keyspaces: [] }),
    limitTo: (answer, names) => ({
      ...answer,
      events: answer.events.filter(({ keyspace }) => names.includes(keyspace)),
    }),
    retry: "read",
    group: (request) => request.group,
    onSplit: "byCaller",
  },
);
