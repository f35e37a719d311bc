/**
 * How an RPC is declared. The modules in rpcs/ declare each RPC once, and the method table, the
 * service interfaces, the client's stubs and the server's handlers are derived from that.
 */

import type { GroupId, Revision } from "../base/brands.ts";
import type { Bytes } from "../base/bytes.ts";
import { failed, ok, type Result } from "../base/result.ts";
import { described } from "./described.ts";
import type { MethodTypes } from "./generated/messages.ts";
import { type Codec, Flaw } from "./protobuf/codec.ts";
import { serializer } from "./protobuf/messages.ts";
import { protoMethod } from "./protobuf/schema.ts";
import { type Masker, masker } from "./read-mask.ts";
import { invalidField, refusal } from "./refusal.ts";
import type { Refusal } from "./rpcs/records.ts";

/** The public services: their names in the program, and in the proto files. */
export const SERVICES = {
  directory: "cadastre.v1.Directory",
  ownership: "cadastre.v1.Ownership",
  keyspaces: "cadastre.v1.Keyspaces",
  moves: "cadastre.v1.Moves",
  cluster: "cadastre.admin.v1.Cluster",
} as const;

export type ServiceName = keyof typeof SERVICES;

export type Role = "anyone" | "reader" | "node" | "operator" | "admin";

/** The request with some fields optional; by default all. */
export type Loose<Request, Field extends keyof Request = keyof Request> = Omit<Request, Field> & {
  readonly [Name in Field]?: Request[Name] | undefined;
};

export interface NamedRange {
  readonly rangeId: string;
  /** Give it if the request fails unless the range has exactly this descriptor revision. */
  readonly expectedDescriptorRevision?: Revision | undefined;
}

/**
 * What a request concerns. An identity that is limited to keyspaces may send it if its `keyspaces`
 * and `ranges` are all within them. If it has neither, only the storage node `node` may.
 */
export interface Scope {
  readonly node?: string | undefined;
  readonly keyspaces?: readonly string[] | "all" | undefined;
  readonly ranges?: readonly NamedRange[] | undefined;
  /** Stands for the keyspace of this move. */
  readonly move?: { readonly moveId: Revision; readonly group: GroupId } | undefined;
}

/** Who may call a method (law 32). */
export interface Access<Request, Answer> {
  /** The role that a caller needs. */
  readonly role: Role;
  /** Default: the whole cluster. For the role "node": the node in `owner` or `nodeId`. */
  readonly scope?: ((request: Request) => Scope) | undefined;
  /** A storage node may call it too, for itself or for ranges that it owns. */
  readonly ownerMay?: boolean | undefined;
  /** Removes from an answer what an identity with these keyspaces must not see. */
  readonly limitTo?: ((answer: Answer, keyspaces: readonly string[]) => Answer) | undefined;
  /** A change that is too frequent for the audit log, and changes no owner. */
  readonly isRoutine?: boolean | undefined;
  /** Of a call that stands for many. Admission, metrics and the audit log go by those. */
  readonly parts?: CallParts<Request, Answer> | undefined;
}

export interface CallParts<Request, Answer> {
  readonly count: (request: Request) => number;
  readonly list: (request: Request, answer: Result<Answer, Refusal>) => readonly CallPart[];
}

export interface CallPart {
  readonly path: string;
  readonly request: unknown;
  readonly answer: Result<unknown, Refusal>;
}

export function inKeyspace({ keyspace }: { readonly keyspace: string }): Scope {
  return { keyspaces: [keyspace] };
}

export function onRange(range: NamedRange): Scope {
  return { ranges: [range] };
}

/** What every method declares, whether it is unary or a stream. */
interface MethodDeclaration<Request, Answer> extends Access<Request, Answer> {
  /** Default for both: what the proto file describes. */
  readonly request?: Codec<Request>;
  readonly answer?: Codec<Answer>;
  /**
   * Why a retry is safe: the call changes nothing, has the same effect when repeated, or carries a
   * request id under which its group remembers the answer (law 5). Default: "read".
   */
  readonly retry?: "read" | "idempotent" | "requestId";
  /** "keepsRanges": leases depend on the call, so it may use reserved capacity (law 36). */
  readonly admission?: "keepsRanges" | "other";
  /** Of a list: the answer's field with the records to which the request's read mask applies. */
  readonly masks?: keyof Answer & string;
}

