/**
 * The transfer endpoint of a real process: a gRPC server on its own port, and channels to the
 * other nodes. With TLS, both sides must present a certificate with the role `node`, and the mover
 * learns which node is calling. A caller without a certificate is a guest, and can only export or
 * import data with a pass. Until `tls.mode` is `require`, a caller without TLS is served as on a
 * port that has none.
 */

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import {
  type Client,
  type handleBidiStreamingCall,
  type handleClientStreamingCall,
  type handleUnaryCall,
  type ChannelOptions,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerUnaryCall,
  type ServiceDefinition,
  status,
} from "@grpc/grpc-js";
import { thinOut } from "../../../common/base/collections/thin-out.ts";
import { plainService } from "../../../common/wire/protobuf/plain.ts";
import { RedialingConnection } from "../../../common/channel/redialing-connection.ts";
import { TlsAcceptor } from "../../../common/tls/acceptor.ts";
import { channelCredentials, type Expected } from "../../../common/tls/dial.ts";
import { type Identity, identityInNames } from "../../../common/tls/identity.ts";
import { presentedOn } from "../../../common/tls/presented.ts";
import { type RevocationSource, watchPeer } from "../../../common/tls/revoked-peer.ts";
import type { TlsFiles, TlsMaterial } from "../../../common/tls/tls-files.ts";
import type { Frame } from "../messages.ts";
import type { CheckPass, Peer, ServeTransfer, TransferEndpoint } from "../ports.ts";
import { acceptsPlain, TLS_REQUIRED } from "../../../common/tls/mode.ts";
import { PlainConnections } from "../../../common/tls/plain-connections.ts";
import { FrameStream, type Outcome, serveStream, STREAM_IDLE_MS } from "./frame-stream.ts";

const FRAME_BYTES_MAX = 64 * 1024 * 1024;
const CONNECTIONS_MAX = 4_096;
const GUESTS_MAX = 64;
const GUEST_CALLS_MAX = 16;
export const PASS_HEADER = "cadastre-pass";
const SIZES = {
  "grpc.max_receive_message_length": FRAME_BYTES_MAX,
  "grpc.max_send_message_length": FRAME_BYTES_MAX,
  "grpc.enable_channelz": 0,
};
export const OPTIONS: ChannelOptions = {
  ...SIZES,
  "grpc.max_reconnect_backoff_ms": 500,
  // A peer that vanishes without closing its socket would otherwise keep the channel forever.
  "grpc.keepalive_timeout_ms": 5_000,
};
/** The old address of a restarted pod may drop packets. A new channel resolves the name again. */
export const CONNECT_TIMEOUT_MS = 3_000;
/** Expiry is checked in the handshake only, so connections are renewed. */
const CONNECTION_AGE_MS = 3_600_000;
/** A peer that has been sent nothing for so long may have left for good. */
const UNUSED_MS = 600_000;

type Exchange = MethodDefinition<Frame, Frame>;
type Admit = (socket: Socket) => void;

interface PeerChannel {
  readonly connection: RedialingConnection;
  usedAtMs: number;
  repliedAtMs: number;
  stream: FrameStream | undefined;
}

/** Advertises `address`, and listens on `bound`. Rejects if that cannot be bound. */
export async function openTransfer(
  address: string,
  serve: ServeTransfer,
  tls: TlsFiles | undefined,
  bound: string = address,
  checkPass: CheckPass = () => Promise.reject(new Error("this port takes no passes")),
  revocations?: RevocationSource,
): Promise<TransferEndpoint> {
  if (tls !== undefined && tls.current.identity?.role !== "node") {
    throw new TypeError("with TLS, a node that moves data needs a certificate with the role node");
  }
  const service = loadService();
  const { guests, nodes, plainCallers } = serversOf(service, serve, checkPass, tls);
  const [plain, toPlain] = [new PlainConnections(), injectorOf(plainCallers)];
  const counted: Admit = (socket) => {
    plain.add(socket);
    toPlain(socket);
  };
  const admit =
    tls === undefined
      ? toPlain
      : admitter(tls, revocations, {
          onNode: injectorOf(nodes),
          onGuest: fewAtOnce(injectorOf(guests)),
          onPlain: acceptsPlain(tls.paths) ? counted : fewAtOnce(toPlain),
        });
  const shutDown = (): void => [nodes, guests, plainCallers].forEach((one) => one.forceShutdown());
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
      shutDown();
      error.message += "; give the mover a free transferAddress of this machine, or port 0";
      throw error;
    },
  );
  const channels = new Channels(service, tls, revocations);
  return {
    address: address.replace(/:0+$/, `:${(listener.address() as AddressInfo).port}`),
    plain: tls && plain,
    send: (peer, frame, timeoutMs) => channels.send(peer, frame, timeoutMs),
    close: async () => {
      channels.close();
      shutDown();
      for (const socket of sockets) socket.destroy();
      await once(listener.close(), "close");
    },
  };
}

