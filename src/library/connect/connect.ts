/**
 * `connect`: the entry point for an ordinary process, with gRPC to the cluster, a LevelDB store in
 * each node's data directory, and the process's own clocks and signals.
 */

import cluster from "node:cluster";
import { randomUUID } from "node:crypto";
import { optionCheck } from "../../common/base/text/unknown-options.ts";
import { connect as connectClient, processTimers } from "../client/grpc/process-client.ts";
import { openRevocationFeed } from "../client/grpc/process-revocations.ts";
import type { RevocationFeed } from "../client/grpc/revocation-feed.ts";
import { type Client, currentEndpoints } from "../client/client.ts";
import { despiteLoad, untilAvailable, type WaitOptions } from "../client/until-available.ts";
import { checkTransferAddress } from "../replication/grpc/transfer-exposure.ts";
import type { ClusterStatus } from "../../common/wire/rpcs/cluster/status.ts";
import { startRenewalThread } from "../fence/grpc/renewal-thread.ts";
import { OwnerClock } from "../fence/process/owner-clock.ts";
import { tlsFilesOf, type TlsOptions, warnOfTlsOptions } from "../../common/tls/tls-files.ts";
import { Cadastre, type HandleHost } from "./cadastre.ts";
import { isAddress } from "../request/claim.ts";
import { checkLimits } from "../request/errors.ts";
import { NodeAgent } from "../http-client/node-agent.ts";
import { type Logger, openLog } from "../observe/log.ts";
import { OpenCount } from "../observe/open-count.ts";
import { measurePauses } from "../fence/process/loop-pauses.ts";
import { onSignals } from "../host/signals.ts";
import { keepTickShape } from "../host/tick-shape.ts";

/** Only pauses of 400 ms or more can endanger a lease, and an idle node should wake rarely. */
const PAUSE_RESOLUTION_MS = 250;

const warnOfConnectOptions = optionCheck<ConnectOptions>("connect", {
  timeoutMs: true,
  credentials: true,
  tls: true,
  logger: true,
});

/** Below the 5 s after which Node's HTTP server closes an idle connection. */
const IDLE_CONNECTION_MS = 4_000;

/** One for the process, because each reads the uptime four times a second while it is in use. */
let ownerClock: OwnerClock | undefined;
const localNodes: HandleHost["localNodes"] = new Set();
const connections = new OpenCount(
  "connections to Cadastre",
  "call connect() once and share the result, or close() each one",
);

/** The options of `connect`. */
export interface ConnectOptions {
  /** How long one call to the cluster may take, with its retries. Default: 10,000 ms. */
  readonly timeoutMs?: number | undefined;
  /**
   * Connects with TLS. It is the path of one file with this process's certificate, its key and the
   * cluster's CA, as `cadastre certs` writes it.
   *
   * @example
   * connect("10.0.0.1:7400", { credentials: "n1.creds" });
   */
  readonly credentials?: string | undefined;
  /** In place of `credentials`: separate files, a token, or a mode other than `require`. */
  readonly tls?: TlsOptions | undefined;
  /**
   * Receives changes of ownership, lease trouble, failed requests and warnings. Default: no log.
   *
   * @example
   * connect("127.0.0.1:7400", { logger: pino().child({ name: "cadastre" }) });
   */
  readonly logger?: Logger | undefined;
}

/**
 * Returns a handle to a cluster. Nothing is sent until the handle is used.
 *
 * @param endpoints One or more servers as `host:port`, in an array or separated by commas. The
 *   other servers are discovered from these.
 */
export function connect(
  endpoints: string | readonly string[],
  options: ConnectOptions = {},
): Cadastre {
  const { logger, timeoutMs = 10_000 } = options;
  const tls = tlsOf(options);
  const servers = [endpoints]
    .flat()
    .join(",")
    .trim()
    .split(/\s*,\s*/);
  const bad = servers.find((one): boolean => !isAddress(one));
  if (bad !== undefined) {
    throw new TypeError(`"${bad}" is not a server address; give host:port, as in 127.0.0.1:7400`);
  }
  checkLimits({ timeoutMs });
  keepTickShape();
  const clock = (ownerClock ??= new OwnerClock());
  const log = openLog(logger, clock, processTimers);
  warnOfConnectOptions(options, log);
  warnOfTlsOptions(tls, log);
  const files = tls && tlsFilesOf(tls);
  if (files !== undefined && log !== undefined) {
    files.onProblem = ({ message }) => log.write("warn", "TLS reload failed", { problem: message });
    files.onExpired = (problem) => log.write("error", "certificate expired", { problem });
    files.onDialFailed = (address, problem) =>
      log.write("warn", "TLS dial failed", { address, problem });
  }
  const client = connectClient(servers, { defaultDeadlineMs: timeoutMs, tls, warningLog: log });
  const revocations =
    files &&
    openRevocationFeed(client, (fields) => log?.write("warn", "revocations unavailable", fields));
  const host: HandleHost = {
    log,
    client,
    clock,
    timers: processTimers,
    agent: new NodeAgent({ idleMs: IDLE_CONNECTION_MS }, files, {
      log,
      revocations,
    }),
    tls: files,
    revocations,
    member: randomUUID(),
    sharesPorts: cluster.isWorker,
    localNodes,
    loadOwners: async () => (await import("./owners.ts")).OWNERS,
    openNodeData: async (dir) => (await import("../fence/stores/node-data.ts")).openNodeData(dir),
    checkTransferAddress: (address, waiting) =>
      checkTransferAddress(address, tls, () => statusAtStart(client, waiting)),
    openTransfer: async (address, serve, bound, checkPass) => {
      const { openTransfer } = await import("../replication/grpc/transfer.ts");
      return openTransfer(address, serve, files, bound, checkPass, revocations);
    },
    startRenewalThread: () => startRenewalThread(currentEndpoints(client), { tls }),
    onSignals,
    watchPauses: (stopped) => measurePauses(PAUSE_RESOLUTION_MS, stopped),
    // A supervisor takes an exit with 0 for the end of the work, and starts no new process.
    onUnheardFailure: () => void (process.exitCode ||= 1),
    onHttpListener: () => {},
    onClosed: connections.add(log),
  };
  return revocations === undefined ? new Cadastre(host) : new SecuredCadastre(host, revocations);
}

function statusAtStart(client: Client, waiting: WaitOptions): Promise<ClusterStatus> {
  const options = { ...waiting, timers: processTimers };
  const read = (): Promise<ClusterStatus> =>
    client.cluster.getStatus({}, { signal: waiting.signal });
  return untilAvailable(() => despiteLoad(read, options), options);
}

function tlsOf({ credentials, tls }: ConnectOptions): TlsOptions | undefined {
  if (credentials === undefined) return tls;
  if (tls === undefined) return { ca: credentials, cert: credentials, key: credentials };
  throw new TypeError(
    "connect takes credentials or tls, not both; name the file as tls.ca, tls.cert and tls.key",
  );
}

/** A handle with TLS, which also follows the cluster's revocation list. */
export class SecuredCadastre extends Cadastre {
  readonly #revocations: RevocationFeed;
  #closing: Promise<void> | undefined;

  constructor(host: HandleHost, revocations: RevocationFeed) {
    super(host);
    this.#revocations = revocations;
  }

  /** For the ports of a sidecar or gateway. Undefined if the handle has no TLS. */
  static revocationsOf(cadastre: Cadastre): RevocationFeed | undefined {
    return #revocations in cadastre ? cadastre.#revocations : undefined;
  }

  override close(): Promise<void> {
    return (this.#closing ??= super.close().finally(() => this.#revocations.close()));
  }
}