/** A request before the client library has given it its request id. */
export type Draft<Request> = Omit<Request, "requestId">;

/** A cluster version, and the feature that needs it in words for the operator (law 37). */
export type Need = readonly [version: number, feature: string];

/** The key that decides which of a keyspace's shards answers. */
export interface RoutingKey {
  readonly key: Bytes;
  readonly mustHash?: boolean | undefined;
}

/**
 * How a call follows ranges that a shard split has moved to a new shard (law 27).
 *
 * - "parentFirst": the server lets the parent replay the request id, and then redirects.
 * - "searchById": the server looks for the range in the shard that made it and in its descendants.
 * - "byHandler": the handler reads the spans or asks several shards, and allows for a split itself.
 * - "byCaller": the call concerns only the shard that it names, and the caller finds new shards.
 * - "unaffected": the call concerns the root or one server, or a split keyspace rejects it.
 *
 * A request with a shard and a request id must use "parentFirst", or its retry could run twice.
 */
export type SplitRule<Request> = "group" | "requestId" extends keyof Request
  ? "parentFirst"
  : "parentFirst" | "searchById" | "byHandler" | "byCaller" | "unaffected";

/** How a unary RPC is called. */
export interface CallRules<Request, Input> {
  readonly retry: "read" | "idempotent" | "requestId";
  /**
   * The group that answers, whose leader the client tries first. A function returns a group or a
   * keyspace's name. "chosenByCaller": the call concerns one server, and the client has no stub.
   */
  readonly group:
    | "root"
    | "any"
    | "chosenByCaller"
    | ((request: Draft<Request>) => GroupId | string | undefined);
  readonly onSplit: SplitRule<Request>;
  /** The answer does not come from replicated state, so a server that lags may give it. */
  readonly ignoresLag?: true;
  /** A follower has the shard's leader answer the request. */
  readonly asksLeader?: (request: Draft<Request>) => boolean;
  /** Narrows the keyspace that `group` names to one shard. Default: its first. */
  readonly routingKey?: (request: Draft<Request>) => RoutingKey | undefined;
  /** Client and server both reject the request until the cluster has this version. */
  readonly needs?: (request: Draft<Request>) => Need | undefined;
  /** Fills in what callers of the client library may leave out. */
  readonly complete?: (input: Input) => Draft<Request>;
}

/** A method as the gRPC adapters see it. Decoding never throws. */
export interface MethodRow<Request, Answer> extends Access<Request, Answer> {
  /** `/cadastre.v1.Directory/Lookup` */
  readonly path: string;
  readonly kind: "unary" | "serverStream";
  readonly admission: "keepsRanges" | "other";
  /** Without an answer its outcome is unknown; a read is simply asked again. */
  readonly mutates: boolean;
  /** The fields of the request, in camelCase. */
  readonly fieldNames: readonly string[];
  readonly encodeRequest: (request: Request) => Buffer;
  /** INVALID names the field. */
  readonly decodeRequest: (bytes: Uint8Array) => Result<Request, Refusal>;
  readonly encodeAnswer: (answer: Answer) => Buffer;
  /** INTERNAL: the server sent what this client cannot hold exactly. */
  readonly decodeAnswer: (bytes: Uint8Array) => Result<Answer, Refusal>;
  readonly masker: Masker | undefined;
}

/** A unary RPC. `Input` is what the client's stub takes. */
export interface Rpc<
  Service extends ServiceName,
  Request,
  Answer,
  Input = Loose<Request, keyof Request & "requestId">,
>
  extends MethodRow<Request, Answer>, CallRules<Request, Input> {
  readonly service: Service;
  readonly kind: "unary";
}

