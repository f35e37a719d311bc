/**
 * The dispatcher, which runs the peer method that another server has called. Peer methods travel in
 * the messages of forwarded commands, so adding one does not change the peer protocol.
 */

import type { LogIndex } from "../../../common/base/brands.ts";
import { ok } from "../../../common/base/result.ts";
import type { Clock, ForwardAnswer, ForwardCall } from "../../replica/ports.ts";
import type { Abstention } from "../../../common/wire/api.ts";
import { outcomeToBytes } from "../../../common/wire/proxied-read.ts";
import { countdown } from "./countdown.ts";
import { FRAMINGS, PEER_METHODS, readMessage, WITH_CALLER } from "./methods.ts";

/** Also the answer to a method of a later release. */
export const NOT_LEADER: ForwardAnswer = {
  kind: "failed",
  outcome: "notApplied",
  reason: "notLeader",
};

/** The message requires a log index, although a peer method appends no entry. */
const NO_ENTRY = 1 as LogIndex;
/** Part of the caller's time is kept for the way back, so that the handler's own error arrives. */
const HANDLER_SHARE = 0.9;

export async function dispatch(
  server: { readonly clock: Clock; readonly abstention: () => Abstention | undefined },
  { command, group, isAbandoned, method: path = "", timeoutMs }: ForwardCall,
): Promise<ForwardAnswer> {
  const method = PEER_METHODS.get(path);
  if (method === undefined) return NOT_LEADER;
  const reason = method.whileInactive ? undefined : server.abstention()?.reason;
  if (reason !== undefined && !(reason === "recovering" && method.whileFenced)) return NOT_LEADER;
  const { carriesCaller, carriesErrors } = FRAMINGS[method.framing];
  const sent = carriesCaller
    ? readMessage(WITH_CALLER, command)
    : ok({ request: command, caller: undefined });
  const request = sent.ok ? method.codecs.decodeRequest(sent.value.request) : sent;
  if (!request.ok && !carriesCaller) return NOT_LEADER;
  const caller = sent.ok ? sent.value.caller : undefined;
  const context = countdown(server, { caller, timeoutMs: HANDLER_SHARE * timeoutMs, isAbandoned });
  const outcome = request.ok
    ? await method.serve(server as never, request.value, context, group)
    : request;
  const result = carriesErrors
    ? outcomeToBytes(outcome, method.codecs)
    : outcome.ok && method.codecs.encodeAnswer(outcome.value);
  return result === false ? NOT_LEADER : { kind: "applied", index: NO_ENTRY, result };
}
