/**
 * Forwards an HTTP request to the node that a range has just moved to, and turns its response into
 * this node's own.
 */

import { ok } from "../../common/base/result.ts";
import type { Timers } from "../client/ports.ts";
import { PROOF_HEADER } from "../request/caller-proof.ts";
import type { HttpForwarder } from "./answer.ts";
import type { NodeAgent } from "../http-client/node-agent.ts";
import { sendRequest } from "./fetch.ts";
import { toWebResponse } from "./received.ts";
import { FRAMING_HEADERS, RESPONSE_BYTES_MAX } from "./response.ts";
import { CERTIFICATE_HEADER, type Senders } from "./senders.ts";

/** These describe one connection, and not the message. */
const HOP_HEADERS: ReadonlySet<string> = new Set([
  ...FRAMING_HEADERS,
  "connection",
  "keep-alive",
  "expect",
  "host",
]);

export function httpForwarder(agent: NodeAgent, senders: Senders, timers?: Timers): HttpForwarder {
  const transport = {
    agent,
    timers,
    maxResponseBytes: RESPONSE_BYTES_MAX,
    isRaw: true,
    present: toWebResponse,
  };
  return async (to, { headers: given, method = "GET", url: path = "/" }, body, sender) => {
    const passed = Object.entries(given).filter(
      ([name]) => !HOP_HEADERS.has(name) && name !== PROOF_HEADER && name !== CERTIFICATE_HEADER,
    );
    const headers = Object.fromEntries(passed.map(([name, value]) => [name, String(value)]));
    Object.assign(headers, senders.headersFor(to.claim, sender));
    // Without it, this node's own certificate would make a stranger's request the library's.
    if (!sender.isLibrary) headers["x-forwarded-for"] ??= "unknown";
    const request = { method, path, headers, body: body.length === 0 ? undefined : body };
    const answer = await sendRequest(transport, to, request);
    if (!answer.ok) return answer;
    const theirs: Record<string, string[]> = {};
    for (const [name, value] of answer.value.headers) {
      const isHeadLength = method === "HEAD" && name === "content-length";
      if (isHeadLength || !HOP_HEADERS.has(name)) theirs[name] = [...(theirs[name] ?? []), value];
    }
    const bytes = new Uint8Array(await answer.value.arrayBuffer());
    return ok({ status: answer.value.status, headers: theirs, body: bytes });
  };
}
