/**
 * What all features of a shard share: the plain results, and the tables that belong to no command.
 */

import { type Codec, oneOf, optional, struct, text, uint } from "../../../common/base/codec.ts";
import { requestsTable } from "../common/requests/requests-table.ts";
import type { Table } from "../common/snapshot/table.ts";
import { REFUSAL_REASONS, type ShardResult } from "./answers.ts";
import { LEDGER_TABLE } from "./ledger/ledger.ts";
import { rangeRecordCodec } from "./ranges/record-codec.ts";
import type { ShardFeature, ShardState } from "./state.ts";
import { recordBytes } from "./types.ts";
import { VERSION_TABLE } from "./upgrade.ts";

export const COMMON: ShardFeature<"common"> = {
  commands: {},
  results: {
    done: { tag: 1, fields: struct({}) },
    refused: {
      tag: 2,
      fields: struct({
        reason: oneOf(REFUSAL_REASONS),
        subject: text,
        item: optional(uint),
        range: optional(rangeRecordCodec),
        waitMs: optional(uint),
      }),
      bytes: ({ subject, range }) => subject.length + (range ? recordBytes(range) : 0),
    },
  },
  tables: [VERSION_TABLE, LEDGER_TABLE],
};

export function shardRequestsTable(result: Codec<ShardResult>): Table<ShardState> {
  return requestsTable({ client: 10, answer: 11, floor: 12 }, result);
}
