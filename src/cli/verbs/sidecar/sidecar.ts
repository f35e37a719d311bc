// `cadastre sidecar`: a storage node on behalf of any HTTP service. It passes each request to its
// own service or to the sidecar that owns the request's key.
import { type Command, Option } from "commander";
import { HEALTH_TIMEOUT_MS, HOOK_TIMEOUT_MS, MEMORY_KINDS } from "../../sidecar/limits.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { gatherPairs, parseName } from "../directory/options.ts";
import { addExamples } from "../../messages/help.ts";
import {
  addPortFlags,
  addRoutingFlags,
  parseCount,
  parseHttpAddress,
  parsePath,
  parsePort,
  parseReplicas,
  parseTimeMs,
  type SidecarFlags,
  timeOption,
} from "./flags.ts";
import type { VerbWorld } from "../../verb-world.ts";
import { parseCapacity } from "../node/node.ts";

export function sidecarCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const sidecar = program
        .command("sidecar")
        .summary("Run beside an HTTP service in any language, and shard it.")
        .description("Shard an HTTP service in any language, with a sidecar beside each instance.")
        .argument("<id>", "node id, different for each sidecar", parseName)
        .argument("[command...]", "after --: the service, which the sidecar then runs")
        .hook("preAction", async (verb) => {
          const { checkCommand, checkSidecarFlags } = await import("./checks.ts");
          checkCommand(verb.args.slice(1), context.argv);
          checkSidecarFlags(verb.opts<SidecarFlags>(), verb.args.length > 1);
        })
        .action(async (id: string, command: string[], flags: SidecarFlags) => {
          const { runSidecar } = await import("./run.ts");
          await runSidecar(world, context, { ...flags, id, command });
        });
      addPortFlags(addNodeFlags(addRoutingFlags(sidecar)));
      addExamples(sidecar, [
        {
          run:
            "npx cadastre sidecar a --keyspace tenants --key-path /tenants/:key " +
            "--listen 127.0.0.1:8001 --memory lazy -- python3 app.py",
          does: "run a service on $PORT, and shard it by path",
        },
        {
          run:
            "npx cadastre sidecar b --keyspace tenants --key-header x-tenant " +
            "--listen 127.0.0.1:8002 --memory keep --upstream 127.0.0.1:3002",
          does: "shard a running service by header",
        },
        {
          run:
            "npx cadastre sidecar c --keyspace guests --key-path /guests/:key " +
            "--listen 127.0.0.1:8003 --state --data-dir data/c -- python3 app.py",
          does: "also keep the service's data, on three nodes",
        },
      ]);
    },
  };
}

function addNodeFlags(sidecar: Command): Command {
  const memory =
    "the service caches a key at its first request (lazy), sooner (preloaded), or never (keep); " +
    "required without --hooks-path or --state";
  return sidecar
    .option(
      "--upstream <host:port>",
      "address of the service (default with a command: a free port, given as $PORT)",
      parseHttpAddress,
    )
    .option("--allow-bypass", "accept a service that callers could reach past the sidecar")
    .addOption(new Option("--memory <kind>", memory).choices(MEMORY_KINDS))
    .option("--keep-memory", "the same as --memory keep")
    .option("--state", "keep replicated state for each key, for the service; needs --data-dir")
    .option(
      "--replicas <n>",
      "with --state: copies in a keyspace that it creates (default: 3)",
      parseReplicas,
    )
    .option(
      "--transfer-port <port>",
      "with --state: port for copies (default: a free one)",
      parsePort,
    )
    .option(
      "--allow-unchecked-proxy",
      "with --state: accept a service whose proxy variables the sidecar cannot see",
    )
    .option(
      "--repeatable",
      "the service may get a POST again: it records operation ids, or has no effects but its state",
    )
    .option("--advertise <host:port>", "address for others (default: --listen)", parseHttpAddress)
    .option("--data-dir <dir>", "directory for identity and epochs (default: .cadastre-node-ID)")
    .option("--health-path <path>", "the service's health check (default: its port)", parsePath)
    .addOption(timeOption("--health-timeout", "silence that fails that check", HEALTH_TIMEOUT_MS))
    .option("--hooks-path <path>", "where to POST acquired, releasing and lost", parsePath)
    .addOption(timeOption("--hook-timeout", "how long a hook may take", HOOK_TIMEOUT_MS))
    .option("--hook-concurrency <n>", "hooks that run at a time (default: 4)", parseCount)
    .option(
      "--stop-timeout <duration>",
      "your supervisor's time from SIGTERM to SIGKILL",
      parseTimeMs,
    )
    .option("--max-in-flight <n>", "keyed requests at the service (default: 1024)", parseCount)
    .option("--zone <name>", "zone that the node runs in", parseName)
    .option("--label <name=value>", "node label; repeatable", gatherPairs)
    .option("--capacity <n>", "the node's capacity, in units of your choice", parseCapacity);
}
