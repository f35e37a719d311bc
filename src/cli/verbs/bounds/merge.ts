// `cadastre merge`: makes one range of two neighbours that have the same owner, or none. Its owner
// is asked first, as for a split.
import type { Command } from "commander";
import { expectedOf } from "../../../library/client/expected-range.ts";
import { addBoundsOptions, type BoundsOptions, changeBounds } from "./change-bounds.ts";
import { findRange } from "./find-range.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { parseName } from "../directory/options.ts";
import { type KeyOptions, tokenOption } from "../directory/positions.ts";
import { usageError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";
import { rangeJson } from "../../render/json.ts";
import { spanText } from "../../render/keys.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

type MergeOptions = BoundsOptions & KeyOptions;

export function mergeCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const merge = program
        .command("merge")
        .description("Merge a range with the next one. Both must have the same owner.")
        .argument("<range|key>", "id of the left range or, with --keyspace, a key in it")
        .option("--keyspace <name>", "treat the argument as a key in this keyspace", parseName)
        .addOption(tokenOption())
        .action((range: string, options: MergeOptions) =>
          mergeRange(world, context, range, options),
        );
      addBoundsOptions(merge);
      addExamples(merge, [
        { run: "npx cadastre merge 1.12.0", does: "a range and the one after it" },
        {
          run: "npx cadastre merge k --keyspace demo",
          does: "the range that holds k, and the next",
        },
      ]);
    },
  };
}

async function mergeRange(
  world: VerbWorld,
  context: CliContext,
  text: string,
  options: MergeOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const found = await findRange(client, text, options, call);
    const { descriptor } = found;
    const { kind } = found.keyspace;
    const { group, keyspace, rangeId, span } = descriptor;
    const { endKey } = span;
    if (endKey === undefined) {
      throw usageError(
        `range ${rangeId} is the last one of ${keyspace}`,
        "name the range before it to merge the two",
      );
    }
    const { left, owner } = await changeBounds(
      { client, context, world },
      {
        left: descriptor,
        send: async (range, atOnce) => {
          const { route } = await client.directory.lookup(
            { keyspace, key: endKey, isPosition: true },
            call,
          );
          const [first, second] = [expectedOf(range), expectedOf(route.descriptor)];
          const request = { group, left: first, right: second, atOnce, reason: options.reason };
          return client.ownership.mergeRanges(request, call);
        },
      },
      options,
      call,
    );
    context.print({
      json: () => ({ owner, range: rangeJson(left, kind) }),
      text: () =>
        `Range ${rangeId} is ${spanText(left.descriptor.span, kind)} now, under epoch ` +
        `${left.descriptor.epoch}.`,
    });
  });
}
