/**
 * TLS for the ports of a sidecar or gateway. They present the certificate with which the process
 * calls the cluster, and its files are read again every second. With `mutual`, they apply the
 * cluster's revocation list, and serve nothing but probes until they have it.
 */

import { createServer, type Server } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { HttpGuard } from "../../directory/admin/server.ts";
import { defined } from "../../common/base/assert.ts";
import { TlsAcceptor } from "../../common/tls/acceptor.ts";
import type { Credential } from "../../common/tls/presented.ts";
import type { RevocationSource } from "../../common/tls/revoked-peer.ts";
import type { TlsFiles, TlsMaterial } from "../../common/tls/tls-files.ts";
import { Trust } from "../../common/tls/trust.ts";
import type { LogLimit } from "../../directory/net/log-limit.ts";
import { refuse } from "./refuse.ts";
import { acceptsPlain } from "../../common/tls/mode.ts";
import { PlainConnections } from "../../common/tls/plain-connections.ts";
import { seriesText } from "../../directory/admin/metrics.ts";
import { PLAIN_SERIES } from "../../directory/admin/plain-metrics.ts";

const RELOAD_EVERY_MS = 1_000;
const NO_LIST = "the cluster's revocation list has not arrived yet; try again";
const NO_TLS = "this port requires TLS; use https://, or run its process with --tls-mode prefer";
const NO_HTTP2 = {
  problem: "a client offered only HTTP/2, as gRPC does, and HTTP/2 is not supported",
  remedy: "use HTTP/1.1, or route gRPC with the library's routes.grpc",
};

export type TlsMode = "optional" | "required" | "mutual";

export interface PortTlsOptions {
  readonly files: TlsFiles;
  readonly mode: TlsMode;
  readonly keyspace: string;
  readonly revocations: RevocationSource;
  readonly log: Pick<LogLimit, "warn">;
}

interface SecuredPort {
  readonly hasProbes: boolean;
  /** Gets each socket that the parser has been given. */
  readonly onOpen?: (socket: Socket) => void;
}

export class PortTls {
  readonly #options: PortTlsOptions;
  readonly #trust: Trust;
  readonly #timer: NodeJS.Timeout;
  readonly #plain = new Map<string, PlainConnections>();
  readonly #sockets = new Set<Socket>();
  /** Why a connection may ask for nothing but probes. */
  readonly #denials = new WeakMap<Socket, string>();
  readonly #credentials = new WeakMap<Socket, Credential>();

  constructor(options: PortTlsOptions) {
    this.#options = options;
    const onClosed = (identity: string, why: string): void =>
      options.log.warn("connectionClosed", identity, { identity, why });
    this.#trust = new Trust({ ...options, onClosed, wallMs: Date.now });
    if (options.mode === "mutual") void options.revocations.whenTried();
    let reloading: Promise<unknown> | undefined;
    this.#timer = setInterval(() => {
      reloading ??= options.files.refresh().then(() => (reloading = undefined));
      this.#trust.refresh();
    }, RELOAD_EVERY_MS).unref();
  }

  /** For the port of probes and metrics. A kubelet has no certificate, so probes need none. */
  readonly guard: HttpGuard = {
    createServer: (handler) => this.secure(createServer(handler), { hasProbes: true }),
    denialOf: ({ socket }, _route, role) =>
      Promise.resolve(role === "anyone" ? undefined : this.#denialNow(socket)),
    metricsText: () => seriesText(PLAIN_SERIES, { plain: this.#plain }),
  };

  /** Makes a new server's parser get each connection only after the handshake and the checks. */
  secure(server: Server, { hasProbes, onOpen }: SecuredPort): Server {
    const [parse] = server.listeners("connection") as ((socket: Socket) => void)[];
    const { files, log, mode, revocations } = this.#options;
    const acceptor = new TlsAcceptor(files, "http/1.1", () =>
      log.warn("http2NotSupported", "", NO_HTTP2),
    );
    const plain = new PlainConnections();
    this.#plain.set(hasProbes ? "http" : "listen", plain);
    return server.removeAllListeners("connection").on("connection", (raw: Socket) => {
      this.#sockets.add(raw.once("close", () => this.#sockets.delete(raw)));
      const onReady = (socket: Socket, material: TlsMaterial): void => {
        const message = this.#denialOf(socket, material);
        if (message !== undefined) {
          const mayProbe = hasProbes && socket instanceof TLSSocket;
          if (!mayProbe) {
            log.warn("callerDenied", message, { remote: raw.remoteAddress, problem: message });
            return refuse(socket, 403, { reason: "DENIED", message });
          }
          this.#denials.set(socket, message);
        }
        if (socket === raw) plain.add(raw);
        defined(parse, "an HTTP server listens for its connections").call(server, socket);
        onOpen?.(socket);
      };
      if (hasProbes || mode !== "mutual" || revocations.isKnown)
        return acceptor.accept(raw, onReady);
      // The port opens when the cluster has answered, so its list is about to arrive.
      raw.on("error", () => {});
      void revocations.whenKnown().then(() => raw.destroyed || acceptor.accept(raw, onReady));
    });
  }

  /** Also ends the handshakes under way, of which the HTTP servers know nothing. */
  close(): void {
    clearInterval(this.#timer);
    for (const socket of this.#sockets) socket.destroy();
  }

  /** A connection to the probes' port may be older than the revocation list. */
  #denialNow(socket: Socket): string | undefined {
    const credential = this.#credentials.get(socket);
    if (credential === undefined || this.#denials.has(socket)) return this.#denials.get(socket);
    return this.#options.revocations.isKnown ? this.#trust.lapseOf(credential)?.message : NO_LIST;
  }

  #denialOf(socket: Socket, material: TlsMaterial): string | undefined {
    const { files, keyspace, mode } = this.#options;
    if (mode === "optional") return undefined;
    if (!(socket instanceof TLSSocket)) return acceptsPlain(files.paths) ? undefined : NO_TLS;
    if (mode === "required") return undefined;
    const presented = this.#trust.track(socket, material);
    if ("cause" in presented) {
      if (presented.cause !== "noCredential") return presented.message;
      return "this port requires a client certificate; give one from the cluster's CA";
    }
    this.#credentials.set(socket, presented);
    if (presented.identity.keyspaces?.includes(keyspace) !== false) return undefined;
    return `the certificate is limited to other keyspaces; use one that covers ${keyspace}`;
  }
}
