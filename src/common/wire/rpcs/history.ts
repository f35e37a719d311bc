/**
 * Ownership history: the changes of a key or a range, and a key's owner at an earlier moment
 * (proto/cadastre/v1/history.proto).
 */

import type { Epoch, GroupId, Revision } from "../../base/brands.ts";
import { type Bytes, EMPTY_BYTES } from "../../base/bytes.ts";
import type { Span } from "../../base/span.ts";
import { HISTORY_PAGE_MAX, LINE_CHARS_MAX } from "../limits.ts";
import { Flaw, optional } from "../protobuf/codec.ts";
import { type Fields, list, message } from "../protobuf/messages.ts";
import { bool, flag, string, prose, uint32, uint64 } from "../protobuf/scalars.ts";
import { inKeyspace, type Loose, onRange, type Rpc, unary } from "../rpc.ts";
import { header, type HeaderAnswer, key, name, type Owner, owner, spanOrWhole } from "./common.ts";
import { pageToken } from "./reads.ts";

export interface PastRange {
  readonly rangeId: string;
  readonly span: Span;
  readonly epoch: Epoch;
  readonly owner: Owner | undefined;
}

/** One change, with the range as the change left it. */
export interface HistoryEvent extends PastRange {
  readonly revision: Revision;
  /** Unix time, by the clock of the server that proposed the change. */
  readonly timeMs: number | undefined;
  /** One word; docs/reference/console.md lists them. */
  readonly cause: string;
  /** An authenticated identity as "role/name", or "planner". */
  readonly actor: string | undefined;
  readonly reason: string | undefined;
  readonly previousOwner: Owner | undefined;
  /** Of a split or a merge: the ranges before and after it, in key order. */
  readonly fromRangeIds: readonly string[];
  readonly toRangeIds: readonly string[];
}

/** Names a range, or a keyspace and a key. */
export interface GetHistoryRequest {
  readonly keyspace?: string | undefined;
  readonly key: Bytes;
  readonly hashKey?: boolean | undefined;
  readonly rangeId?: string | undefined;
  readonly pageSize?: number | undefined;
  readonly pageToken?: string | undefined;
}

export interface GetHistoryAnswer extends HeaderAnswer {
  readonly keyspace: string;
  /** The latest events, oldest first. The next page has earlier ones. */
  readonly events: readonly HistoryEvent[];
  readonly nextPageToken: string;
  /** On the last page: changes up to it are not retained. undefined: the history is complete. */
  readonly compactedRevision: Revision | undefined;
}

/** Has either a revision or a Unix time. */
export interface LookupAtRequest {
  readonly keyspace: string;
  readonly key: Bytes;
  readonly hashKey?: boolean | undefined;
  readonly revision?: Revision | undefined;
  readonly timeMs?: number | undefined;
}

export interface LookupAtAnswer extends HeaderAnswer {
  readonly range: PastRange;
  /** The change that led to this state, if it is retained. */
  readonly since: HistoryEvent | undefined;
  /** The next change, if there has been one. */
  readonly until: HistoryEvent | undefined;
}

const line = optional(prose({ max: LINE_CHARS_MAX }));

const pastRange: Fields<PastRange> = {
  rangeId: name,
  span: spanOrWhole,
  epoch: uint64(),
  owner: optional(owner),
};

const event = message<HistoryEvent>({
  revision: uint64(),
  timeMs: optional(uint64()),
  cause: name,
  actor: line,
  reason: line,
  ...pastRange,
  previousOwner: optional(owner),
  fromRangeIds: list(name),
  toRangeIds: list(name),
});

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
  request: message(
    {
      keyspace: optional(name),
      key,
      hashKey: flag,
      rangeId: optional(name),
      pageSize: optional(uint32({ max: HISTORY_PAGE_MAX })),
      pageToken: optional(pageToken),
    },
    unclearSubject,
  ),
  answer: message({
    header,
    keyspace: name,
    events: list(event),
    nextPageToken: pageToken,
    compactedRevision: optional(uint64()),
  }),
  complete: (input) => ({ ...input, key: input.key ?? EMPTY_BYTES }),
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
    request: message<LookupAtRequest>(
      {
        keyspace: name,
        key,
        hashKey: flag,
        revision: optional(uint64()),
        timeMs: optional(uint64()),
      },
      ({ revision, timeMs }) =>
        (revision === undefined) === (timeMs === undefined)
          ? new Flaw("set either this or time_ms, to 1 or more", "revision")
          : undefined,
    ),
    answer: message({
      header,
      range: message(pastRange),
      since: optional(event),
      until: optional(event),
    }),
  },
);

export interface ListEventsRequest {
  readonly group: GroupId;
}

export interface RecentEvent {
  readonly timeMs: number;
  readonly keyspace: string;
  readonly cause: string;
  readonly reason: string;
  readonly rangeId: string;
  readonly count: number;
  readonly isPartial: boolean;
  readonly nodeIds: readonly string[];
  readonly nodeCount: number;
}

export interface ListEventsAnswer extends HeaderAnswer {
  readonly events: readonly RecentEvent[];
}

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
    request: message({ group: uint32() }),
    answer: message({
      header,
      events: list(
        message({
          timeMs: uint64(),
          keyspace: name,
          cause: name,
          reason: prose({ max: Infinity }),
          rangeId: string,
          count: uint32(),
          isPartial: bool,
          nodeIds: list(name),
          nodeCount: uint32(),
        }),
      ),
    }),
  },
);
