/**
 * The failover loop, through which every call of a peer method goes. Each attempt gets all of the
 * caller's remaining time, so a slow server can still answer. A frozen one costs a read half a
 * second, after which the next holder is asked too.
 */

import { defined } from "../../../common/base/assert.ts";
import { type GroupId, ROOT_GROUP, type ServerId } from "../../../common/base/brands.ts";
import { encode } from "../../../common/base/codec.ts";
import { failed, type Result } from "../../../common/base/result.ts";
import type { Clock, Forwarder, Timers } from "../../replica/ports.ts";
import type { CallContext } from "../../../common/wire/api-services.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { ENTRY_PAYLOAD_BYTES_MAX } from "../../net/wire/packed-entries.ts";
import { bytesToOutcome } from "../../../common/wire/proxied-read.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import { countdown, inTime } from "./countdown.ts";
import { type Answered, FRAMINGS, type PeerMethod, WITH_CALLER } from "./methods.ts";
import { provenCaller } from "../../../common/tls/identity.ts";

/** An attempt that takes longer than this is hedged, or checked against the poll of the holders. */
export const PATIENCE_MS = 500;
const RETRY_MS = 100;

export interface PeerPorts {
  readonly forwarder: Forwarder;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly holders: {
    /** Returns the other servers that may answer for the group, the most promising first. */
    candidates(group: GroupId, target: "leader" | "holder"): readonly ServerId[];
    isSilent(server: ServerId): boolean;
    onSilent(server: ServerId): void;
    onAnswer(group: GroupId, server: ServerId): void;
  };
}

export interface PeerCall<Request, Answer> {
  readonly method: PeerMethod<Request, Answer>;
  readonly request: Request;
  /** The default is the root, which every server holds. */
  readonly group?: GroupId;
  /** Only this server is asked, whatever the method's target is. */
  readonly server?: ServerId;
  /** See `ForwardCall.isProbe`. */
  readonly isProbe?: boolean;
  /** This receives the answers of hedged attempts that arrive after the call has ended. */
  readonly discard?: (answer: Answer) => void;
}

interface Reply<Answer> {
  readonly server: ServerId;
  /** A server that gave no answer either did nothing, or may have applied the call. */
  readonly outcome: Result<Answer, Refusal> | "notApplied" | "unknown";
}

export async function callPeer<Request, Answer>(
  ports: PeerPorts,
  call: PeerCall<Request, Answer>,
  context: CallContext,
): Answered<Answer> {
  const { group = ROOT_GROUP, method } = call;
  const { retry, target } = method;
  const servers =
    target === "server" || call.server !== undefined
      ? [defined(call.server, `a call of ${method.name} names its server`)]
      : ports.holders.candidates(group, target);
  const send = senderOf(ports, call, countdown(ports, context));
  if (send === undefined) {
    return failed(
      unanswered(group, servers, "and the request is too large to relay; send it there"),
    );
  }
  const unasked = servers.slice(0, retry === "never" ? 1 : undefined);
  const pending = new Map<ServerId, Promise<Reply<Answer>>>();
  let result: Result<Answer, Refusal> | undefined;
  for (;;) {
    const next = retry === "hedge" || pending.size === 0 ? unasked.shift() : undefined;
    if (next !== undefined) pending.set(next, send(next));
    const [oldest] = pending.keys();
    if (oldest === undefined) break;
    const first = Promise.race(pending.values());
    const reply = await (retry === "never" ? first : inTime(ports.timers, PATIENCE_MS, first));
    if (reply === "late") {
      if (![...pending.keys()].every((server) => ports.holders.isSilent(server))) continue;
      if (retry === "ifNotApplied") return failed(uncertain(group, oldest));
      // A frozen server must not hold back the error that the others have given.
      if (result !== undefined && unasked.length === 0) break;
      continue;
    }
    const { outcome, server } = reply;
    pending.delete(server);
    if (outcome === "unknown" && retry === "ifNotApplied") return failed(uncertain(group, server));
    if (typeof outcome === "string" || (!outcome.ok && lacksReplica(outcome.error))) continue;
    result = outcome;
    if (retry === "hedge" && !outcome.ok && outcome.error.reason === "TRANSIENT") continue;
    if (servers.length > 1) ports.holders.onAnswer(group, server);
    break;
  }
  for (const late of pending.values()) {
    void late.then(({ outcome }) => {
      if (typeof outcome !== "string" && outcome.ok) call.discard?.(outcome.value);
    });
  }
  return result ?? failed(unanswered(group, servers, "which did not answer for it; try again"));
}

/** Whether another server would answer what this one has refused. */
export function lacksReplica({ metadata }: Refusal): boolean {
  return metadata["cause"] === "noReplica";
}

/** Encodes the call once for all attempts. Returns undefined if it does not fit a message. */
function senderOf<Request, Answer>(
  { forwarder, holders }: PeerPorts,
  { group = ROOT_GROUP, isProbe, method, request }: PeerCall<Request, Answer>,
  context: CallContext,
): ((server: ServerId) => Promise<Reply<Answer>>) | undefined {
  const { codecs } = method;
  const { carriesCaller, carriesErrors, prefix } = FRAMINGS[method.framing];
  const { isAbandoned } = context;
  const caller = provenCaller(context.caller);
  const bytes = codecs.encodeRequest(request);
  const command = carriesCaller ? encode(WITH_CALLER, { request: bytes, caller }) : bytes;
  if (command.length > ENTRY_PAYLOAD_BYTES_MAX) return undefined;
  const call = { group: carriesCaller ? group : ROOT_GROUP, method: prefix + method.name, command };
  return async (server) => {
    const { timeoutMs } = context;
    if (timeoutMs <= 0 || isAbandoned?.() === true) return { server, outcome: "notApplied" };
    const reply = await forwarder.forward(server, { ...call, timeoutMs, isAbandoned, isProbe });
    if (reply.kind === "applied") {
      const { result } = reply;
      const outcome = carriesErrors ? bytesToOutcome(result, codecs) : codecs.decodeAnswer(result);
      return { server, outcome: outcome ?? "unknown" };
    }
    if (reply.reason !== "notLeader") holders.onSilent(server);
    return { server, outcome: reply.outcome };
  };
}

function unanswered(group: GroupId, servers: readonly ServerId[], problem: string): Refusal {
  const where = `${group === ROOT_GROUP ? "the root" : `shard ${group}`} is on servers`;
  return refusal("TRANSIENT", `${where} ${servers.join(", ")}, ${problem}`, {
    metadata: { group: String(group), cause: "noAnswer" },
    retryAfterMs: RETRY_MS,
  });
}

function uncertain(group: GroupId, server: ServerId): Refusal {
  const message = `server ${server} may have applied it, but is silent; repeat the same request`;
  return refusal("UNCERTAIN", message, {
    metadata: { group: String(group) },
    retryAfterMs: RETRY_MS,
  });
}
