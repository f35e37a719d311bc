/**
 * The route `/v1/owner/URL` on the `--http` port of a sidecar or gateway. It names the owner of a
 * request's key, so that a stock proxy can send the request there. The answer comes from the cached
 * map and has no epoch: it is a hint, and the sidecar that gets the request routes it again.
 *
 * The route is served ahead of the port's router, which would decode the URL before our key rules
 * have seen it. It applies the same checks of the caller as `/metrics` does.
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { HttpGuard } from "../../directory/admin/server.ts";
import type { Front } from "../../library/proxy/front.ts";
import { OWNER_HEADER } from "../../library/proxy/headers.ts";
import { KEEP_ALIVE_MS } from "./limits.ts";
import { refuse } from "./refuse.ts";

const ROUTE = "/v1/owner";
const NO_MAP = { reason: "TRANSIENT", message: "no map has been received yet; try again" } as const;
const WITHOUT_TLS: HttpGuard = {
  createServer,
  denialOf: () => Promise.resolve(undefined),
  metricsText: () => "",
};

export interface OwnerRouteOptions {
  /** Returns undefined until the process can route. */
  readonly front: () => Front | undefined;
  readonly onError: (error: unknown) => void;
}

/** Returns a guard whose servers also answer the route. */
export function withOwnerRoute(
  { front, onError }: OwnerRouteOptions,
  guard: HttpGuard = WITHOUT_TLS,
): HttpGuard {
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const denial = await guard.denialOf(request, ROUTE, "reader");
    if (denial !== undefined) return refuse(response, 403, { reason: "DENIED", message: denial });
    const owner = front()?.ownerOf(request, (request.url ?? "").slice(ROUTE.length));
    if (owner === undefined) return refuse(response, 503, NO_MAP);
    if (!owner.ok) return refuse(response, 400, { reason: "INVALID", message: owner.error });
    // nginx reads no body of a subrequest, and keeps the connection only if there is none.
    const headers = ["content-length", "0", "cache-control", "no-store"];
    if (owner.value !== undefined) headers.push(OWNER_HEADER, owner.value);
    response.writeHead(200, headers).end();
  };
  return {
    ...guard,
    createServer: (otherRoutes) => {
      const server = guard.createServer((request, response) => {
        if (request.url?.startsWith(`${ROUTE}/`) !== true) return otherRoutes(request, response);
        answer(request, response).catch((error: unknown) => {
          onError(error);
          response.destroy();
        });
      });
      server.keepAliveTimeout = KEEP_ALIVE_MS;
      return server;
    },
  };
}
