/**
 * The claim: what a request tells a storage node about the route it took. HTTP carries it in
 * headers and gRPC in metadata, under the same names. It carries the key and not the key's hash, so
 * a client with the wrong hash function cannot put a key on the wrong node.
 */

import type { Bytes } from "../../common/base/bytes.ts";
import { type Key, keyToBytes } from "../../common/base/key.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import type { Client } from "../client/client.ts";
import { localRefusal } from "../client/errors.ts";
import type { OperationId } from "../client/routing/types.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { isName, KEY_BYTES_MAX } from "../../common/wire/limits.ts";
import { traceHeaders } from "../observe/tracing.ts";

/** What a client sends with a request, so that the node can check its route. */
export interface Claim {
  readonly keyspace: string;
  /** At most 4,096 bytes. The node hashes it if the keyspace is hashed. */
  readonly key: Key;
  /** The epoch of the route that the client used. */
  readonly epoch: number;
  /** The node that the client meant to reach. */
  readonly nodeId?: string | undefined;
  /** The cluster that issued the route. Nodes of other clusters reject the request. */
  readonly clusterId?: string | undefined;
  /** The same in every attempt: 1 to 128 visible ASCII characters. Without it, no deduplication. */
  readonly operationId?: string | OperationId | undefined;
  /** Above 0, this is a repeat, and an attempt that may have run was sent so many ms ago. */
  readonly operationAgeMs?: number | undefined;
  /** Above 0, a read may be answered by a replica whose copy is at most this stale, in ms. */
  readonly maxStalenessMs?: number | undefined;
  /** How many nodes have forwarded the request. */
  readonly hops?: number | undefined;
  /** Identifies the `serial` handlers that await this request. Pass it on unchanged. */
  readonly callChain?: string | undefined;
  /** Says whose the operation id is, where its form does not. Pass it on unchanged. */
  readonly idOrigin?: string | undefined;
}

/** A claim whose fields are within their limits. */
export interface CheckedClaim extends Claim {
  readonly key: Bytes;
  readonly operationId: string | undefined;
}

type Writable<T> = { -readonly [Field in keyof T]: T[Field] };

export const AGE_HEADER = "cadastre-age";
export const CHAIN_HEADER = "cadastre-chain";
export const ID_ORIGIN_HEADER = "cadastre-id-origin";
const ID_ORIGIN = /^(?:chosen|[\w-]{22})$/;
/** A longer chain keeps its latest turns (call-chain.ts). */
export const CHAIN_TURNS_MAX = 64;
export const CALL_ID_CHARS = 12;
const CHAIN = new RegExp(`^(?:[0-9a-f]{${CALL_ID_CHARS}};){1,${CHAIN_TURNS_MAX}}$`);
/** How each byte of a key is written in a header. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) =>
  String.fromCharCode(byte).replace(/[^\w.~-]/, `%${byte.toString(16).padStart(2, "0")}`),
);
const CLAIMS_MAX = 1_000;
const OPERATION_ID = /^[!-~]{1,128}$/;
const ADDRESS =
  /^(?:dns:|ipv[46]:)?(?:\[[\da-f.]*:[\da-f:.]+(?:%[\w.-]+)?\]|[^\s/\\:@?#[\]]+):(\d{1,5})$/i;
const PORT_MAX = 65_535;

/** Accepts anything in the fields, because they come from the network. */
export function checkClaim(claim: Claim): Result<CheckedClaim, Refusal> {
  const { epoch, keyspace, nodeId } = claim;
  if (!isName(keyspace)) return invalid("keyspace", "a keyspace name");
  if (nodeId !== undefined && !isName(nodeId)) return invalid("node", "a node id");
  // A message of the application's own may give null or "" for a field that was not set.
  const clusterId = claim.clusterId === "" ? undefined : (claim.clusterId ?? undefined);
  if (clusterId !== undefined && !isName(clusterId)) return invalid("cluster", "a cluster id");
  if (!Number.isSafeInteger(epoch) || epoch < 1) return invalid("epoch", "the route's epoch");
  const key = keyToBytes(claim.key);
  if (!(key instanceof Uint8Array) || key.length > KEY_BYTES_MAX) {
    return invalid("key", `a key of at most ${KEY_BYTES_MAX} bytes`);
  }
  const given = claim.operationId ?? undefined;
  const operationId = given === undefined ? undefined : operationIdToText(given);
  if (operationId !== undefined && !OPERATION_ID.test(operationId)) {
    return invalid("operation", "1 to 128 visible ASCII characters");
  }
  const maxStalenessMs = claim.maxStalenessMs ?? 0;
  const hops = claim.hops ?? 0;
  const operationAgeMs = claim.operationAgeMs ?? 0;
  if (!isCount(operationAgeMs)) return invalid("age", "a whole number of milliseconds");
  if (!isCount(maxStalenessMs)) return invalid("staleness", "a whole number of milliseconds");
  if (!isCount(hops)) return invalid("hops", "a whole number");
  const checked: Writable<CheckedClaim> = { keyspace, key, epoch, nodeId, operationId };
  if (maxStalenessMs > 0) checked.maxStalenessMs = maxStalenessMs;
  if (operationAgeMs > 0) checked.operationAgeMs = operationAgeMs;
  if (hops > 0) checked.hops = hops;
  if (clusterId !== undefined) checked.clusterId = clusterId;
  if (claim.callChain) {
    if (!CHAIN.test(textOf(claim.callChain) ?? ""))
      return invalid("chain", "the claim's callChain unchanged");
    checked.callChain = claim.callChain;
  }
  if (claim.idOrigin) {
    if (!ID_ORIGIN.test(textOf(claim.idOrigin) ?? ""))
      return invalid("id-origin", "the claim's idOrigin unchanged");
    checked.idOrigin = claim.idOrigin;
  }
  return ok(checked);
}

