// `cadastre split`: makes two ranges of one. No key changes hands, and the owner is asked first: it
// may refuse, or split at another key.
import { type Command, Option } from "commander";
import type { Bytes } from "../../../common/base/bytes.ts";
import { expectedOf } from "../../../library/client/expected-range.ts";
import { addBoundsOptions, type BoundsOptions, changeBounds } from "./change-bounds.ts";
import { findRange } from "./find-range.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { parseKey, parseName } from "../directory/options.ts";
import { type KeyOptions, tokenOption, unambiguousPosition } from "../directory/positions.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";
import { addExamples } from "../../messages/help.ts";
import { rangeJson } from "../../render/json.ts";
import { type EitherKind, spanText } from "../../render/keys.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { afterChange } from "../../messages/follow-up.ts";
import { confirmParting, partingOption } from "../keyspace/tenants.ts";

interface SplitOptions extends BoundsOptions, KeyOptions {
  readonly at: EitherKind<Bytes>;
  readonly yes?: boolean;
}

export function splitCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const split = program
        .command("split")
        .summary("Split a range in two.")
        .description("Split a range in two. The owner is asked first, and keeps both halves.")
        .argument("<range|key>", "a range id, or with --keyspace a key in the range")
        .addOption(
          new Option("--at <key>", "first key of the right half")
            .argParser(parseKey)
            .makeOptionMandatory(),
        )
        .option("--keyspace <name>", "treat the argument as a key in this keyspace", parseName)
        .addOption(tokenOption())
        .addOption(partingOption())
        .action((range: string, options: SplitOptions) =>
          splitRange(world, context, range, options),
        );
      addBoundsOptions(split);
      addExamples(split, [
        { run: "npx cadastre split 1.12.0 --at m", does: "split a range at m" },
        { run: "npx cadastre split k --keyspace demo --at m", does: "the range that holds k" },
      ]);
    },
  };
}

async function splitRange(
  world: VerbWorld,
  context: CliContext,
  text: string,
  options: SplitOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const found = await findRange(client, text, options, call);
    const { kind } = found.keyspace;
    const at = await resolveTidbForm(options.at, found.keyspace, client, call);
    const splitKey = unambiguousPosition(at, found.keyspace, options, "--at");
    await confirmParting({ context, world }, found.keyspace, [splitKey], options);
    const { group, keyspace } = found.descriptor;
    const { left, owner } = await changeBounds(
      { client, context, world },
      {
        left: found.descriptor,
        send: (range, atOnce) => {
          const request = {
            group,
            range: expectedOf(range),
            splitKey,
            atOnce,
            reason: options.reason,
          };
          return client.ownership.splitRange(request, call);
        },
      },
      options,
      call,
    );
    const { rangeId, span } = left.descriptor;
    const { range: right } = await afterChange(
      `range ${rangeId} is split`,
      client.directory
        .lookup({ keyspace, key: span.endKey ?? splitKey, isPosition: true }, call)
        .then(({ route }) =>
          client.directory.getRange({ rangeId: route.descriptor.rangeId }, call),
        ),
    );
    context.print({
      json: () => ({ owner, left: rangeJson(left, kind), right: rangeJson(right, kind) }),
      text: () =>
        `Range ${rangeId} is ${spanText(span, kind)} now, and ${right.descriptor.rangeId} is ` +
        `${spanText(right.descriptor.span, kind)}.`,
    });
  });
}
