/**
 * The TLS state of a process that listens: its files, the revocation list, and the connections that
 * were authenticated with them. TLS verifies a certificate once, in the handshake, but connections
 * live for weeks. So `refresh` closes those whose certificate has since expired or been revoked,
 * and all that were verified against an authority that is no longer trusted.
 */

import type { Socket } from "node:net";
import { TlsAcceptor } from "./acceptor.ts";
import { begunBy, endOf } from "./chain.ts";
import { identityText } from "./identity.ts";
import {
  type Credential,
  PLAIN_CALLER,
  type Presented,
  presentedOn,
  type Unproved,
} from "./presented.ts";
import type { Revocations } from "./revocations.ts";
import type { TlsFiles, TlsMaterial } from "./tls-files.ts";
import { acceptsPlain } from "./mode.ts";
import { PlainConnections } from "./plain-connections.ts";

/** Long enough to tell a client why it is refused. Then it must reconnect, with its new files. */
const UNPROVED_MS_MAX = 2_000;
/** A certificate near its end is asked for again this often, and four times in a short period. */
const RECHECK_MS_MAX = 3_600_000;
const RECHECKS_PER_PERIOD = 4;
/** The certificates of a whole fleet may end together, and its handshakes must not. */
const RECHECKS_PER_REFRESH = 20;

export interface TrustOptions {
  readonly files: TlsFiles;
  readonly revocations: Pick<Revocations, "includes">;
  readonly wallMs: () => number;
  readonly onClosed: (identity: string, why: string) => void;
  /** Told of each connection that is admitted without TLS. */
  readonly onPlain?: (port: string, socket: Socket) => void;
}

interface Tracked {
  readonly presented: Presented;
  readonly material: TlsMaterial;
  readonly sinceMs: number;
}

export class Trust {
  readonly files: TlsFiles;
  /** By the name of the port. */
  readonly plain: Map<string, PlainConnections> = new Map();
  readonly #options: TrustOptions;
  readonly #connections = new Map<Socket, Tracked>();
  readonly #withTokens = new WeakSet<Presented>();

  constructor(options: TrustOptions) {
    this.files = options.files;
    this.#options = options;
  }

  /** Returns a function that takes a listener's new sockets through the handshake. */
  acceptor(protocol: "h2" | "http/1.1", port: string): Accept {
    const plain = this.plain.get(port) ?? new PlainConnections();
    this.plain.set(port, plain);
    const acceptor = new TlsAcceptor(this.files, protocol);
    return (raw, onReady) =>
      acceptor.accept(raw, (socket, material) => {
        if (socket !== raw || !acceptsPlain(this.files.paths)) {
          return onReady(socket, this.track(socket, material));
        }
        plain.add(raw);
        this.#options.onPlain?.(port, raw);
        onReady(raw, PLAIN_CALLER);
      });
  }

  /** Watches a connection whose handshake is done, and returns what its other side presented. */
  track(socket: Socket, material: TlsMaterial): Presented {
    const proved = presentedOn(socket, material, this.#options.wallMs());
    const presented = "cause" in proved ? proved : (this.lapseOf(proved) ?? proved);
    this.#connections.set(socket, { presented, material, sinceMs: this.#options.wallMs() });
    socket.once("close", () => this.#connections.delete(socket));
    return presented;
  }

  /**
   * Notes that a connection has carried a verified token. If its certificate is only a workload's,
   * which names nobody to this cluster, then it stays open like one without a certificate.
   */
  noteToken(connection: Presented): void {
    if ("cause" in connection && ["noIdentity", "untrusted"].includes(connection.cause)) {
      this.#withTokens.add(connection);
    }
  }

  /** Why a credential that was once verified is no longer valid; undefined if it still is. */
  lapseOf(credential: Credential): Unproved | undefined {
    if (this.#options.wallMs() > credential.expiresAtMs) {
      return { cause: "expired", message: "the credential has expired; renew it" };
    }
    if (!this.#options.revocations.includes(credential)) return undefined;
    return { cause: "revoked", message: "the credential was revoked; ask an administrator" };
  }

  /**
   * The certificates near their end, by the id of the storage node. A connection keeps its
   * certificate after the node has renewed its files, so only the newest handshake of each node
   * counts, and only if the certificate was already near its end then.
   */
  nodeCertificates(): Map<string, ReturnType<typeof endOf>> {
    const ends = new Map<string, ReturnType<typeof endOf>>();
    const nowMs = this.#options.wallMs();
    for (const { presented, sinceMs } of this.#connections.values()) {
      if ("cause" in presented || presented.finalPeriods === undefined) continue;
      const period = begunBy(presented.finalPeriods, sinceMs);
      if (period === undefined) ends.delete(presented.identity.name);
      else ends.set(presented.identity.name, endOf(period, nowMs));
    }
    return ends;
  }

  /**
   * Closes connections of storage nodes whose certificates are near their end, as their expiry
   * would. The next handshake shows whether the node has been given a new certificate.
   */
  recheckNodes(): void {
    const nowMs = this.#options.wallMs();
    let closedCount = 0;
    for (const [socket, { presented, sinceMs }] of this.#connections) {
      const period =
        "cause" in presented ? undefined : begunBy(presented.finalPeriods ?? [], nowMs);
      if (period === undefined || socket.destroyed) continue;
      const lengthMs = period.expiryMs - period.startMs;
      const everyMs = Math.min(RECHECK_MS_MAX, lengthMs / RECHECKS_PER_PERIOD);
      if (sinceMs >= period.startMs && nowMs - sinceMs < everyMs) continue;
      socket.destroy();
      if (++closedCount === RECHECKS_PER_REFRESH) return;
    }
  }

  /** Closes the connections whose permission has ended. */
  refresh(): void {
    const trusted = new Set(this.files.current.authorities.map((one) => one.fingerprint256));
    const verdicts = new Map<TlsMaterial, boolean>([[this.files.current, true]]);
    for (const [socket, { presented, material, sinceMs }] of this.#connections) {
      if ("cause" in presented) {
        // A connection without a certificate may carry tokens, which are checked call by call.
        const isOver = this.#options.wallMs() - sinceMs > UNPROVED_MS_MAX;
        const mayStay = presented.cause === "noCredential" || this.#withTokens.has(presented);
        if (isOver && !mayStay) socket.destroy();
        continue;
      }
      if (!verdicts.has(material)) {
        verdicts.set(
          material,
          material.authorities.every((one) => trusted.has(one.fingerprint256)),
        );
      }
      const why = verdicts.get(material) ? this.lapseOf(presented)?.cause : "authorityRemoved";
      if (why === undefined) continue;
      this.#options.onClosed(identityText(presented.identity), why);
      socket.destroy();
    }
  }
}

export type Accept = (raw: Socket, onReady: (socket: Socket, presented: Presented) => void) => void;
