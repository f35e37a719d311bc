/**
 * The accepting side of TLS, for listeners that own their sockets. The handshake succeeds whatever
 * certificate the client has, and even without TLS, so that the protocol above can tell the client
 * why it is refused. That protocol must therefore check {@link presentedOn} for every request.
 */

import { constants } from "node:crypto";
import type { Socket } from "node:net";
import { createSecureContext, createServer, type Server, type TLSSocket } from "node:tls";
import { HandshakeQueue } from "./handshake-queue.ts";
import type { TlsFiles, TlsMaterial } from "./tls-files.ts";

export const HANDSHAKE_MS_MAX = 10_000;
const TLS_HANDSHAKE_RECORD = 0x16;
/** Two of the largest TLS records. A client's hello has about 2 KB. */
const HELLO_BYTES_MAX = 32 * 1024;

export class TlsAcceptor {
  readonly #files: TlsFiles;
  readonly #protocol: "h2" | "http/1.1";
  readonly #onOtherProtocol: (() => void) | undefined;
  readonly #handshakes = new Map<string, (socket: TLSSocket, material: TlsMaterial) => void>();
  readonly #queue = new HandshakeQueue();
  #server: { readonly material: TlsMaterial; readonly tls: Server } | undefined;

  /** `onOtherProtocol` is called when a client offers only other protocols by ALPN. */
  constructor(files: TlsFiles, protocol: "h2" | "http/1.1", onOtherProtocol?: () => void) {
    this.#onOtherProtocol = onOtherProtocol;
    this.#files = files;
    this.#protocol = protocol;
  }

  /**
   * Calls `onReady` with a TLSSocket and the files that it was verified against, or with `raw`
   * itself if the client does not speak TLS. A failed or slow handshake destroys `raw`. A
   * client that has left before its turn costs no handshake.
   */
  accept(raw: Socket, onReady: (socket: Socket, material: TlsMaterial) => void): void {
    const key = keyOf(raw);
    let timer = limitTime(raw);
    const forget = (): void => {
      clearTimeout(timer);
      if (this.#handshakes.get(key) === done) this.#handshakes.delete(key);
    };
    const done = (socket: Socket, material: TlsMaterial): void => {
      forget();
      onReady(socket, material);
    };
    raw.on("error", () => {});
    raw.once("close", forget);
    raw.once("readable", () => {
      const first = raw.read() as Buffer | null;
      if (first === null) return void raw.destroy();
      if (first[0] !== TLS_HANDSHAKE_RECORD) {
        raw.unshift(first);
        return done(raw, this.#files.current);
      }
      // The time in the queue is this process's delay, and not the client's.
      clearTimeout(timer);
      this.#awaitTurn(raw, first, () => {
        timer = limitTime(raw);
        this.#handshakes.set(key, done);
        this.#currentServer().emit("connection", raw);
      });
    });
  }

  /** Goes on reading, because Node reports the end of a connection only after all of its bytes. */
  #awaitTurn(raw: Socket, first: Buffer, start: () => void): void {
    let hello = first;
    const onReadable = (): void => {
      const more = raw.read() as Buffer | null;
      if (more !== null) hello = Buffer.concat([hello, more]);
      if (hello.length > HELLO_BYTES_MAX) raw.destroy();
    };
    const onEnd = (): void => void raw.destroy();
    const withdraw = this.#queue.add(() => {
      raw.off("readable", onReadable).off("end", onEnd).off("close", withdraw);
      if (raw.destroyed) return;
      raw.unshift(hello);
      start();
    });
    raw.on("readable", onReadable).once("end", onEnd).once("close", withdraw);
    onReadable();
  }

  #currentServer(): Server {
    const material = this.#files.current;
    if (this.#server?.material === material) return this.#server.tls;
    const options = {
      ...material.options,
      ALPNProtocols: [this.#protocol],
      requestCert: true,
      rejectUnauthorized: false,
      // A resumed session would skip the verification of the client's certificate.
      secureOptions: constants.SSL_OP_NO_TICKET,
      sessionIdContext: "cadastre",
      honorCipherOrder: true,
    };
    const tls = createServer(options, (socket) => {
      socket.disableRenegotiation();
      socket.on("error", () => socket.destroy());
      const done = this.#handshakes.get(keyOf(socket));
      if (done === undefined) socket.destroy();
      else done(socket, material);
    });
    tls.on("tlsClientError", ({ code }: NodeJS.ErrnoException) => {
      if (code === "ERR_SSL_NO_APPLICATION_PROTOCOL") this.#onOtherProtocol?.();
    });
    // Node's server drops `allowPartialTrustChain` and has no option that takes a context. If Node
    // renames this field, intermediate authorities are rejected, and test/common/tls/chains.test.ts
    // fails.
    Object.assign(tls, { _sharedCreds: createSecureContext(options) });
    this.#server = { material, tls };
    return tls;
  }
}

function limitTime(raw: Socket): NodeJS.Timeout {
  return setTimeout(() => raw.destroy(), HANDSHAKE_MS_MAX).unref();
}

function keyOf(socket: Socket): string {
  return `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
}