/** One gRPC server for each kind of caller, so that no call can be taken for another kind's. */
function serversOf(
  service: ServiceDefinition,
  serve: ServeTransfer,
  checkPass: CheckPass,
  tls: TlsFiles | undefined,
): Record<"nodes" | "guests" | "plainCallers", Server> {
  // As a stream, the request is read only when the handler asks for it.
  const unread = (name: string): Exchange => ({
    ...(service[name] as Exchange),
    requestStream: true,
  });
  const withPass = passHandler(serve, checkPass);
  const full = (isAuthenticated: boolean): Server => {
    const callerOf = (call: Pick<ServerUnaryCall<Frame, Frame>, "getAuthContext">) =>
      isAuthenticated
        ? nameIn(call.getAuthContext().sslPeerCertificate?.subjectaltname)
        : undefined;
    const exchange: handleUnaryCall<Frame, Frame> = (call, reply) => {
      void serve(call.request, callerOf(call)).then((frame) => reply(null, frame));
    };
    const stream: handleBidiStreamingCall<Frame, Frame> = (call) => {
      const callerId = callerOf(call);
      serveStream(call, (frame) => serve(frame, callerId));
    };
    const server = new Server({ ...SIZES, "grpc.max_connection_age_ms": CONNECTION_AGE_MS });
    server.addService(
      { ...service, ExchangeWithPass: unread("ExchangeWithPass") },
      { Exchange: exchange, ExchangeStream: stream, ExchangeWithPass: withPass },
    );
    return server;
  };
  const limited = (names: readonly string[], handler: typeof withPass): Server => {
    const server = new Server({ ...SIZES, "grpc.max_concurrent_streams": GUEST_CALLS_MAX });
    for (const name of names) server.addService({ [name]: unread(name) }, { [name]: handler });
    return server;
  };
  const servesPlain = tls === undefined || acceptsPlain(tls.paths);
  return {
    nodes: full(true),
    guests: limited(["ExchangeWithPass"], withPass),
    plainCallers: servesPlain ? full(false) : limited(["Exchange", "ExchangeWithPass"], askForTls),
  };
}

const askForTls: handleClientStreamingCall<Frame, Frame> = (_call, reply) =>
  reply({ code: status.PERMISSION_DENIED, details: TLS_REQUIRED });

export function loadService(): ServiceDefinition {
  return plainService("cadastre.transfer.v1.Transfer");
}

export function expectedNode(nodeId: string): Expected {
  return {
    text: `storage node ${nodeId}`,
    matches: (identity?: Identity) => identity?.role === "node" && identity.name === nodeId,
    // The id names exactly one node, whose address may be newer than its certificate.
    isOnAnyHost: true,
  };
}

function passHandler(
  serve: ServeTransfer,
  checkPass: CheckPass,
): handleClientStreamingCall<Frame, Frame> {
  return (call, reply) => {
    const answer = (frame: Frame): void => void serve(frame, "").then((one) => reply(null, one));
    checkPass(String(call.metadata.get(PASS_HEADER)[0])).then(
      () => call.once("data", answer),
      ({ message }: Error) => reply({ code: status.PERMISSION_DENIED, details: message }),
    );
  };
}

function injectorOf(server: Server): Admit {
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  return (socket) => injector.injectConnection(socket);
}

/** Guests have proved nothing yet, so they must not use up the connections of the nodes. */
function fewAtOnce(admit: Admit): Admit {
  const open = new Set<Socket>();
  return (socket) => {
    const [oldest] = open;
    if (open.size >= GUESTS_MAX && oldest !== undefined) open.delete(oldest.destroy());
    open.add(socket.once("close", () => open.delete(socket)));
    admit(socket);
  };
}

