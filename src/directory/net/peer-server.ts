/**
 * The called side of the Peer service: accepts streams from peers with smaller ids, and answers
 * forwarded commands. Everything else is refused with a status, cut, and logged at a limited rate.
 */

import {
  type sendUnaryData,
  Server,
  type ServerDuplexStream,
  type ServerUnaryCall,
  status,
} from "@grpc/grpc-js";
import { defined } from "../../common/base/assert.ts";
import type { ServerId } from "../../common/base/brands.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { invalidArgumentText, type InvalidArgument } from "../../common/wire/fields.ts";
import type {
  ForwardReply,
  ForwardRequest__Output,
  PeerHandlers,
} from "../../common/wire/generated/peer.ts";
import {
  forwardAnswerToProto,
  type Hello,
  helloToProto,
  type PeerIds,
  protoToForward,
  protoToHello,
} from "./wire/peer-forward.ts";
import {
  FORWARDED_ANSWERS,
  FORWARDED_COMMANDS,
  type ForwardedCommands,
} from "./wire/forward-many.ts";
import { Flaw } from "../../common/wire/protobuf/codec.ts";
import { ForwardReceiver, type ForwardsCall, type OnForward } from "./forward/forward-receiver.ts";
import { protoToFetchSnapshot } from "./wire/peer-snapshot.ts";
import {
  type Refusal,
  dials,
  distrusted,
  KNOCKED,
  type Lineage,
  notAdded,
  refusalOf,
  removed,
} from "./connect/handshake.ts";
import { type Listener, listen } from "./connect/listener.ts";
import { Injector } from "./connect/injector.ts";
import { PeerIdentities } from "./connect/peer-identity.ts";
import { decodeFrame, encodeFrame, type ReceivedFrame, type SentFrame } from "./stream/frames.ts";
import type { NetworkContext, PeerLink } from "./stream/peer-link.ts";
import { PEER_SERVICE } from "./peer-channel.ts";
import type { FetchCall, SnapshotSender } from "./snapshots/snapshot-sender.ts";
import { knownStore, refusalByStores } from "./connect/standing.ts";
import { noteIfDisplaced, refusalOfCaller, refusalOfStranger } from "./connect/strangers.ts";
import { serverOptions } from "./tuning.ts";
import type { Socket } from "node:net";

const STRAYS_MAX = 32;

export interface PeerServerOptions {
  readonly listen: string;
  readonly context: NetworkContext;
  readonly lineage?: Lineage | undefined;
  /** The link to a peer; undefined: no such peer. */
  readonly linkTo: (server: ServerId) => PeerLink | undefined;
  /** A peer with a higher id asks to be dialled at this address. */
  readonly onKnock: (server: ServerId, address: string) => void;
  readonly onForward: OnForward;
  readonly sender: SnapshotSender;
}

type Incoming = ServerDuplexStream<ReceivedFrame, SentFrame>;

type Handlers = Pick<PeerHandlers, "Forward" | "FetchSnapshot"> & {
  readonly Exchange: (call: Incoming) => void;
  readonly ForwardMany: (call: ForwardsCall) => void;
};

/** The two busy streams have serializers of their own. */
const SERVICE = {
  ...PEER_SERVICE,
  Exchange: {
    ...PEER_SERVICE.Exchange,
    requestDeserialize: decodeFrame,
    responseSerialize: encodeFrame,
  },
  ForwardMany: {
    ...PEER_SERVICE.ForwardMany,
    requestDeserialize: FORWARDED_COMMANDS.decode,
    responseSerialize: FORWARDED_ANSWERS.encode,
  },
};

export class PeerServer {
  readonly #options: PeerServerOptions;
  readonly #server: Server;
  readonly #injector: Injector;
  readonly #strays = new StrayConnections();
  readonly #identities: PeerIdentities;
  readonly #receivers = new Set<ForwardReceiver>();
  #listener: Listener | undefined;

