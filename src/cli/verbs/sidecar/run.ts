// Runs a sidecar or a gateway: turns its flags into the options of sidecar/, and gives it a log,
// the stop signals and a connection to the cluster, for which it waits.
import path from "node:path";
import { ListenError, listenErrorOf } from "../../../directory/admin/listen-error.ts";
import {
  type Cadastre,
  connect,
  type ConnectOptions,
  type JoinOptions,
  type Logger,
  type StorageNode,
} from "../../../index.ts";
import { loadHttp } from "../../../directory/server/config/load.ts";
import { createServerLog, type ServerLog } from "../../../directory/server/process/logging.ts";
import { type Backend, type FrontOptions, runFront } from "../../sidecar/process.ts";
import { withLoopbackExempt } from "../../sidecar/state/proxy-settings.ts";
import { ServiceNode } from "../../sidecar/service-node.ts";
import type { StopTimes } from "../../sidecar/stop-budget.ts";
import type { CliContext } from "../../context.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { NodeStart } from "../node/node-start.ts";
import { dataFailure } from "../node/run-node.ts";
import type { VerbWorld } from "../../verb-world.ts";
import { tuneEngine } from "../../process/engine.ts";
import { checkServable, keyspaceOptionsOf, missingKeyspace, type NewKeyspace } from "./checks.ts";
import type { FrontFlags, SidecarFlags } from "./flags.ts";
import type { Parts } from "./parts.ts";
import { keyReader, type KeySource } from "../../../library/request/key/reader.ts";
import type { KeyFlags } from "./key-flags.ts";
import type { Client } from "../../../library/client/client.ts";
import { asCoordinationError, CoordinationError } from "../../../library/client/errors.ts";
import { sleep } from "../../../library/client/wait.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import { setTimeout as delay } from "node:timers/promises";
import type { KeyspaceRecord, RangeRecord } from "../../../common/wire/api.ts";
import { keyspacesByName } from "../../../library/client/shards/keyspace-list.ts";
import { untilAvailable } from "../../../library/client/until-available.ts";
import { isIP } from "node:net";
import { defined } from "../../../common/base/assert.ts";
import { tlsFilesOf } from "../../../common/tls/tls-files.ts";
import { workloadNames } from "../../../common/tls/workload-name.ts";
import { splitAddress } from "../../../directory/server/config/schema.ts";
import { SecuredCadastre } from "../../../library/connect/connect.ts";
import { tlsOptionsOf } from "../../flags/credentials.ts";
import type { TlsMode } from "../../sidecar/port-tls.ts";
import { dialsPlain } from "../../../common/tls/mode.ts";

/** The process that creates the keyspace may have started together with this one. */
const CREATED_WITHIN_MS = 10_000;
const READ_AGAIN_MS = 500;
const UNOWNED_MAX = 1_000;
const UNOWNED_MS = 2_000;

const CHECK_EVERY_MS = 5_000;

/** Where cadastre.cjs keeps the user's values of the variables that it has changed. */
const GIVEN_VARIABLES = Symbol.for("cadastre.givenVariables");

/** `close` comes last, when the port has closed and no request is left for the service. */
type ClosingBackend = Backend & { close?(): Promise<void> };

export function runGateway(
  world: VerbWorld,
  context: CliContext,
  flags: FrontFlags,
): Promise<void> {
  return run(world, context, { ...flags, id: "gateway" }, (parts) => ({
    start: async () => (await readKeyspace(parts)) && parts.cadastre.gateway(parts.routing),
    // This is read once the port is open, so that a failed start leaves no timer behind.
    get failed() {
      return whenReplaced(parts.cadastre.client, parts.signal);
    },
  }));
}

