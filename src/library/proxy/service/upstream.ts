/**
 * The service of `node.proxy`: an HTTP server at a fixed address, usually on the same machine.
 */

import { urlToHttpOptions } from "node:url";
import { isAddress } from "../../claim.ts";
import { openRequest, RESPONSE_HEADER_BYTES_MAX } from "../../http/dial.ts";
import { Pool } from "../../http/pool.ts";
import { traceHeaders } from "../../observe/tracing.ts";
import { contextHeaders, requestHeaders } from "../headers.ts";
import { HttpLeg } from "../http-leg.ts";
import type { ProxyOptions } from "../options.ts";
import type { Service } from "./service.ts";

/**
 * A request on a connection that the service is just closing has an unknown outcome. So we close
 * first: Gunicorn's 2 s are the shortest common default.
 */
const IDLE_CONNECTION_MS = 1_000;

export function upstreamService(options: ProxyOptions): Service {
  const { onUpstreamError: onError, onUpstreamResponse, upstream } = options;
  if (!isAddress(upstream) || !URL.canParse(`http://${upstream}`)) {
    throw new TypeError(
      `upstream is ${JSON.stringify(upstream)}; give host:port, as in 127.0.0.1:3000`,
    );
  }
  const { hostname: host, port } = urlToHttpOptions(new URL(`http://${upstream}`));
  const agent = new Pool({ keepAlive: true, timeout: IDLE_CONNECTION_MS });
  return {
    canTake: () => true,
    send: (call, { admitted, onAccepted, operation }) => {
      const { method, request, socket, url: path } = call;
      const headers = requestHeaders(
        request,
        Object.assign(admitted ? contextHeaders(admitted.contexts[0]) : {}, traceHeaders()),
        socket !== undefined,
      );
      const outgoing = openRequest({
        agent,
        host,
        port,
        method,
        path,
        headers,
        maxHeaderSize: RESPONSE_HEADER_BYTES_MAX,
      });
      if (onUpstreamResponse) outgoing.on("response", onUpstreamResponse);
      return new HttpLeg(call, outgoing, { admitted, onAccepted, onError, operation });
    },
  };
}
