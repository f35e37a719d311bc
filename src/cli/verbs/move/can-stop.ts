// `cadastre node can-stop`: whether some storage nodes can be stopped now, and why not.
// The cluster judges; this file only prints its verdict.
import type { Command } from "commander";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { parseName } from "../directory/options.ts";
import { addExamples } from "../../messages/help.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

export function registerCanStop(node: Command, context: CliContext, world: VerbWorld): void {
  const command = node
    .command("can-stop")
    .description("Say whether every range stays available if these nodes stop; exit 4 if not.")
    .argument("<id...>", "node ids", (id, ids: string[] | undefined) => [
      ...(ids ?? []),
      parseName(id),
    ])
    .action((ids: readonly string[]) => canStop(world, context, [...new Set(ids)]));
  addExamples(command, [{ run: "npx cadastre node can-stop n1 n2", does: "before a reboot" }]);
}

async function canStop(
  world: VerbWorld,
  context: CliContext,
  nodeIds: readonly string[],
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const { obstacles, warnings = [] } = await client.moves.canStop({ nodeIds }, call);
    const isSafe = obstacles.length === 0;
    const verdict = `${nodeIds.join(", ")} ${isSafe ? "can" : "cannot"} be stopped now`;
    context.print({
      json: () => ({
        nodeIds,
        canStop: isSafe,
        obstacles: obstacles.map((one) => ({ ...one, rangeCount: String(one.rangeCount) })),
        warnings: warnings.map((one) => ({ ...one })),
      }),
      text: () =>
        [
          `${verdict}${isSafe ? "." : ":"}`,
          ...obstacles.map((one) => `  ${one.message}`),
          ...warnings.map((one) => `Warning: ${one.message}.`),
        ].join("\n"),
    });
    if (!isSafe) context.setExitCode(EXIT.conflict);
  });
}
