/**
 * TLS for the ports of a sidecar or gateway. They present the certificate with which the process
 * calls the cluster, and its files are read again every second.
 */

import { createServer, type Server } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { HttpGuard } from "../../directory/admin/server.ts";
import { defined } from "../../common/base/assert.ts";
import { TlsAcceptor } from "../../common/tls/acceptor.ts";
import { Revocations } from "../../common/tls/revocations.ts";
import type { TlsFiles, TlsMaterial } from "../../common/tls/tls-files.ts";
import { Trust, type TrustOptions } from "../../common/tls/trust.ts";
import { refuse } from "./refuse.ts";

const RELOAD_EVERY_MS = 1_000;

export type TlsMode = "optional" | "required" | "mutual";

export interface PortTlsOptions extends Pick<TrustOptions, "onClosed"> {
  readonly files: TlsFiles;
  readonly mode: TlsMode;
  readonly keyspace: string;
}

export class PortTls {
  readonly #options: PortTlsOptions;
  readonly #trust: Trust;
  readonly #timer: NodeJS.Timeout;
  readonly #sockets = new Set<Socket>();
  /** Why a connection may ask for nothing but probes. */
  readonly #denials = new WeakMap<Socket, string>();

  constructor(options: PortTlsOptions) {
    this.#options = options;
    this.#trust = new Trust({ ...options, revocations: new Revocations(), wallMs: Date.now });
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
      Promise.resolve(role === "anyone" ? undefined : this.#denials.get(socket)),
    metricsText: () => "",
  };

  /** Makes a new server's parser get each connection only after the handshake and the checks. */
  secure(server: Server, { hasProbes }: { readonly hasProbes: boolean }): Server {
    const [parse] = server.listeners("connection") as ((socket: Socket) => void)[];
    const acceptor = new TlsAcceptor(this.#options.files, "http/1.1");
    return server.removeAllListeners("connection").on("connection", (raw: Socket) => {
      this.#sockets.add(raw.once("close", () => this.#sockets.delete(raw)));
      acceptor.accept(raw, (socket, material) => {
        const message = this.#denialOf(socket, material);
        if (message !== undefined) {
          const mayProbe = hasProbes && socket instanceof TLSSocket;
          if (!mayProbe) return refuse(socket, 403, { reason: "DENIED", message });
          this.#denials.set(socket, message);
        }
        defined(parse, "an HTTP server listens for its connections").call(server, socket);
      });
    });
  }

  /** Also ends the handshakes under way, of which the HTTP servers know nothing. */
  close(): void {
    clearInterval(this.#timer);
    for (const socket of this.#sockets) socket.destroy();
  }

  #denialOf(socket: Socket, material: TlsMaterial): string | undefined {
    const { keyspace, mode } = this.#options;
    if (mode === "optional") return undefined;
    if (!(socket instanceof TLSSocket)) return "this port requires TLS; use https://";
    if (mode === "required") return undefined;
    const presented = this.#trust.track(socket, material);
    if ("cause" in presented) {
      if (presented.cause !== "noCredential") return presented.message;
      return "this port requires a client certificate; give one from the cluster's CA";
    }
    if (presented.identity.keyspaces?.includes(keyspace) !== false) return undefined;
    return `the certificate is limited to other keyspaces; use one that covers ${keyspace}`;
  }
}
