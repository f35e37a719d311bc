// `cadastre router`: a process between the directory and many watchers. It holds one watch at the
// servers, however many it serves.
import type { Command } from "commander";
import { parseAddress } from "../arguments.ts";
import type { CliContext, CommandModule } from "../context.ts";
import { CliError } from "../failure.ts";
import { addExamples } from "../help.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";

export function routerCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const router = program
        .command("router")
        .description("Serve many watches from one, and pass other reads on.")
        .requiredOption("--listen <host:port>", "where clients reach it", parseAddress)
        .action(({ listen }: { readonly listen: string }) => serve(world, context, listen));
      addExamples(router, [
        { run: "npx cadastre router --listen 127.0.0.1:7700", does: "for the local cluster" },
        {
          run: "npx cadastre router --listen 127.0.0.1:7701 --endpoints 127.0.0.1:7700",
          does: "fed by another router",
        },
      ]);
    },
  };
}

async function serve(world: VerbWorld, context: CliContext, listen: string): Promise<void> {
  const { runRouter } = await import("../../router/process.ts");
  const { createServerLog } = await import("../../server/logging.ts");
  const format = context.options.output === "json" ? "json" : "pretty";
  const logger = createServerLog({ serverName: "router", level: "info", format });
  await withConnection(world, context, async ({ client }) => {
    const interrupt = world.catchInterrupt();
    try {
      await runRouter({ client, listen, logger, signal: interrupt.signal });
    } catch (error) {
      if (!(error instanceof Error) || error.name !== "BindError") throw error;
      const message = `cannot listen on ${listen}: give --listen a free port of this machine`;
      throw new CliError({ message, cause: error });
    } finally {
      interrupt.dispose();
    }
  });
}
