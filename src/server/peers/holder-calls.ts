/**
 * Running a call on a server that holds its shard (decision 0048). Public calls, watches and the
 * parts of cluster-wide answers all travel this way, over the peer port. The server that the client
 * called has checked its permissions, and passes its identity on for the ledger.
 */

import type { GroupId, LogIndex, ServerId } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import {
  byteString,
  type Codec,
  decode,
  encode,
  list,
  optional,
  struct,
  text,
} from "../../base/codec.ts";
import { failed, type Result } from "../../base/result.ts";
import type { ForwardCall } from "../../replica/ports.ts";
import type { PeerHandler } from "./peer-calls.ts";
import { type ClusterGroups, countdown } from "../groups/cluster-groups.ts";
import { lacksReplica } from "../calls/refusals.ts";
import type { Identity } from "../../tls/identity.ts";
import type { Header, Refusal } from "../../wire/api.ts";
import type { CallContext, Caller } from "../../wire/api-services.ts";
import { ENTRY_PAYLOAD_BYTES_MAX } from "../../wire/peer/packed-entries.ts";
import { bytesToOutcome, outcomeToBytes } from "../../wire/proxied-read.ts";
import { refusal } from "../../wire/refusal.ts";
import type { MethodRow } from "../../wire/rpc.ts";

/** Part of the caller's time is kept for the way back, so that the holder's own error arrives. */
const HOLDER_SHARE = 0.9;
const PREFIX = "/held";

/** Every such call is safe to repeat. */
export interface HolderMethod<Request, Answer> extends Pick<
  MethodRow<Request, Answer>,
  "path" | "mutates" | "decodeRequest" | "encodeAnswer" | "decodeAnswer"
> {
  readonly encodeRequest: (request: Request) => Bytes;
}

export type Answered<Answer> = Promise<Result<Answer, Refusal>>;

const envelope = struct<{ request: Bytes; caller: Caller | undefined }>({
  request: byteString,
  caller: optional(
    struct<Caller>({
      identity: struct<Identity>({
        role: text as Codec<Identity["role"]>,
        name: text,
        keyspaces: optional(list(text)),
      }),
      remote: text,
    }),
  ),
});

/** A method that only servers call. */
export function internalMethod<Request, Answer>(
  name: string,
  request: Codec<Request>,
  answer: Codec<Answer>,
): HolderMethod<Request, Answer> {
  const read = <T>(codec: Codec<T>, bytes: Bytes): Result<T, Refusal> => {
    const value = decode(codec, bytes);
    return value.ok ? value : failed(refusal("INTERNAL", `${name} cannot be read: ${value.error}`));
  };
  return {
    path: `/${name}`,
    mutates: false,
    encodeRequest: (value) => encode(request, value),
    decodeRequest: (bytes) => read(request, bytes),
    encodeAnswer: (value) => Buffer.from(encode(answer, value)),
    decodeAnswer: (bytes) => read(answer, bytes),
  };
}

/** Asks the holders in turn until one answers; or only `server`, if the call names one. */
export async function callHolder<Request, Answer>(
  groups: ClusterGroups,
  call: {
    readonly group: GroupId;
    readonly server?: ServerId | undefined;
    readonly method: HolderMethod<Request, Answer>;
    readonly request: Request;
  },
  context: CallContext,
): Answered<Answer> {
  const { group, method } = call;
  const command = encode(envelope, {
    request: method.encodeRequest(call.request),
    caller: context.caller,
  });
  const servers = call.server === undefined ? groups.holders.candidates(group) : [call.server];
  const more = { metadata: { group: String(group) }, retryAfterMs: 100 };
  const where = `shard ${group} is on servers ${servers.join(", ")}`;
  if (command.length > ENTRY_PAYLOAD_BYTES_MAX) {
    return failed(
      refusal("TRANSIENT", `${where}, and the request is too large to relay; send it there`, more),
    );
  }
  const left = countdown(groups, context);
  for (const server of servers) {
    const { isAbandoned, timeoutMs } = left;
    if (timeoutMs <= 0 || isAbandoned?.() === true) break;
    const reply = await groups.forwarder.forward(server, {
      group,
      method: PREFIX + method.path,
      command,
      timeoutMs,
      isAbandoned,
    });
    const outcome = reply.kind === "applied" ? bytesToOutcome(reply.result, method) : undefined;
    if (outcome !== undefined && (outcome.ok || !lacksReplica(outcome.error))) return outcome;
    if (outcome !== undefined) continue;
    groups.holders.onSilent(server);
    if (method.mutates && (reply.kind === "applied" || reply.outcome === "unknown")) {
      return failed(
        refusal(
          "UNCERTAIN",
          `server ${server} may have applied it, and did not answer; repeat the same request`,
          more,
        ),
      );
    }
  }
  return failed(refusal("TRANSIENT", `${where}, which did not answer for it; try again`, more));
}

/** The called side. */
export class HolderMethods {
  readonly #groups: ClusterGroups;
  readonly #methods = new Map<string, (call: ForwardCall) => Promise<Bytes>>();

  constructor(groups: ClusterGroups) {
    this.#groups = groups;
  }

  serve<Request, Answer>(
    method: HolderMethod<Request, Answer>,
    run: (request: Request, context: CallContext, group: GroupId) => Answered<Answer>,
  ): void {
    const answer = async ({
      command,
      group,
      isAbandoned,
      timeoutMs,
    }: ForwardCall): Answered<Answer> => {
      const opened = decode(envelope, command);
      if (!opened.ok)
        return failed(refusal("INTERNAL", `a relayed call cannot be read: ${opened.error}`));
      const request = method.decodeRequest(opened.value.request);
      const context = {
        caller: opened.value.caller,
        timeoutMs: HOLDER_SHARE * timeoutMs,
        isAbandoned,
      };
      return request.ok
        ? await run(request.value, countdown(this.#groups, context), group)
        : request;
    };
    this.#methods.set(PREFIX + method.path, async (call) =>
      outcomeToBytes(await answer(call), method),
    );
  }

  readonly answerPeer: PeerHandler = (call) =>
    this.#methods
      .get(call.method ?? "")?.(call)
      .then((result) => ({ kind: "applied", index: 1 as LogIndex, result }));
}

/** Clients learn from a header which server is at the address that they called. */
export function asOwn<Answer>(self: ServerId, answer: Answer): Answer {
  const { header, otherHeaders } = answer as { header: Header; otherHeaders?: readonly Header[] };
  const own = (one: Header): Header => ({ ...one, serverId: self });
  return {
    ...answer,
    header: own(header),
    ...(otherHeaders && { otherHeaders: otherHeaders.map(own) }),
  };
}
