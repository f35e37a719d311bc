/**
 * The types of the public API: keys are bytes, open ends are undefined, and numbers are branded.
 * The proto files document each field's meaning and bounds, under the same names.
 */

export type { Labels, ReadOptions } from "./formats.ts";
export type * from "./generated/messages.ts";
export type * from "./rpcs/cluster/backups.ts";
export type * from "./rpcs/balancer.ts";
export type * from "./rpcs/bounds.ts";
export type * from "./rpcs/common.ts";
export type * from "./rpcs/copies.ts";
export type * from "./rpcs/cluster/stores.ts";
export type * from "./rpcs/cluster/caller-secret.ts";
export type * from "./rpcs/cluster/data-passes.ts";
export type * from "./rpcs/grant-each.ts";
export type * from "./rpcs/grants.ts";
export type * from "./rpcs/history.ts";
export type * from "./rpcs/imports.ts";
export type * from "./rpcs/keyspace-deletion.ts";
export type * from "./rpcs/keyspaces.ts";
export type * from "./rpcs/leases.ts";
export type * from "./rpcs/cluster/lineage.ts";
export type * from "./rpcs/load.ts";
export type * from "./rpcs/lookups.ts";
export type * from "./rpcs/cluster/members.ts";
export type * from "./rpcs/moves.ts";
export type * from "./rpcs/nodes.ts";
export type * from "./rpcs/cluster/problems.ts";
export type * from "./rpcs/readiness.ts";
export type * from "./rpcs/reads.ts";
export type * from "./rpcs/records.ts";
export type * from "./rpcs/cluster/revocations.ts";
export type * from "./rpcs/cluster/shard-map.ts";
export type * from "./rpcs/cluster/shards.ts";
export type * from "./rpcs/cluster/status.ts";
export type * from "./rpcs/summaries.ts";
export type * from "./rpcs/watch.ts";
