/**
 * Tells a silent link from a slow handler. The request has an epoch that no range ever had, so a
 * node or its sidecar rejects it at once, and no handler runs.
 */

import type { Probe, Probed } from "../client/routing/attempts/unreachable.ts";
import { claimToHeaders } from "../request/claim.ts";
import { toError } from "../request/errors.ts";
import type { Host } from "../host/host.ts";
import { TIMEOUT_HEADER } from "./answer.ts";
import { endpointOf } from "../http-client/endpoint.ts";
import { HttpExchange } from "../http-client/exchange.ts";
import type { ResponseHead } from "../http-client/response-head.ts";
import type { ExchangeHandler } from "../http-client/types.ts";
import { STREAM_HEADER } from "./response.ts";

const KEY = Buffer.from("#probe");
const PROBE_MS = 3_000;
/** A node whose queue is long rejects the probe after this time, which is an answer too. */
const QUEUE_MS = 500;
/** A mesh gives these statuses for a node that it has not reached. */
const UNREACHED: ReadonlySet<number> = new Set([502, 503, 504]);

export function httpProbe({ agent, timers }: Host, keyspace: string): Probe {
  return ({ address, nodeId }) => {
    const endpoint = endpointOf(address, nodeId);
    if (endpoint === undefined) return Promise.resolve({ why: "not host:port" });
    const { promise, resolve } = Promise.withResolvers<Probed>();
    const claim = claimToHeaders({ keyspace, key: KEY, epoch: 1, nodeId, operationId: undefined });
    // A node forwards no request for a stream.
    const limits = { [TIMEOUT_HEADER]: String(QUEUE_MS), [STREAM_HEADER]: "1" };
    const all = { ...endpoint.headers, ...claim, ...limits };
    const request = { method: "OPTIONS", path: "/", headers: Object.entries(all).flat() };
    const handler: ExchangeHandler = {
      onSending: () => {},
      onResponse: (head) => resolve(judge(head)),
      onData: () => true,
      onEnd: () => {},
      onError: ({ message }) => resolve({ why: message }),
    };
    const exchange = new HttpExchange(agent, endpoint, request, handler);
    // After a stall of this process, the response may be waiting in its socket.
    const cancel = timers.after(PROBE_MS, () =>
      timers.afterReading(() => resolve({ why: `no answer within ${PROBE_MS} ms` })),
    );
    try {
      exchange.start();
    } catch (error) {
      resolve({ why: toError(error).message });
    }
    return promise.finally(() => {
      cancel();
      exchange.abort();
    });
  };
}

function judge({ headers, statusCode }: ResponseHead): Probed {
  const reason = headers["cadastre-reason"];
  if (reason === "WRONG_NODE") return { why: "another node answers at its address" };
  if (reason !== undefined) return "reached";
  if (UNREACHED.has(statusCode)) return { why: `status ${statusCode} did not come from a node` };
  return "unclear";
}