export function checkClaims(
  claims: readonly Claim[],
): Result<readonly [CheckedClaim, ...CheckedClaim[]], Refusal> {
  const checked: CheckedClaim[] = [];
  for (const claim of claims.length > CLAIMS_MAX ? [] : claims) {
    const one = checkClaim(claim);
    if (!one.ok) return one;
    checked.push(one.value);
  }
  const [first, ...others] = checked;
  return first === undefined ? invalid("keys", `1 to ${CLAIMS_MAX} keys`) : ok([first, ...others]);
}

/**
 * The rejection of a request that was routed by another cluster's map (law 39). It carries no
 * descriptor and no epoch, because ours mean nothing in the sender's cluster.
 */
export function foreignClaim(
  { clusterId: meant }: Pick<Claim, "clusterId">,
  { clusterId }: Pick<Client, "clusterId">,
): Refusal | undefined {
  if (meant === undefined || clusterId === undefined || meant === clusterId) return undefined;
  const message =
    `this storage node belongs to cluster ${clusterId}, not ${meant}; ` +
    "check the owner's address, or restart the client if its cluster was restored under a new id";
  return localRefusal("WRONG_NODE", message, { metadata: { clusterId, expectedClusterId: meant } });
}

/**
 * `host:port`, which may follow the name of a gRPC resolver. An IPv6 host needs brackets, as in
 * `[::1]:80`. Port 0 is allowed, because nodes that serve no requests give it as a placeholder.
 */
export function isAddress(text: unknown): text is string {
  return typeof text === "string" && Number(ADDRESS.exec(text)?.[1]) <= PORT_MAX;
}

/** Sequence 0 marks an id that the caller chose as a string. */
export function operationIdToText(id: string | OperationId): string {
  if (typeof id === "string") return id;
  return id.sequence === 0 ? id.clientId : `${id.clientId}/${id.sequence}`;
}

export function keyToHeader(key: Uint8Array): string {
  let text = "";
  for (let at = 0; at < key.length; at++) text += ESCAPES[key[at] as number] as string;
  return text;
}

export function claimToHeaders(claim: CheckedClaim): Record<string, string> {
  const { clusterId, hops, maxStalenessMs, nodeId, operationAgeMs, operationId } = claim;
  const key = keyToHeader(claim.key);
  const headers: Record<string, string> = {
    "cadastre-keyspace": claim.keyspace,
    "cadastre-key": key,
    "cadastre-epoch": String(claim.epoch),
  };
  if (nodeId !== undefined) headers["cadastre-node"] = nodeId;
  if (clusterId !== undefined) headers["cadastre-cluster"] = clusterId;
  if (operationId !== undefined) headers["cadastre-operation"] = operationId;
  if (operationAgeMs) headers[AGE_HEADER] = String(operationAgeMs);
  if (maxStalenessMs) headers["cadastre-staleness"] = String(maxStalenessMs);
  if (hops) headers["cadastre-hops"] = String(hops);
  if (claim.callChain) headers[CHAIN_HEADER] = claim.callChain;
  if (claim.idOrigin) headers[ID_ORIGIN_HEADER] = claim.idOrigin;
  return Object.assign(headers, traceHeaders());
}

export function headersToClaim(
  headers: Readonly<Record<string, unknown>>,
): Result<CheckedClaim, Refusal> {
  const keyspace = textOf(headers["cadastre-keyspace"]);
  const key = textOf(headers["cadastre-key"]);
  const epoch = textOf(headers["cadastre-epoch"]);
  if (keyspace === undefined || key === undefined || epoch === undefined) {
    const message =
      "the request lacks the cadastre-keyspace, cadastre-key or cadastre-epoch header; " +
      "send it through cadastre.routes(), or add them";
    return failed(localRefusal("INVALID", message));
  }
  const bytes = key.includes("%") ? unescapeKey(key) : key;
  if (bytes === undefined) return invalid("key", "a percent-encoded key");
  return checkClaim({
    keyspace,
    key: Buffer.from(bytes, "latin1"),
    epoch: toNumber(epoch),
    nodeId: textOf(headers["cadastre-node"]),
    clusterId: textOf(headers["cadastre-cluster"]),
    operationId: textOf(headers["cadastre-operation"]),
    operationAgeMs: ageIn(headers),
    maxStalenessMs: toNumber(headers["cadastre-staleness"]),
    hops: toNumber(headers["cadastre-hops"]),
    callChain: textOf(headers[CHAIN_HEADER]),
    idOrigin: textOf(headers[ID_ORIGIN_HEADER]),
  });
}

/** 0: the request states no age. NaN: it is malformed. */
export function ageIn(headers: Readonly<Record<string, unknown>>): number {
  return toNumber(headers[AGE_HEADER]);
}

function unescapeKey(key: string): string | undefined {
  if (/%(?![\da-f]{2})/i.test(key)) return undefined;
  return key.replace(/%(..)/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}

function textOf(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

function toNumber(value: unknown): number {
  if (typeof value !== "string") return 0;
  return /^\d+$/.test(value) ? Number(value) : Number.NaN;
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function invalid(field: string, wanted: string): Result<never, Refusal> {
  const message = `the request's ${field} is invalid; send ${wanted}`;
  return failed(localRefusal("INVALID", message, { field }));
}