/** A unary RPC whose group is "chosenByCaller". */
export type ServerRpc<Service extends ServiceName, Request, Answer> = Rpc<
  Service,
  Request,
  Answer,
  never
>;

export interface StreamRpc<Service extends ServiceName, Request, Frame> extends MethodRow<
  Request,
  Frame
> {
  readonly service: Service;
  readonly kind: "serverStream";
}

/** `complete` is required unless the input is a whole request already. */
type Completed<Request, Input> = [Input] extends [Draft<Request>]
  ? unknown
  : { readonly complete: unknown };

/** A codec is required unless the type is the one that is generated for the message. */
type Coded<Name extends string, T, Generated> = [T, Generated] extends [Generated, T]
  ? unknown
  : Readonly<Record<Name, unknown>>;

type TypesOf<Service extends ServiceName, Method extends string> = MethodTypes[keyof MethodTypes &
  `${(typeof SERVICES)[Service]}/${Method}`];

export function unary<Service extends ServiceName, Method extends string, Request, Answer, Input>(
  service: Service,
  method: Method,
  declaration: NoInfer<
    MethodDeclaration<Request, Answer> &
      CallRules<Request, Input> &
      Completed<Request, Input> &
      Coded<"request", Request, TypesOf<Service, Method>[0]> &
      Coded<"answer", Answer, TypesOf<Service, Method>[1]>
  >,
): Rpc<Service, Request, Answer, Input> {
  const row = methodRow<Request, Answer>(SERVICES[service], method, declaration);
  return { ...declaration, ...row, service, kind: "unary" };
}

/** A frame that goes to many streams is encoded once (law 22). */
export function serverStream<Service extends ServiceName, Request, Frame extends object>(
  service: Service,
  method: string,
  declaration: MethodDeclaration<Request, Frame>,
): StreamRpc<Service, Request, Frame> {
  const row = methodRow(SERVICES[service], method, declaration);
  const encoded = new WeakMap<Frame, Buffer>();
  const encodeAnswer = (frame: Frame): Buffer => {
    const bytes = encoded.get(frame) ?? row.encodeAnswer(frame);
    encoded.set(frame, bytes);
    return bytes;
  };
  return { ...row, encodeAnswer, service, kind: "serverStream" };
}

/** Binds a declaration to the method of the proto files. */
export function methodRow<Request, Answer>(
  service: string,
  method: string,
  declaration: MethodDeclaration<Request, Answer>,
): MethodRow<Request, Answer> {
  const { role, scope, ownerMay, limitTo, isRoutine, parts } = declaration;
  const { retry = "read", admission = "other", masks } = declaration;
  const { answerType, path, requestType, streamsAnswers } = protoMethod(service, method);
  const request = serializer(requestType, declaration.request ?? described<Request>());
  const answer = serializer(answerType, declaration.answer ?? described<Answer>(), {
    keepsUnknown: true,
  });
  return {
    path,
    kind: streamsAnswers ? "serverStream" : "unary",
    role,
    scope,
    ownerMay,
    limitTo,
    isRoutine,
    parts,
    admission,
    mutates: retry !== "read",
    fieldNames: requestType.fields.map(({ name }) => name),
    encodeRequest: request.encode,
    decodeRequest: (bytes) => requestOrInvalid(request.decode(bytes)),
    encodeAnswer: answer.encode,
    decodeAnswer: (bytes) => {
      const value = answer.decode(bytes);
      return value instanceof Flaw ? failed(unreadableAnswer(value)) : ok(value);
    },
    masker: masks === undefined ? undefined : masker(requestType, answerType, masks),
  };
}

export function requestOrInvalid<Request>(value: Request | Flaw): Result<Request, Refusal> {
  return value instanceof Flaw ? failed(invalidField(value)) : ok(value);
}

function unreadableAnswer(flaw: Flaw): Refusal {
  const what = flaw.field === "" ? flaw.problem : `${flaw.field} ${flaw.problem}`;
  const text =
    `the server's response cannot be read (${what}); check that client and server versions ` +
    "are compatible";
  return refusal("INTERNAL", text, { metadata: { field: flaw.field } });
}