export function runSidecar(
  world: VerbWorld,
  context: CliContext,
  flags: SidecarFlags & { readonly id: string; readonly command: readonly string[] },
): Promise<void> {
  const [program, ...args] = flags.command;
  const { cwd } = context;
  const given = { ...context.env, ...(Reflect.get(globalThis, GIVEN_VARIABLES) as object) };
  const env = flags.state === true && program !== undefined ? withLoopbackExempt(given) : given;
  const timed = { ...flags, stopTimeoutMs: flags.stopTimeout };
  return run(world, context, timed, (parts) => {
    const node = {
      address: advertisedAddress(parts.tls, flags.id, flags.advertise ?? flags.listen),
      dataDir: path.resolve(context.cwd, flags.dataDir ?? `.cadastre-node-${flags.id}`),
      transferAddress: flags.state === true ? transferAddressOf(flags) : undefined,
      drainMs: flags.drain,
      maxInFlight: flags.maxInFlight,
      zone: flags.zone ?? "",
      labels: flags.label ?? {},
      capacity: flags.capacity ?? 0,
    };
    const identity = `${flags.id} ${node.dataDir}`;
    return new ServiceNode({
      ...timed,
      ...parts,
      client: parts.cadastre.client,
      dataDir: node.dataDir,
      healthTimeoutMs: flags.healthTimeout,
      drainMs: flags.drain,
      hookTimeoutMs: flags.hookTimeout,
      env,
      command: program === undefined ? undefined : { program, args, cwd, env, identity },
      check: async () => {
        const found = await readKeyspace(parts, program !== undefined, flags);
        if (found !== undefined) checkServable(found.record, flags);
        return found?.isCreated === true;
      },
      unowned: () => unownedRanges(parts),
      join: (own) =>
        joinSidecar(parts, { ...node, ...own }).catch((error: unknown) => {
          // The transfer port is the only one that a node opens itself.
          const isOfPort = (error as NodeJS.ErrnoException).syscall === "listen";
          const setting = flags.transferPort === undefined ? "--listen" : "--transfer-port";
          throw isOfPort ? listenErrorOf(transferAddressOf(flags), setting, error) : error;
        }),
    });
  });
}

function transferAddressOf({ listen, transferPort = 0 }: SidecarFlags): string {
  return `${listen.slice(0, listen.lastIndexOf(":"))}:${transferPort}`;
}

async function run(
  world: VerbWorld,
  context: CliContext,
  flags: FrontFlags & Pick<StopTimes, "stopTimeoutMs"> & { readonly id: string },
  backendOf: (parts: Parts) => ClosingBackend,
): Promise<void> {
  const { deadline: deadlineMs, keyspace, maxReplay: maxReplayBytes, maxWaiting } = flags;
  const { drain: drainMs, headerTimeout: headerTimeoutMs, keepAlive: keepAliveMs } = flags;
  const limits = { deadlineMs, maxReplayBytes, maxWaiting };
  const routing = { keyspace, key: keySourceOf(flags), repeatable: flags.repeatable, ...limits };
  const mode = tlsModeOf(context, flags);
  const hosts = loadHttp(context.env, flags.allowedHosts);
  if (!hosts.ok) throw usageError(hosts.error.join("; "));
  const { allowedHosts } = hosts.value;
  const ports = { ...flags, allowedHosts, drainMs, headerTimeoutMs, keepAliveMs };
  const { output, timeoutMs } = context.options;
  const format = output === "json" ? "json" : "pretty";
  const logger = createServerLog({ serverName: flags.id, level: "info", format });
  const start = new NodeStart(context, logger);
  await start.withConnection(world, async ({ endpoints, tls }) => {
    const cadastre = connect(endpoints, { timeoutMs, tls, logger: libraryLogger(logger) });
    const interrupt = world.catchInterrupt(logger);
    try {
      const { signal } = interrupt;
      const shared = { logger, signal, tls: portTlsOf({ mode, tls, cadastre }) };
      tuneEngine();
      const backend = backendOf({ ...shared, cadastre, start, routing });
      try {
        await runFront({ ...ports, ...shared }, backend);
      } finally {
        await backend.close?.();
      }
    } catch (error) {
      throw error instanceof ListenError ? new CliError(error) : (dataFailure(error) ?? error);
    } finally {
      await cadastre.close();
      interrupt.dispose();
    }
  });
}

