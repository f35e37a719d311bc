// `cadastre shard move`. The cluster carries a move out by itself, so `--wait` only looks on,
// and interrupting it stops nothing.
import { type Command, Option } from "commander";
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import type { ListShardsAnswer, ShardRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { parseServerId, parseWholeNumber } from "../../flags/arguments.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { afterChange, poll } from "../../messages/follow-up.ts";
import { addExamples } from "../../messages/help.ts";
import { headerJson } from "../../render/json.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

const LOOK_EVERY_MS = 200;

interface MoveOptions {
  readonly group: GroupId;
  readonly to?: readonly ServerId[];
  readonly auto?: boolean;
  readonly wait?: boolean;
}

export function addMoveVerb(shard: Command, world: VerbWorld, context: CliContext): void {
  const move = shard
    .command("move")
    .description("Move a metadata shard to other servers while it is served, and pin it there.")
    .requiredOption("--group <id>", "the shard", (text) =>
      parseWholeNumber(text, { min: 1, max: 2 ** 31 - 1, what: "a shard" }),
    )
    .option("--to <ids>", "three or five servers, separated by commas", (text) =>
      text
        .split(",")
        .map(parseServerId)
        .toSorted((a, b) => a - b),
    )
    .addOption(
      new Option("--auto", "unpin it, so that the cluster chooses").conflicts(["to", "wait"]),
    )
    .option("--wait", "return when the move has ended")
    .action((options: MoveOptions) => moveShard(world, context, options));
  addExamples(move, [
    { run: "npx cadastre shard move --group 2 --to 4,5,6 --wait", does: "move shard 2" },
  ]);
}

export function serversText({ movingToServerIds: goal, pinned, serverIds }: ShardRecord): string {
  return serverIds.join() + (goal ? ` -> ${goal.join()}` : "") + (pinned ? " (pinned)" : "");
}

async function moveShard(
  world: VerbWorld,
  context: CliContext,
  { auto = false, group, to = [], wait = false }: MoveOptions,
): Promise<void> {
  if (!auto && to.length === 0) {
    throw new CliError({
      message: "no servers are named",
      remedy: "add --to or --auto",
      exit: EXIT.usage,
    });
  }
  await withConnection(world, context, async ({ client }, call) => {
    const { header } = await client.keyspaces.moveShard({ group, serverIds: to }, call);
    const begun = `the move of shard ${group} has begun`;
    const list = (): Promise<ListShardsAnswer> => client.keyspaces.listShards({}, call);
    const look = async (): Promise<boolean> => {
      for (;;) {
        const { shards } = await (wait ? poll(context, begun, list) : afterChange(begun, list()));
        const isDone = hasArrived(
          shards.find((one) => one.group === group),
          to,
        );
        if (isDone || !wait) return isDone;
        await world.sleep(LOOK_EVERY_MS);
      }
    };
    const done = auto || (await look());
    const where = auto ? "not pinned" : `${done ? "on" : "moving to"} servers ${to.join(", ")}`;
    context.print({
      json: () => ({ header: headerJson(header), group, servers: to, done }),
      text: () => `Shard ${group} is ${where}.`,
    });
  });
}

/** Throws if the shard was given another goal. */
function hasArrived(shard: ShardRecord | undefined, to: readonly ServerId[]): boolean {
  const goal = shard?.movingToServerIds ?? shard?.serverIds ?? [];
  if (goal.join() === to.join()) return shard?.movingToServerIds === undefined;
  throw new CliError({
    message: `a later move, to servers ${goal.join(", ")}, has replaced this one`,
    remedy: "see `cadastre shard list`",
    exit: EXIT.conflict,
  });
}
