/**
 * Refusals as gRPC statuses and back: the code of the one table, and in `grpc-status-details-bin` a
 * google.rpc.Status with ErrorInfo always, RetryInfo, BadRequest and descriptors when there are any
 * (law 23). Storage nodes use the same two functions.
 *
 * Details are bounded, since clients drop a call whose trailers exceed 8 KiB: descriptors are hints
 * and are left out first. Reading is total: of bad or foreign bytes nothing is believed.
 */

import { Metadata, status } from "@grpc/grpc-js";
import { isError } from "../base/result.ts";
import { ERROR_DOMAIN, type Reason, reasonRow } from "./errors.ts";
import type { Descriptor } from "./generated/messages.ts";
import { type Codec, Flaw, mapped, optional, tolerant } from "./protobuf/codec.ts";
import {
  inferred,
  list,
  mapOf,
  message,
  partOf,
  type Serializer,
  serializer,
} from "./protobuf/messages.ts";
import { bytes, string, varint } from "./protobuf/scalars.ts";
import { ProtoType } from "./protobuf/schema.ts";
import { refusal as refuse, refusalNamed } from "./refusal.ts";
import { descriptor, type Refusal } from "./rpcs/records.ts";

export const DETAILS_KEY = "grpc-status-details-bin";

/** Of message and details as they are sent. gRPC for Java takes 8 KiB with the other trailers. */
const TRAILER_BYTES_MAX = 7_500;
/** These three leave room in the worst case, when every character takes three bytes. */
const MESSAGE_CHARS_MAX = 300;
const FIELD_CHARS_MAX = 200;
/** Of all keys and values together. */
const METADATA_BYTES_MAX = 1_000;

/** The contract attaches RetryInfo to these, also when the service named no delay. */
const RETRY_MS_DEFAULT = 100;
const WITH_RETRY_INFO: ReadonlySet<Reason> = new Set<Reason>([
  "TRANSIENT",
  "OVERLOADED",
  "UNOWNED",
  "SESSION_LIVE",
]);
const RETRY_MS_MAX = 3_600_000;

const TYPE_PREFIX = "type.googleapis.com/";
/** The type's name and the lengths around it. */
const ANY_BYTES_MAX = 80;

interface PackedAny {
  readonly typeUrl: string;
  readonly value: Uint8Array;
}

interface Violation {
  readonly field: string;
  readonly description: string;
}

interface RpcStatus {
  readonly code: number;
  readonly message: string;
  readonly details: readonly PackedAny[];
}

/** Unchecked. A negative value arrives as a huge one. */
const integer = varint<number>(["TYPE_INT32", "TYPE_INT64"], Number, Number);

const rpcStatus: Codec<RpcStatus> = message({
  code: integer,
  message: string,
  details: list(message({ typeUrl: string, value: bytes(Infinity) })),
});

interface Detail<T> extends Serializer<T> {
  readonly url: string;
}

function detail<T>(fullName: string, codec: Codec<T>): Detail<T> {
  return { ...serializer(new ProtoType(fullName), codec), url: TYPE_PREFIX + fullName };
}

const statusProto = detail("google.rpc.Status", rpcStatus);
const errorInfo = detail(
  "google.rpc.ErrorInfo",
  inferred({ reason: string, domain: string, metadata: mapOf(string) }),
);
const retryInfo = detail(
  "google.rpc.RetryInfo",
  inferred({ retryDelay: optional(inferred({ seconds: integer, nanos: integer })) }),
);
const badRequest = detail(
  "google.rpc.BadRequest",
  inferred({ fieldViolations: list(partOf<Violation>({ field: string, description: string })) }),
);
const ownershipDetail = detail(
  "cadastre.v1.OwnershipDetail",
  inferred({ descriptors: list(tolerant(descriptor)) }),
);

/** An error inside a stream's message. `fallback` stands for one that may be retried blindly. */
export function streamedRefusalOr(fallback: Reason): Codec<Refusal> {
  return mapped(
    rpcStatus,
    (outer) =>
      rpcStatusToRefusal(outer, fallback) ??
      refuse(fallback, `rejected without a known reason: ${outer.message}`),
    refusalToRpcStatus,
  );
}

/** For reads, which can always try another server. */
export const streamedRefusal: Codec<Refusal> = streamedRefusalOr("TRANSIENT");

/** The gRPC status that a server sends for an error. */
export interface FailedStatus {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
}

export function refusalToStatus(refusal: Refusal): FailedStatus {
  const outer = refusalToRpcStatus(refusal);
  const metadata = new Metadata();
  metadata.set(DETAILS_KEY, statusProto.encode(outer));
  return { code: outer.code, details: outer.message, metadata };
}

