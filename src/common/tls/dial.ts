/**
 * The dialling side of TLS: the handshake on a connected socket, and gRPC channel credentials that
 * use it. grpc-js's own credentials fix the certificate when the channel is created; these read
 * the files again for every connection.
 */

import { isIP, type Socket } from "node:net";
import { checkServerIdentity, connect, type PeerCertificate, type TLSSocket } from "node:tls";
import {
  CallCredentials,
  ChannelCredentials,
  type experimental,
  Metadata,
  status,
} from "@grpc/grpc-js";
import { type Identity, identityInNames, identityText } from "./identity.ts";
import { readText, TlsError, tokenIn } from "./read-text.ts";
import type { TlsFiles, TlsMaterial } from "./tls-files.ts";
import { dialsPlain, TLS_ABSENT } from "./mode.ts";

/** Who must answer, beyond having a trusted certificate for the host name. */
export interface Expected {
  /** For the error: "server 2". */
  readonly text: string;
  /** `identity` is undefined for a certificate that has none, such as a proxy's. */
  matches(identity: Identity | undefined): boolean;
  /** The identity is proof enough, so the certificate need not name the host. */
  readonly isOnAnyHost?: boolean;
}

export interface DialOptions {
  readonly files: TlsFiles;
  /** host:port. */
  readonly address: string;
  readonly expected: Expected;
  /** May refuse the connection, by returning why. */
  readonly onConnected?: (socket: TLSSocket, material: TlsMaterial) => string | undefined;
}

const TOKEN_REREAD_MS = 1_000;

/** A storage node's certificate is valid for its host too, but must not pass for a server's. */
export const SERVER_OR_ROUTER: Expected = {
  text: "a server or a router",
  matches: (identity) => identity === undefined || ["peer", "router"].includes(identity.role),
};

/** For `tls.connect` and `https.Agent`: checks the host name and then the identity. */
export function identityCheck(expected: Expected): typeof checkServerIdentity {
  return (host: string, certificate: PeerCertificate) => {
    const identity = identityInNames(certificate.subjectaltname);
    if (identity.ok && expected.matches(identity.value)) {
      return expected.isOnAnyHost === true ? undefined : checkServerIdentity(host, certificate);
    }
    const found =
      identity.ok && identity.value ? identityText(identity.value) : "no valid identity";
    return new TlsError(`the certificate of ${host} is for ${found}, not for ${expected.text}`);
  };
}

/**
 * Undefined if the mode is to dial without TLS. Only these credentials attach the token, so it
 * cannot travel on a plain connection.
 */
export function channelCredentials(options: DialOptions): ChannelCredentials | undefined {
  return dialsPlain(options.files.paths) ? undefined : new ReloadingCredentials(options);
}

class ReloadingCredentials extends ChannelCredentials {
  readonly #options: DialOptions;

  constructor(options: DialOptions) {
    super();
    this.#options = options;
  }

  _isSecure(): boolean {
    return true;
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(): experimental.SecureConnector {
    const { files } = this.#options;
    const { tokenFile } = files.paths;
    const perCall = tokenFile === undefined ? CallCredentials.createEmpty() : bearer(tokenFile);
    // grpc-js leaves a handshake open when its channel closes. With a frozen server, that socket
    // would keep the process alive.
    const closed = new AbortController();
    return {
      waitForReady: () => files.refresh(),
      connect: async (raw) => ({
        socket: await handshake(raw, this.#options, closed.signal),
        secure: true,
      }),
      getCallCredentials: () => perCall,
      destroy: () => closed.abort(),
    };
  }
}

function handshake(raw: Socket, options: DialOptions, closed: AbortSignal): Promise<TLSSocket> {
  const material = options.files.current;
  const host = options.address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  return new Promise((resolve, reject) => {
    const socket = connect({
      socket: raw,
      host,
      ...(isIP(host) === 0 ? { servername: host } : {}),
      secureContext: material.context,
      ALPNProtocols: ["h2"],
      // Given explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED cannot turn it off.
      rejectUnauthorized: true,
      checkServerIdentity: identityCheck(options.expected),
    });
    const abandon = (): void => void socket.destroy();
    const forget = (): void => closed.removeEventListener("abort", abandon);
    if (closed.aborted) abandon();
    closed.addEventListener("abort", abandon);
    socket.once("close", forget);
    socket.once("secureConnect", () => {
      forget();
      const problem = options.onConnected?.(socket, material);
      if (problem === undefined) resolve(socket);
      else socket.destroy(new TlsError(problem));
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      const failure = handshakeError(error);
      // Node sets `authorizationError` only if it is the certificate that has failed.
      if (failure.message === TLS_ABSENT || socket.authorizationError) {
        options.files.onDialFailed?.(options.address, failure.message);
      }
      reject(failure);
    });
    socket.once("close", () => reject(new TlsError("closed during the TLS handshake")));
  });
}

function handshakeError({ code, message }: NodeJS.ErrnoException): TlsError {
  if (code === "CERT_NOT_YET_VALID" || code === "CERT_HAS_EXPIRED") {
    return new TlsError(`TLS handshake failed: ${message}; check its chain and this clock`);
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return new TlsError(`TLS handshake failed: ${message}; issue it with --host for this address`);
  }
  if (code === "INVALID_PURPOSE") {
    return new TlsError(`TLS handshake failed: ${message}; issue it with the key usage serverAuth`);
  }
  const isPlain =
    code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG";
  return new TlsError(isPlain ? TLS_ABSENT : `TLS handshake failed: ${message}`);
}

function bearer(tokenFile: string): CallCredentials {
  let token: Promise<string> | undefined;
  let readAtMs = 0;
  return CallCredentials.createFromMetadataGenerator((_call, done) => {
    if (token === undefined || performance.now() - readAtMs > TOKEN_REREAD_MS) {
      const previous = token;
      token = readText(tokenFile)
        .then((text) => tokenIn(text, tokenFile))
        .catch((error: Error) => previous ?? Promise.reject(error));
      readAtMs = performance.now();
    }
    token.then(
      (text) => done(null, Metadata.fromHttp2Headers({ authorization: `Bearer ${text}` })),
      (error: Error) => done(Object.assign(error, { code: status.UNAVAILABLE })),
    );
  });
}
