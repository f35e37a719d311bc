// Runs one command line in this process, against fake directories behind the channel port, and
// gives back what was printed and the exit code.
import type { MonotonicMs } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { Client } from "../../../src/library/client/client.ts";
import type { ChannelFactory } from "../../../src/library/client/channel.ts";
import { clusterCommand } from "../../../src/cli/verbs/cluster/cluster.ts";
import { explainCommand } from "../../../src/cli/verbs/explain/explain.ts";
import { grantCommand } from "../../../src/cli/verbs/grant/grant.ts";
import { importCommand } from "../../../src/cli/verbs/import/import.ts";
import { keyspaceCommand } from "../../../src/cli/verbs/keyspace/keyspace.ts";
import { nodeCommand } from "../../../src/cli/verbs/node/node.ts";
import { rangeCommand } from "../../../src/cli/verbs/range.ts";
import { releaseCommand } from "../../../src/cli/verbs/release.ts";
import { mergeCommand } from "../../../src/cli/verbs/bounds/merge.ts";
import { splitCommand } from "../../../src/cli/verbs/bounds/split.ts";
import { routeCommand } from "../../../src/cli/verbs/route.ts";
import { statusCommand } from "../../../src/cli/verbs/status/status.ts";
import { topCommand } from "../../../src/cli/verbs/top/top.ts";
import { watchCommand } from "../../../src/cli/verbs/watch/watch.ts";
import { systemTimers } from "../../../src/directory/server/transport/system.ts";
import { usageError } from "../../../src/cli/messages/failure.ts";
import type { NodeWorld } from "../../../src/cli/verbs/node/run-node.ts";
import { runCli } from "../../../src/cli/program.ts";
import type { VerbWorld } from "../../../src/cli/verb-world.ts";
import type { OpenSender } from "../../../src/library/fence/renewal/renewal-sender.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { failed } from "../../../src/common/base/result.ts";
import { type FakeDirectory, refusal } from "./fake-directory.ts";

export interface VerbRun {
  readonly exit: number;
  readonly out: string;
  readonly err: string;
  /** The one JSON document that was printed. */
  json(): unknown;
}

export interface RunOptions {
  /** By address; those that are missing don't answer. Default: the fake, at s1:1. */
  readonly servers?: Readonly<Record<string, ApiServices>>;
  readonly endpoints?: readonly string[];
  readonly files?: Readonly<Record<string, string | Uint8Array>>;
  readonly interrupt?: AbortController;
  readonly nodeWorld?: Partial<NodeWorld>;
  readonly onOutput?: (text: string) => void;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Of the client, and so of its id: real servers remember what an id has asked. */
  readonly seed?: number;
  /** The time that fake servers have taken so far. */
  readonly spentMs?: () => number;
}

export async function runVerb(
  fake: FakeDirectory,
  argv: readonly string[],
  options: RunOptions = {},
): Promise<VerbRun> {
  const servers = options.servers ?? { "s1:1": fake.services };
  const endpoints = options.endpoints ?? Object.keys(servers);
  let out = "";
  let err = "";
  const world = worldOf(servers, endpoints, options);
  const nodeWorld = { ...world, ...noNodeWorld(), ...options.nodeWorld };
  const exit = await runCli(argv, {
    stdout: {
      columns: undefined,
      write: (text) => {
        out += text;
        options.onOutput?.(text);
      },
    },
    stderr: {
      columns: undefined,
      write: (text) => {
        err += text;
      },
    },
    env: options.env ?? {},
    cwd: options.cwd ?? "/nowhere",
    commands: [
      statusCommand(world),
      clusterCommand(world),
      keyspaceCommand(world),
      nodeCommand(world, nodeWorld),
      rangeCommand(world),
      routeCommand(world),
      grantCommand(world),
      releaseCommand(world),
      splitCommand(world),
      mergeCommand(world),
      watchCommand(world),
      topCommand(world),
      explainCommand(world),
      importCommand(world),
    ],
  });
  return { exit, out, err, json: () => JSON.parse(out) as unknown };
}

function worldOf(
  servers: Readonly<Record<string, ApiServices>>,
  endpoints: readonly string[],
  options: RunOptions,
): VerbWorld {
  const channels: ChannelFactory = (address) => ({
    address,
    services: servers[address] ?? deadServices(address),
    close: () => undefined,
  });
  // Time passes while somebody sleeps.
  let sleptMs = 0;
  return {
    connect: (context) =>
      Promise.resolve({
        client: new Client({
          endpoints,
          channels,
          clock: { nowMs: () => performance.now() as MonotonicMs },
          timers: systemTimers,
          prng: Prng.fromSeed(options.seed ?? 7),
          defaultDeadlineMs: context.options.timeoutMs,
        }),
        endpoints,
        channels,
      }),
    catchInterrupt: () => ({
      signal: (options.interrupt ?? new AbortController()).signal,
      dispose: () => undefined,
    }),
    readInput: (file) => {
      const content = options.files?.[file];
      if (content === undefined) throw usageError(`cannot read ${file} (ENOENT)`);
      return [typeof content === "string" ? new TextEncoder().encode(content) : content];
    },
    ask: () => Promise.resolve(undefined),
    wallNow: () => new Date(2026, 0, 2, 14, 3, 7, 215 + sleptMs + (options.spentMs?.() ?? 0)),
    sleep: (ms) => {
      sleptMs += ms;
      return Promise.resolve();
    },
  };
}

const noSender: OpenSender = () => {
  throw new Error("nobody renews in this test");
};

function noNodeWorld(): Omit<NodeWorld, "catchInterrupt" | "wallNow"> {
  const none = (): Promise<never> => Promise.reject(new Error("no node in this test"));
  return {
    clock: { nowMs: () => 0 as MonotonicMs },
    timers: systemTimers,
    openNodeData: none,
    freshNonce: () => 1,
    takeSeat: none,
    startRenewals: () => Promise.resolve({ openSender: noSender, close: () => Promise.resolve() }),
    watchPauses: () => () => 0,
  };
}

/** Every call is answered as a channel does that finds nobody. */
function deadServices(address: string): ApiServices {
  const error = refusal("TRANSIENT", `${address} refuses connections`);
  const unary = (): Promise<unknown> => Promise.resolve(failed(error));
  const methods = new Proxy({}, { get: () => unary });
  return new Proxy({} as ApiServices, { get: () => methods });
}