/** The same bytes where there is no call to refuse. */
export function refusalToDetailBytes(refusal: Refusal): Buffer {
  return statusProto.encode(refusalToRpcStatus(refusal));
}

function refusalToRpcStatus(refusal: Refusal): RpcStatus {
  const code = reasonRow(refusal.reason).grpc;
  const text = oneLine(refusal.message, MESSAGE_CHARS_MAX);
  const { reason, field } = refusal;
  const info = { reason, domain: ERROR_DOMAIN, metadata: boundedMetadata(refusal.metadata) };
  const details = [anyOf(errorInfo, info)];
  const retryAfterMs = retryDelayMs(refusal);
  if (retryAfterMs !== undefined) {
    const retryDelay = {
      seconds: Math.floor(retryAfterMs / 1_000),
      nanos: (retryAfterMs % 1_000) * 1_000_000,
    };
    details.push(anyOf(retryInfo, { retryDelay }));
  }
  if (field !== undefined) {
    const violation = { field: oneLine(field, FIELD_CHARS_MAX), description: text };
    details.push(anyOf(badRequest, { fieldViolations: [violation] }));
  }
  const withoutDescriptors = { code, message: text, details };
  if (refusal.descriptors.length === 0) return withoutDescriptors;
  const base64BytesLeft = TRAILER_BYTES_MAX - encodeURI(text).length;
  const bytesUsed = statusProto.encode(withoutDescriptors).length;
  const bytesLeft = Math.floor((base64BytesLeft * 3) / 4) - bytesUsed;
  const descriptors = fittingDescriptors(refusal.descriptors, bytesLeft - ANY_BYTES_MAX);
  if (descriptors.length === 0) return withoutDescriptors;
  const owners = anyOf(ownershipDetail, { descriptors });
  return { code, message: text, details: [...details, owners] };
}

function anyOf<T>({ encode, url }: Detail<T>, value: T): PackedAny {
  return { typeUrl: url, value: encode(value) };
}

function retryDelayMs({ reason, retryAfterMs }: Refusal): number | undefined {
  if (retryAfterMs === undefined) return WITH_RETRY_INFO.has(reason) ? RETRY_MS_DEFAULT : undefined;
  if (Number.isNaN(retryAfterMs)) return RETRY_MS_DEFAULT;
  return Math.min(Math.max(Math.ceil(retryAfterMs), 0), RETRY_MS_MAX);
}

function boundedMetadata(metadata: Readonly<Record<string, string>>): Record<string, string> {
  const bounded: Record<string, string> = {};
  let left = METADATA_BYTES_MAX;
  for (const [key, value] of Object.entries(metadata)) {
    left -= Buffer.byteLength(key) + Buffer.byteLength(value);
    if (left < 0) break;
    bounded[key] = value;
  }
  return bounded;
}

function fittingDescriptors(
  descriptors: readonly Descriptor[],
  bytesMax: number,
): { readonly value: Descriptor }[] {
  const fitting: { readonly value: Descriptor }[] = [];
  let left = bytesMax;
  for (const one of descriptors) {
    const proto = { value: one };
    left -= ownershipDetail.encode({ descriptors: [proto] }).length;
    if (left < 0) break;
    fitting.push(proto);
  }
  return fitting;
}

/** grpc-js wraps the one thing worth reading, "connect ECONNREFUSED host:port". For people only. */
export function readableCause(text: string): string {
  const wrapped =
    /No connection established\. Last error: (?:Error: )?(.*?)\.? Resolution note:.*$/s;
  // We close a channel that has not connected in time, and grpc-js reports only the closing.
  const givenUp = "Channel closed before call started";
  return text.replace(wrapped, "$1").replace(givenUp, "could not connect");
}

/** Header-safe: no line ends, no half of a character. */
function oneLine(text: string, charsMax: number): string {
  const cut = text.length <= charsMax ? text : `${text.slice(0, charsMax - 3)}...`;
  return cut.replaceAll(/\s+/g, " ").replaceAll(/\p{Surrogate}/gu, "\ufffd");
}

/** The refusal in the details of a status; undefined when they are none of ours, or broken. */
export function detailsToRefusal(
  encoded: Uint8Array,
  retried: Reason = "UNCERTAIN",
): Refusal | undefined {
  const outer = statusProto.decode(encoded);
  return outer instanceof Flaw ? undefined : rpcStatusToRefusal(outer, retried);
}

