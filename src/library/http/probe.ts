/**
 * Tells a silent link from a slow handler. The request names a node but no key, so a node or its
 * sidecar rejects it at once, and no handler runs. Whatever else serves the port may answer too.
 */

import type { Probe } from "../client/routing/attempts/unreachable.ts";
import { toError } from "../errors.ts";
import type { Host } from "../host.ts";
import { TIMEOUT_HEADER } from "./answer.ts";
import { endpointOf } from "./client/endpoint.ts";
import { HttpExchange } from "./client/exchange.ts";
import type { ExchangeHandler } from "./client/types.ts";

const PROBE_MS = 3_000;
/** A node whose queue is long rejects the probe after this time, which is an answer too. */
const QUEUE_MS = 500;
/** A mesh gives these statuses for a node that it has not reached. */
const UNREACHED: ReadonlySet<number> = new Set([502, 503, 504]);

export function httpProbe({ agent, timers }: Host, keyspace: string): Probe {
  return ({ address, nodeId }) => {
    const endpoint = endpointOf(address, nodeId);
    if (endpoint === undefined) return Promise.resolve("not host:port");
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    const named = { "cadastre-node": nodeId, "cadastre-keyspace": keyspace };
    const all = { ...endpoint.headers, ...named, [TIMEOUT_HEADER]: String(QUEUE_MS) };
    const request = { method: "OPTIONS", path: "/", headers: Object.entries(all).flat() };
    const handler: ExchangeHandler = {
      onSending: () => {},
      onResponse: ({ headers, statusCode }) => {
        const isOfMesh = UNREACHED.has(statusCode) && headers["cadastre-reason"] === undefined;
        resolve(isOfMesh ? `status ${statusCode} did not come from a node` : undefined);
      },
      onData: () => true,
      onEnd: () => {},
      onError: ({ message }) => resolve(message),
    };
    const exchange = new HttpExchange(agent, endpoint, request, handler);
    // After a stall of this process, the response may be waiting in its socket.
    const cancel = timers.after(PROBE_MS, () =>
      timers.afterReading(() => resolve(`no answer within ${PROBE_MS} ms`)),
    );
    try {
      exchange.start();
    } catch (error) {
      resolve(toError(error).message);
    }
    return promise.finally(() => {
      cancel();
      exchange.abort();
    });
  };
}
