// `cadastre data`: the export and import of the data that a keyspace's storage nodes hold. The
// work is in backup/data.ts, which is loaded only when a verb runs.
import type { Command } from "commander";
import type { CliContext, CommandModule } from "../context.ts";
import { parseName } from "./directory/options.ts";
import { addExamples } from "../messages/help.ts";
import type { VerbWorld } from "../verb-world.ts";

export function dataCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const data = program.command("data").description("Export and import a keyspace's data.");
      const saving = { run: "npx cadastre data export demo --to saved", does: "back it up" };
      const loading = { run: "npx cadastre data import copy --from saved", does: "load it" };
      addExamples(data, [saving, loading]);
      const exporting = data
        .command("export")
        .description(
          "Save a keyspace's data from its storage nodes to a folder, while it is in use. The " +
            "export has every write that was acknowledged before it began.",
        )
        .argument("<keyspace>", "a keyspace with local data", parseName)
        .requiredOption("--to <dir>", "a new or empty folder")
        .action(async (keyspace: string, { to }: { readonly to: string }) => {
          const { runExport } = await import("./backup/data.ts");
          await runExport(world, context, { keyspace, dir: to });
        });
      addExamples(exporting, [saving]);
      const importing = data
        .command("import")
        .description(
          "Verify an export, and load it into an empty keyspace of the same kind, hash " +
            "function and --state. After an interruption, run it again.",
        )
        .argument("<keyspace>", "an empty keyspace with local data", parseName)
        .requiredOption("--from <dir>", "the folder of an export")
        .action(async (keyspace: string, { from }: { readonly from: string }) => {
          const { runImport } = await import("./backup/data.ts");
          await runImport(world, context, { keyspace, dir: from });
        });
      addExamples(importing, [loading]);
      const abandoning = data
        .command("abandon")
        .description(
          "Give up an unfinished import, so that the keyspace serves requests again. What was " +
            "imported stays, and the other keys or rows are missing.",
        )
        .argument("<keyspace>", "a keyspace with an unfinished import", parseName)
        .option("--yes", "confirm that it keeps a part of the export")
        .action(async (keyspace: string, options: { readonly yes?: boolean }) => {
          const { runAbandon } = await import("./backup/data.ts");
          await runAbandon(world, context, keyspace, options);
        });
      addExamples(abandoning, [
        { run: "npx cadastre data abandon copy --yes", does: "keep what was imported" },
      ]);
    },
  };
}
