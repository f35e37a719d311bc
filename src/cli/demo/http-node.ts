/**
 * A key-value storage node built on the `cadastre` entry point: GET and PUT over HTTP, with the
 * values in a store that all nodes share. node.ts does the same with `cadastre/fence` directly.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import {
  type Cadastre,
  type HttpAnswer,
  type HttpContext,
  type JoinOptions,
  type Refusal,
  Rejection,
  type Result,
  type StorageNode,
} from "../../index.ts";
import { storedKey } from "./client.ts";
import { SharedStore } from "./shared-store.ts";
import type { Store } from "./store.ts";

const VALUE_BYTES_MAX = 64 * 1024;
const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/i;

export interface HttpNodeOptions extends Pick<JoinOptions, "wait" | "onWait" | "signal"> {
  readonly id: string;
  readonly address: string;
  readonly dataDir: string;
  readonly keyspace: string;
  readonly storeAddress: string;
}

/** Resolves when the node listens. It runs until SIGTERM or Ctrl-C. */
export async function startHttpNode(
  cadastre: Cadastre,
  { address, id, keyspace, storeAddress, ...options }: HttpNodeOptions,
): Promise<StorageNode> {
  const node = await cadastre.join({ ...options, id, address, keyspaces: [keyspace] });
  const store = new SharedStore(storeAddress, id);
  const serve = node.http((context, { method }) => answer(store, context, method), {
    maxBodyBytes: VALUE_BYTES_MAX,
  });
  const server = createServer((request, response) => {
    // A web page can reach a loopback port by DNS rebinding, but only under its own host name.
    if (!LOOPBACK.test(address) || LOOPBACK.test(request.headers.host ?? address)) {
      serve(request, response);
      return;
    }
    const error = { reason: "DENIED", message: `this host name is not allowed; use ${address}` };
    response.writeHead(403, { "content-type": "application/json" }).end(JSON.stringify({ error }));
  });
  node.once("stopped", () => {
    server.close();
    void store.close();
  });
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  await once(server.listen(Number(port), host), "listening");
  return node;
}

async function answer(
  store: Store,
  { body, fenceToken, keyBytes, operationId, position }: HttpContext,
  method: string | undefined,
): Promise<HttpAnswer> {
  const key = storedKey(keyBytes, position);
  if (method === "GET") {
    const value = valueOf(await store.get(fenceToken, key));
    return value === undefined ? { status: 404 } : { body: value };
  }
  if (method !== "PUT") return { status: 405, headers: { allow: "GET, PUT" } };
  // A repeat may arrive through another owner, so the store deduplicates by the same id.
  const [clientId = "", sequence = "1"] = operationId.split("/");
  const operation = { clientId, sequence: Number(sequence) };
  valueOf(await store.put(fenceToken, { operation, key, value: body }));
  return { status: 204 };
}

/** Passes a rejection by the store on to the client, which knows what to do about it. */
function valueOf<Value>(result: Result<Value, Refusal>): Value {
  if (result.ok) return result.value;
  throw new Rejection(result.error.reason, result.error.message, result.error);
}
