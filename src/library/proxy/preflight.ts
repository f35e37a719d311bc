/**
 * CORS preflights at a gateway. A browser sends them without its custom headers and cookies, so
 * they may have no key. Any instance can answer one, and those of every release pass a request
 * without a key to their service.
 */

import { randomBytes } from "node:crypto";
import { localRefusal } from "../client/errors.ts";
import { sleep } from "../client/wait.ts";
import type { Refusal } from "../../common/wire/api.ts";
import type { Host } from "../host/host.ts";
import { endpointOf } from "../http-client/endpoint.ts";
import type { ResponseHead } from "../http-client/response-head.ts";
import type { Routes } from "../routes/routes.ts";
import type { Call } from "./caller/call.ts";
import { requestHeaders } from "./headers.ts";
import { HttpUpstreamRequest } from "./http-upstream-request.ts";

/** It keeps a preflight from going in circles if a node advertises a gateway's address. */
const HOPS_HEADER = "cadastre-hops";
/** The random keys that are looked up to find an instance that has not been tried yet. */
const SAMPLES = 32;
const PAUSE_MS = 100;
/** The first instance gets this long to answer, and each further one twice as long as the last. */
const FIRST_PATIENCE_MS = 1_000;

interface NodeAddress {
  readonly address: string;
  readonly nodeId: string | undefined;
}

export interface PreflightParts {
  readonly host: Host;
  readonly routes: () => Routes | undefined;
  readonly deadlineMs: number;
}

/** Resolves when some instance's response has begun, or with the reason why there is none. */
export async function deliverPreflight(
  call: Call,
  { deadlineMs, host, routes }: PreflightParts,
): Promise<Refusal | undefined> {
  const { agent, clock, timers } = host;
  const { request } = call;
  const endMs = HOPS_HEADER in request.headers ? 0 : clock.nowMs() + deadlineMs;
  const headers = requestHeaders(request, { [HOPS_HEADER]: "1" }, false);
  const tried = new Set<string>();
  for (let patienceMs = FIRST_PATIENCE_MS; call.maySend && clock.nowMs() < endMs;) {
    const to = anyOwner(routes(), tried);
    if (to === undefined) {
      tried.clear();
      await sleep(timers, PAUSE_MS);
      continue;
    }
    tried.add(to.address);
    const endpoint = endpointOf(to.address, to.nodeId);
    const limitMs = Math.min(patienceMs, endMs - clock.nowMs());
    const upstream = endpoint && new PreflightRequest(call, limitMs).send(agent, endpoint, headers);
    if ((await upstream?.outcome)?.ok === true) return undefined;
    if (upstream?.hasTimedOut === true) patienceMs *= 2;
  }
  return localRefusal("TRANSIENT", "no instance has answered the preflight");
}

function anyOwner(routes: Routes | undefined, tried: ReadonlySet<string>): NodeAddress | undefined {
  for (let count = 0; routes !== undefined && count < SAMPLES; count++) {
    const { address, nodeId } = routes.peek(randomBytes(8)) ?? {};
    if (address !== undefined && !tried.has(address)) return { address, nodeId };
  }
  return undefined;
}

class PreflightRequest extends HttpUpstreamRequest {
  hasTimedOut = false;
  readonly #limitMs: number;

  constructor(call: Call, limitMs: number) {
    super(call, {});
    this.#limitMs = limitMs;
  }

  override look(): void {
    super.look();
    if (this.isCommitted || this.ageMs <= this.#limitMs) return;
    this.hasTimedOut = true;
    this.cut("it did not answer in time");
  }

  /** A sidecar whose service is down says so itself, and another may do better. */
  override onResponse(head: ResponseHead): void {
    const { "cadastre-reason": reason, "retry-after": retryAfter } = head.headers;
    if (reason === undefined || retryAfter === undefined) return super.onResponse(head);
    const refusal = localRefusal("TRANSIENT", "its service is not ready");
    this.fail({ refusal, isAnswered: true });
  }
}
