/**
 * The transfer endpoint of a real process: a gRPC server on its own port, and channels to the
 * other nodes. With TLS, both sides must present a certificate with the role `node`, and the mover
 * learns which node is calling.
 */

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import {
  type handleUnaryCall,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServiceDefinition,
} from "@grpc/grpc-js";
import { loadProtoWith } from "../../wire/load.ts";
import { Connection } from "../../channel/connection.ts";
import { TlsAcceptor } from "../../tls/acceptor.ts";
import { channelCredentials } from "../../tls/dial.ts";
import { type Identity, identityInNames } from "../../tls/identity.ts";
import { presentedOn } from "../../tls/presented.ts";
import type { TlsFiles, TlsMaterial } from "../../tls/tls-files.ts";
import type { Frame } from "../messages.ts";
import type { Peer, ServeTransfer, TransferEndpoint } from "../ports.ts";

const FRAME_BYTES_MAX = 64 * 1024 * 1024;
const CONNECTIONS_MAX = 4_096;
const SIZES = {
  "grpc.max_receive_message_length": FRAME_BYTES_MAX,
  "grpc.max_send_message_length": FRAME_BYTES_MAX,
  "grpc.enable_channelz": 0,
};
const OPTIONS = {
  ...SIZES,
  "grpc.max_reconnect_backoff_ms": 500,
  // A peer that vanishes without closing its socket would otherwise keep the channel forever.
  "grpc.keepalive_time_ms": 2_000,
  "grpc.keepalive_timeout_ms": 5_000,
};
/** The old address of a restarted pod may drop packets. A new channel resolves the name again. */
const CONNECT_TIMEOUT_MS = 3_000;
/** Certificates are checked in the handshake only, so connections are renewed. */
const CONNECTION_AGE_MS = 3_600_000;

type Exchange = MethodDefinition<Frame, Frame>;

/** Advertises `address`, and listens on `bound`. Rejects if that cannot be bound. */
export async function openTransfer(
  address: string,
  serve: ServeTransfer,
  tls: TlsFiles | undefined,
  bound: string = address,
): Promise<TransferEndpoint> {
  if (tls !== undefined && tls.current.identity?.role !== "node") {
    throw new TypeError("with TLS, a node that moves data needs a certificate with the role node");
  }
  const service = loadService();
  const server = new Server({ ...SIZES, "grpc.max_connection_age_ms": CONNECTION_AGE_MS });
  const exchange: handleUnaryCall<Frame, Frame> = (call, reply) => {
    const callerId = tls && nameIn(call.getAuthContext().sslPeerCertificate?.subjectaltname);
    void serve(call.request, callerId).then((frame) => reply(null, frame));
  };
  server.addService(service, { Exchange: exchange });
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const admit = admitter(tls, (socket) => injector.injectConnection(socket));
  const sockets = new Set<Socket>();
  const listener = createServer({ noDelay: true }, (socket) => {
    sockets.add(socket.on("error", () => {}).once("close", () => sockets.delete(socket)));
    admit(socket);
  });
  listener.maxConnections = CONNECTIONS_MAX;
  const host = bound.replace(/:\d+$/, "");
  const port = Number(bound.slice(host.length + 1));
  await once(listener.listen(port, host.replace(/^\[(.*)\]$/, "$1")), "listening").catch(
    (error: Error) => {
      server.forceShutdown();
      error.message += "; give the mover a free transferAddress, such as 0.0.0.0:0";
      throw error;
    },
  );
  const channels = new Channels(service["Exchange"] as Exchange, tls);
  return {
    address: address.replace(/:0+$/, `:${(listener.address() as AddressInfo).port}`),
    send: (peer, frame, timeoutMs) => channels.send(peer, frame, timeoutMs),
    close: async () => {
      channels.close();
      server.forceShutdown();
      for (const socket of sockets) socket.destroy();
      await once(listener.close(), "close");
    },
  };
}

function loadService(): ServiceDefinition {
  const loaded = loadProtoWith({ defaults: true }, ["cadastre/transfer/v1/transfer.proto"]);
  return loaded["cadastre.transfer.v1.Transfer"] as ServiceDefinition;
}

function admitter(
  tls: TlsFiles | undefined,
  onAdmitted: (socket: Socket) => void,
): (socket: Socket) => void {
  if (tls === undefined) return onAdmitted;
  const acceptor = new TlsAcceptor(tls, "h2");
  const check = (socket: Socket, material: TlsMaterial): void => {
    const presented = presentedOn(socket, material, Date.now());
    if ("identity" in presented && presented.identity.role === "node") onAdmitted(socket);
    else socket.destroy();
  };
  return (raw) => void tls.refresh().then(() => acceptor.accept(raw, check));
}

/** "" matches no node. */
function nameIn(subjectAltNames: string | undefined): string {
  const identity = identityInNames(subjectAltNames);
  return (identity.ok && identity.value?.name) || "";
}

/** For each node, one channel for live writes and one for bulk copies, to its latest address. */
class Channels {
  readonly #method: Exchange;
  readonly #tls: TlsFiles | undefined;
  readonly #connections = new Map<string, Connection>();

  constructor(method: Exchange, tls: TlsFiles | undefined) {
    this.#method = method;
    this.#tls = tls;
  }

  send(peer: Peer, frame: Frame, timeoutMs: number): Promise<Frame> {
    const { path, requestSerialize: write, responseDeserialize: read } = this.#method;
    const options = { deadline: Date.now() + timeoutMs };
    return new Promise((resolve, reject) => {
      const client = this.#connectionTo(peer).client();
      if (client === undefined) throw new Error(`${peer.address} is not host:port`);
      client.makeUnaryRequest(path, write, read, frame, options, (error, reply) => {
        if (reply === undefined) reject(new Error(`${peer.address}: ${error?.details}`));
        else resolve(reply);
      });
    });
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close();
    this.#connections.clear();
  }

  #connectionTo({ address, isBulk, nodeId }: Peer): Connection {
    const name = isBulk === true ? `${nodeId}/bulk` : nodeId;
    const known = this.#connections.get(name);
    if (known?.target.address === address) return known;
    known?.close();
    const expected = {
      text: `storage node ${nodeId}`,
      matches: (identity?: Identity) => identity?.role === "node" && identity.name === nodeId,
      // The id names exactly one node, whose address may be newer than its certificate.
      isOnAnyHost: true,
    };
    const files = this.#tls;
    const credentials = files && channelCredentials({ files, address, expected });
    const connection = new Connection(
      { address, credentials, options: OPTIONS },
      CONNECT_TIMEOUT_MS,
    );
    this.#connections.set(name, connection);
    return connection;
  }
}
