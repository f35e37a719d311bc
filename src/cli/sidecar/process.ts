/**
 * The life of a sidecar or gateway process. Probes answer from the start. The port opens only when
 * requests can be routed: until then callers are refused a connection, which they can safely retry
 * elsewhere. At a stop the port stays open until the node has left.
 */

import { lookup } from "node:dns/promises";
import { type AdminServer, serveSurface } from "../../directory/admin/server.ts";
import { onAbort } from "../../library/client/wait.ts";
import { frontOf } from "../../library/proxy/listeners.ts";
import type { ProxyListener } from "../../index.ts";
import { LogLimit } from "../../directory/net/log-limit.ts";
import type { Logger } from "../../directory/replica/ports.ts";
import { isLoopback } from "../../directory/server/config/complete.ts";
import { splitAddress } from "../../directory/server/config/schema.ts";
import { limitHttpConnections } from "../../directory/server/transport/connection-limit.ts";
import { systemClock } from "../../directory/server/transport/system.ts";
import { Listener, type ListenerOptions } from "./listener.ts";
import { type OwnerRouteOptions, withOwnerRoute } from "./owner-route.ts";
import { PortTls, type PortTlsOptions, type TlsMode } from "./port-tls.ts";
import { relayMsOf, type StopTimes } from "./stop-budget.ts";
import { type FrontFacts, frontSurface, isReady, type ServiceFacts } from "./surface.ts";
import { acceptsPlain } from "../../common/tls/mode.ts";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { listenErrorOf } from "../../directory/admin/listen-error.ts";

const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";

export interface FrontOptions extends ListenerOptions, StopTimes {
  readonly keyspace: string;
  /** host:port of probes and metrics. */
  readonly http?: string | undefined;
  /** host:port at which others reach this process. Its probes' port answers to that host too. */
  readonly advertise?: string | undefined;
  readonly allowedHosts?: readonly string[] | undefined;
  readonly tls?: Pick<PortTlsOptions, "files" | "mode" | "revocations"> | undefined;
  readonly logger: Logger;
  /** Asks for a graceful stop. */
  readonly signal: AbortSignal;
}

/** What stands behind the port. A gateway has no service. */
export interface Backend {
  /** Resolves to undefined if the process was asked to stop first. */
  start(): Promise<ProxyListener | undefined>;
  facts?(): ServiceFacts;
  /** Resolves if the cluster stops the node, or has been replaced. */
  readonly failed?: Promise<Error | undefined>;
  leave?(): Promise<void>;
  /** Logs what the stop has lost if it ends now, and returns the error with which to exit. */
  reportLosses?(): Error | undefined;
}

/** Serves until the signal. Throws a ListenError, and the backend's failure. */
export async function runFront(options: FrontOptions, backend: Backend): Promise<void> {
  const { keyspace, listen, logger, signal } = options;
  const log = new LogLimit(logger, systemClock);
  const tls = options.tls && new PortTls({ ...options.tls, keyspace, log });
  let listener: Listener | undefined;
  let admin: Pick<AdminServer, "close"> | undefined;
  let failure: Error | undefined;
  try {
    const front = () => listener && frontOf(listener.proxy);
    const facts = (): FrontFacts => ({
      keyspace,
      stats: listener?.proxy.stats(),
      connectionCount: listener?.connectionCount ?? 0,
      droppedCount: listener?.droppedCount ?? 0,
      isStopping: signal.aborted || failure !== undefined,
      service: backend.facts?.(),
    });
    admin = await openAdmin(options, tls, front, facts);
    await checkPort(listen);
    const proxy = await backend.start();
    if (proxy === undefined) return;
    listener = new Listener(proxy, options, tls);
    const opened = front();
    if (opened !== undefined) opened.isProcessReady = () => isReady(facts());
    await listener.open((why) => log.warn("connectionRefused", why, { why }));
    const warnings = [
      ...openPortWarnings(options, options.tls?.mode),
      ...certificateWarnings(options),
    ];
    for (const warning of warnings) logger.warn("configWarning", { warning });
    logger.info("listening", { address: listen, keyspace, tls: options.tls?.mode ?? "off" });
    failure = await untilStop(signal, backend);
    logger.info("stopping");
    const relayUntilMs = performance.now() + relayMsOf(options);
    const loss = await leave(backend);
    failure ??= loss;
    const count = await listener.drain(relayUntilMs);
    if (count > 0) logger.warn("requestsCutOff", { count, remedy: "raise --drain" });
    if (failure !== undefined) throw failure;
    logger.info("stopped");
  } finally {
    await backend.leave?.();
    tls?.close();
    await admin?.close();
  }
}

