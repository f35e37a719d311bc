// Runs a sidecar or a gateway: turns its flags into the options of sidecar/, and gives it a log,
// the stop signals and a connection to the cluster, for which it waits.
import path from "node:path";
import { ListenError } from "../../../directory/admin/listen-error.ts";
import { connect, type Logger } from "../../../index.ts";
import { loadHttp } from "../../../directory/server/config/load.ts";
import { createServerLog, type ServerLog } from "../../../directory/server/process/logging.ts";
import { type Backend, runFront } from "../../sidecar/process.ts";
import { ServiceNode } from "../../sidecar/service-node.ts";
import type { StopTimes } from "../../sidecar/stop-budget.ts";
import type { CliContext } from "../../context.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { NodeStart } from "../node/node-start.ts";
import { dataFailure } from "../node/run-node.ts";
import type { VerbWorld } from "../../verb-world.ts";
import { whenReplaced } from "./replaced-cluster.ts";
import { tuneEngine } from "../../process/engine.ts";
import { checkServable } from "./checks.ts";
import type { FrontFlags, SidecarFlags } from "./flags.ts";
import { joinSidecar } from "./join.ts";
import { keySourceOf } from "./key-source.ts";
import { readKeyspace, unownedRanges } from "./keyspace.ts";
import type { Parts } from "./parts.ts";
import { advertisedAddress, portTlsOf, tlsModeOf } from "./port-security.ts";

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
  const env = { ...context.env, ...(Reflect.get(globalThis, GIVEN_VARIABLES) as object) };
  const timed = { ...flags, stopTimeoutMs: flags.stopTimeout };
  return run(world, context, timed, (parts) => {
    const node = {
      address: advertisedAddress(parts.tls, flags.id, flags.advertise ?? flags.listen),
      dataDir: path.resolve(context.cwd, flags.dataDir ?? `.cadastre-node-${flags.id}`),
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
      healthTimeoutMs: flags.healthTimeout,
      drainMs: flags.drain,
      hookTimeoutMs: flags.hookTimeout,
      command: program === undefined ? undefined : { program, args, cwd, env, identity },
      check: async () => {
        const found = await readKeyspace(parts, program !== undefined);
        if (found !== undefined) checkServable(found.record);
        return found?.isCreated === true;
      },
      unowned: () => unownedRanges(parts),
      join: (own) => joinSidecar(parts, { ...node, ...own }),
    });
  });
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
