/**
 * Declarations of peer methods: the questions that one server asks another, apart from Raft and
 * forwarded commands (decision 0055). A declaration includes its handler and registers itself, so
 * every method that a server can call is also served.
 */

import { assert } from "../../../common/base/assert.ts";
import type { GroupId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import {
  byteString,
  type Codec,
  decode,
  encode,
  list,
  optional,
  struct,
  text,
} from "../../../common/base/codec.ts";
import { failed, type Result } from "../../../common/base/result.ts";
import { type Identity, recordedName } from "../../../common/tls/identity.ts";
import type { CallContext, Caller } from "../../../common/wire/api-services.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import type { MethodRow } from "../../../common/wire/rpc.ts";

export type Answered<Answer> = Promise<Result<Answer, Refusal>>;

export interface PeerCodecs<Request, Answer> extends Pick<
  MethodRow<Request, Answer>,
  "decodeRequest" | "encodeAnswer" | "decodeAnswer"
> {
  readonly encodeRequest: (request: Request) => Bytes;
}

export interface PeerMethod<Request, Answer> {
  readonly name: string;
  readonly codecs: PeerCodecs<Request, Answer>;
  readonly framing: keyof typeof FRAMINGS;
  /**
   * The method goes to the server that the call names, to the leader of the call's group, or to any
   * holder of that group. A shard query (calls/shard-queries.ts) goes to a holder of every shard.
   */
  readonly target: "server" | "leader" | "holder";
  /**
   * With "hedge", the next holder is asked as soon as one is slow or fails transiently. With
   * "ifNotApplied", it is asked only if the call certainly had no effect.
   */
  readonly retry: "hedge" | "ifNotApplied" | "never";
  /** A server answers this method even while it is quarantined or not yet admitted. */
  readonly whileInactive?: boolean;
  /** A server answers this method even after a recovery has fenced it. */
  readonly whileFenced?: boolean;
  /** The first argument is the called server. Each handler names the parts of it that it needs. */
  readonly serve: (
    server: never,
    request: Request,
    context: CallContext,
    group: GroupId,
  ) => Answered<Answer> | Result<Answer, Refusal>;
}

/** Released servers expect these three forms. New methods use "held". */
export const FRAMINGS = {
  plain: { prefix: "/cadastre.peer.v1.Peer/", carriesCaller: false, carriesErrors: false },
  publicRead: { prefix: "/", carriesCaller: false, carriesErrors: true },
  held: { prefix: "/held/", carriesCaller: true, carriesErrors: true },
} as const;

/** The methods in the "plain" form mostly ask one server about itself. */
export const PLAIN_QUESTION = { framing: "plain", target: "server", retry: "never" } as const;

const IDENTITY: Codec<Omit<Identity, "subject">> = struct({
  role: text as Codec<Identity["role"]>,
  name: text,
  keyspaces: optional(list(text)),
});

/** The first server has checked the caller's permissions. The identity travels for the ledger. */
export const WITH_CALLER: Codec<{ request: Bytes; caller: Caller | undefined }> = struct({
  request: byteString,
  caller: optional(
    struct<Caller>({
      identity: {
        read: (reader) => IDENTITY.read(reader),
        // The released form has no field for a subject, so it travels within the name.
        write: (writer, one) => IDENTITY.write(writer, { ...one, name: recordedName(one) }),
      },
      remote: text,
    }),
  ),
});

const DECLARED = new Map<string, PeerMethod<unknown, unknown>>();

export const PEER_METHODS: ReadonlyMap<string, PeerMethod<unknown, unknown>> = DECLARED;

/** Call it at the top level of a module, once for each method. */
export function peerMethod<Request, Answer>(
  method: PeerMethod<Request, Answer>,
): PeerMethod<Request, Answer> {
  const path = FRAMINGS[method.framing].prefix + method.name;
  assert(!DECLARED.has(path), `${path} is declared once`);
  DECLARED.set(path, method as PeerMethod<unknown, unknown>);
  return method;
}

export function binaryCodecs<Request, Answer>(
  request: Codec<Request>,
  answer: Codec<Answer>,
): PeerCodecs<Request, Answer> {
  return {
    encodeRequest: (value) => encode(request, value),
    decodeRequest: (bytes) => readMessage(request, bytes),
    encodeAnswer: (value) => Buffer.from(encode(answer, value)),
    decodeAnswer: (bytes) => readMessage(answer, bytes),
  };
}

export function readMessage<T>(codec: Codec<T>, bytes: Bytes): Result<T, Refusal> {
  const value = decode(codec, bytes);
  if (value.ok) return value;
  return failed(refusal("INTERNAL", `another server's message cannot be read: ${value.error}`));
}
