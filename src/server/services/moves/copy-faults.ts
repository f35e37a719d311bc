/**
 * The handler of `ListCopyFaults`. Each shard reports on its own ranges and movers.
 */

import { copyFaults } from "../../../balancer/copies/faults.ts";
import { list, struct, text, uint } from "../../../base/codec.ts";
import { ok } from "../../../base/result.ts";
import type * as api from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import { ITEMS_MAX } from "../../../wire/limits.ts";
import { queryShards, shardQuery, type ShardQuery } from "../../shards/shard-queries.ts";
import { headerOf } from "../common/cluster-groups.ts";
import type { Serving } from "../common/serving.ts";
import type { Answer } from "./reading.ts";

export const COPY_FAULTS: ShardQuery<number, readonly api.CopyFault[]> = shardQuery(
  "CopyFaults",
  uint,
  list(struct<api.CopyFault>({ reason: text, subject: text, message: text })),
  (source, countMax) => copyFaults(source).slice(0, countMax),
);

export async function listCopyFaults(
  groups: Serving,
  _request: object,
  context: CallContext,
): Answer<api.ListCopyFaultsAnswer> {
  const parts = await queryShards(groups, COPY_FAULTS, ITEMS_MAX, context);
  if (!parts.ok) return parts;
  // Every shard hears of a failing store.
  const distinct = new Map(parts.value.flat().map((fault) => [fault.message, fault]));
  const faults = [...distinct.values()].slice(0, ITEMS_MAX);
  return ok({ header: headerOf(groups, groups.root.group), faults });
}
