// `cadastre shard list | enable`: the metadata shards with what each holds, and the operator's
// opt-in to using more than the first.
import type { Command } from "commander";
import { spansEqual, WHOLE_SPAN } from "../../../common/base/span.ts";
import type { KeyspaceKind, ShardRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext, CommandModule, JsonValue } from "../../context.ts";
import { listAllKeyspaces } from "../directory/keyspaces.ts";
import { countCell } from "../directory/partial.ts";
import { CliError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";
import { headerJson } from "../../render/json.ts";
import { spanJson, spanText } from "../../render/keys.ts";
import { type Column, tableLines } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { addSplitVerbs, splitText } from "./split.ts";
import { addMoveVerb, serversText } from "./move.ts";

type KindOf = (keyspace: string) => KeyspaceKind;

const COLUMNS: readonly Column[] = [
  { title: "SHARD", align: "right" },
  { title: "LEADER", align: "right" },
  { title: "SERVERS" },
  { title: "RANGES", align: "right" },
  { title: "KEYSPACES" },
];

export function shardCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const shard = program
        .command("shard")
        .summary("List, split and move the Raft groups that store the ranges.")
        .description("List, split and move metadata shards.");
      const listing = { run: "npx cadastre shard list", does: "show where each keyspace is" };
      const enabling = { run: "npx cadastre shard enable --yes", does: "use every shard" };
      addExamples(shard, [listing, enabling]);
      const list = shard
        .command("list")
        .description("List the metadata shards with their servers, ranges and keyspaces.")
        .action(() => listShards(world, context));
      addExamples(list, [listing]);
      const enable = shard
        .command("enable")
        .description("Use all metadata shards, and split large ones.")
        .option("--yes", "confirm; this cannot be undone")
        .action(({ yes = false }: { yes?: boolean }) => enableShards(world, context, yes));
      addExamples(enable, [enabling]);
      addSplitVerbs(shard, world, context);
      addMoveVerb(shard, world, context);
    },
  };
}

async function listShards(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const { enabled, header, shards, split } = await client.keyspaces.listShards({}, call);
    const { keyspaces } = await listAllKeyspaces(client, call);
    const kindOf: KindOf = (name) => keyspaces.find((one) => one.name === name)?.kind ?? "range";
    context.print({
      json: () => ({
        header: headerJson(header),
        enabled,
        shards: shards.map((shard) => shardJson(shard, kindOf)),
        split: split ? { ...split, span: spanJson(split.span, kindOf(split.keyspace)) } : null,
      }),
      text: () =>
        tableLines(
          COLUMNS,
          shards.map((shard) => shardRow(shard, kindOf)),
          { color: context.options.color },
        ).join("\n"),
    });
    if (split !== undefined) context.note(splitText(split));
    if (!enabled && shards.length > 1) {
      context.note("new keyspaces go to the first shard until you run `cadastre shard enable`");
    }
  });
}

function shardJson(shard: ShardRecord, kindOf: KindOf): JsonValue {
  const { group, leaderServerId, movingToServerIds, pinned, rangeCount, serverIds, spans } = shard;
  return {
    group,
    spans: spans.map(({ keyspace, span }) => ({ keyspace, ...spanJson(span, kindOf(keyspace)) })),
    ranges: shard.uncounted ? null : rangeCount,
    servers: serverIds,
    movingTo: movingToServerIds ?? null,
    pinned: pinned === true,
    leader: leaderServerId ?? null,
  };
}

function shardRow(shard: ShardRecord, kindOf: KindOf): string[] {
  const { group, leaderServerId, rangeCount, spans } = shard;
  return [
    String(group),
    String(leaderServerId ?? "-"),
    serversText(shard),
    countCell(rangeCount, shard.uncounted),
    spans
      .map(({ keyspace, span }) =>
        spansEqual(span, WHOLE_SPAN) ? keyspace : `${keyspace} ${spanText(span, kindOf(keyspace))}`,
      )
      .join(", ") || "-",
  ];
}

async function enableShards(world: VerbWorld, context: CliContext, yes: boolean): Promise<void> {
  if (!yes) {
    throw new CliError({
      message: "this cannot be undone, and a node or a watch must then follow every shard",
      remedy: "add --yes",
      exit: EXIT.conflict,
    });
  }
  await withConnection(world, context, async ({ client }, call) => {
    const { header } = await client.keyspaces.enableShards({}, call);
    context.print({
      json: () => ({ header: headerJson(header), enabled: true }),
      text: () => "New keyspaces now go to the shard with the fewest, and large shards split.",
    });
  });
}
