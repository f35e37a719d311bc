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
import type { TlsFiles } from "../../common/tls/tls-files.ts";
import { KEEP_ALIVE_DELAY_MS, Pool, type PoolOptions } from "./pool.ts";

export interface NodeRequestArgs extends ClientRequestArgs {
  /** Asks for TLS, and names the node that must answer. */
  readonly tlsNodeId?: string | undefined;
}

export class NodeAgent extends Pool {
  readonly #files: TlsFiles | undefined;
  #isDestroyed = false;

  /** Without `files`, certificates are checked by host name against Node's default authorities. */
  constructor(options: PoolOptions = {}, files?: TlsFiles) {
    super(options);
    this.#files = files;
  }

  /** Requests share a connection only if they have the same name. */
  override getName(options: NodeRequestArgs = {}): string {
    const name = super.getName(options);
    return options.tlsNodeId === undefined ? name : `${name}/${options.tlsNodeId}`;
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
    await files?.refresh();
    if (this.#isDestroyed) throw new Error("the handle is closed");
    const socket = connect({
      host,
      port: Number(options.port),
      ...(isIP(host) === 0 && { servername: host }),
      ALPNProtocols: ["http/1.1"],
      // Given explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn it off.
      rejectUnauthorized: true,
      ...(files && {
        secureContext: files.current.context,
        checkServerIdentity: nodeCheck(options.tlsNodeId),
      }),
    });
    return socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_DELAY_MS);
  }
}

/** A certificate with an identity must be the node's. One without must name the host. */
function nodeCheck(nodeId: string | undefined): typeof checkServerIdentity {
  const byId = identityCheck({
    text: `storage node ${nodeId}`,
    matches: (identity) => identity?.role === "node" && identity.name === nodeId,
    isOnAnyHost: true,
  });
  return (host, certificate) => {
    const identity = identityInNames(certificate.subjectaltname);
    const check = identity.ok && identity.value === undefined ? checkServerIdentity : byId;
    return check(host, certificate);
  };
}
