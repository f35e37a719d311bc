/**
 * The public gRPC port of a server: every method of wire/methods.ts, answered by services that know
 * nothing of gRPC, and gRPC's own health and reflection. Sizes, deadlines, slots and shutdown are
 * decided here.
 */

import { type MethodDefinition, Server, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { Injector } from "../../../net/connect/injector.ts";
import { type Listener, BindError, listen } from "../../../net/connect/listener.ts";
import { type ApiServices, methodOf } from "../../../../common/wire/api-services.ts";
import { ANSWER_BYTES_MAX, REQUEST_BYTES_MAX } from "../../../../common/wire/limits.ts";
import { HEARTBEAT, type OpenHeartbeat } from "../../../../common/wire/streams/heartbeat.ts";
import { LOOKUP_STREAM } from "../../../../common/wire/streams/lookup-stream.ts";
import { methodRows } from "../../../../common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../../common/wire/streams/mutation-stream.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import type { HealthApi } from "../../../../common/wire/standard/health.ts";
import { WATCH_MANY } from "../../../../common/wire/streams/watch-many.ts";
import { Gate } from "../auth/gate.ts";
import { denyBeat, guardedServices } from "../auth/guarded-services.ts";
import { rulesByPath } from "../auth/rpc-roles.ts";
import type { Security } from "../auth/security.ts";
import { connectionCounts } from "../descriptor-limit.ts";
import { systemClock, systemTimers } from "../system.ts";
import { Admission, callClassOf, DEFAULT_LIMITS, type GrpcLimits } from "./admission.ts";
import type { BugReports } from "./bugs.ts";
import { bytesMethod } from "./bytes-method.ts";
import { CallSlices } from "./call-slices.ts";
import {
  ClientConnections,
  type ConnectionLimits,
  DEFAULT_CONNECTION_LIMITS,
} from "./client-connections.ts";
import type { Crowding } from "./crowding.ts";
import { DecodedRequests } from "./decoded-requests.ts";
import { earlyRefusal } from "./early-refusal.ts";
import { serveDirectly } from "./direct-unary.ts";
import { http2ServerOf, interceptStreams } from "./http2-internals.ts";
import { heartbeatHandler } from "./streams/heartbeat-handler.ts";
import { lookupStreamHandler } from "./streams/lookup-stream-handler.ts";
import { mutationStreamHandler } from "./streams/mutation-stream-handler.ts";
import type { UnaryMethod } from "./serve-call.ts";
import { unaryHandler } from "./unary-handler.ts";
import { addStandardServices } from "./standard-services.ts";
import {
  type OpenStream,
  SHARD_MAP_RULES,
  WATCH_RULES,
  watchHandler,
} from "./streams/watch-handler.ts";
import { watchManyHandler } from "./streams/watch-many-handler.ts";
import { HOLD_MS_MAX } from "../../../../common/base/time/lease-timing.ts";

export interface GrpcServerOptions extends BugReports {
  readonly services: ApiServices;
  /** A router has none. */
  readonly heartbeat?: OpenHeartbeat;
  /** Its watches must have ended, or be about to end, when the server is closed. */
  readonly health: HealthApi;
  /** host:port; port 0 takes any free one. */
  readonly listen: string;
  /** Absent: no TLS, and every caller may do everything. */
  readonly security?: Security | undefined;
  /** See `AdmissionHost`. */
  readonly proposalDelayMs?: () => number;
  /** `connectionsMax` is lowered to what the descriptor limit allows. */
  readonly limits?: Partial<
    GrpcLimits & ConnectionLimits & Record<"connectionsMax" | "decodedBytesMax", number>
  >;
}

export interface GrpcServer {
  /** host:port as bound. */
  readonly address: string;
  /** Unary calls and watches under way, and the calls that admission has refused so far. */
  readonly load: () => Pick<Admission, "calls" | "watches" | "refusedCalls">;
  /** The open connections of clients, and the most that are admitted. */
  readonly connections: () => { readonly used: number; readonly limit: number };
  readonly crowding: Pick<Crowding, "patienceMs">;
  readonly slices: Pick<CallSlices, "leaseDelayMs">;
  /**
   * Takes no new calls, ends watches, lets unary calls finish for up to graceMs and then cuts them.
   * A second call answers the same promise. Never rejects.
   */
  readonly close: (graceMs: number) => Promise<void>;
}

/** What all methods of the port have in common. */
interface Shared {
  readonly admission: Admission;
  readonly decoded: DecodedRequests;
  readonly slices: CallSlices;
  readonly streams: Set<OpenStream>;
}

const SERVER_OPTIONS = {
  "grpc.max_receive_message_length": REQUEST_BYTES_MAX,
  "grpc.max_send_message_length": ANSWER_BYTES_MAX,
  // A client that is gone without a word is noticed, and its watches end.
  "grpc.keepalive_time_ms": 20_000,
  // A stalled node keeps its connection as long as its leases (law 59), or its fleet would redial.
  "grpc.keepalive_timeout_ms": HOLD_MS_MAX + 10_000,
  "grpc.enable_channelz": 0,
} as const;

/** Rejects with BindError when the address cannot be had; nothing is left open then. */
export async function startGrpcServer(given: GrpcServerOptions): Promise<GrpcServer> {
  const { security } = given;
  const rules = rulesByPath();
  const options = security
    ? { ...given, services: guardedServices(given.services, security) }
    : given;
  const connectionsMax = connectionCounts(options.limits?.connectionsMax).grpc;
  const limits = {
    ...DEFAULT_LIMITS,
    ...DEFAULT_CONNECTION_LIMITS,
    ...options.limits,
    connectionsMax,
  };
  const slices = new CallSlices({ nowMs: () => systemClock.nowMs(), atEndOfTurn: setImmediate });
  const admission = new Admission(limits, {
    clock: systemClock,
    timers: systemTimers,
    proposalDelayMs: options.proposalDelayMs,
    callDelayMs: () => slices.delayMs,
  });
  const streams = new Set<OpenStream>();
  const shared = {
    admission,
    decoded: new DecodedRequests(limits.decodedBytesMax),
    slices,
    streams,
  };
  const server = new Server({
    ...SERVER_OPTIONS,
    "grpc.max_concurrent_streams": limits.streamsPerConnectionMax,
  });
  const methods = addMethods(server, options, shared);
  addDuplexMethods(server, options, { methods, ...shared });
  addStandardServices(server, { health: options.health, admission, reports: options, streams });
  const injector = new Injector(server);
  interceptStreams(http2ServerOf(server), serveDirectly.bind(undefined, methods));
  const connections = new ClientConnections(
    http2ServerOf(server),
    limits,
    options.logger,
    earlyRefusal(admission),
    shared.decoded,
  );
  const gate = security && new Gate(security, rules);
  const listener = await listenForClients(options.listen, (socket) =>
    connections.accept(socket, injector, gate),
  ).catch((error: unknown) => {
    connections.close();
    throw error;
  });
  let closing: Promise<void> | undefined;
  return {
    address: listener.address,
    crowding: connections.crowding,
    slices,
    connections: () => ({ used: connections.count, limit: connectionsMax }),
    load: () => ({
      calls: admission.calls,
      watches: admission.watches,
      refusedCalls: admission.refusedCalls + shared.decoded.refusedCount,
    }),
    close: (graceMs) =>
      (closing ??= closeServer({ server, injector }, listener, streams, graceMs).then(() =>
        connections.close(),
      )),
  };
}

function addDuplexMethods(
  server: Server,
  options: GrpcServerOptions,
  shared: Parameters<typeof mutationStreamHandler>[0] & Shared,
): void {
  const { heartbeat: open, security, services } = options;
  const duplex = { ...shared, service: services.directory, reports: options };
  const deny = security && denyBeat.bind(undefined, security);
  const bothWays = { requestStream: true, responseStream: true };
  server.addService(
    {
      lookups: bytesMethod(LOOKUP_STREAM.path, bothWays),
      watches: bytesMethod(WATCH_MANY.path, bothWays),
      mutations: bytesMethod(MUTATION_STREAM.path, bothWays),
      heartbeat: bytesMethod(HEARTBEAT.path, bothWays),
    },
    {
      lookups: lookupStreamHandler(duplex),
      watches: watchManyHandler(duplex),
      mutations: mutationStreamHandler(shared),
      heartbeat: heartbeatHandler({ ...duplex, open, services, deny }),
    },
  );
}

type Listen = typeof listen;

async function listenForClients(...[address, onConnection]: Parameters<Listen>): Promise<Listener> {
  try {
    return await listen(address, onConnection, { takesBursts: true });
  } catch (error) {
    if (!(error instanceof BindError)) throw error;
    const remedy =
      error.code === "addressInUse"
        ? "another process uses the port; stop it, or give another port in listen.grpc"
        : "give an address of this machine, written host:port, and a port this user may open";
    throw new BindError(
      error.code,
      `cannot listen for clients on ${address}: ${remedy}`,
      error.cause,
    );
  }
}

/** Returns the unary methods by path. */
function addMethods(
  server: Server,
  options: GrpcServerOptions,
  { admission, decoded, slices, streams }: Shared,
): ReadonlyMap<unknown, UnaryMethod> {
  const methods = new Map<unknown, UnaryMethod>();
  const definitions: Record<string, MethodDefinition<Buffer, Buffer>> = {};
  const handlers: UntypedServiceImplementation = {};
  for (const named of methodRows()) {
    const { row } = named;
    const service = methodOf(options.services, named);
    definitions[row.path] = bytesMethod(row.path, { responseStream: row.kind === "serverStream" });
    const common = { row, service, admission, reports: options };
    if (row.kind === "unary") {
      const method = { ...common, admissionClass: callClassOf(row), decoded, slices };
      methods.set(row.path, method);
      handlers[row.path] = unaryHandler(method);
    } else {
      const rules = named.method === "watchShardMap" ? SHARD_MAP_RULES : WATCH_RULES;
      handlers[row.path] = watchHandler({ ...common, rules, streams });
    }
  }
  server.addService(definitions, handlers);
  return methods;
}

async function closeServer(
  { server, injector }: { readonly server: Server; readonly injector: Injector },
  listener: Listener,
  streams: ReadonlySet<OpenStream>,
  graceMs: number,
): Promise<void> {
  const stopped = listener.stop();
  const goodbye = refusal("TRANSIENT", "this server is shutting down; resume at another one");
  for (const stream of streams) stream.end(goodbye);
  await new Promise<void>((resolve) => {
    const timer = setTimeout(resolve, graceMs);
    injector.tryShutdown(() => {
      clearTimeout(timer);
      resolve();
    });
  });
  server.forceShutdown();
  listener.cutAll();
  await stopped;
}
