/**
 * The channel port over gRPC: every method of wire/methods.ts as a plain function. A call is bytes
 * to grpc-js, has a deadline, is made once, and always resolves: with the answer, with the refusal
 * that the server sent, or with one that says whether the request may have been applied.
 */

import {
  type ChannelOptions,
  type Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  type ClientUnaryCall,
  Metadata,
  status,
} from "@grpc/grpc-js";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { optionCheck, type OptionNames } from "../../../common/base/text/unknown-options.ts";
import { Connection } from "../../../common/channel/connection.ts";
import { tlsFilesOf, type TlsOptions, warnOfTlsOptions } from "../../../common/tls/tls-files.ts";
import type { Refusal, WatchFrame } from "../../../common/wire/api.ts";
import type {
  ApiServices,
  CallContext,
  DirectoryService,
  ServerStream,
  Unary,
} from "../../../common/wire/api-services.ts";
import {
  ANSWER_BYTES_MAX,
  DEADLINE_MS_DEFAULT,
  DEADLINE_MS_MAX,
  REQUEST_BYTES_MAX,
} from "../../../common/wire/limits.ts";
import { encodeExactly } from "../../../common/wire/exact-request.ts";
import { LOOKUP_STREAM } from "../../../common/wire/streams/lookup-stream.ts";
import { byMethod, METHODS } from "../../../common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../common/wire/streams/mutation-stream.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import type { MethodRow } from "../../../common/wire/rpc.ts";
import { fromGrpcError } from "../../../common/wire/status-details.ts";
import { WATCH_MANY } from "../../../common/wire/streams/watch-many.ts";
import { afterListening } from "../calls/own-time.ts";
import type { ServerChannel } from "../channel.ts";
import { LookupBatches } from "./lookup-batches.ts";
import { BURSTS, MutationPipeline, RENEWALS, type StreamTiming } from "./mutation-pipeline.ts";
import { PROCESS_TIME } from "./process-time.ts";
import { ResetBudget } from "./reset-budget.ts";
import { sharedWatches, type SharedWatchesOptions } from "./shared-watches.ts";
import { WatchIterator } from "./watch-iterator.ts";
import { channelCredentials, SERVER_OR_ROUTER } from "../../../common/tls/dial.ts";

const OPTIONS: ChannelOptions = {
  "grpc.max_receive_message_length": ANSWER_BYTES_MAX,
  "grpc.keepalive_time_ms": 20_000,
  "grpc.keepalive_timeout_ms": 10_000,
  "grpc.keepalive_permit_without_calls": 1,
};

export const CHANNEL_OPTION_NAMES: OptionNames<GrpcChannelOptions> = {
  connectTimeoutMs: true,
  gathersLookups: true,
  pipelinesMutations: true,
  sharesWatchStreams: true,
  tls: true,
};
const warnOfChannelOptions = optionCheck<GrpcChannelOptions>("grpcChannel", CHANNEL_OPTION_NAMES);

export interface GrpcChannelOptions {
  /** How long to wait for a connection before closing it and connecting again. */
  readonly connectTimeoutMs?: number;
  /** Batches the lookups made in one turn of the event loop. Default: true. */
  readonly gathersLookups?: boolean;
  /** Sends concurrent mutations in batches on one stream, renewals on another. Default: true. */
  readonly pipelinesMutations?: boolean;
  /**
   * Multiplexes all watches, 256 per stream, for proxies that allow few streams. By default the
   * first 256 watches get a stream each, and only further ones share.
   */
  readonly sharesWatchStreams?: boolean;
  /** Connects with TLS, and identifies this client by certificate or token. */
  readonly tls?: TlsOptions | undefined;
}

const CONNECT_TIMEOUT_MS_DEFAULT = 2_000;

/** A call of this size does not noticeably delay a renewal that follows it. */
const SMALL_CALL_BYTES = 8 * 1024;
/**
 * The calls that use the stream of the renewals, and up to which size. A node keeps that stream
 * open, and a message on it costs both sides a fraction of a unary call (decision 0090).
 */
const WITH_RENEWALS: ReadonlyMap<string, number> = new Map([
  [METHODS.ownership.renew.path, Infinity],
  [METHODS.ownership.accept.path, SMALL_CALL_BYTES],
  [METHODS.ownership.reportLoad.path, SMALL_CALL_BYTES],
  [METHODS.ownership.reportReadiness.path, SMALL_CALL_BYTES],
]);

