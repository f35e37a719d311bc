/**
 * The routes of the JSON API, derived from the RPC declarations: every unary RPC that changes
 * nothing, and the watch. Calls of storage nodes and of administrators, such as reading a backup,
 * stay on the gRPC port.
 */

import { defined } from "../../../../common/base/assert.ts";
import { ROOT_GROUP } from "../../../../common/base/brands.ts";
import type { Unary } from "../../../../common/wire/api-services.ts";
import { methodRows, type NamedRow, serviceOfPath } from "../../../../common/wire/methods.ts";
import { protoMethodsOf, type ProtoType } from "../../../../common/wire/protobuf/schema.ts";
import { inDefaultShard } from "../../../../common/wire/rpcs/copies.ts";

export interface ApiRoute extends NamedRow {
  /** `/v1/directory/lookup` */
  readonly path: string;
  readonly requestType: ProtoType;
  readonly answerType: ProtoType;
}

export function apiRoutes(): readonly ApiRoute[] {
  return methodRows().filter(isOffered).map(routeOf);
}

type Service = Unary<unknown, unknown>;

/** Where an RPC needs a shard and the query names none, chooses it as the client library does. */
export function withShard({ method, row }: ApiRoute, service: Service): Service {
  const group = row.kind === "unary" ? row.group : undefined;
  // Without a shard, ListMoves covers them all.
  if (typeof group !== "function" || method === "listMoves") return service;
  return (request, context) => {
    const given = request as object;
    const isUnset = group(given) === ROOT_GROUP;
    return service(isUnset ? inDefaultShard({ ...given, group: undefined }) : given, context);
  };
}

function isOffered({ method, row }: NamedRow): boolean {
  if (row.kind !== "unary") return method === "watch";
  return !row.mutates && (row.role === "reader" || row.role === "operator");
}

function routeOf(named: NamedRow): ApiRoute {
  const { answerType, requestType } = defined(
    protoMethodsOf(serviceOfPath(named.row.path)).find(({ path }) => path === named.row.path),
    "a declared method is in the proto files",
  );
  return { ...named, path: `/v1/${named.service}/${named.method}`, requestType, answerType };
}
