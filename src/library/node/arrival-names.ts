/**
 * The names under which a request waits in the node's queue: its key, and its operation.
 */

import { keyToHeader, operationIdToText } from "../request/claim.ts";
import type { Arrival } from "./node-observer.ts";

/** Names the key with its keyspace. The request has not been checked yet. */
export function keyOf({ claim, headers }: Arrival): string | undefined {
  const given = claim?.key ?? headers?.["cadastre-key"];
  const key = given instanceof Uint8Array ? keyToHeader(given) : given;
  const keyspace = claim?.keyspace ?? headers?.["cadastre-keyspace"];
  return typeof key === "string" && typeof keyspace === "string" ? `${keyspace}/${key}` : undefined;
}

/** A caller may use one id for several keys. */
export function operationOf(
  { claim, headers }: Arrival,
  key: string | undefined,
): string | undefined {
  const id = claim?.operationId
    ? operationIdToText(claim.operationId)
    : headers?.["cadastre-operation"];
  return typeof id === "string" && key !== undefined ? `${id} ${key}` : undefined;
}