function admitter(
  tls: TlsFiles,
  revocations: RevocationSource | undefined,
  { onGuest, onNode, onPlain }: Readonly<Record<"onNode" | "onGuest" | "onPlain", Admit>>,
): Admit {
  const acceptor = new TlsAcceptor(tls, "h2");
  const check = (socket: Socket, material: TlsMaterial): void => {
    const presented = presentedOn(socket, material, Date.now());
    const isNode = "identity" in presented && presented.identity.role === "node";
    if (isNode && whyRevoked(revocations, socket as TLSSocket) === undefined) onNode(socket);
    else if ("cause" in presented && presented.cause === "noCredential") onGuest(socket);
    else if ("cause" in presented && presented.cause === "plaintext") onPlain(socket);
    else socket.destroy();
  };
  // A node cannot join without the cluster, so waiting for the cluster's list delays nobody.
  const known = revocations?.whenKnown();
  return (raw) => {
    void Promise.all([tls.refresh(), known]).then(
      () => raw.destroyed || acceptor.accept(raw, check),
    );
  };
}

/** If it returns undefined, the socket is closed as soon as its other side is revoked. */
export function whyRevoked(
  revocations: RevocationSource | undefined,
  socket: TLSSocket,
): string | undefined {
  return watchPeer(revocations, { socket, certificate: socket.getPeerCertificate() })?.message;
}

/** "" matches no node. */
function nameIn(subjectAltNames: string | undefined): string {
  const identity = identityInNames(subjectAltNames);
  return (identity.ok && identity.value?.name) || "";
}

/** For each node, one channel for live writes and one for bulk copies, to its latest address. */
export class Channels {
  readonly #service: ServiceDefinition;
  readonly #tls: TlsFiles | undefined;
  readonly #revocations: RevocationSource | undefined;
  readonly #channels = new Map<string, PeerChannel>();

  constructor(
    service: ServiceDefinition,
    tls: TlsFiles | undefined,
    revocations?: RevocationSource,
  ) {
    this.#revocations = revocations;
    this.#service = service;
    this.#tls = tls;
  }

  async send(peer: Peer, frame: Frame, timeoutMs: number): Promise<Frame> {
    const [channel, deadline] = [this.#channelTo(peer), Date.now() + timeoutMs];
    return await channel.connection.call(async (client) => {
      let outcome = await this.#freeStream(channel, client)?.exchange(frame, timeoutMs);
      outcome ??= await this.#callOnce(client, frame, deadline);
      if ("code" in outcome) throw new Error(`${peer.address}: ${outcome.details}`);
      channel.repliedAtMs = performance.now();
      return outcome;
    });
  }

  close(): void {
    for (const channel of this.#channels.values()) closeChannel(channel);
    this.#channels.clear();
  }

  /** undefined: the frame needs a call of its own. */
  #freeStream(channel: PeerChannel, client: Client): FrameStream | undefined {
    const { repliedAtMs, stream, usedAtMs } = channel;
    if (stream?.client === client) {
      if (stream.isBusy) return undefined;
      if (!stream.isSpent) return stream;
    }
    stream?.close();
    const isWorthIt = usedAtMs - repliedAtMs < STREAM_IDLE_MS;
    const method = this.#service["ExchangeStream"] as Exchange;
    return (channel.stream = isWorthIt ? new FrameStream(client, method) : undefined);
  }

  #callOnce(client: Client, frame: Frame, deadline: number): Promise<Outcome> {
    const method = this.#service["Exchange"] as Exchange;
    const { path, requestSerialize: write, responseDeserialize: read } = method;
    return new Promise((resolve) => {
      client.makeUnaryRequest(path, write, read, frame, { deadline }, (error, reply) =>
        resolve(error ?? (reply as Frame)),
      );
    });
  }

  #channelTo({ address, isBulk, nodeId }: Peer): PeerChannel {
    const name = isBulk === true ? `${nodeId}/bulk` : nodeId;
    const known = this.#channels.get(name);
    const usedAtMs = performance.now();
    if (known?.connection.target.address === address) {
      known.usedAtMs = usedAtMs;
      return known;
    }
    if (known !== undefined) closeChannel(known);
    const unused = thinOut(this.#channels, (_, one) => usedAtMs - one.usedAtMs > UNUSED_MS);
    for (const one of unused) closeChannel(one);
    const expected = expectedNode(nodeId);
    const files = this.#tls;
    const onConnected = (socket: TLSSocket): string | undefined =>
      whyRevoked(this.#revocations, socket);
    const credentials = files && channelCredentials({ files, address, expected, onConnected });
    const connection = new RedialingConnection(
      { address, credentials, options: OPTIONS },
      CONNECT_TIMEOUT_MS,
    );
    const channel = { connection, stream: undefined, usedAtMs, repliedAtMs: -Infinity };
    this.#channels.set(name, channel);
    return channel;
  }
}

function closeChannel({ connection, stream }: PeerChannel): void {
  stream?.close();
  connection.close();
}
