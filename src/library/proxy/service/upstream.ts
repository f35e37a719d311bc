/**
 * The service of `node.proxy`: an HTTP server at a fixed address, usually on the same machine.
 */

import type { Link } from "../../../common/base/collections/linked-list.ts";
import { isAddress } from "../../request/claim.ts";
import { endpointOf } from "../../http-client/endpoint.ts";
import { traceHeaders } from "../../observe/tracing.ts";
import type { Call } from "../caller/call.ts";
import { type AddedHeaders, contextHeaders, requestHeaders } from "../headers.ts";
import { type HttpUpstreamOptions, HttpUpstreamRequest } from "../http-upstream-request.ts";
import type { UpstreamOptions } from "../upstream-request.ts";
import type { ProxyOptions } from "../options.ts";
import { ServicePool } from "./service-pool.ts";
import type { Service } from "./service.ts";

/**
 * A request on a connection that the service is just closing has an unknown outcome. So we close
 * first: Gunicorn's 2 s are the shortest common default.
 */
export const IDLE_CONNECTION_MS = 1_000;

/** An option of `node.proxy` for the sidecar alone, whose service can restart on another port. */
export const OWN_SERVICE: unique symbol = Symbol("own service");

/** The upstream request may have ended before this returns. */
export type SendUpstream = (
  address: string,
  call: Call,
  options: UpstreamOptions,
) => ServiceRequest;

/**
 * Makes a request that has steps of its own, and calls `send` when it is ready to go. undefined:
 * this is an ordinary request.
 */
export type StartRequest = (
  call: Call,
  options: HttpUpstreamOptions,
  send: (request: ServiceRequest, added: AddedHeaders) => void,
) => ServiceRequest | undefined;

export function upstreamService(options: ProxyOptions & { [OWN_SERVICE]?: Service }): Service {
  const { upstream, [OWN_SERVICE]: own } = options;
  if (own !== undefined) return own;
  if (!isAddress(upstream) || !URL.canParse(`http://${upstream}`)) {
    throw new TypeError(
      `upstream is ${JSON.stringify(upstream)}; give host:port, as in 127.0.0.1:3000`,
    );
  }
  const send = upstreamSender(options);
  return { canTake: () => true, send: (call, given) => send(upstream, call, given) };
}

export function upstreamSender(
  listeners: Pick<ProxyOptions, "onUpstreamError" | "onUpstreamResponse">,
  start?: StartRequest,
): SendUpstream {
  const { onUpstreamError: onError, onUpstreamResponse: onResponse } = listeners;
  const pool = new ServicePool({ idleMs: IDLE_CONNECTION_MS });
  return (address, call, { admitted, onAccepted, onLongPoll, operation, withoutReceipt }) => {
    const endpoint = endpointOf(address);
    if (endpoint === undefined) throw new TypeError(`the service's address is ${address}`);
    const ours = Object.assign(
      admitted ? contextHeaders(admitted.contexts[0]) : {},
      traceHeaders(),
    );
    const send = (request: ServiceRequest, added?: AddedHeaders): ServiceRequest => {
      const isWebSocket = call.socket !== undefined;
      const all = Object.assign(ours, added);
      const headers = requestHeaders(call.request, all, isWebSocket, call.firstHop);
      return request.send(pool, endpoint, headers);
    };
    const options = {
      admitted,
      onAccepted,
      onError,
      onLongPoll,
      onResponse,
      operation,
      withoutReceipt,
    };
    return start?.(call, options, send) ?? send(new ServiceRequest(call, options));
  };
}

export class ServiceRequest extends HttpUpstreamRequest {
  /** The upstream request's place in its sender's list, which it leaves when it ends. */
  link: Link | undefined;

  protected override end(): void {
    super.end();
    this.link?.remove();
  }
}