  private constructor(options: PeerServerOptions) {
    this.#options = options;
    this.#identities = new PeerIdentities(options.context.trust);
    this.#server = new Server(serverOptions(options.context.tuning));
    this.#injector = new Injector(this.#server);
    const handlers: Handlers = {
      Exchange: (call) => {
        this.#strays.noteCall(call);
        this.#onExchange(call);
      },
      Forward: (call, reply) => {
        this.#strays.noteCall(call);
        this.#onForward(call, reply);
      },
      ForwardMany: (call) => this.#onForwardMany(call),
      FetchSnapshot: (call) => {
        this.#strays.noteCall(call);
        this.#onFetchSnapshot(call);
      },
    };
    this.#server.addService(SERVICE, handlers);
  }

  /** Rejects with BindError. */
  static async start(options: PeerServerOptions): Promise<PeerServer> {
    const server = new PeerServer(options);
    server.#listener = await listen(options.listen, (socket) => {
      server.#strays.add(socket);
      server.#identities.accept(socket, (ready) => server.#injector.injectConnection(ready));
    });
    return server;
  }

  get address(): string {
    return this.#listener?.address ?? "";
  }

  /** Answers what is under way for up to drainMs, then cuts every connection. */
  async close(): Promise<void> {
    const stopped = this.#listener?.stop();
    this.#options.sender.close();
    for (const receiver of this.#receivers) receiver.drain();
    await new Promise<void>((resolve) => {
      const cancel = this.#options.context.timers.after(
        this.#options.context.tuning.drainMs,
        resolve,
      );
      this.#injector.tryShutdown(() => {
        cancel();
        resolve();
      });
    });
    this.#server.forceShutdown();
    this.#listener?.cutAll();
    await stopped;
  }

  #onExchange(call: Incoming): void {
    const { timers, tuning } = this.#options.context;
    const remote = call.getPeer();
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
      cancelTimer();
    };
    const refuse = (refusal: Refusal): void => {
      settle();
      this.#refuse(call, remote, refusal);
    };
    const cancelTimer = timers.after(tuning.connectTimeoutMs, () => {
      timers.afterReading(() => {
        if (!isSettled) refuse(NO_HELLO);
      });
    });
    // The listeners stay for good: a stream without one for "error" would throw.
    call.on("error", settle);
    call.on("cancelled", settle);
    call.once("data", (frame: ReceivedFrame) => {
      if (isSettled) return;
      const hello = frame.hello ? protoToHello(frame.hello) : undefined;
      const impostor = this.#identities.refusalOf(remote, hello?.ok ? hello.value.from : undefined);
      if (impostor !== undefined) refuse(impostor);
      else if (hello === undefined) refuse(NO_HELLO);
      else if (!hello.ok) refuse(malformed(hello.error));
      else {
        this.#learnServers(hello.value);
        this.#whenRemembered(call, hello.value, () => {
          if (isSettled) return;
          const refusal = this.#helloRefusal(hello.value);
          if (refusal !== undefined) refuse(refusal);
          else {
            settle();
            this.#accept(call, remote, hello.value);
          }
        });
      }
    });
    call.once("end", () => {
      if (!isSettled) refuse(NO_HELLO);
    });
  }

  /** Also from one that is unknown here: who it is may be what it tells. */
  #learnServers(hello: Hello): void {
    const { standing, clusterId, self } = this.#options.context;
    const isForUs = hello.clusterId === clusterId && hello.to === self;
    if (!isForUs && hello.to === self) this.#options.lineage?.onCalledBy(hello.clusterId);
    if (hello.to === self) noteIfDisplaced(hello, standing);
    if (!isForUs || this.#strangerRefusal(hello) !== undefined) return;
    const { from, peerAddress, servers, storeUuid } = hello;
    if (servers !== undefined) standing.onServers(servers);
    const isKnock = !dials(from, self) && knownStore(from, standing) === storeUuid;
    if (isKnock && peerAddress !== undefined) this.#options.onKnock(from, peerAddress);
  }

  #strangerRefusal(hello: Hello): Refusal | undefined {
    const { context, linkTo } = this.#options;
    if (hello.clusterId !== context.clusterId || hello.to !== context.self) return undefined;
    if (context.standing.distrust() !== undefined) return undefined;
    return refusalOfStranger(hello, context.standing, linkTo(hello.from)?.connectedAt);
  }

  /** Runs at once, or when the store of an acceptable peer is remembered for good. */
  #whenRemembered(call: Incoming, hello: Hello, run: () => void): void {
    const { standing } = this.#options.context;
    if (standing.isRemembered(hello.from) || this.#helloRefusal(hello) !== undefined) {
      run();
      return;
    }
    call.pause();
    void standing.remember(hello.from, hello.storeUuid).then(run);
  }

  #helloRefusal(hello: Hello): Refusal | undefined {
    const { context, lineage, linkTo } = this.#options;
    const distrust = context.standing.distrust();
    if (distrust !== undefined) return distrusted(distrust);
    const refusal =
      this.#strangerRefusal(hello) ??
      refusalOf(hello, context, (server) => linkTo(server) !== undefined);
    // A server that was given up for lost must not form a majority with another such server.
    const isPast =
      refusal?.reason === "unknownPeer" || lineage?.isEarlier(hello.clusterId) === true;
    if (isPast && context.standing.isRemoved(hello.from)) return removed(hello.from);
    if (refusal !== undefined) return refusal;
    if (!dials(hello.from, context.self)) {
      if (context.standing.isKnown?.(hello.from) === false) return notAdded(hello.from);
      const details = `wrong direction: server ${context.self} dials server ${hello.from}`;
      return { code: status.FAILED_PRECONDITION, reason: KNOCKED, details };
    }
    const byStores = refusalByStores(hello, context);
    if (byStores !== undefined) return byStores;
    if (linkTo(hello.from)?.isLate(hello) === true) {
      const details = "late: a newer stream of the same process was accepted before";
      return { code: status.FAILED_PRECONDITION, reason: "lateStream", details };
    }
    return undefined;
  }

  #accept(call: Incoming, remote: string, hello: Hello): void {
    const link = defined(this.#options.linkTo(hello.from), "who is accepted is a peer");
    call.write({ hello: helloToProto(link.hello(hello.attempt)) });
    const cut = (): void => this.#listener?.cut(remote);
    const bytesRead = (): number => this.#listener?.bytesRead(remote) ?? 0;
    link.attach(call, { hello, cut, bytesRead, isCalled: false, onEnd: () => {} });
    call.resume();
  }

  /** Tells the caller why, and cuts the connection if the caller does not end it. */
  #refuse(call: Incoming, remote: string, refusal: Refusal): void {
    const { logLimit, timers, tuning } = this.#options.context;
    const { code, reason, details } = refusal;
    const subject = `${reason} ${hostOf(remote)}`;
    if (reason !== KNOCKED) logLimit.warn("peerRefused", subject, { remote, reason, details });
    call.write({ refusal: { reason, details } });
    call.emit("error", { code, details });
    const cancel = timers.after(tuning.connectTimeoutMs, () => this.#listener?.cut(remote));
    call.on("close", cancel);
  }

  #onForward(
    call: ServerUnaryCall<ForwardRequest__Output, ForwardReply>,
    reply: sendUnaryData<ForwardReply>,
  ): void {
    const { onForward } = this.#options;
    const request = protoToForward(call.request);
    const refusal = this.#callRefusal(request, "forwardRefused", call.getPeer());
    if (!request.ok || refusal !== undefined) {
      reply(refusal ?? NO_HELLO);
      return;
    }
    // A rejection is a bug of the handler and reaches the process as one: it is not caught here.
    const forwarded = { ...request.value.call, isAbandoned: () => call.cancelled };
    void onForward(request.value.ids.from, forwarded).then((answer) => {
      reply(null, forwardAnswerToProto(answer));
    });
  }

  #onForwardMany(call: ForwardsCall): void {
    const { onForward, context } = this.#options;
    const remote = call.getPeer();
    call.once("data", () => this.#strays.noteCall(call));
    const receiver: ForwardReceiver = new ForwardReceiver({
      call,
      timers: context.timers,
      frameBytesMax: context.tuning.frameBytesMax,
      refusalOf: (batch) => this.#callRefusal(senderOf(batch), "forwardRefused", remote),
      onForward,
      onEnd: () => this.#receivers.delete(receiver),
    });
    this.#receivers.add(receiver);
  }

  #onFetchSnapshot(call: FetchCall): void {
    const request = protoToFetchSnapshot(call.request);
    const refusal = this.#callRefusal(request, "snapshotRefused", call.getPeer());
    if (!request.ok || refusal !== undefined) call.emit("error", refusal ?? NO_HELLO);
    else void this.#options.sender.serve(call, request.value);
  }

  /** Why a call beside the stream is not looked at, once it was logged. */
  #callRefusal(
    request: ReadRequest,
    event: string,
    remote: string,
  ): Pick<Refusal, "code" | "details"> | undefined {
    const { context } = this.#options;
    const refusal =
      this.#identities.refusalOf(remote, request.ok ? request.value.ids.from : undefined) ??
      (request.ok ? this.#senderRefusal(request.value.ids) : malformed(request.error));
    if (refusal === undefined) return undefined;
    const { code, reason, details } = refusal;
    context.logLimit.warn(event, `${reason} ${hostOf(remote)}`, { remote, reason, details });
    return { code, details };
  }

  #senderRefusal(ids: PeerIds): Refusal | undefined {
    const { context, linkTo } = this.#options;
    const link = linkTo(ids.from);
    return (
      refusalOf(ids, context, () => link !== undefined) ??
      refusalOfCaller(ids, context.standing, link?.connectedAt)
    );
  }
}

