// `cadastre keyspace delete`: removes a keyspace and its ranges once their leases have ended. The
// cluster finishes a deletion by itself, so the command can be interrupted and repeated.
import type { Command } from "commander";
import { EXIT } from "../../wire/errors.ts";
import type { CliContext } from "../context.ts";
import { keyspaceAction } from "../directory/keyspace-argument.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { CliError } from "../failure.ts";
import { addExamples } from "../help.ts";
import { durationToText } from "../render/duration.ts";
import { countText } from "../render/table.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";

interface DeleteOptions {
  readonly yes?: boolean;
  readonly force?: boolean;
}

export function registerDelete(keyspace: Command, context: CliContext, world: VerbWorld): void {
  const remove = keyspace
    .command("delete")
    .description(
      "Delete a keyspace and its ranges. Data on the storage nodes is not touched. " +
        "Upgrade routers of 0.1.0 first.",
    )
    .option("--yes", "confirm the deletion")
    .option(
      "--force",
      "if ranges are owned, stop renewing their leases and wait until they expire",
    );
  keyspaceAction<DeleteOptions>(remove, "keyspace name", (name, options) =>
    deleteKeyspace(world, context, name, options),
  );
  addExamples(remove, [
    { run: "npx cadastre keyspace delete demo --yes", does: "fails while nodes own its ranges" },
    {
      run: "npx cadastre keyspace delete demo --yes --force",
      does: "lets their leases expire first",
    },
  ]);
}

async function deleteKeyspace(
  world: VerbWorld,
  context: CliContext,
  name: string,
  { force = false, yes = false }: DeleteOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const { deleting, keyspaceId, rangeCount, unownedCount } = await findKeyspace(
      client,
      name,
      call,
    );
    if (!yes && deleting !== true) {
      const owned = rangeCount - unownedCount;
      const inUse = owned === 0 ? "" : `, ${owned} of them in use`;
      throw new CliError({
        message: `this deletes keyspace ${name} with ${countText(rangeCount, "range")}${inUse}`,
        remedy:
          owned === 0 || force ? "add --yes" : "stop its nodes and add --yes, or add --yes --force",
        exit: EXIT.conflict,
      });
    }
    for (let isTold = false; ;) {
      const request = { keyspace: name, keyspaceId, force };
      const { deleted, waitMs } = await client.keyspaces.deleteKeyspace(request, call);
      if (deleted) break;
      if (isTold || waitMs === 0) continue;
      context.note(`waiting about ${durationToText(waitMs)} for its leases to expire`);
      isTold = true;
    }
    context.print({
      json: () => ({ name, keyspaceId: String(keyspaceId), deleted: true }),
      text: () => `Deleted keyspace ${name}.`,
    });
  });
}
