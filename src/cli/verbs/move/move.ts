// `cadastre move`: moves a range to another storage node together with its data, and shows, aborts,
// reverses and estimates moves.
import { type Command, InvalidArgumentError, Option } from "commander";
import type { Revision } from "../../../common/base/brands.ts";
import { MOVE_SETTLE_MS_MAX, MOVE_TIMEOUT_MS_MAX } from "../../../common/wire/limits.ts";
import { durationUpTo, parseWholeNumber } from "../../flags/arguments.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { parseName } from "../directory/options.ts";
import { tokenOption } from "../directory/positions.ts";
import { addExamples } from "../../messages/help.ts";
import { estimate, estimateFields } from "./estimate.ts";
import { MoveVerbs, type ListOptions, type MoveOptions, type StartOptions } from "./move-verbs.ts";
import { parsePositiveRate, parseRate, parseSize } from "./sizes.ts";
import { fieldLines } from "../../render/table.ts";
import type { VerbWorld } from "../../verb-world.ts";
import { reasonOption } from "../history/options.ts";

const WAIT_HELP = "wait until the destination has taken over; exit 4 if the move is aborted";

export function moveCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const move = program.command("move").description("Move a range together with its data.");
      addExamples(move, [
        { run: "npx cadastre move start 1.12.0 --to n2 --wait", does: "move a range to n2" },
        { run: "npx cadastre move list", does: "running and recent moves" },
      ]);
      const verbs = new MoveVerbs(world, context);
      registerStart(move, verbs);
      registerById(move, verbs);
      registerEstimate(move, context);
    },
  };
}

function registerStart(move: Command, verbs: MoveVerbs): void {
  const start = move
    .command("start")
    .description("Copy a range to a node while it is served, and then hand it over.")
    .argument("<range|key>", "a range id, or with --keyspace a key in the range")
    .requiredOption("--to <node>", "the destination", parseName)
    .option("--keyspace <name>", "treat the argument as a key in this keyspace", parseName)
    .addOption(tokenOption())
    .option("--from <node>", "move this node's replica (default: the ownership)", parseName)
    .option("--max-rate <rate>", "limit the snapshot, for example to 50MB/s", parsePositiveRate)
    .option(
      "--settle <duration>",
      "how long the source keeps its copy afterwards (default: 10s)",
      durationUpTo(MOVE_SETTLE_MS_MAX),
    )
    .option(
      "--abort-after <duration>",
      "abort the move if it has not cut over by then (default: 24h)",
      durationUpTo(MOVE_TIMEOUT_MS_MAX),
    )
    .option("--allow-same-zone", "let two copies share a zone; recorded with the move")
    .addOption(reasonOption())
    .option("--wait", WAIT_HELP)
    .action((range: string, options: StartOptions) => verbs.start(range, options));
  addExamples(start, [
    { run: "npx cadastre move start k --keyspace kv --to n2 --wait", does: "the range of key k" },
    { run: "npx cadastre move start 1.12.0 --to n2 --max-rate 50MB/s", does: "at a limited rate" },
  ]);
  const list = move
    .command("list")
    .description("List unfinished moves and the latest finished ones.")
    .option("--keyspace <name>", "only moves in this keyspace", parseName)
    .option("--unfinished", "only moves that have not ended")
    .addOption(shardOption())
    .action((options: ListOptions) => verbs.list(options));
  addExamples(list, [{ run: "npx cadastre move list --unfinished", does: "what each waits for" }]);
}

function shardOption(): Option {
  return new Option("--shard <group>", "look only in this metadata shard").argParser((text) =>
    parseWholeNumber(text, { min: 1, max: 2 ** 32 - 1, what: "a shard" }),
  );
}

function registerById(move: Command, verbs: MoveVerbs): void {
  const verb = (name: string, description: string, does: string): Command => {
    const command = move.command(name).description(description).addOption(shardOption());
    addExamples(command, [{ run: `npx cadastre move ${name} 57`, does }]);
    return command.argument("<move-id>", "move id, as printed by `move list`", parseMoveId);
  };
  verb("get", "Show a move's step, what it waits for, and its estimate.", "show move 57")
    .option("--wait", WAIT_HELP)
    .action((id: Revision, options: MoveOptions) => verbs.get(id, options));
  verb("abort", "Stop a move before its cutover. The source keeps the range.", "stop it").action(
    (id: Revision, options: MoveOptions) => verbs.abort(id, options),
  );
  verb("reverse", "Move a range back while its move is settling.", "undo move 57")
    .option("--wait", WAIT_HELP)
    .action((id: Revision, options: MoveOptions) => verbs.reverse(id, options));
}

function registerEstimate(move: Command, context: CliContext): void {
  const needed = (flags: string, help: string, parse: (text: string) => number): Option =>
    new Option(flags, help).argParser(parse).makeOptionMandatory();
  const command = move
    .command("estimate")
    .description("Work out how long a move would take. It needs no cluster.")
    .addOption(needed("--size <size>", "the size of the range", parseSize))
    .addOption(needed("--copy-rate <rate>", "how fast the snapshot is copied", parsePositiveRate))
    .addOption(needed("--change-rate <rate>", "how fast the range is written", parseRate))
    .addOption(needed("--apply-rate <rate>", "how fast the destination applies", parsePositiveRate))
    .action((options: Record<"size" | "copyRate" | "changeRate" | "applyRate", number>) => {
      const result = estimate(options.size, options);
      context.print({
        json: () => result,
        text: () => fieldLines(estimateFields(result, options)).join("\n"),
      });
    });
  const rates = "--copy-rate 250MB/s --change-rate 20MB/s --apply-rate 100MB/s";
  addExamples(command, [
    { run: `npx cadastre move estimate --size 500GB ${rates}`, does: "about 42 minutes" },
  ]);
}

function parseMoveId(text: string): Revision {
  const id = /^\d{1,16}$/.test(text) ? Number(text) : 0;
  if (id > 0 && Number.isSafeInteger(id)) return id as Revision;
  throw new InvalidArgumentError("Give a move id as `move list` prints it.");
}
