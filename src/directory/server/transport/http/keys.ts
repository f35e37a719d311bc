/**
 * Keys in the queries of the JSON API. A query has the application's keys unless it says otherwise.
 * Eight bytes in hex could also be a position, so they stay unmarked, and a hash keyspace refuses
 * them.
 */

import { TOKEN_KEY_BYTES } from "../../../../common/keys/token.ts";
import type { LookupBatchRequest, LookupRequest } from "../../../../common/wire/api.ts";
import type { Unary } from "../../../../common/wire/api-services.ts";
import type { ApiRoute } from "./routes.ts";

type Service = Unary<unknown, unknown>;
type KeyedRequest = Partial<LookupRequest & LookupBatchRequest>;

/** Marks the keys of a query that does not say what they are. */
export function withKeysMarked(
  { requestType }: ApiRoute,
  query: URLSearchParams,
  service: Service,
): Service {
  const flag = requestType.fields.find(({ name }) => /^hashKeys?$/.test(name))?.name;
  if (flag === undefined) return service;
  const isText = query.has("key") || query.has("keys");
  return (given, context) => {
    const request = given as KeyedRequest;
    const mustHash = request.hashKey ?? request.hashKeys ?? false;
    if (mustHash || request.isPosition === true) return service(request, context);
    if (query.has(flag))
      return service({ ...request, isPosition: request.isPosition ?? true }, context);
    // The empty key stands for the start of any keyspace.
    const keys = (request.keys ?? (request.key ? [request.key] : [])).filter((one) => one.length);
    const areKeys = keys.some(({ length }) => isText || length !== TOKEN_KEY_BYTES);
    return service({ ...request, [flag]: areKeys || undefined, isPosition: false }, context);
  };
}
