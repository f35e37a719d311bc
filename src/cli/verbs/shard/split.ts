// `cadastre shard split | abandon`. The cluster carries a split out by itself, so `--wait` only
// looks on, and interrupting it stops nothing.
import type { Command } from "commander";
import type { GroupId } from "../../../common/base/brands.ts";
import type { ListShardsAnswer, ShardSplitRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { parseKey, parseName, valueOfKind } from "../directory/options.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";
import { CliError } from "../../messages/failure.ts";
import { afterChange, poll } from "../../messages/follow-up.ts";
import { addExamples } from "../../messages/help.ts";
import { headerJson } from "../../render/json.ts";
import { keyText } from "../../render/keys.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

const LOOK_EVERY_MS = 100;

interface SplitOptions {
  readonly keyspace: string;
  readonly at: string;
  readonly wait?: boolean;
  readonly yes?: boolean;
}

export function addSplitVerbs(shard: Command, world: VerbWorld, context: CliContext): void {
  const split = shard
    .command("split")
    .description("Hand the ranges from a key on to a new metadata shard, while they are served.")
    .requiredOption("--keyspace <name>", "the keyspace", parseName)
    .requiredOption("--at <key>", "the start of a range; a token in a hash keyspace")
    .option("--wait", "return when the split has ended")
    .option("--yes", "confirm the cluster's first split; this cannot be undone")
    .action((options: SplitOptions) => splitShard(world, context, options));
  addExamples(split, [
    { run: "npx cadastre shard split --keyspace users --at m --wait", does: "split at key m" },
  ]);
  const abandon = shard
    .command("abandon")
    .description("Give up the shard split that is under way, unless its switch has begun.")
    .action(() => abandonSplit(world, context));
  addExamples(abandon, [{ run: "npx cadastre shard abandon", does: "give up the split" }]);
}

export function splitText({ group, keyspace, parent, phase }: ShardSplitRecord): string {
  const step = phase === "copying" ? "copying" : "handing over";
  return `Shard ${parent} is ${step} a span of ${keyspace} to the new shard ${group}.`;
}

async function splitShard(
  world: VerbWorld,
  context: CliContext,
  options: SplitOptions,
): Promise<void> {
  const { keyspace, wait = false, yes: enable } = options;
  await withConnection(world, context, async ({ client }, call) => {
    const record = await findKeyspace(client, keyspace, call);
    const { kind } = record;
    const key = valueOfKind(
      await resolveTidbForm(parseKey(options.at), record, client, call),
      kind,
      "--at",
    );
    const { group, header } = await client.keyspaces.splitShard({ keyspace, key, enable }, call);
    const begun = `the split into shard ${group} has begun`;
    const list = (): Promise<ListShardsAnswer> => client.keyspaces.listShards({}, call);
    let listed = await (wait ? poll(context, begun, list) : afterChange(begun, list()));
    let done = isDone(listed, group);
    if (wait && !done) context.note(`Copying the ranges to shard ${group}.`);
    while (!done) {
      if (!wait) break;
      await world.sleep(LOOK_EVERY_MS);
      listed = await poll(context, begun, list);
      done = isDone(listed, group);
    }
    const held = listed.shards.find((one) => one.group === group)?.spans;
    const endKey = (done ? held?.find((one) => one.keyspace === keyspace) : listed.split)?.span
      .endKey;
    const end = endKey === undefined ? "on" : `up to ${keyText(endKey, kind)}`;
    const span = `${keyspace} from ${keyText(key, kind)} ${end}`;
    context.print({
      json: () => ({ header: headerJson(header), group, done }),
      text: () =>
        done
          ? `Shard ${group} holds ${span}.`
          : `Shard ${group} will hold ${span}. \`cadastre shard list\` shows the progress.`,
    });
  });
}

/** Throws if the split was abandoned. */
function isDone({ abandoned, shards, split }: ListShardsAnswer, group: GroupId): boolean {
  if (split?.group === group) return false;
  // A server lists the group of an abandoned split until it has deleted its replica.
  if (abandoned?.group !== group && shards.some((shard) => shard.group === group)) return true;
  throw new CliError({
    message: `the split was abandoned${abandoned?.group === group ? `: ${abandoned.why}` : ""}`,
    remedy: "no range has changed shards, so you can run the command again",
    exit: EXIT.conflict,
    reason: "BOUNDS_STAY",
  });
}

async function abandonSplit(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const { split } = await client.keyspaces.listShards({}, call);
    if (split === undefined) {
      throw new CliError({
        message: "no shard split is under way",
        remedy: "see `cadastre shard list`",
        exit: EXIT.notFound,
        reason: "NOT_FOUND",
      });
    }
    const { group, parent } = split;
    const { header } = await client.keyspaces.abandonShardSplit({ group }, call);
    context.print({
      json: () => ({ header: headerJson(header), group, abandoned: true }),
      text: () => `Abandoned the split. Shard ${parent} keeps its ranges.`,
    });
  });
}
