/**
 * Keys in the queries of the JSON API. A query has the application's keys unless it says
 * `hashKey=false`, because in a hash keyspace any eight bytes would also pass as a position.
 */

import { bytesEqual } from "../../../../common/base/bytes.ts";
import { failed } from "../../../../common/base/result.ts";
import { TOKEN_KEY_BYTES } from "../../../../common/keys/token.ts";
import { LINEARIZABLE } from "../../../../common/wire/formats.ts";
import type { LookupBatchRequest, LookupRequest } from "../../../../common/wire/api.ts";
import type { ApiServices, Unary } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { ApiRoute } from "./routes.ts";

type Service = Unary<unknown, unknown>;
type KeyedRequest = Partial<LookupRequest & LookupBatchRequest>;

/** Has the server hash the keys of a query that does not say what they are. */
export function withKeysHashed(
  { requestType }: ApiRoute,
  query: URLSearchParams,
  { lookup }: ApiServices["directory"],
  service: Service,
): Service {
  const flag = requestType.fields.find(({ name }) => /^hashKeys?$/.test(name))?.name;
  if (flag === undefined || query.has(flag)) return service;
  const isText = query.has("key") || query.has("keys");
  return async (given, context) => {
    const request = given as KeyedRequest;
    const { keyspace = "", read = LINEARIZABLE } = request;
    // The empty key stands for the start of any keyspace.
    const keys = (request.keys ?? (request.key ? [request.key] : [])).filter((one) => one.length);
    const [key] = keys;
    if (key === undefined) return await service(request, context);
    if (isText || keys.some(({ length }) => length !== TOKEN_KEY_BYTES))
      return await service({ ...request, [flag]: true }, context);
    // Both readings agree in a range keyspace, and one with given tokens has only positions.
    const hashed = await lookup({ keyspace, key, hashKey: true, read }, context);
    if (!hashed.ok && hashed.error.reason !== "INVALID") return hashed;
    if (!hashed.ok || bytesEqual(hashed.value.position ?? key, key))
      return await service(request, context);
    const message =
      `in hash keyspace "${keyspace}", eight bytes in hex may be a key or a position; ` +
      `add ${flag}=true for a key, or ${flag}=false for a position`;
    return failed(refusal("INVALID", message, { metadata: { keyspace } }));
  };
}
