/**
 * The service of `node.proxy`: an HTTP server at a fixed address, usually on the same machine.
 */

import type { RequestOptions } from "node:http";
import { urlToHttpOptions } from "node:url";
import type { Link } from "../../../common/base/collections/linked-list.ts";
import { isAddress } from "../../claim.ts";
import { openRequest, RESPONSE_HEADER_BYTES_MAX } from "../../http/dial.ts";
import { traceHeaders } from "../../observe/tracing.ts";
import type { Call } from "../caller/call.ts";
import { contextHeaders, requestHeaders } from "../headers.ts";
import { HttpLeg } from "../http-leg.ts";
import type { LegOptions } from "../leg.ts";
import type { ProxyOptions } from "../options.ts";
import { ServicePool, type ServiceRequestArgs } from "./service-pool.ts";
import type { Service } from "./service.ts";

/**
 * A request on a connection that the service is just closing has an unknown outcome. So we close
 * first: Gunicorn's 2 s are the shortest common default.
 */
const IDLE_CONNECTION_MS = 1_000;

/** An option of `node.proxy` for the sidecar alone, whose service can restart on another port. */
export const OWN_SERVICE: unique symbol = Symbol("own service");

/** The leg may have ended before this returns. */
export type SendUpstream = (address: string, call: Call, options: LegOptions) => UpstreamLeg;

export function upstreamService(options: ProxyOptions & { [OWN_SERVICE]?: Service }): Service {
  const { upstream, [OWN_SERVICE]: own } = options;
  if (own !== undefined) return own;
  if (!isAddress(upstream) || !URL.canParse(`http://${upstream}`)) {
    throw new TypeError(
      `upstream is ${JSON.stringify(upstream)}; give host:port, as in 127.0.0.1:3000`,
    );
  }
  const send = upstreamSender(options);
  return { canTake: () => true, send: (call, legOptions) => send(upstream, call, legOptions) };
}

export function upstreamSender(
  listeners: Pick<ProxyOptions, "onUpstreamError" | "onUpstreamResponse">,
): SendUpstream {
  const { onUpstreamError: onError, onUpstreamResponse } = listeners;
  const agent = new ServicePool({ keepAlive: true, timeout: IDLE_CONNECTION_MS });
  let last: { readonly address: string; readonly to: RequestOptions } | undefined;
  return (address, call, { admitted, onAccepted, onLongPoll, operation }) => {
    if (last?.address !== address)
      last = { address, to: urlToHttpOptions(new URL(`http://${address}`)) };
    const { method, request, socket, url: path } = call;
    const headers = requestHeaders(
      request,
      Object.assign(admitted ? contextHeaders(admitted.contexts[0]) : {}, traceHeaders()),
      socket !== undefined,
    );
    const args: ServiceRequestArgs = {
      agent,
      host: last.to.hostname,
      port: last.to.port,
      method,
      path,
      headers,
      isUnrepeatable: !call.isIdempotent,
      maxHeaderSize: RESPONSE_HEADER_BYTES_MAX,
      isAbandoned: () => outgoing.destroyed,
    };
    const outgoing = openRequest(args);
    if (onUpstreamResponse) outgoing.on("response", onUpstreamResponse);
    const options = { admitted, onAccepted, onError, onLongPoll, operation };
    return new UpstreamLeg(call, outgoing, options);
  };
}

class UpstreamLeg extends HttpLeg {
  /** The leg's place in its sender's list, which it leaves when it ends. */
  link: Link | undefined;

  protected override end(): void {
    super.end();
    this.link?.remove();
  }
}