/** What a call has made of its request, and says of itself. */
type ReadRequest = Result<{ readonly ids: PeerIds }, InvalidArgument>;

function senderOf(batch: ForwardedCommands | Flaw): ReadRequest {
  if (batch instanceof Flaw) {
    return failed({ kind: "invalidArgument", field: batch.field, problem: batch.problem });
  }
  const {
    protocolVersion,
    clusterId,
    fromServer: from,
    toServer: to,
    storeUuid,
    peerAddress,
  } = batch;
  return ok({ ids: { protocolVersion, clusterId, from, to, storeUuid, peerAddress } });
}

const NO_HELLO: Refusal = {
  code: status.INVALID_ARGUMENT,
  reason: "noHello",
  details: "the first frame of a stream is a Hello",
};

function malformed(error: InvalidArgument): Refusal {
  const details = invalidArgumentText(error);
  return { code: status.INVALID_ARGUMENT, reason: "malformed", details };
}

function hostOf(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(":"));
}

// Connections to the peer port that have made no peer call: clients with the wrong port, probes.
// Only the newest are kept, so that they cannot use up the descriptors that the log needs. A peer
// calls as soon as it has connected.

class StrayConnections {
  /** By remote address, oldest first. */
  readonly #sockets = new Map<string, Socket>();

  add(socket: Socket): void {
    const remote = `${socket.remoteAddress}:${socket.remotePort}`;
    this.#sockets.set(remote, socket);
    socket.once("close", () => {
      if (this.#sockets.get(remote) === socket) this.#sockets.delete(remote);
    });
    for (const [oldest, stray] of this.#sockets) {
      if (this.#sockets.size <= STRAYS_MAX) return;
      this.#sockets.delete(oldest);
      stray.destroy();
    }
  }

  noteCall(call: { getPeer(): string }): void {
    this.#sockets.delete(call.getPeer());
  }
}
