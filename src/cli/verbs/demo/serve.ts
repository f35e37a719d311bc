// The long-running verbs of `cadastre demo`: a storage node and a shared store. Each prints what
// happens to it, until Ctrl-C.
import { once } from "node:events";
import type { Refusal, Result } from "../../../library/client/index.ts";
import { processTimers } from "../../../library/client/grpc/index.ts";
import { FencedTable } from "../../demo/fenced-table.ts";
import { type HttpNodeOptions, startHttpNode } from "../../demo/http-node.ts";
import { type NodeOptions, type RunningNode, startNode } from "../../demo/node.ts";
import { startReplicatedNode } from "../../demo/replicated/node.ts";
import { type Claim, serveKeyValue } from "../../demo/wire.ts";
import { connect } from "../../../index.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { NodeStart } from "../node/node-start.ts";
import { dataFailure, printEvents, stoppedError } from "../node/run-node.ts";
import { servedKeyspaces } from "../node/served-keyspaces.ts";
import { wallTimeToText } from "../../render/duration.ts";
import type { Connection, VerbWorld } from "../../verb-world.ts";
import { keepPrivate } from "../../../common/disk/private-directory.ts";

interface DemoNodeOptions extends Omit<NodeOptions, "directory" | "keyspaces" | "storeAddress"> {
  readonly keyspaces: NodeOptions["keyspaces"] | undefined;
  /** undefined: the node keeps the values, and moves and replicates them. */
  readonly storeAddress: string | undefined;
}

export async function runNode(
  world: VerbWorld,
  context: CliContext,
  options: DemoNodeOptions,
): Promise<void> {
  const start = new NodeStart(context);
  await start.withConnection(world, async (connection) => {
    const interrupt = world.catchInterrupt();
    try {
      const { storeAddress } = options;
      const node = await opened(`serve at ${options.address}`, () =>
        start.register(interrupt.signal, async (waiting) => {
          const directory = connection.client;
          const patience = { ...waiting, timers: processTimers };
          const keyspaces = await servedKeyspaces(directory, options, patience);
          const given = { ...options, ...waiting, keyspaces };
          if (storeAddress === undefined) return startLocalNode(connection, context, given);
          const registerDeadlineMs = context.options.timeoutMs;
          return startNode({ ...given, storeAddress, directory, registerDeadlineMs });
        }),
      );
      if (node === undefined) return;
      const closing = whenAborted(interrupt.signal).then(() => node.close());
      const print = { world, context, connection, options: { quiet: true } };
      const stopped = await printEvents(node.seat, print);
      if (stopped !== undefined) await failStopped(node, stopped);
      await closing;
    } finally {
      interrupt.dispose();
    }
  });
}

async function startLocalNode(
  { endpoints, tls }: Connection,
  context: CliContext,
  { nodeId: id, ...options }: DemoNodeOptions,
): Promise<RunningNode> {
  const cadastre = connect(endpoints, { timeoutMs: context.options.timeoutMs, tls });
  try {
    const running = await startReplicatedNode(cadastre, { ...options, id, leaveOnSignals: false });
    // The seat's events report these two.
    running.node.on("stopped", () => {});
    running.node.on("warning", (error) => {
      if (error.name !== "CoordinationError") context.stderr.write(`warning: ${error.message}\n`);
    });
    return {
      seat: running.node.seat,
      close: async () => {
        await running.close();
        await cadastre.close();
      },
    };
  } catch (error) {
    await cadastre.close();
    throw error;
  }
}

async function failStopped(
  node: RunningNode,
  stopped: Parameters<typeof stoppedError>[0],
): Promise<never> {
  await node.close();
  throw stoppedError(stopped);
}

/** The node handles SIGTERM and Ctrl-C itself once it has joined. */
export async function runHttpNode(
  world: VerbWorld,
  context: CliContext,
  options: HttpNodeOptions,
): Promise<void> {
  const start = new NodeStart(context);
  await start.withConnection(world, async ({ endpoints, tls }) => {
    const cadastre = connect(endpoints, { timeoutMs: context.options.timeoutMs, tls });
    try {
      const { address, id } = options;
      const interrupt = world.catchInterrupt();
      const node = await opened(`serve at ${address}`, () =>
        start.register(interrupt.signal, (waiting) =>
          startHttpNode(cadastre, { ...options, ...waiting }),
        ),
      ).finally(() => interrupt.dispose());
      if (node === undefined) return;
      context.stdout.write(`${wallTimeToText(world.wallNow())}  ${id} ready at ${address}\n`);
      const [failure] = (await once(node, "stopped")) as [Error | undefined];
      if (failure !== undefined) throw failure;
    } finally {
      await cadastre.close();
    }
  });
}

export async function runStore(
  world: VerbWorld,
  context: CliContext,
  options: { readonly dataDir: string; readonly address: string },
): Promise<void> {
  const interrupt = world.catchInterrupt();
  const table = await opened(`open ${options.dataDir}`, () => FencedTable.open(options.dataDir));
  keepPrivate(options.dataDir);
  const say = (line: string): void => {
    context.stdout.write(`${wallTimeToText(world.wallNow())}  ${line}\n`);
  };
  /** What is refused is what this store is for, so it is shown. */
  const shown = async <T>(
    { nodeId }: Claim,
    answer: Promise<Result<T, Refusal>>,
  ): Promise<Result<T, Refusal>> => {
    const result = await answer;
    if (!result.ok) say(`refused ${nodeId}: ${result.error.reason}: ${result.error.message}`);
    return result;
  };
  const server = await opened(`serve at ${options.address}`, () =>
    serveKeyValue(
      {
        get: (claim, key) => shown(claim, table.get(claim, key)),
        put: (claim, write) => shown(claim, table.put(claim, write)),
      },
      options.address,
    ),
  );
  say(`store ready at ${options.address}`);
  await whenAborted(interrupt.signal);
  interrupt.dispose();
  server.forceShutdown();
  await table.close();
}

/** A folder or an address that is in use is the caller's to mend, and no bug. */
async function opened<T>(what: string, open: () => Promise<T>): Promise<T> {
  try {
    return await open();
  } catch (error) {
    const known = dataFailure(error);
    if (known !== undefined) throw known;
    if (!(error instanceof Error) || error.name === "CoordinationError") throw error;
    throw new CliError({ message: `can't ${what}: ${rootOf(error).message}`, cause: error });
  }
}

function rootOf(error: Error): Error {
  return error.cause instanceof Error ? rootOf(error.cause) : error;
}

function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