/**
 * Creates a channel to one server, host:port, which connects on first use. Throws only if the TLS
 * files cannot be used.
 */
export function grpcChannel(address: string, options: GrpcChannelOptions = {}): ServerChannel {
  warnOfChannelOptions(options);
  warnOfTlsOptions(options.tls);
  return new GrpcChannel(address, options);
}

type Row = MethodRow<unknown, unknown>;
type OpenCall = ClientUnaryCall | ClientReadableStream<Buffer> | ClientDuplexStream<Buffer, Buffer>;

export class GrpcChannel implements ServerChannel {
  readonly address: string;
  readonly services: ApiServices;
  readonly #connection: Connection;
  readonly #openCalls = new Set<OpenCall>();
  /** Those of the open calls that carry one watch. */
  readonly #watchStreams = new Set<OpenCall>();
  readonly #pipeline: MutationPipeline | undefined;
  readonly #renewals: MutationPipeline | undefined;
  readonly #resets = new ResetBudget();
  readonly #wasServed: (() => boolean) | undefined;

  /** `wasServed` tells whether any server has answered the client that owns this channel. */
  constructor(address: string, options: GrpcChannelOptions, wasServed?: () => boolean) {
    this.#wasServed = wasServed;
    const { connectTimeoutMs = CONNECT_TIMEOUT_MS_DEFAULT, gathersLookups = true } = options;
    this.address = address;
    this.#connection = connectionTo(address, connectTimeoutMs, options.tls);
    if (options.pipelinesMutations !== false) {
      const pipeline = (timing: StreamTiming): MutationPipeline =>
        new MutationPipeline({
          ...timing,
          address,
          isConnected: () => this.#connection.isReady,
          afterConnecting: (onEnded) => this.#connection.afterConnecting(onEnded),
          alone: (row, request, context) => this.#alone(row, request, context),
          ...this.#duplex(MUTATION_STREAM),
        });
      this.#pipeline = pipeline(BURSTS);
      this.#renewals = pipeline(RENEWALS);
    }
    const services = byMethod<ApiServices>(({ row }) =>
      row.kind === "unary" ? this.#unary(row) : this.#stream(row),
    );
    const { directory } = services;
    const lookup = gathersLookups ? this.#gathered(directory.lookup) : directory.lookup;
    const shared = this.#shared(directory.watch);
    const watch =
      options.sharesWatchStreams === true ? shared : this.#aloneOrShared(directory.watch, shared);
    this.services = { ...services, directory: { ...directory, lookup, watch } };
  }

  get bytesRead(): number {
    return this.#connection.bytesRead;
  }

  isListening(): Promise<boolean> {
    return this.#connection.isListening();
  }

