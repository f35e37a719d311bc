/**
 * Who has sent a routed HTTP request (law 58). Anybody may send a claim. A request passes for the
 * library, or names the certificate of a proxy's caller, only with a proof of the cluster's secret
 * or over a connection with a certificate of the cluster.
 */

import { randomUUID } from "node:crypto";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { ok, type Result } from "../../common/base/result.ts";
import { isAnchored, pathOf } from "../../common/tls/chain.ts";
import { chainOn, type Credential, presentedOn } from "../../common/tls/presented.ts";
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
      if (proven.value === OWN_REQUEST) return ok(THE_LIBRARY);
      if (proven.value !== undefined) return ok({ certificate: stated });
      return this.#byCertificate(request, claim, sent);
    };
    const likely = claim.hops === undefined ? [OWN_REQUEST] : [onBehalfOf(stated), OWN_REQUEST];
    const proven = this.proofs.check(claim, sent[PROOF_HEADER], likely);
    return proven instanceof Promise ? proven.then(judge) : judge(proven);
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
    { keyspace }: CheckedClaim,
    sent: IncomingHttpHeaders,
  ): Judged | Promise<Judged> {
    const { revocations } = this.#host;
    const own = certificateOf(request);
    const stated = String(sent[CERTIFICATE_HEADER] ?? "");
    const stranger = outsider(request, sent, stated === "" ? own : unproven(own + stated, sent));
    const credential = own === "" ? null : this.#credentialOn(request.socket);
    if (!credential || credential.identity.keyspaces?.includes(keyspace) === false)
      return ok(stranger);
    // A proxy may have a certificate of the cluster, but its callers write the headers.
    const named = "x-forwarded-for" in sent ? outsider(request, sent, stated) : THE_LIBRARY;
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

/** A program without a proof or credentials must not equal a gateway's anonymous callers. */
function outsider(
  request: IncomingMessage,
  sent: IncomingHttpHeaders,
  certificate: string,
): Sender {
  const isAnonymous = certificate === "" && !isFromProxy(sent) && !hasCredentials(request);
  return { certificate: isAnonymous ? "direct" : certificate };
}

/**
 * Stands for a certificate that a stranger names. It keeps apart the callers of a proxy that has no
 * proof. Anybody could name the same one, so it never matches under an id that can be guessed.
 */
function unproven(fingerprints: string, sent: IncomingHttpHeaders): string {
  return `unproven:${CHOSEN_HEADER in sent ? randomUUID() : digestOf(fingerprints)}`;
}
