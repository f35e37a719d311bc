// `cadastre keyspace delete`: removes a keyspace and its ranges once their leases have ended. The
// cluster finishes a deletion by itself, so the command can be interrupted and repeated.
import type { Command } from "commander";
import type { DeleteKeyspaceAnswer } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { keyspaceAction } from "../directory/keyspace-argument.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { CliError } from "../../messages/failure.ts";
import { poll } from "../../messages/follow-up.ts";
import { addExamples } from "../../messages/help.ts";
import { durationToText } from "../../render/duration.ts";
import { countText } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

const PURGING = " The storage nodes erase its data; one that is down does so when it returns.";

interface DeleteOptions {
  readonly yes?: boolean;
  readonly force?: boolean;
  readonly purgeData?: boolean;
}

export function registerDelete(keyspace: Command, context: CliContext, world: VerbWorld): void {
  const remove = keyspace
    .command("delete")
    .description(
      "Delete a keyspace and its ranges. Data on the storage nodes stays, unless it is purged.",
    )
    .option("--yes", "confirm the deletion")
    .option("--purge-data", "also erase its data on every storage node that has a mover")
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
  { force = false, purgeData = false, yes = false }: DeleteOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const found = await findKeyspace(client, name, { ...call, withCounts: !yes });
    const { deleting, keyspaceId, rangeCount, uncounted, unownedCount } = found;
    // Purging is confirmed even if the deletion itself is under way.
    if (!yes && (deleting !== true || purgeData)) {
      const owned = rangeCount - unownedCount;
      const inUse = owned === 0 ? "" : `, ${owned} of them in use`;
      const ranges = uncounted ? "all its ranges" : countText(rangeCount, "range");
      const purge = purgeData ? ", and erases its data on the storage nodes for good" : "";
      throw new CliError({
        message: `this deletes keyspace ${name} with ${ranges}${inUse}${purge}`,
        remedy:
          owned === 0 || force ? "add --yes" : "stop its nodes and add --yes, or add --yes --force",
        exit: EXIT.conflict,
      });
    }
    for (let isTold = false, hasBegun = false; ; hasBegun = true) {
      const request = { keyspace: name, keyspaceId, force, ...(purgeData && { purgeData }) };
      const send = (): Promise<DeleteKeyspaceAnswer> =>
        client.keyspaces.deleteKeyspace(request, call);
      const { deleted, waitMs } = await (hasBegun
        ? poll(context, `keyspace ${name} is being deleted`, send)
        : send());
      if (deleted) break;
      if (isTold || waitMs === 0) continue;
      context.note(`waiting about ${durationToText(waitMs)} for its leases to expire`);
      isTold = true;
    }
    context.print({
      json: () => ({
        name,
        keyspaceId: String(keyspaceId),
        deleted: true,
        ...(purgeData && { purgeData }),
      }),
      text: () => `Deleted keyspace ${name}.${purgeData ? PURGING : ""}`,
    });
  });
}
