/**
 * The pool of HTTP connections to storage nodes, with and without TLS. The server name never comes
 * from the Host header, which a proxy's caller chooses, and a connection or TLS session serves only
 * the node that it was verified for.
 */

import { isIP } from "node:net";
import { checkServerIdentity, connect, type TLSSocket } from "node:tls";
import { identityCheck } from "../../common/tls/dial.ts";
import { identityInNames } from "../../common/tls/identity.ts";
import { TlsError } from "../../common/tls/read-text.ts";
import { type RevocationSource, RevokedError, watchPeer } from "../../common/tls/revoked-peer.ts";
import type { TlsFiles } from "../../common/tls/tls-files.ts";
import { workloadNames } from "../../common/tls/workload-name.ts";
import type { Log } from "../observe/log.ts";
import { KEEP_ALIVE_DELAY_MS, Pool, type PoolOptions } from "./pool.ts";
import type { Dial, Endpoint } from "./types.ts";
import { RESPONSE_HEADER_BYTES_MAX } from "./undici.ts";

const NO_CA_HERE =
  "; this process has no tls.ca, so give it one, or keep the node at tls.mode accept";

export interface NodeAgentParts {
  readonly log?: Log | undefined;
  readonly revocations?: RevocationSource | undefined;
}

export class NodeAgent extends Pool {
  /** A proxy adds a few headers to those of its service. */
  override readonly maxHeaderSize: number = RESPONSE_HEADER_BYTES_MAX + 1_024;
  readonly #files: TlsFiles | undefined;
  readonly #parts: NodeAgentParts;
  #isDestroyed = false;

  /** Without `files`, certificates are checked by host name against Node's default authorities. */
  constructor(options: PoolOptions = {}, files?: TlsFiles, parts: NodeAgentParts = {}) {
    super(options);
    this.#parts = parts;
    this.#files = files;
  }

  override dial(dial: Dial): void {
    if (dial.endpoint.tlsNodeId === undefined) super.dial(dial);
    else this.#connectTls(dial.endpoint).then(dial.onSocket, dial.onError);
  }

  override destroy(): void {
    this.#isDestroyed = true;
    super.destroy();
  }

  async #connectTls(endpoint: Endpoint): Promise<TLSSocket> {
    const [files, { host, port, tlsNodeId: nodeId }] = [this.#files, endpoint];
    const { log, revocations } = this.#parts;
    await Promise.all([files?.refresh(), revocations?.whenTried()]);
    if (this.#isDestroyed) throw new Error("the handle is closed");
    const socket: TLSSocket = connect({
      host,
      port,
      ...(isIP(host) === 0 && { servername: host }),
      ALPNProtocols: ["http/1.1"],
      // Given explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn it off.
      rejectUnauthorized: true,
      ...(files && {
        secureContext: files.current.context,
        checkServerIdentity: (name, certificate) =>
          nodeCheck(endpoint)(name, certificate) ??
          watchPeer(revocations, { socket, certificate, nodeId }),
      }),
    });
    socket.once("error", (error: NodeJS.ErrnoException) => {
      // Node sets `authorizationError` only if it is the certificate that has failed.
      if (!(error instanceof TlsError) && !socket.authorizationError) return;
      const [address, problem] = [`${host}:${port}`, error.message];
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
    `issue a certificate for node/${nodeId}; if nodes share one, ` +
    "join with the address https://HOST:PORT#NAME"
  );
}

/**
 * A certificate passes if it has the name that the node has registered. Otherwise one with an
 * identity must be the node's, and one without must name the host.
 */
function nodeCheck({ tlsNodeId: nodeId, workload }: Endpoint): typeof checkServerIdentity {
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
