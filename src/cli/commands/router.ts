// `cadastre router`: a process between the directory and many clients. It holds one watch at the
// servers, and serves look-ups and watches from what that tells.
import { type Command, InvalidArgumentError, Option } from "commander";
import { parseAddress, parseDurationMs } from "../arguments.ts";
import type { CliContext, CommandModule } from "../context.ts";
import { CliError, usageError } from "../failure.ts";
import { addExamples } from "../help.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";

/** A router confirms its copy twice a second: with less, one slow read would make it unready. */
const STALENESS_MS_MIN = 1_500;
/** Outlasts an election, and a silent server. */
const STALENESS_MS = 10_000;

interface RouterFlags {
  readonly listen: string;
  readonly http?: string;
  readonly maxStaleness: number;
}

export function routerCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const router = program
        .command("router")
        .description(
          "Run a router, which serves lookups and watches from a cached copy of the map.",
        )
        .requiredOption("--listen <host:port>", "address to listen on for clients", parseAddress)
        .option("--http <host:port>", "address for /livez, /readyz and /metrics", parseAddress)
        .addOption(
          new Option(
            "--max-staleness <duration>",
            "report not ready when the copy is older than this",
          )
            .argParser(parseStalenessMs)
            .default(STALENESS_MS, "10s"),
        )
        .action((flags: RouterFlags) => serve(world, context, flags));
      addExamples(router, [
        { run: "npx cadastre router --listen 127.0.0.1:7700", does: "for the local cluster" },
        {
          run: "npx cadastre router --listen 127.0.0.1:7701 --endpoints 127.0.0.1:7700",
          does: "with another router as its upstream",
        },
      ]);
    },
  };
}

function parseStalenessMs(text: string): number {
  const ms = parseDurationMs(text);
  if (ms >= STALENESS_MS_MIN) return ms;
  throw new InvalidArgumentError("Give 1.5s or more: the copy is confirmed twice a second.");
}

async function serve(world: VerbWorld, context: CliContext, flags: RouterFlags): Promise<void> {
  const { http, listen, maxStaleness: maxStalenessMs } = flags;
  const { runRouter } = await import("../../router/process.ts");
  const { createServerLog } = await import("../../server/logging.ts");
  const { loadLimits } = await import("../../server/config/load.ts");
  const limits = loadLimits(context.env);
  if (!limits.ok) throw usageError(limits.error.join("; "));
  const format = context.options.output === "json" ? "json" : "pretty";
  const logger = createServerLog({ serverName: "router", level: "info", format });
  await withConnection(world, context, async ({ client }) => {
    const interrupt = world.catchInterrupt();
    try {
      const settings = { listen, http, maxStalenessMs, limits: limits.value };
      await runRouter({ ...settings, client, logger, signal: interrupt.signal });
    } catch (error) {
      const name = error instanceof Error ? error.name : undefined;
      if (name !== "BindError" && name !== "ListenError") throw error;
      const [flag, address] = name === "BindError" ? ["--listen", listen] : ["--http", http];
      const message = `cannot listen on ${address}: give ${flag} a free port of this machine`;
      throw new CliError({ message, cause: error });
    } finally {
      interrupt.dispose();
    }
  });
}
