/**
 * Listing, enabling and splitting the metadata shards (proto/cadastre/v1/shards.proto).
 */

import type { GroupId, ServerId } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import type { Span } from "../../../base/span.ts";
import { type Codec, optional } from "../../protobuf/codec.ts";
import { list, message, numbers } from "../../protobuf/messages.ts";
import { bool, flag, string, uint32, uint64, word } from "../../protobuf/scalars.ts";
import { type Rpc, unary } from "../../rpc.ts";
import { type Header, header, type HeaderAnswer, key, name, span } from "../common.ts";

export interface ShardRecord {
  readonly group: GroupId;
  readonly spans: readonly { readonly keyspace: string; readonly span: Span }[];
  readonly rangeCount: number;
  /** None of its servers answers, so `rangeCount` is unknown. */
  readonly uncounted?: boolean | undefined;
  /** The voters. */
  readonly serverIds: readonly ServerId[];
  readonly leaderServerId: ServerId | undefined;
  /** The goal of the move under way. */
  readonly movingToServerIds?: readonly ServerId[] | undefined;
  /** An operator chose its servers. */
  readonly pinned?: boolean | undefined;
}

export interface ListShardsAnswer {
  readonly header: Header;
  readonly shards: readonly ShardRecord[];
  /** Whether new keyspaces go to every shard. If not, they go to the first. */
  readonly enabled: boolean;
  readonly split?: ShardSplitRecord | undefined;
  /** The last split that was abandoned. */
  readonly abandoned?: { readonly group: GroupId; readonly why: string } | undefined;
}

/** A split under way. */
export interface ShardSplitRecord {
  readonly parent: GroupId;
  /** The new shard. */
  readonly group: GroupId;
  readonly keyspace: string;
  readonly span: Span;
  readonly phase: "copying" | "committed" | "switched";
}

export interface SplitShardRequest {
  readonly keyspace: string;
  /** The start of a range. The keys from here to the end of their shard's span move. */
  readonly key: Bytes;
  /** Confirms the opt-in of `enableShards`, if it has not been made yet. */
  readonly enable?: boolean | undefined;
}

export interface SplitShardAnswer extends HeaderAnswer {
  /** The shard whose span starts, or will start, at the key. */
  readonly group: GroupId;
}

export interface AbandonShardSplitRequest {
  /** The new shard. */
  readonly group: GroupId;
}

type NoFields = Readonly<Record<never, never>>;

const shardRecord: Codec<ShardRecord> = message({
  group: uint32(),
  spans: list(message({ keyspace: name, span })),
  rangeCount: uint64(),
  serverIds: numbers({ min: 1 }),
  leaderServerId: optional(uint32()),
  movingToServerIds: optional(numbers({ min: 1 })),
  pinned: flag,
  uncounted: flag,
});

const splitRecord: Codec<ShardSplitRecord> = message({
  parent: uint32(),
  group: uint32(),
  keyspace: name,
  span,
  phase: word("copying", "committed", "switched"),
});

export const listShards: Rpc<"keyspaces", NoFields, ListShardsAnswer> = unary(
  "keyspaces",
  "ListShards",
  {
    role: "reader",
    retry: "read",
    group: "root",
    onSplit: "byHandler",
    request: message({}),
    answer: message({
      header,
      shards: list(shardRecord),
      enabled: bool,
      split: optional(splitRecord),
      abandoned: optional(message({ group: uint32<GroupId>(), why: string })),
    }),
  },
);

/** Cannot be undone. */
export const enableShards: Rpc<"keyspaces", NoFields, HeaderAnswer> = unary(
  "keyspaces",
  "EnableShards",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
    request: message({}),
    answer: message({ header }),
  },
);

/** Answers once the split is recorded. `listShards` shows it until it has ended. */
export const splitShard: Rpc<"keyspaces", SplitShardRequest, SplitShardAnswer> = unary(
  "keyspaces",
  "SplitShard",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
    request: message({ keyspace: name, key, enable: flag }),
    answer: message({ header, group: uint32() }),
  },
);

export const abandonShardSplit: Rpc<"keyspaces", AbandonShardSplitRequest, HeaderAnswer> = unary(
  "keyspaces",
  "AbandonShardSplit",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
    request: message({ group: uint32({ min: 1 }) }),
    answer: message({ header }),
  },
);

export interface MoveShardRequest {
  readonly group: GroupId;
  /** Three or five. None: the cluster may choose again. */
  readonly serverIds: readonly ServerId[];
}

/** Answers once the move is recorded. `listShards` shows it until it has ended. */
export const moveShard: Rpc<"keyspaces", MoveShardRequest, HeaderAnswer> = unary(
  "keyspaces",
  "MoveShard",
  {
    role: "admin",
    retry: "idempotent",
    group: "root",
    onSplit: "unaffected",
    request: message({ group: uint32({ min: 1 }), serverIds: numbers({ min: 1 }, { max: 5 }) }),
    answer: message({ header }),
  },
);
