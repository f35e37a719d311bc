// `cadastre backup`: saving, verifying and restoring backups, and the waits that follow a restore.
// `cluster recover` and `cluster rebuild` are declared here too, because they are restores from the
// surviving servers and from the storage nodes.
import type { Command } from "commander";
import { parseServerId } from "../../flags/arguments.ts";
import type { RecoverFlags } from "./recover.ts";
import {
  addGenerationOptions,
  addOverruleOption,
  addRebuildOptions,
  addRestoreOptions,
  addResumeOptions,
  explained,
  type RestoreFlags,
  type ResumeFlags,
} from "./restore-options.ts";
import { resume, showWaits } from "./waits.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { addExamples } from "../../messages/help.ts";
import type { VerbWorld } from "../../verb-world.ts";
import type { ServerConfig } from "../../../directory/server/config/schema.ts";
import { addConfigOptions, checkConsent, loadServeConfig, type ServeOptions } from "../serve.ts";

export function backupCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const backup = program.command("backup").description("Save, verify and restore backups.");
      addExamples(backup, [
        { run: "npx cadastre backup save today.backup", does: "back up the running cluster" },
        { run: "npx cadastre backup verify today.backup", does: "check that it can be restored" },
      ]);
      registerSave(backup, context, world);
      registerVerify(backup, context);
      registerRestore(backup, context);
      registerWaits(backup, context, world);
    },
  };
}

function registerSave(backup: Command, context: CliContext, world: VerbWorld): void {
  const command = backup
    .command("save")
    .description("Save one consistent snapshot of all groups to a file, while the cluster runs.")
    .argument("<file>", "file to write, or - for standard output")
    .option("--yes", "replace the file if it exists")
    .action(async (file: string, flags: { readonly yes?: boolean }) => {
      const { save } = await import("./save.ts");
      await explained(() => save(world, context, file, flags));
    });
  addExamples(command, [
    { run: "npx cadastre backup save today.backup", does: "from a follower, if there is one" },
  ]);
}

function registerVerify(backup: Command, context: CliContext): void {
  const command = backup
    .command("verify")
    .description("Check a backup's checksums, load it as a restore would, and show what it holds.")
    .argument("<file>", "backup file, or - for standard input")
    .action(async (file: string) => {
      const { verify } = await import("./offline.ts");
      await explained(() => verify(context, file));
    });
  addExamples(command, [
    { run: "npx cadastre backup verify today.backup", does: "needs no cluster" },
  ]);
}

function registerRestore(backup: Command, context: CliContext): void {
  const command = backup
    .command("restore")
    .description(
      "Restore a backup into one server's empty data directory. Run it for every server of the " +
        "new cluster, with the same file and options, and with the configuration of `serve`.",
    )
    .argument("<file>", "backup file, or - for standard input");
  addConfigOptions(addRestoreOptions(command)).action(async (file: string, flags: RestoreFlags) => {
    const config = await serverConfigOf(command, context);
    const { restore } = await import("./offline.ts");
    await explained(() => restore(context, file, config, flags));
  });
  addExamples(command, [
    {
      run: "npx cadastre backup restore today.backup --generation 1 --config server-1.yaml",
      does: "then start the server as usual",
    },
  ]);
}

function registerWaits(backup: Command, context: CliContext, world: VerbWorld): void {
  const status = backup
    .command("status")
    .description(
      "Show failing scheduled backups, and what a restored or recovered cluster waits for.",
    )
    .action(() => showWaits(world, context));
  addExamples(status, [
    { run: "npx cadastre backup status", does: "what fails, and what grants wait for" },
  ]);
  const command = backup
    .command("resume")
    .description("End a wait of a restored or recovered cluster early, or overrule a witness.");
  addOverruleOption(addResumeOptions(command)).action((flags: ResumeFlags) =>
    resume(world, context, flags),
  );
  addExamples(command, [
    { run: "npx cadastre backup resume --owners-stopped", does: "do not wait for old leases" },
  ]);
}

export function registerRecover(cluster: Command, context: CliContext, world: VerbWorld): void {
  const command = cluster
    .command("recover")
    .description(
      "Recover from the permanent loss of a majority of the root or of a shard: one surviving " +
        "server continues alone, in a new generation, with the best of the survivors' logs. " +
        "Shows the plan unless given --yes.",
    )
    .option(
      "--server <id>",
      "the server that continues (default: the first that answers)",
      parseServerId,
    )
    .option("--yes", "apply the plan, and state that the lost servers will never run again");
  addGenerationOptions(command).action(async (flags: RecoverFlags) => {
    const { recover } = await import("./recover.ts");
    await recover(world, context, flags);
  });
  addExamples(command, [
    { run: "npx cadastre cluster recover", does: "show the plan" },
    { run: "npx cadastre cluster recover --yes", does: "apply it" },
  ]);
}

export function registerRebuild(cluster: Command, context: CliContext): void {
  const command = cluster
    .command("rebuild")
    .description(
      "Rebuild the map from the storage nodes, when all servers and all backups are lost. Run it " +
        "on an empty data directory for every server of the new cluster, with the same options, " +
        "and with the configuration of `serve`.",
    );
  addConfigOptions(addRebuildOptions(command)).action(async (flags: RestoreFlags) => {
    const config = await serverConfigOf(command, context);
    const { rebuild } = await import("./offline.ts");
    await explained(() => rebuild(context, config, flags));
  });
  addExamples(command, [
    {
      run: "npx cadastre cluster rebuild --generation 1 --config s1.yaml --wait-for-node a",
      does: "then start the server",
    },
  ]);
}

/** A configuration that `serve` would refuse is refused before the data directory is written. */
async function serverConfigOf(command: Command, context: CliContext): Promise<ServerConfig> {
  const loaded = await loadServeConfig(command.optsWithGlobals<ServeOptions>(), context);
  await checkConsent(loaded);
  return loaded.config;
}
