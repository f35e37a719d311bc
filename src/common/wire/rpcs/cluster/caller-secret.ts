/**
 * The secret with which a caller proves to storage nodes that it belongs to the cluster
 * (proto/cadastre/v1/directory.proto).
 */

import { createHmac } from "node:crypto";
import type { CallerSecretAnswer, GetCallerSecretRequest } from "../../generated/messages.ts";
import { type Rpc, unary } from "../../rpc.ts";

export const getCallerSecret: Rpc<"directory", GetCallerSecretRequest, CallerSecretAnswer> = unary(
  "directory",
  "GetCallerSecret",
  {
    role: "reader",
    scope: () => ({ keyspaces: [] }),
    limitTo: (answer, allowed) => ({
      header: answer.header,
      secret: "",
      keyspaces: allowed.flatMap((keyspace) => {
        const own = secretOfKeyspace(answer, keyspace);
        return own === undefined ? [] : [{ keyspace, secret: own }];
      }),
    }),
    // The first call creates it. This also keeps it out of the JSON API, which browsers reach.
    retry: "idempotent",
    isRoutine: true,
    group: "any",
    onSplit: "unaffected",
    ignoresLag: true,
  },
);

export function hasSecret(answer: CallerSecretAnswer): boolean {
  return answer.secret !== "" || answer.keyspaces.length > 0;
}

export function secretOfKeyspace(answer: CallerSecretAnswer, keyspace: string): string | undefined {
  if (answer.secret !== "")
    return createHmac("sha256", answer.secret).update(keyspace).digest("hex");
  return answer.keyspaces.find((one) => one.keyspace === keyspace)?.secret;
}
