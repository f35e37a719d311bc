/**
 * The method table, derived from the declarations in rpcs/. A module that is listed here adds every
 * RPC that it exports, under the name of the export.
 */

import { defined } from "../base/assert.ts";
import { type CallRules, type MethodRow, type ServiceName, SERVICES } from "./rpc.ts";
import * as backups from "./rpcs/cluster/backups.ts";
import * as balancer from "./rpcs/balancer.ts";
import * as bounds from "./rpcs/bounds.ts";
import * as callerSecret from "./rpcs/cluster/caller-secret.ts";
import * as dataPasses from "./rpcs/cluster/data-passes.ts";
import * as fleet from "./rpcs/cluster/fleet.ts";
import * as grantEach from "./rpcs/grant-each.ts";
import * as grants from "./rpcs/grants.ts";
import * as history from "./rpcs/history.ts";
import * as imports from "./rpcs/imports.ts";
import * as keyspaceDeletion from "./rpcs/keyspace-deletion.ts";
import * as keyspaces from "./rpcs/keyspaces.ts";
import * as leases from "./rpcs/leases.ts";
import * as lineage from "./rpcs/cluster/lineage.ts";
import * as load from "./rpcs/load.ts";
import * as readiness from "./rpcs/readiness.ts";
import * as lookups from "./rpcs/lookups.ts";
import * as members from "./rpcs/cluster/members.ts";
import * as nodes from "./rpcs/nodes.ts";
import * as problems from "./rpcs/cluster/problems.ts";
import * as revocations from "./rpcs/cluster/revocations.ts";
import * as shardMap from "./rpcs/cluster/shard-map.ts";
import * as shards from "./rpcs/cluster/shards.ts";
import * as status from "./rpcs/cluster/status.ts";
import * as summaries from "./rpcs/summaries.ts";
import * as watch from "./rpcs/watch.ts";
import * as copies from "./rpcs/copies.ts";
import * as stores from "./rpcs/cluster/stores.ts";
import * as moves from "./rpcs/moves.ts";

type Exports = typeof backups &
  typeof balancer &
  typeof bounds &
  typeof callerSecret &
  typeof dataPasses &
  typeof fleet &
  typeof grantEach &
  typeof grants &
  typeof imports &
  typeof keyspaceDeletion &
  typeof keyspaces &
  typeof leases &
  typeof lineage &
  typeof load &
  typeof readiness &
  typeof lookups &
  typeof members &
  typeof moves &
  typeof copies &
  typeof stores &
  typeof nodes &
  typeof revocations &
  typeof shardMap &
  typeof shards &
  typeof status &
  typeof summaries &
  typeof history &
  typeof problems &
  typeof watch;

const EXPORTS: Exports = {
  ...backups,
  ...balancer,
  ...bounds,
  ...callerSecret,
  ...dataPasses,
  ...fleet,
  ...grantEach,
  ...grants,
  ...imports,
  ...keyspaceDeletion,
  ...keyspaces,
  ...leases,
  ...lineage,
  ...load,
  ...readiness,
  ...lookups,
  ...members,
  ...moves,
  ...copies,
  ...stores,
  ...nodes,
  ...revocations,
  ...shardMap,
  ...shards,
  ...status,
  ...summaries,
  ...history,
  ...problems,
  ...watch,
};

/** Every RPC, by name. */
export type Rpcs = {
  readonly [
    Name in keyof Exports as Exports[Name] extends { readonly service: ServiceName } ? Name : never
  ]: Exports[Name];
};

export type MethodTable = {
  readonly [Service in ServiceName]: {
    readonly [
      Name in keyof Rpcs as Rpcs[Name] extends { readonly service: Service } ? Name : never
    ]: Rpcs[Name];
  };
};

/** A row among others. Its request and answer are those of the method with that name. */
export type NamedRow = { readonly service: ServiceName; readonly method: string } & {
  readonly row:
    | (AnyRow & { readonly kind: "unary" } & CallRules<unknown, unknown>)
    | (AnyRow & { readonly kind: "serverStream" });
};

type AnyRow = MethodRow<unknown, unknown>;

const ROWS = Object.entries<unknown>(EXPORTS).flatMap(([method, row]) =>
  isRpc(row) ? [{ service: row.service, method, row }] : [],
);

/** The table as a list, for code that treats all methods alike. */
export function methodRows(): readonly NamedRow[] {
  return ROWS;
}

/**
 * Builds a table by service and method name. The caller names the table's type, and `entryOf`
 * returns the entry of that type for each row, or undefined to leave the method out.
 */
export function byMethod<Table>(entryOf: (named: NamedRow) => unknown): Table {
  const table: Record<string, Record<string, unknown>> = {};
  for (const named of ROWS) {
    const methods = (table[named.service] ??= {});
    const entry = entryOf(named);
    if (entry !== undefined) methods[named.method] = entry;
  }
  return table as Table;
}

export const METHODS: MethodTable = byMethod(({ row }) => row);

/** Full names of the public services. */
export function publicServices(): readonly string[] {
  return Object.values(SERVICES);
}

/** `/cadastre.v1.Directory/Lookup` is a method of `cadastre.v1.Directory`. */
export function serviceOfPath(path: string): string {
  return defined(path.split("/")[1], "a method's path has two parts");
}

function isRpc(value: unknown): value is NamedRow["row"] & Pick<NamedRow, "service"> {
  return typeof value === "object" && value !== null && "service" in value;
}
