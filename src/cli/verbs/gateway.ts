// `cadastre gateway`: a sidecar's port without a service. It owns no ranges and stores nothing,
// and passes each request to the owner of its key.
import type { Command } from "commander";
import type { CliContext, CommandModule } from "../context.ts";
import { addExamples } from "../messages/help.ts";
import { addPortFlags, addRoutingFlags, type FrontFlags } from "./sidecar/flags.ts";
import type { VerbWorld } from "../verb-world.ts";

export function gatewayCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const gateway = program
        .command("gateway")
        .summary("Pass plain HTTP requests to the owners of their keys.")
        .description("Run a gateway, which passes plain HTTP requests to the owners of their keys.")
        .action(async (flags: FrontFlags) => {
          const { runGateway } = await import("./sidecar/run.ts");
          await runGateway(world, context, flags);
        });
      addPortFlags(addRoutingFlags(gateway));
      const start = "npx cadastre gateway --keyspace tenants";
      addExamples(gateway, [
        { run: `${start} --key-path /tenants/:key --listen 127.0.0.1:8000`, does: "by path" },
        { run: `${start} --key-cookie tenant --listen 127.0.0.1:8000`, does: "by cookie" },
      ]);
    },
  };
}
