// `cadastre demo`: the reference storage node, the store that such nodes may share, and their
// client. For seeing leases and epochs at work; the code to copy is in src/cli/demo.
import path from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { parseAddress, parseWaitMs, parsePort, parseWholeNumber } from "../../flags/arguments.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import type { LoadFlags } from "./load.ts";
import type { TourOptions } from "./tour/run-tour.ts";
import { allKeyspacesOption, servedKeyspacesOption } from "../directory/nodes.ts";
import { parseKey, parseName } from "../directory/options.ts";
import { addExamples } from "../../messages/help.ts";
import type { VerbWorld } from "../../verb-world.ts";

interface ServeOptions {
  readonly keyspace?: readonly string[];
  readonly allKeyspaces?: boolean;
  readonly listen: string;
  readonly dataDir: string;
  readonly store?: string;
  readonly zone?: string;
}

export function demoCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const demo = program
        .command("demo")
        .description("Run an example storage node, and read and write through it.");
      addExamples(demo, [
        {
          run: "npx cadastre demo node n1 --listen 127.0.0.1:7601 --data-dir .n1",
          does: "run a storage node",
        },
        {
          run: "npx cadastre demo put apple red --keyspace demo",
          does: "write through the key's owner",
        },
      ]);
      registerTour(demo, world, context);
      registerNode(demo, world, context);
      registerHttpNode(demo, world, context);
      registerStore(demo, world, context);
      registerPut(demo, world, context);
      registerGet(demo, world, context);
      registerLoad(demo, world, context);
    },
  };
}

function registerTour(demo: Command, world: VerbWorld, context: CliContext): void {
  const tour = demo
    .command("tour")
    .description("Kill and add nodes, move data, lose a disk under load (exit 0: no write lost).")
    .option("--base-port <port>", "first of 23 ports (default: as before, else 7800)", parsePort)
    .option("--data-dir <dir>", "data directory (default: a temporary one)")
    .action(async (options: TourOptions) => {
      const { runTour } = await import("./tour/run-tour.ts");
      await runTour(world, context, options);
    });
  addExamples(tour, [{ run: "npx cadastre demo tour", does: "starts its own cluster" }]);
}

function registerHttpNode(demo: Command, world: VerbWorld, context: CliContext): void {
  const node = demo
    .command("http-node")
    .description("Serve GET and PUT for `routes.fetch`. Ctrl-C hands its ranges over.")
    .argument("<id>", "node id, bound to the data directory", parseName)
    .requiredOption("--keyspace <name>", "keyspace to serve", parseName)
    .requiredOption("--listen <host:port>", "address to listen on for clients", parseAddress)
    .requiredOption("--data-dir <dir>", "directory for the node's identity and epochs")
    .requiredOption(
      "--store <host:port>",
      "address of a `demo store` that holds the values",
      parseAddress,
    )
    .action(async (id: string, options: Required<ServeOptions> & { keyspace: string }) => {
      const { runHttpNode } = await import("./serve.ts");
      const { keyspace, listen: address, store: storeAddress } = options;
      const dataDir = path.resolve(context.cwd, options.dataDir);
      await runHttpNode(world, context, { id, address, dataDir, keyspace, storeAddress });
    });
  addExamples(node, [
    {
      run: "npx cadastre demo http-node a --keyspace kv --listen h:80 --data-dir a --store h:7600",
      does: "a node on host h",
    },
  ]);
}

function registerNode(demo: Command, world: VerbWorld, context: CliContext): void {
  const node = demo
    .command("node")
    .description(
      "Serve the ranges that are granted to a storage node. Ctrl-C hands them over. " +
        "The node waits for the cluster, and for its id to become free.",
    )
    .argument("<id>", "node id, bound to the data directory", parseName)
    .requiredOption("--listen <host:port>", "address to listen on for clients", parseAddress)
    .requiredOption(
      "--data-dir <dir>",
      "directory for the node's epochs, and for its values if there is no --store",
    )
    .option("--store <host:port>", "address of a `demo store` that holds the values", parseAddress)
    .option("--zone <name>", "failure domain; a range's replicas are in different zones", parseName)
    .addOption(servedKeyspacesOption())
    .addOption(allKeyspacesOption())
    .action(
      async (
        nodeId: string,
        { allKeyspaces, dataDir, keyspace, listen, store, zone }: ServeOptions,
      ) => {
        const { runNode } = await import("./serve.ts");
        const folder = path.resolve(context.cwd, dataDir);
        const options = {
          nodeId,
          address: listen,
          dataDir: folder,
          storeAddress: store,
          keyspaces: allKeyspaces === true ? ("all" as const) : keyspace,
          zone,
        };
        await runNode(world, context, options);
      },
    );
  addExamples(node, [
    {
      run: "npx cadastre demo node n1 --listen 127.0.0.1:7601 --data-dir .n1",
      does: "store, move and replicate values",
    },
    {
      run: "npx cadastre demo node b --listen localhost:7602 --data-dir .b --store localhost:7600",
      does: "use a shared store",
    },
  ]);
}

