/**
 * The connection on which a caller has reached the first proxy (law 58, decision 0154). That proxy
 * describes it in a header of its own, and proves the description with the cluster's secret. The
 * owner shows it to its application in place of the connection between the two proxies.
 */

import { X509Certificate } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { PROVEN_HOPS_VERSION } from "../../../common/base/cluster-version.ts";
import { ok, type Result } from "../../../common/base/result.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { type Client, knownFleetVersion } from "../../client/client.ts";
import { localRefusal } from "../../client/errors.ts";
import { NO_PROOF } from "../../client/routing/attempts/attempt.ts";
import type { Senders } from "../../http/senders.ts";
import { type CallerProofs, cannotCheck } from "../../request/caller-proof.ts";
import { type CheckedClaim, foreignClaim, headersToClaim } from "../../request/claim.ts";

export const FIRST_HOP_HEADER = "cadastre-first-hop";
/** A larger client certificate is left out, so that the owner has room for the headers. */
const CERTIFICATE_BYTES_MAX = 3_072;
/** The connection in base64url, the length of the caller's own X-Forwarded-For, and the proof. */
const FORM = /^(([\w-]+)\.(\d{1,7}))\.([\w-]+)$/;
/** The properties of a socket that say who is calling, and how. */
const FACTS = [
  "remoteAddress",
  "remoteFamily",
  "remotePort",
  "localAddress",
  "localFamily",
  "localPort",
  "encrypted",
  "servername",
  "authorized",
  "authorizationError",
] as const;

type Facts = Partial<Pick<TLSSocket, (typeof FACTS)[number]>>;

interface Connection extends Facts {
  /** The client's certificate, as DER in base64. */
  readonly certificate?: string | undefined;
}

export interface FirstHop {
  readonly connection: Connection;
  /** The header as the caller has sent it. */
  readonly forwardedFor: string | undefined;
}

/** For a request that a proxy has forwarded without a proof. No machine has this address. */
export const UNKNOWN_HOP: FirstHop = {
  connection: { remoteAddress: "0.0.0.0", remoteFamily: "IPv4", remotePort: 0 },
  forwardedFor: undefined,
};

const DESCRIPTIONS = new WeakMap<Socket, string>();

/** Whether the request looks like one that a proxy has forwarded. That proves nothing. */
export function seemsForwarded(request: IncomingMessage, sent: IncomingHttpHeaders): boolean {
  return "cadastre-hops" in sent && (hasClaim(sent) || isPreflight(request));
}

/**
 * A stranger could pose as a proxy to hide its address behind {@link UNKNOWN_HOP}. It can be
 * refused once no proxy of 0.7.0 is left, because those forward reads without a proof.
 */
export function refuseFalseProxy(
  { client, senders }: { readonly client: Client; readonly senders: Senders },
  request: IncomingMessage,
  sent: IncomingHttpHeaders,
): Refusal | undefined {
  const isDue = "cadastre-hops" in sent && knownFleetVersion(client) >= PROVEN_HOPS_VERSION;
  if (!isDue || !hasClaim(sent)) return undefined;
  const claim = headersToClaim(sent);
  if (!claim.ok) return claim.error;
  const foreign = foreignClaim(claim.value, client);
  if (foreign !== undefined) return foreign;
  const judged = senders.of(request, claim.value, sent);
  // A middleware must decide at once, and a proxy sends the request again.
  const sender = judged instanceof Promise ? cannotCheck("the cluster's answer") : judged;
  if (!sender.ok) return sender.error;
  if (sender.value.isLibrary || sender.value.isStranger !== true) return undefined;
  const message =
    "the request has cadastre-hops and no proof; upgrade the proxy that forwards it, " +
    "or leave that header out";
  return localRefusal("DENIED", message, { metadata: { cause: NO_PROOF } });
}

export function isPreflight({ headers, method }: IncomingMessage): boolean {
  return method === "OPTIONS" && "access-control-request-method" in headers;
}

function hasClaim(sent: IncomingHttpHeaders): boolean {
  return "cadastre-node" in sent && "cadastre-keyspace" in sent;
}

/** The value of the header. undefined: this process has no secret yet. */
export function describeFirstHop(
  proofs: CallerProofs,
  claim: CheckedClaim,
  { headers, socket }: IncomingMessage,
): string | undefined {
  const connection = DESCRIPTIONS.get(socket) ?? describe(socket);
  DESCRIPTIONS.set(socket, connection);
  const text = `${connection}.${headers["x-forwarded-for"]?.length ?? 0}`;
  const proof = proofs.make(claim, provenText(text));
  return proof && `${text}.${proof}`;
}

/** `sent` are the request's headers as they came. undefined: they prove no first hop. */
export async function provenFirstHop(
  proofs: CallerProofs,
  claim: CheckedClaim,
  sent: IncomingHttpHeaders,
): Promise<Result<FirstHop | undefined, Refusal>> {
  const [, text, described = "", chars, proof] = FORM.exec(String(sent[FIRST_HOP_HEADER])) ?? [];
  if (text === undefined) return ok(undefined);
  const proven = await proofs.check(claim, proof, [provenText(text)]);
  if (!proven.ok) return proven;
  const connection = proven.value === undefined ? undefined : connectionIn(described);
  // The first proxy has appended its caller, and a mesh may have appended more.
  const forwardedFor = String(sent["x-forwarded-for"] ?? "").slice(0, Number(chars)) || undefined;
  return ok(connection && { connection, forwardedFor });
}

/**
 * The socket as it would be if the caller had connected here. Other callers' requests share the
 * real one, and a handler may outlast its response, so each request gets a view of its own.
 */
export function viewOf(real: Socket, connection: Connection): Socket {
  const isOwn = (name: string | symbol): name is keyof Facts => FACTS.some((one) => one === name);
  return new Proxy(real, {
    get(_real, name): unknown {
      if (isOwn(name)) return connection[name];
      if (name === "getPeerX509Certificate") return () => certificateIn(connection);
      if (name === "getPeerCertificate")
        return () => certificateIn(connection)?.toLegacyObject() ?? {};
      const value: unknown = Reflect.get(real, name);
      // Node's methods must run on the socket itself, which its own tables have as their key.
      const isMethod = typeof value === "function" && name !== "constructor";
      return isMethod ? value.bind(real) : value;
    },
    set: (_real, name, value) => Reflect.set(real, name, value),
    has: (_real, name) => (isOwn(name) ? name in connection : name in real),
  });
}

/** No other proof begins so, and none can stand in for this one. */
function provenText(text: string): string {
  return `first-hop:${text}`;
}

function describe(socket: Socket): string {
  const facts = Object.fromEntries(FACTS.map((name) => [name, Reflect.get(socket, name)]));
  const raw = "encrypted" in socket ? (socket as TLSSocket).getPeerCertificate?.()?.raw : undefined;
  const isSent = raw !== undefined && raw.length <= CERTIFICATE_BYTES_MAX;
  const connection = { ...facts, certificate: isSent ? raw.toString("base64") : undefined };
  return Buffer.from(JSON.stringify(connection)).toString("base64url");
}

function connectionIn(described: string): Connection | undefined {
  try {
    const parsed: unknown = JSON.parse(Buffer.from(described, "base64url").toString());
    return typeof parsed === "object" && parsed !== null ? parsed : undefined;
  } catch {
    return undefined;
  }
}

function certificateIn({ certificate }: Connection): X509Certificate | undefined {
  if (certificate === undefined) return undefined;
  return new X509Certificate(Buffer.from(certificate, "base64"));
}
