/**
 * Holds a connection between two nodes, or from a client to a node, to the cluster's revocation
 * list: at its handshake, and again whenever the list changes.
 */

import type { Duplex } from "node:stream";
import type { PeerCertificate } from "node:tls";
import { identityInNames } from "./identity.ts";
import { TlsError } from "./read-text.ts";
import { type Revocable, serialEntry } from "./revocations.ts";

/** The cluster's revocation list, as a process other than a server has it. */
export interface RevocationSource {
  /** Whether a server has given its list. */
  readonly isKnown: boolean;
  /** None has, and one has refused to. Unlike an outage, that does not end by itself. */
  readonly isWithheld?: boolean;
  whenKnown(): Promise<void>;
  /** Resolves when the first request for the list has ended, or has taken a second. */
  whenTried(): Promise<void>;
  includes(credential: Revocable): boolean;
  /** Calls `listener` when the list may have gained an entry. Returns a way to unsubscribe. */
  onChange(listener: () => void): () => void;
}

export class RevokedError extends TlsError {}

export interface PeerOnSocket {
  readonly socket: Duplex;
  readonly certificate: PeerCertificate;
  /** The node that was dialled. It may be revoked although the certificate it shares is not. */
  readonly nodeId?: string | undefined;
}

/** Returns an error if the peer is revoked now. Otherwise its socket is destroyed once it is. */
export function watchPeer(
  source: RevocationSource | undefined,
  { certificate, nodeId, socket }: PeerOnSocket,
): TlsError | undefined {
  if (source === undefined) return undefined;
  if (source.isWithheld === true)
    return new TlsError("the servers refuse to give their revocation list, so no node is trusted");
  const named = identityInNames(certificate.subjectaltname);
  const serial = serialEntry(certificate.serialNumber);
  const credentials: Revocable[] = [{ identity: named.ok ? named.value : undefined, serial }];
  if (nodeId !== undefined) {
    credentials.push({ identity: { role: "node", name: nodeId, keyspaces: undefined }, serial });
  }
  const check = (): TlsError | undefined =>
    credentials.some((one) => source.includes(one))
      ? new RevokedError(`the node or its certificate (${serial}) was revoked`)
      : undefined;
  const error = check();
  if (error !== undefined || socket.destroyed) return error;
  const unsubscribe = source.onChange(() => {
    const revoked = check();
    if (revoked !== undefined) socket.destroy(revoked);
  });
  socket.once("close", unsubscribe);
  return undefined;
}
