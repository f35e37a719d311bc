/**
 * The pool of HTTP connections to storage nodes, with and without TLS. `https.Agent` does not fit:
 * it takes the server name from the Host header, which a proxy's caller chooses, and it reuses
 * connections and TLS sessions whichever node they were verified for.
 */

import type { ClientRequestArgs } from "node:http";
import { createConnection, isIP, type NetConnectOpts } from "node:net";
import type { Duplex } from "node:stream";
import { checkServerIdentity, connect, type TLSSocket } from "node:tls";
import { identityCheck } from "../../common/tls/dial.ts";
import { identityInNames } from "../../common/tls/identity.ts";
import { TlsError } from "../../common/tls/read-text.ts";
import { type RevocationSource, RevokedError, watchPeer } from "../../common/tls/revoked-peer.ts";
import type { TlsFiles } from "../../common/tls/tls-files.ts";
import { workloadNames } from "../../common/tls/workload-name.ts";
import type { Log } from "../observe/log.ts";
import { KEEP_ALIVE_DELAY_MS, Pool, type PoolOptions } from "./pool.ts";

const NO_CA_HERE =
  "; this process has no tls.ca, so give it one, or keep the node at tls.mode accept";

export interface NodeRequestArgs extends ClientRequestArgs {
  /** Asks for TLS, and names the node that must answer. */
  readonly tlsNodeId?: string | undefined;
  /** The name on a shared certificate, which the node has registered with its address. */
  readonly workload?: string | undefined;
}

export interface NodeAgentParts {
  readonly log?: Log | undefined;
  readonly revocations?: RevocationSource | undefined;
}

export class NodeAgent extends Pool {
  readonly #files: TlsFiles | undefined;
  readonly #parts: NodeAgentParts;
  #isDestroyed = false;

  /** Without `files`, certificates are checked by host name against Node's default authorities. */
  constructor(options: PoolOptions = {}, files?: TlsFiles, parts: NodeAgentParts = {}) {
    super(options);
    this.#parts = parts;
    this.#files = files;
  }

  /** Requests share a connection only if they have the same name. */
  override getName(options: NodeRequestArgs = {}): string {
    const name = super.getName(options);
    const { tlsNodeId, workload = "" } = options;
    return tlsNodeId === undefined ? name : `${name}/${tlsNodeId}#${workload}`;
  }

  /**
   * The request gets its socket before the handshake, because it cannot be aborted without one.
   * The socket holds back what is written until the certificate has passed.
   */
  override createConnection(
    options: NodeRequestArgs,
    done?: (error: Error | null, socket: Duplex) => void,
  ): Duplex | undefined {
    if (options.tlsNodeId === undefined) return createConnection(options as NetConnectOpts);
    this.#connectTls(options).then(
      (socket) => done?.(null, socket),
      (error: Error) => done?.(error, undefined as never),
    );
    return undefined;
  }

  override destroy(): void {
    this.#isDestroyed = true;
    super.destroy();
  }

  async #connectTls(options: NodeRequestArgs): Promise<TLSSocket> {
    const [files, host] = [this.#files, options.host ?? ""];
    const { log, revocations } = this.#parts;
    const nodeId = options.tlsNodeId;
    await Promise.all([files?.refresh(), revocations?.whenTried()]);
    if (this.#isDestroyed) throw new Error("the handle is closed");
    const socket: TLSSocket = connect({
      host,
      port: Number(options.port),
      ...(isIP(host) === 0 && { servername: host }),
      ALPNProtocols: ["http/1.1"],
      // Given explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn it off.
      rejectUnauthorized: true,
      ...(files && {
        secureContext: files.current.context,
        checkServerIdentity: (name, certificate) =>
          nodeCheck(options)(name, certificate) ??
          watchPeer(revocations, { socket, certificate, nodeId }),
      }),
    });
    socket.once("error", (error: NodeJS.ErrnoException) => {
      // Node sets `authorizationError` only if it is the certificate that has failed.
      if (!(error instanceof TlsError) && !socket.authorizationError) return;
      const [address, problem] = [`${host}:${options.port}`, error.message];
      const remedy = remedyFor(error, nodeId) + (files === undefined ? NO_CA_HERE : "");
      log?.write("warn", "node certificate rejected", { nodeId, address, problem, remedy });
    });
    return socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_DELAY_MS);
  }
}

function remedyFor(error: NodeJS.ErrnoException, nodeId: string | undefined): string {
  if (error.code === "CERT_HAS_EXPIRED" || error.code === "CERT_NOT_YET_VALID") {
    return "renew the node's certificate, or check the clocks";
  }
  if (error.code === "INVALID_PURPOSE") return "issue the node's certificate for servers too";
  if (error instanceof RevokedError) return "give the node a new credential, or stop it";
  if (!(error instanceof TlsError) && error.code !== "ERR_TLS_CERT_ALTNAME_INVALID") {
    return "give the node a certificate from a CA in this process's CA file";
  }
  return (
    `issue a certificate for node/${nodeId}; if nodes share one, restart the sidecar with ` +
    "release 0.4 or later, or join with the address https://HOST:PORT#NAME"
  );
}

/**
 * A certificate passes if it has the name that the node has registered. Otherwise one with an
 * identity must be the node's, and one without must name the host.
 */
function nodeCheck({ tlsNodeId: nodeId, workload }: NodeRequestArgs): typeof checkServerIdentity {
  const byId = identityCheck({
    text: `storage node ${nodeId}`,
    matches: (identity) => identity?.role === "node" && identity.name === nodeId,
    isOnAnyHost: true,
  });
  return (host, certificate) => {
    if (workloadNames(certificate.subjectaltname).includes(workload ?? "")) return undefined;
    const identity = identityInNames(certificate.subjectaltname);
    const check = identity.ok && identity.value === undefined ? checkServerIdentity : byId;
    return check(host, certificate);
  };
}
