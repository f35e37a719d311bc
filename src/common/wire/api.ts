/**
 * The types of the public API: keys are bytes, open ends are undefined, and numbers are branded.
 * The proto files document each field's meaning and bounds, under the same names.
 */

export type { Labels, ReadOptions } from "./formats.ts";
export type * from "./generated/messages.ts";
export type * from "./rpcs/cluster/backups.ts";
export type * from "./rpcs/balancer.ts";
export type * from "./rpcs/copies.ts";
export type * from "./rpcs/cluster/data-passes.ts";
export type * from "./rpcs/grant-each.ts";
export type * from "./rpcs/grants.ts";
export type * from "./rpcs/keyspaces.ts";
export type * from "./rpcs/leases.ts";
export type * from "./rpcs/lookups.ts";
export type * from "./rpcs/reads.ts";
export type * from "./rpcs/records.ts";
export type * from "./rpcs/watch.ts";