  standBy(): boolean {
    this.#renewals?.standBy();
    if (this.#connection.isReady) return false;
    this.#connection.client()?.getChannel().getConnectivityState(true);
    setTimeout(() => this.#renewals?.standBy(), CONNECT_TIMEOUT_MS_DEFAULT).unref();
    return true;
  }

  close(): void {
    this.#connection.close();
    for (const call of this.#openCalls) call.cancel();
  }

  #gathered(alone: DirectoryService["lookup"]): DirectoryService["lookup"] {
    const batches = new LookupBatches({
      address: this.address,
      alone,
      ...this.#duplex(LOOKUP_STREAM),
    });
    return (request, context) => {
      const timeoutMs = boundedTimeoutMs(context.timeoutMs);
      return timeoutMs <= 0 || context.signal?.aborted === true
        ? Promise.resolve(failed(notInTime(this.address)))
        : batches.lookup(request, { timeoutMs });
    };
  }

  /** A message that is too large would end the stream for all; alone it is refused for itself. */
  #shared(alone: DirectoryService["watch"]): DirectoryService["watch"] {
    const shared = sharedWatches({ ...this.#duplex(WATCH_MANY), resets: this.#resets });
    return (request, context) => {
      const step = { id: Number.MAX_SAFE_INTEGER, kind: "start", request: ok(request) } as const;
      const fits =
        encodeExactly(METHODS.directory.watch, request).ok &&
        WATCH_MANY.encodeRequest(step).length <= REQUEST_BYTES_MAX;
      return (fits ? shared : alone)(request, context);
    };
  }

  /** Decides when a watch is first read, since that is when its stream is opened. */
  #aloneOrShared(
    alone: DirectoryService["watch"],
    shared: DirectoryService["watch"],
  ): DirectoryService["watch"] {
    return (request, context) => ({
      [Symbol.asyncIterator]: () => {
        let frames: AsyncIterator<Result<WatchFrame, Refusal>> | undefined;
        const chosen = (): AsyncIterator<Result<WatchFrame, Refusal>> => {
          if (frames !== undefined) return frames;
          const watch = this.#resets.prepay(this.#watchStreams.size) ? alone : shared;
          return (frames = watch(request, context)[Symbol.asyncIterator]());
        };
        return {
          next: () => chosen().next(),
          return: async () => (await chosen().return?.()) ?? { done: true, value: undefined },
        };
      },
    });
  }

  #duplex(row: Pick<Row, "path" | "mutates">): Omit<SharedWatchesOptions, "resets"> {
    return {
      open: () => this.#openDuplex(row.path),
      toRefusal: (error, call) => this.#toRefusal(error, row, call),
      onClosed: (call) => this.#openCalls.delete(call),
    };
  }

  #openDuplex(path: string): Result<ClientDuplexStream<Buffer, Buffer>, Refusal> {
    const client = this.#connection.client();
    if (client === undefined) return failed(this.#notDialled());
    const call = client.makeBidiStreamRequest<Buffer, Buffer>(path, asIs, asIs, new Metadata());
    this.#openCalls.add(call);
    return ok(call);
  }

  #unary(row: Row): Unary<unknown, unknown> {
    // Calls that leases depend on must not queue behind other work on the stream.
    const shared = row.mutates && row.admission === "other" ? this.#pipeline : undefined;
    const renewalBytesMax = WITH_RENEWALS.get(row.path) ?? -1;
    return (request, context) => {
      const bytes = encodeRequest(row, request);
      if (!bytes.ok) return Promise.resolve(bytes);
      const pipeline = bytes.value.length <= renewalBytesMax ? this.#renewals : shared;
      const timeoutMs = boundedTimeoutMs(context.timeoutMs);
      const streamed = pipeline?.call(row, bytes.value, timeoutMs, context);
      if (streamed !== undefined) return streamed;
      const answer = this.#alone(row, bytes.value, { signal: context.signal, timeoutMs });
      if (pipeline === this.#renewals) void answer.then(pipeline?.noteAnswer);
      return answer;
    };
  }

  #alone(row: Row, request: Buffer, context: CallContext): Promise<Result<unknown, Refusal>> {
    const client = this.#connection.client();
    if (client === undefined) return Promise.resolve(failed(this.#notDialled()));
    if (context.timeoutMs <= 0 || context.signal?.aborted === true) {
      return Promise.resolve(failed(notInTime(this.address)));
    }
    return this.#call(client, row, request, context);
  }

  #call(
    client: Client,
    row: Row,
    bytes: Buffer,
    { timeoutMs, signal }: CallContext,
  ): Promise<Result<unknown, Refusal>> {
    return new Promise((resolve) => {
      // With a deadline of its own, grpc-js would reset every stream that reaches it, past the
      // budget. So only the server is told the deadline, and the timer here ends the wait.
      const metadata = new Metadata();
      metadata.set("grpc-timeout", `${Math.ceil(timeoutMs)}m`);
      const end = (result: Result<unknown, Refusal>): void => {
        stopTimer();
        signal?.removeEventListener("abort", cancel);
        resolve(result);
      };
      let whyGivenUp: Error | undefined;
      const giveUp = (why: Error): void => {
        whyGivenUp ??= why;
        // Without a connection the call has no stream to reset, and it must not wait for one.
        if (!this.#connection.isReady || this.#resets.spend()) return call.cancel();
        const abandoned = { address: this.address, mutates: row.mutates, wasSent: true };
        end(failed(fromGrpcError(why, abandoned)));
      };
      const call = client.makeUnaryRequest<Buffer, Buffer>(
        row.path,
        asIs,
        asIs,
        bytes,
        metadata,
        (error, answer) => {
          this.#openCalls.delete(call);
          if (error !== null) end(failed(this.#toRefusal(whyGivenUp ?? error, row, call)));
          else end(row.decodeAnswer(answer ?? Buffer.alloc(0)));
        },
      );
      const cancel = (): void => giveUp(localError(status.CANCELLED, "cancelled"));
      const stopTimer = afterListening(PROCESS_TIME, timeoutMs, () => {
        giveUp(localError(status.DEADLINE_EXCEEDED, `no answer within ${timeoutMs} ms`));
      });
      this.#openCalls.add(call);
      signal?.addEventListener("abort", cancel);
    });
  }

  #stream(row: Row): ServerStream<unknown, unknown> {
    return (request, { signal }) => ({
      [Symbol.asyncIterator]: () =>
        new WatchIterator<unknown>({
          open: () => this.#openStream(row, request),
          decode: row.decodeAnswer,
          toRefusal: (error, call) => this.#toRefusal(error, row, call),
          onClosed: (call) => {
            this.#openCalls.delete(call);
            this.#watchStreams.delete(call);
          },
          signal,
        }),
    });
  }

  #openStream(row: Row, request: unknown): Result<ClientReadableStream<Buffer>, Refusal> {
    const bytes = encodeRequest(row, request);
    if (!bytes.ok) return bytes;
    const client = this.#connection.client();
    if (client === undefined) return failed(this.#notDialled());
    // It has no shared stream to fall back on, so it waits until its reset can be paid.
    if (row.path === METHODS.keyspaces.watchShardMap.path && !this.#resets.spend()) {
      return failed(refusal("OVERLOADED", `${this.address}: too many new streams; back off`));
    }
    const call = client.makeServerStreamRequest<Buffer, Buffer>(
      row.path,
      asIs,
      asIs,
      bytes.value,
      new Metadata(),
    );
    this.#openCalls.add(call);
    this.#watchStreams.add(call);
    return ok(call);
  }

  /**
   * grpc-js knows the security of a call's connection if, and only if, it was put on one. It sends
   * no failed call later, because cancellations are deferred and it is given no deadline.
   */
  #toRefusal(error: unknown, row: Pick<Row, "mutates">, call: OpenCall): Refusal {
    const wasSent = call.getAuthContext() !== null;
    const found = fromGrpcError(error, { address: this.address, mutates: row.mutates, wasSent });
    // The files are read again for a retry, so a late rotation does not end a storage node.
    // Nor does one server that has begun to require TLS too early, while the others still serve it.
    const cause = found.reason === "DENIED" ? found.metadata["cause"] : undefined;
    const mayPass = cause === "expired" || (cause === "plaintext" && this.#wasServed?.() === true);
    return mayPass ? { ...found, reason: "TRANSIENT" } : found;
  }

  #notDialled(): Refusal {
    const text = `${this.address}: the channel is closed, or the address is not host:port`;
    return refusal("TRANSIENT", text, { metadata: { address: this.address } });
  }
}

function encodeRequest(row: Row, request: unknown): Result<Buffer, Refusal> {
  const encoded = encodeExactly(row, request);
  if (!encoded.ok || encoded.value.length <= REQUEST_BYTES_MAX) return encoded;
  const bytes = encoded.value;
  const bound = `at most ${REQUEST_BYTES_MAX} are allowed; send less at once`;
  const text = `the request has ${bytes.length} bytes, ${bound}`;
  return failed(refusal("INVALID", text, { metadata: { bytes: String(bytes.length) } }));
}

/** Time left, at most the server's cap; a number that is none counts as the default. */
function boundedTimeoutMs(timeoutMs: number): number {
  return Number.isNaN(timeoutMs) ? DEADLINE_MS_DEFAULT : Math.min(timeoutMs, DEADLINE_MS_MAX);
}

function notInTime(address: string): Refusal {
  const text = `${address}: not sent, the deadline had passed`;
  return refusal("TRANSIENT", text, { metadata: { address } });
}

function localError(code: status, details: string): Error {
  return Object.assign(new Error(details), { code, details, metadata: new Metadata() });
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}

// A client's connection to one server or router.

function connectionTo(address: string, timeoutMs: number, tls?: TlsOptions): Connection {
  const credentials =
    tls && channelCredentials({ files: tlsFilesOf(tls), address, expected: SERVER_OR_ROUTER });
  return new Connection({ address, credentials, options: OPTIONS }, timeoutMs);
}
