/**
 * Who has sent a routed request (law 58). Anybody may send a claim. A request passes for the
 * library, or names the certificate of a proxy's caller, only with a proof of the cluster's secret
 * or over a connection with a certificate of the cluster.
 */

import { randomUUID, X509Certificate } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { PeerCertificate, TLSSocket } from "node:tls";
import { ok, type Result } from "../../common/base/result.ts";
import { isAnchored, pathOf } from "../../common/tls/chain.ts";
import { chainOn, type Credential, credentialIn, presentedOn } from "../../common/tls/presented.ts";
import type { Refusal } from "../../common/wire/api.ts";
import {
  CallerProofs,
  cannotCheck,
  onBehalfOf,
  OWN_REQUEST,
  PROOF_HEADER,
} from "../request/caller-proof.ts";
import type { CheckedClaim } from "../request/claim.ts";
import type { Host } from "../host/host.ts";
import { digestOf } from "../request/operation.ts";
import {
  certificateOf,
  CHOSEN_HEADER,
  hasCredentials,
  isFromProxy,
  type Sender,
} from "./caller.ts";

/** A client certificate ends at the first proxy, which passes its fingerprint on. */
export const CERTIFICATE_HEADER = "cadastre-certificate";
/** What a node proves when it forwards the gRPC call of an outside caller. */
export const FORWARDED_CALL: string = onBehalfOf("");
const THE_LIBRARY: Sender = { isLibrary: true };

type Judged = Result<Sender, Refusal>;

export class Senders {
  readonly proofs: CallerProofs;
  readonly #host: Host;
  /** null: the connection has no certificate of this cluster. */
  readonly #credentials = new WeakMap<Socket, Credential | null>();

  constructor(host: Host) {
    this.proofs = new CallerProofs(host);
    this.#host = host;
  }

  /** `sent` are the request's headers as they came. */
  of(
    request: IncomingMessage,
    claim: CheckedClaim,
    sent: IncomingHttpHeaders = request.headers,
  ): Judged | Promise<Judged> {
    const stated = String(sent[CERTIFICATE_HEADER] ?? "");
    const judge = (proven: Result<string | undefined, Refusal>): Judged | Promise<Judged> => {
      if (!proven.ok) return proven;
      if (proven.value === OWN_REQUEST) return ok(theLibrary(claim));
      if (proven.value !== undefined) return ok({ certificate: stated });
      return this.#byCertificate(request, claim, sent);
    };
    const likely = claim.hops === undefined ? [OWN_REQUEST] : [onBehalfOf(stated), OWN_REQUEST];
    const proven = this.proofs.check(claim, sent[PROOF_HEADER], likely);
    return proven instanceof Promise ? proven.then(judge) : judge(proven);
  }

  /** For a gRPC call. `peer` returns the client certificate, if the server has verified one. */
  async ofCall(
    claim: CheckedClaim,
    proof: unknown,
    peer: () => PeerCertificate | undefined,
  ): Promise<Judged> {
    const proven = await this.proofs.check(claim, proof, [OWN_REQUEST, FORWARDED_CALL]);
    if (!proven.ok) return proven;
    if (proven.value === OWN_REQUEST) return ok(theLibrary(claim));
    if (proven.value !== undefined) return ok({ certificate: claim.idOrigin ?? "" });
    const stranger = strangerWith("", claim);
    const material = this.#host.tls?.current;
    const raw = material && peer()?.raw;
    if (material === undefined || raw === undefined) return ok(stranger);
    // grpc-js shows no intermediates, so the certificate's issuer must be in our own file.
    const nowMs = Date.now();
    const chain = [new X509Certificate(raw)];
    const presented = credentialIn(chain, material, nowMs);
    const isOurs = isAnchored(pathOf(chain, material.authorities, nowMs), material.authorities);
    const credential = isOurs && !("cause" in presented) ? presented : null;
    return await this.#byCredential(credential, claim, theLibrary(claim), stranger);
  }