/** The library's "range acquired" becomes the event `rangeAcquired`, as servers name theirs. */
function libraryLogger(log: ServerLog): Logger {
  const at = (level: keyof Logger) => (fields: object, message: string) => {
    const event = message.replaceAll(/ (\w)/g, (_, letter: string) => letter.toUpperCase());
    // A RouteError's advice is for callers of `routes`, whose repeats are deduplicated.
    log[level](
      event,
      Object.fromEntries(Object.entries(fields).filter(([name]) => name !== "advice")),
    );
  };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}

// Joins a sidecar's node to the cluster, which rejects it if its key rules conflict with those of a
// running sidecar.

/** Waits for the cluster. Resolves to undefined if the process was asked to stop first. */
function joinSidecar(parts: Parts, options: JoinOptions): Promise<StorageNode | undefined> {
  const { cadastre, logger, routing, signal, start } = parts;
  let isSaid = false;
  return start.register(signal, (wait) => {
    const onWait: JoinOptions["onWait"] = (error) => {
      const { message: problem, metadata } = error.refusal;
      if (metadata["cause"] !== "keyRules") return wait.onWait?.(error);
      if (!isSaid) logger.warn("keyRulesConflict", { problem });
      isSaid = true;
    };
    return cadastre.join({ ...options, ...wait, onWait, key: routing.key });
  });
}

// Turns the key flags into the sources that the proxy reads. A bad value is a usage error that
// names its flag.

function keySourceOf(flags: KeyFlags): KeySource[] {
  const { keyPath: path, keyHeader: header, keyQuery: query, keyCookie: cookie } = flags;
  const host = flags.keyHost === true ? [{ host: true } as const] : [];
  const sources = Object.entries({ path, header, query, cookie }).flatMap(([kind, texts = []]) =>
    texts.map((text) => checkedSource(kind, text, host)),
  );
  sources.push(...host);
  if (sources.length > 0) return sources;
  throw usageError(
    "no flag says where a request has its key",
    "give one of --key-path, --key-header, --key-query, --key-cookie and --key-host",
  );
}

function checkedSource(kind: string, text: string, host: readonly KeySource[]): KeySource {
  const source = { [kind]: text } as KeySource;
  try {
    keyReader([source, ...host]);
  } catch (error) {
    throw error instanceof TypeError ? usageError(`--key-${kind}: ${error.message}`) : error;
  }
  return source;
}

// Notices that a gateway's cluster was restored under a new id. A route cache would go on with its
// old map, which no node accepts, so the gateway must end and be restarted.

/** Resolves to undefined when the signal aborts. An unavailable cluster is no reason to end. */
async function whenReplaced(client: Client, signal: AbortSignal): Promise<Error | undefined> {
  while (!signal.aborted) {
    await sleep(systemTimers, CHECK_EVERY_MS, signal);
    try {
      await client.keyspaces.listKeyspaces({ pageSize: 1, skipCounts: true }, { signal });
    } catch (error) {
      if (!(error instanceof CoordinationError) || error.reason !== "CLUSTER_MISMATCH") continue;
      const message =
        "the endpoints belong to another cluster now; after a restore, restart the gateway";
      return new CliError({ reason: error.reason, message });
    }
  }
  return undefined;
}

// Finds the keyspace of a sidecar or gateway. A sidecar that runs its service creates a missing
// one, so that one command is enough to start.

interface FoundKeyspace {
  readonly record: KeyspaceRecord;
  /** It was missing. Another sidecar may have been the one to create it. */
  readonly isCreated: boolean;
}