/** A second signal exits at once, and the log is written out by a later listener. */
async function leave(backend: Backend): Promise<Error | undefined> {
  const report = (): Error | undefined => backend.reportLosses?.();
  process.prependListener("exit", report);
  try {
    await backend.leave?.();
  } finally {
    process.off("exit", report);
  }
  return report();
}

async function openAdmin(
  { advertise, allowedHosts, http, listen, logger }: FrontOptions,
  tls: PortTls | undefined,
  front: OwnerRouteOptions["front"],
  read: () => FrontFacts,
): Promise<Pick<AdminServer, "close"> | undefined> {
  if (http === undefined) return undefined;
  const { host, port } = splitAddress(http);
  const onError = (error: unknown): void => logger.error("adminRequestFailed", { error });
  const guard = withOwnerRoute({ front, onError }, tls?.guard);
  const ownHosts = [listen, advertise ?? listen].map((address) => splitAddress(address).host);
  const shared = { setting: "--http", allowedHosts, ownHosts, guard, onError };
  const serveAt = (at: string): Promise<AdminServer> =>
    serveSurface(frontSurface(read), { ...shared, listen: { host: at, port } });
  const admin = await serveAt(host);
  // Fastify listens at the further addresses of localhost only if it has made the server itself.
  // One of them may be unusable, as ::1 is without IPv6.
  const further = host === "localhost" && !tls ? (await lookup(host, { all: true })).slice(1) : [];
  const others = await Promise.all(further.map((one) => serveAt(one.address).catch(() => [])));
  const endLimit = limitHttpConnections(admin.address, logger);
  const close = async (): Promise<void> => {
    await Promise.all([admin, ...others.flat()].map((one) => one.close())).finally(endLimit);
  };
  return { close };
}

/** One warning for each port that accepts plain HTTP from beyond this machine (law 32). */
export function openPortWarnings(
  { http, listen }: Pick<FrontOptions, "http" | "listen">,
  mode: TlsMode | undefined,
): string[] {
  if (mode === "required" || mode === "mutual") return [];
  const remedy = "give --listen-tls required, or keep it on a network that you trust";
  return [listen, http]
    .filter((address) => address !== undefined && !isLoopback(splitAddress(address).host))
    .map((address) => `${address}: open to the network without TLS; ${remedy}`);
}

function certificateWarnings({ tls }: FrontOptions): string[] {
  if (tls === undefined) return [];
  const { certificate, identity } = tls.files.current;
  const warnings: string[] = [];
  if (acceptsPlain(tls.files.paths)) {
    warnings.push("callers without TLS are served unchecked until --tls-mode is require");
  }
  if (certificate?.keyUsage?.includes(SERVER_AUTH) === false) {
    warnings.push("TLS callers will reject this certificate; issue one with --host");
  }
  if (tls.mode === "mutual" && identity === undefined) {
    warnings.push(
      "ports with --listen-tls mutual will deny what this process forwards, because its " +
        "certificate has no identity; add a URI name such as cadastre://reader/NAME to it",
    );
  }
  return warnings;
}

function untilStop(signal: AbortSignal, { failed }: Backend): Promise<Error | undefined> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(undefined);
    onAbort(signal, () => resolve(undefined));
    void failed?.then(resolve);
  });
}

// Finds out whether a port could be opened, without opening it. A load balancer goes on dialling a
// sidecar that is restarting. It can repeat a write whose connection was refused, but not one whose
// connection was accepted and then closed.

/** Rejects with a ListenError if the port cannot be opened. */
export async function checkPort(listen: string): Promise<void> {
  const { host, port } = splitAddress(listen);
  try {
    const { address } = await lookup(host);
    // Node binds without listening only for an outgoing connection. Port 0 leads nowhere.
    const socket = connect({ localAddress: address, localPort: port, host: address, port: 0 });
    socket.on("error", () => {});
    await nextTurn();
    const error: NodeJS.ErrnoException | null = socket.errored;
    socket.destroy();
    if (error?.syscall === "bind") throw error;
  } catch (error) {
    throw listenErrorOf(listen, "--listen", error);
  }
}
