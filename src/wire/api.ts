/**
 * The types of the public API: keys are bytes, open ends are undefined, and numbers are branded.
 * The proto files document each field's meaning and bounds, under the same names.
 */

export type * from "./rpcs/backups.ts";
export type * from "./rpcs/balancer.ts";
export type * from "./rpcs/bounds.ts";
export type * from "./rpcs/common.ts";
export type * from "./rpcs/copies.ts";
export type * from "./rpcs/data-passes.ts";
export type * from "./rpcs/grants.ts";
export type * from "./rpcs/history.ts";
export type * from "./rpcs/imports.ts";
export type * from "./rpcs/keyspaces.ts";
export type * from "./rpcs/leases.ts";
export type * from "./rpcs/load.ts";
export type * from "./rpcs/lookups.ts";
export type * from "./rpcs/members.ts";
export type * from "./rpcs/moves.ts";
export type * from "./rpcs/nodes.ts";
export type * from "./rpcs/problems.ts";
export type * from "./rpcs/readiness.ts";
export type * from "./rpcs/reads.ts";
export type * from "./rpcs/records.ts";
export type * from "./rpcs/shard-map.ts";
export type * from "./rpcs/shards.ts";
export type * from "./rpcs/status.ts";
export type * from "./rpcs/summaries.ts";
export type * from "./rpcs/watch.ts";