/** Waits for the cluster. Resolves to undefined if the process was asked to stop first. */
function readKeyspace(
  parts: Parts,
  mayCreate = false,
  terms: NewKeyspace = {},
): Promise<FoundKeyspace | undefined> {
  const { cadastre, routing, signal, start } = parts;
  const name = routing.keyspace;
  return start.register(signal, async (waiting) => {
    const read = async (): Promise<KeyspaceRecord | undefined> => {
      const only = { names: [name], signal };
      const records = await untilAvailable(() => keyspacesByName(cadastre.client, only), {
        ...waiting,
        timers: systemTimers,
      });
      return records.get(name);
    };
    let record = await read();
    const untilMs = performance.now() + (mayCreate ? 0 : CREATED_WITHIN_MS);
    while (record === undefined && performance.now() < untilMs) {
      await delay(READ_AGAIN_MS);
      if (signal.aborted) return undefined;
      record = await read();
    }
    if (record !== undefined) return { record, isCreated: false };
    if (!mayCreate) throw missingKeyspace(name, false, terms);
    const options = keyspaceOptionsOf(name, terms);
    try {
      const created = await cadastre.ensureKeyspace(name, { ...options, ...waiting });
      return { record: created, isCreated: true };
    } catch (error) {
      const isDenied = error instanceof CoordinationError && error.reason === "DENIED";
      throw isDenied ? missingKeyspace(name, true, terms) : error;
    }
  });
}

/** The ranges without an owner. A list that is cut short costs only a restart of the service. */
async function unownedRanges(parts: Parts): Promise<readonly RangeRecord[]> {
  const { cadastre, routing, signal } = parts;
  try {
    const { ranges } = await cadastre.client.directory.listRanges(
      { keyspace: routing.keyspace, unownedOnly: true, pageSize: UNOWNED_MAX },
      { deadlineMs: UNOWNED_MS, signal },
    );
    return ranges;
  } catch (error) {
    asCoordinationError(error);
    return [];
  }
}

// Turns the TLS flags into the settings of a sidecar's or gateway's own ports, and tells callers
// how to verify them.

interface PortSecurityParts {
  readonly mode: TlsMode | undefined;
  readonly tls: ConnectOptions["tls"];
  readonly cadastre: Cadastre;
}

function tlsModeOf(context: CliContext, { listenTls }: FrontFlags): TlsMode | undefined {
  if (listenTls === "off") return undefined;
  const tls = tlsOptionsOf(context);
  // The callers of these ports are the user's own, so only an explicit `require` shuts them out.
  const byMode = tls?.mode === "require" ? "required" : "optional";
  if (tls?.cert !== undefined) return listenTls ?? byMode;
  if (listenTls === undefined) return undefined;
  const remedy = "give --credentials, or --tls-ca, --tls-cert and --tls-key";
  throw usageError(`--listen-tls ${listenTls} needs a certificate`, remedy);
}

function portTlsOf({ cadastre, mode, tls }: PortSecurityParts): FrontOptions["tls"] {
  if (mode === undefined || tls === undefined) return undefined;
  const revocations = defined(SecuredCadastre.revocationsOf(cadastre), "the handle has TLS");
  return { mode, files: tlsFilesOf(tls), revocations };
}

/**
 * The address that a sidecar registers. If its certificate names neither the node nor the host, as
 * one that all pods of a Deployment share, the address tells callers which name to expect.
 */
export function advertisedAddress(
  tls: FrontOptions["tls"],
  nodeId: string,
  address: string,
): string {
  // With `accept`, some callers may not have the CA yet.
  if (tls === undefined || dialsPlain(tls.files.paths)) return address;
  const { certificate, identity } = tls.files.current;
  const { host } = splitAddress(address);
  const isOwn =
    identity === undefined
      ? (isIP(host) === 0 ? certificate?.checkHost(host) : certificate?.checkIP(host)) !== undefined
      : identity.role === "node" && identity.name === nodeId;
  const [name] = isOwn ? [] : workloadNames(certificate?.subjectAltName);
  return `https://${address}${name === undefined ? "" : `#${name}`}`;
}
