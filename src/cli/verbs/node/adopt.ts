// `cadastre node adopt`: the operator states that the data of a node that waits to join belongs to
// this cluster after all. The node then records this cluster's lineage (law 49).
import type { Command } from "commander";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { parseName } from "../directory/options.ts";

export function registerAdopt(node: Command, context: CliContext, world: VerbWorld): void {
  const command = node
    .command("adopt")
    .description(
      "Let a storage node join whose data this cluster takes for another's. This deletes " +
        "nothing, but the cluster may later replace its copies that the map does not list.",
    )
    .argument("<id>", "node id", parseName)
    .option("--yes", "confirm that the node will never return to another cluster")
    .action((nodeId: string, { yes }: { readonly yes?: boolean }) =>
      withConnection(world, context, async ({ client }, call) => {
        await client.cluster.adoptNode({ nodeId, dryRun: yes !== true }, call);
        if (yes !== true) {
          throw new CliError({
            message: `${nodeId} could never return to another cluster, and may lose copies here`,
            remedy: "check the servers' volumes, or add --yes if its data belongs to this cluster",
            exit: EXIT.conflict,
          });
        }
        context.print({
          json: () => ({ nodeId }),
          text: () => `${nodeId} takes this cluster's lineage, and joins within a few seconds.`,
        });
      }),
    );
  addExamples(command, [
    { run: "npx cadastre node adopt n1 --yes", does: "while n1 runs and waits to join" },
  ]);
}