  /** The headers with which a proxy or a node that forwards names the sender to the next node. */
  headersFor(claim: CheckedClaim, sender: Sender): Record<string, string> {
    const certificate = sender.isLibrary ? "" : sender.certificate;
    const proof = this.proofs.make(claim, sender.isLibrary ? OWN_REQUEST : onBehalfOf(certificate));
    const headers: Record<string, string> = proof === undefined ? {} : { [PROOF_HEADER]: proof };
    if (certificate !== "") headers[CERTIFICATE_HEADER] = certificate;
    return headers;
  }

  #byCertificate(
    request: IncomingMessage,
    claim: CheckedClaim,
    sent: IncomingHttpHeaders,
  ): Judged | Promise<Judged> {
    const own = certificateOf(request);
    const stated = String(sent[CERTIFICATE_HEADER] ?? "");
    const unchecked = stated === "" ? own : unproven(own + stated, sent);
    const stranger = strangerWith(outsider(request, sent, unchecked), claim);
    const credential = own === "" ? null : this.#credentialOn(request.socket);
    // A proxy may have a certificate of the cluster, but its callers write the headers.
    const isProxy = "x-forwarded-for" in sent;
    const named = isProxy ? { certificate: outsider(request, sent, stated) } : theLibrary(claim);
    return this.#byCredential(credential, claim, named, stranger);
  }

  /** The sender is `named` if the credential is valid for the keyspace, and else `stranger`. */
  #byCredential(
    credential: Credential | null,
    { keyspace }: CheckedClaim,
    named: Sender,
    stranger: Sender,
  ): Judged | Promise<Judged> {
    const { revocations } = this.#host;
    if (!credential || credential.identity.keyspaces?.includes(keyspace) === false)
      return ok(stranger);
    const judge = (): Judged => {
      if (revocations?.isKnown !== true) return cannotCheck("the cluster's revocation list");
      const hasLapsed = revocations.includes(credential) || Date.now() >= credential.expiresAtMs;
      return ok(hasLapsed ? stranger : named);
    };
    return revocations?.isKnown === false ? revocations.whenTried().then(judge) : judge();
  }

  /** The application's own server may trust other authorities than the cluster's. */
  #credentialOn(socket: Socket): Credential | null {
    const known = this.#credentials.get(socket);
    const material = this.#host.tls?.current;
    if (known !== undefined || material === undefined) return known ?? null;
    const { authorities } = material;
    const nowMs = Date.now();
    const presented = presentedOn(socket, material, nowMs);
    const isOurs =
      !("cause" in presented) &&
      isAnchored(pathOf(chainOn(socket as TLSSocket), authorities, nowMs), authorities);
    this.#credentials.set(socket, isOurs ? presented : null);
    return isOurs ? presented : null;
  }
}

function theLibrary({ idOrigin }: CheckedClaim): Sender {
  return idOrigin === undefined ? THE_LIBRARY : { isLibrary: true, idOrigin };
}

/** A stranger is not believed about its id, but what it says still keeps its callers apart. */
function strangerWith(certificate: string, { idOrigin = "" }: CheckedClaim): Sender {
  return { certificate: certificate + idOrigin, isStranger: true };
}

/** A program without a proof or credentials must not equal a gateway's anonymous callers. */
function outsider(
  request: IncomingMessage,
  sent: IncomingHttpHeaders,
  certificate: string,
): string {
  const isAnonymous = certificate === "" && !isFromProxy(sent) && !hasCredentials(request);
  return isAnonymous ? "direct" : certificate;
}

/**
 * Stands for a certificate that a stranger names. It keeps apart the callers of a proxy that has no
 * proof. Anybody could name the same one, so it never matches under an id that can be guessed.
 */
function unproven(fingerprints: string, sent: IncomingHttpHeaders): string {
  return `unproven:${CHOSEN_HEADER in sent ? randomUUID() : digestOf(fingerprints)}`;
}