function registerStore(demo: Command, world: VerbWorld, context: CliContext): void {
  const store = demo
    .command("store")
    .description(
      "Run a store shared by several storage nodes. It rejects requests with stale epochs.",
    )
    .requiredOption("--listen <host:port>", "address to listen on for storage nodes", parseAddress)
    .requiredOption("--data-dir <dir>", "directory for the values and their fencing epochs")
    .action(async ({ dataDir, listen }: ServeOptions) => {
      const { runStore } = await import("./serve.ts");
      const folder = path.resolve(context.cwd, dataDir);
      await runStore(world, context, { dataDir: folder, address: listen });
    });
  addExamples(store, [
    {
      run: "npx cadastre demo store --listen 127.0.0.1:7600 --data-dir .store",
      does: "a store for the nodes with --store 127.0.0.1:7600",
    },
  ]);
}

function registerPut(demo: Command, world: VerbWorld, context: CliContext): void {
  const put = demo
    .command("put")
    .description("Write a value through the storage node that owns the key.")
    .argument("<key>", "the key; write bytes as \\xNN or hex:...", parseKey)
    .argument("<value>", "a text")
    .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
    .option("--routes <file>", "file that caches routes between runs")
    .option(
      "--store <host:port>",
      "write straight to a shared store, as the owner in the cached route would",
      parseAddress,
    )
    .action(async (key: ReturnType<typeof parseKey>, value: string, options: ClientOptions) => {
      const { putAsOwner, putValue } = await import("./ask.ts");
      const { store, ...asked } = options;
      if (store === undefined) await putValue(world, context, { key, value, ...asked });
      else await putAsOwner(world, context, { key, value, store, ...asked });
    });
  addExamples(put, [
    {
      run: "npx cadastre demo put apple red --keyspace demo",
      does: "look up the owner, then write",
    },
    {
      run: "npx cadastre demo put apple red --keyspace demo --routes .routes",
      does: "use the cached route",
    },
  ]);
}

interface ClientOptions {
  readonly keyspace?: string;
  readonly routes?: string;
  readonly store?: string;
  readonly zone?: string;
}

function registerGet(demo: Command, world: VerbWorld, context: CliContext): void {
  const get = demo
    .command("get")
    .description("Read a value through the storage node that owns the key (exit 3: no value).")
    .argument("<key>", "the key; write bytes as \\xNN or hex:...", parseKey)
    .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
    .option("--routes <file>", "file that caches routes between runs")
    .action(async (key: ReturnType<typeof parseKey>, options: ClientOptions) => {
      const { getValue } = await import("./ask.ts");
      await getValue(world, context, { key, ...options });
    });
  addExamples(get, [
    { run: "npx cadastre demo get apple --keyspace demo", does: "read the latest value" },
  ]);
}

function registerLoad(demo: Command, world: VerbWorld, context: CliContext): void {
  const between = (min: number, max: number) => (text: string) =>
    parseWholeNumber(text, { min, max, what: "a number" });
  const duration = new Option("--duration <time>", "how long to run").argParser(parseWaitMs);
  const load = demo
    .command("load")
    .description("Generate reads and writes through the owners (exit 5: some did not complete).")
    .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
    .addOption(duration.default(10_000, "10s"))
    .option(
      "--clients <n>",
      "concurrent clients, each with one operation in flight",
      between(1, 10_000),
      16,
    )
    .option("--rate <n>", "maximum operations per second", between(1, 1_000_000), 500)
    .option("--keys <n>", "number of distinct keys", between(1, 10_000_000), 10_000)
    .option("--skew <s>", "Zipf exponent; 0 is uniform", parseSkew, 0.99)
    .option("--writes <percent>", "share of writes; the rest are reads", between(0, 100), 50)
    .option("--on-demand", "look up routes on demand instead of watching")
    .option("--history <file>", "record each operation as a JSON line")
    .action(async (flags: LoadFlags) => {
      const { generateLoad } = await import("./load.ts");
      await generateLoad(world, context, flags);
    });
  addExamples(load, [
    {
      run: "npx cadastre demo load --keyspace demo --duration 1m",
      does: "run while you move ranges",
    },
    { run: "npx cadastre demo load --skew 1.5 --history load.jsonl", does: "a few hot keys" },
  ]);
}

function parseSkew(text: string): number {
  if (/^\d(\.\d+)?$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Give a number from 0 to below 10, for example 0.99.");
}