function rpcStatusToRefusal(outer: RpcStatus, retried: Reason): Refusal | undefined {
  const { details } = outer;
  const info = part(details, errorInfo);
  if (info === undefined || info.domain !== ERROR_DOMAIN) return undefined;
  const delay = part(details, retryInfo)?.retryDelay;
  const violation = part(details, badRequest)?.fieldViolations[0];
  const owners = part(details, ownershipDetail)?.descriptors ?? [];
  const said = {
    message: outer.message,
    metadata: info.metadata,
    field: violation?.field,
    retryAfterMs: delay ? durationToMs(delay.seconds, delay.nanos) : undefined,
    descriptors: owners.flatMap(({ value }) => (value instanceof Flaw ? [] : [value])),
  };
  return refusalNamed(info.reason, said, retried);
}

/** Checks a descriptor from another source against the bounds of the wire. */
export function checkedDescriptor(value: Descriptor): Descriptor | undefined {
  const read = ownershipDetail.decode(ownershipDetail.encode({ descriptors: [{ value }] }));
  const checked = read instanceof Flaw ? read : read.descriptors[0]?.value;
  return checked instanceof Flaw ? undefined : checked;
}

function part<T>(details: readonly PackedAny[], { decode, url }: Detail<T>): T | undefined {
  const packed = details.findLast((one) => one.typeUrl === url);
  const value = packed && decode(packed.value);
  return value instanceof Flaw ? undefined : value;
}

/** Nonsense is read as the default, never as no wait at all or for ever. */
function durationToMs(seconds: number, nanos: number): number {
  const delayMs = seconds * 1_000 + Math.ceil(nanos / 1_000_000);
  return delayMs >= 0 && delayMs <= RETRY_MS_MAX ? delayMs : RETRY_MS_DEFAULT;
}

/** What the other side has said; undefined: no answer came, or none that the contract knows. */
export function refusalInError(error: unknown, retried?: Reason): Refusal | undefined {
  const details = detailsOf(error);
  return details === undefined ? undefined : detailsToRefusal(details, retried);
}

/** What the adapter knows of a call that failed. */
export interface FailedCall {
  readonly address: string;
  /** Whether the method changes anything. */
  readonly mutates: boolean;
  /** Whether any part of it may have left this process. */
  readonly wasSent: boolean;
}

/**
 * The refusal in an error of grpc-js. Without readable details the outcome counts: what was not
 * sent is TRANSIENT, a mutation that was sent is UNCERTAIN, a read is simply asked elsewhere.
 */
export function fromGrpcError(error: unknown, call: FailedCall): Refusal {
  const known = refusalInError(error, call.mutates ? "UNCERTAIN" : "TRANSIENT");
  if (known !== undefined) return known;
  const code = codeOf(error);
  const codeName = code === undefined ? "no status" : (status[code] ?? `status ${code}`);
  const reason = reasonWithoutDetails(code, call);
  const cause = readableCause(isError(error) ? error.message : String(error));
  const text = oneLine(`${call.address}: ${OUTCOME_TEXT[reason]} (${cause})`, MESSAGE_CHARS_MAX);
  const metadata = { address: call.address, grpc_status: codeName };
  return refuse(reason, text, { metadata });
}

const OUTCOME_TEXT = {
  TRANSIENT: "no answer from this server, nothing was changed; another server may answer",
  UNCERTAIN: "the answer was lost, the request may have been applied; repeat it with the same id",
  OVERLOADED: "rejected because of its size or a lack of resources",
  DENIED: "not allowed for these credentials",
  INVALID: "this server does not know the request; is it a Cadastre server of this release?",
} satisfies Partial<Record<Reason, string>>;

function reasonWithoutDetails(
  code: number | undefined,
  { mutates, wasSent }: FailedCall,
): keyof typeof OUTCOME_TEXT {
  if (!wasSent) return "TRANSIENT";
  const told = code === undefined ? undefined : REASON_OF_FOREIGN_STATUS[code];
  if (told !== undefined) return told;
  if (mutates) return "UNCERTAIN";
  return code === status.RESOURCE_EXHAUSTED ? "OVERLOADED" : "TRANSIENT";
}

/** Statuses that a proxy or another kind of server sends without having done anything. */
const REASON_OF_FOREIGN_STATUS: Readonly<Record<number, "INVALID" | "DENIED">> = {
  [status.UNIMPLEMENTED]: "INVALID",
  [status.INVALID_ARGUMENT]: "INVALID",
  [status.UNAUTHENTICATED]: "DENIED",
  [status.PERMISSION_DENIED]: "DENIED",
};

function codeOf(error: unknown): number | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  return typeof error.code === "number" ? error.code : undefined;
}

function detailsOf(error: unknown): Uint8Array | undefined {
  if (typeof error !== "object" || error === null || !("metadata" in error)) return undefined;
  if (!(error.metadata instanceof Metadata)) return undefined;
  const value = error.metadata.get(DETAILS_KEY)[0];
  return value instanceof Uint8Array ? value : undefined;
}
