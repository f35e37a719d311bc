// `cadastre release`: gives ranges up in their owner's name. Releasing is the owner's own act,
// done after it has stopped serving; an operator does it for an owner that is known to be stopped,
// and must say so with --yes while the directory still counts its session as open.
import type { Command } from "commander";
import { Option } from "commander";
import type { CallOptions } from "../../library/client/calls/call.ts";
import type { Client } from "../../library/client/client.ts";
import type { ItemOutcome, RangeRecord } from "../../common/wire/api.ts";
import { EXIT } from "../../common/wire/errors.ts";
import { ITEMS_MAX } from "../../common/wire/limits.ts";
import type { CliContext, CommandModule } from "../context.ts";
import { type AllNodes, listAllNodes, nodeNamed } from "./directory/nodes.ts";
import { parseName, parseRangeIds } from "./directory/options.ts";
import { notePartial } from "./directory/partial.ts";
import { availableRanges } from "./directory/ranges.ts";
import { CliError, usageError } from "../messages/failure.ts";
import { failedAfter } from "../messages/follow-up.ts";
import { addExamples } from "../messages/help.ts";
import { incarnationText } from "../render/owner.ts";
import { countText } from "../render/table.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";

const REFUSED_SHOWN_MAX = 10;

interface ReleaseOptions {
  readonly range?: readonly string[];
  readonly node?: string;
  readonly all?: boolean;
  readonly yes?: boolean;
}

export function releaseCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const release = program
        .command("release")
        .summary("Release ranges on behalf of an owner that has stopped.")
        .description(
          "Release ranges on behalf of their owner, which must have stopped serving them.",
        )
        .addOption(
          new Option("--range <ids>", "comma-separated range ids")
            .argParser(parseRangeIds)
            .conflicts(["node", "all"]),
        )
        .option(
          "--node <id>",
          "with --all: release every range that this storage node owns",
          parseName,
        )
        .option("--all", "see --node")
        .option("--yes", "confirm that the owner has stopped serving, although its session is open")
        .action((options: ReleaseOptions) => releaseRanges(world, context, options));
      addExamples(release, [
        { run: "npx cadastre release --range 1.12.0 --yes", does: "one range of a stopped node" },
        {
          run: "npx cadastre release --node n3 --all --yes",
          does: "release all ranges of a stopped node",
        },
      ]);
    },
  };
}

async function releaseRanges(
  world: VerbWorld,
  context: CliContext,
  options: ReleaseOptions,
): Promise<void> {
  checkOptions(options);
  await withConnection(world, context, async ({ client }, call) => {
    const listed = await listAllNodes(client, call);
    const ranges = await rangesToRelease(client, listed, options, call);
    requireConsent(context, ranges, listed, options);
    const outcomes: ItemOutcome[] = [];
    for (const request of requestsOf(ranges)) {
      try {
        outcomes.push(...(await sendRelease(client, request, call)));
      } catch (error) {
        context.note(
          `${released(outcomes)} of ${countText(ranges.length, "range")} released so far`,
        );
        const count = released(outcomes);
        throw count === 0 ? error : failedAfter(`released ${countText(count, "range")}`, error);
      }
    }
    const refused = outcomes.filter((outcome) => outcome.refused !== undefined);
    const unavailableGroups = options.node === undefined ? undefined : listed.unavailableGroups;
    context.print({
      json: () => ({
        outcomes: outcomes.map((outcome) => ({
          rangeId: outcome.rangeId,
          refused: outcome.refused ?? null,
          currentEpoch: String(outcome.currentEpoch),
        })),
        unavailableGroups,
      }),
      text: () => outcomeLines(outcomes, refused).join("\n"),
    });
    if (refused.length > 0) context.setExitCode(EXIT.conflict);
    notePartial(context, { unavailableGroups });
  });
}

function checkOptions(options: ReleaseOptions): void {
  if (options.range !== undefined) return;
  if (options.node === undefined)
    throw usageError("no ranges are named", "give --range, or --node with --all");
  if (options.all !== true) {
    throw usageError("--node alone releases nothing", "add --all to release everything it owns");
  }
}

async function rangesToRelease(
  client: Client,
  listed: AllNodes,
  options: ReleaseOptions,
  call: CallOptions,
): Promise<RangeRecord[]> {
  const ranges: RangeRecord[] = [];
  for (const rangeId of options.range ?? []) {
    const { range } = await client.directory.getRange({ rangeId }, call);
    if (range.descriptor.owner === undefined) {
      throw new CliError({ message: `range ${rangeId} is already unowned`, exit: EXIT.conflict });
    }
    ranges.push(range);
  }
  if (options.node !== undefined) {
    const { nodeId } = nodeNamed(listed.nodes, options.node);
    const found = await availableRanges(client, { nodeId }, listed, call);
    for (const range of found) if (range.descriptor.owner?.nodeId === nodeId) ranges.push(range);
  }
  return ranges;
}

/** An owner that still serves, and whose range goes to another, makes two owners. */
function requireConsent(
  context: CliContext,
  ranges: readonly RangeRecord[],
  { nodes, unavailableGroups }: AllNodes,
  options: ReleaseOptions,
): void {
  const live = ranges.find(({ descriptor: { group, owner } }) => {
    if (unavailableGroups?.includes(group)) return true;
    const node = nodes.find((one) => one.nodeId === owner?.nodeId);
    return node !== undefined && (node.sessionOpen || node.incarnation !== owner?.incarnation);
  });
  const owner = live?.descriptor.owner;
  if (owner === undefined) return;
  const warning = `${incarnationText(owner)} may still be serving: its lease has not expired`;
  if (options.yes !== true) {
    throw new CliError({
      message: warning,
      remedy: "stop it, or wait for the lease to expire; add --yes to confirm that it has stopped",
      exit: EXIT.conflict,
    });
  }
  context.note(`Warning: ${warning}. Released because you confirmed that it has stopped.`);
}

/** Of one owner and one group each, 1,000 items at most. */
function requestsOf(ranges: readonly RangeRecord[]): RangeRecord[][] {
  const requests = new Map<string, RangeRecord[][]>();
  for (const range of ranges) {
    const { owner, group } = range.descriptor;
    const key = `${owner?.nodeId} ${owner?.incarnation} ${group}`;
    const ofKey = requests.get(key) ?? [];
    requests.set(key, ofKey);
    const last = ofKey.at(-1);
    if (last !== undefined && last.length < ITEMS_MAX) last.push(range);
    else ofKey.push([range]);
  }
  return [...requests.values()].flat();
}

async function sendRelease(
  client: Client,
  request: readonly RangeRecord[],
  call: CallOptions,
): Promise<readonly ItemOutcome[]> {
  const first = request[0]?.descriptor;
  if (first?.owner === undefined) return [];
  const answer = await client.ownership.release(
    {
      owner: first.owner,
      group: first.group,
      ranges: request.map(({ descriptor: { rangeId, epoch } }) => ({ rangeId, epoch })),
    },
    call,
  );
  const outcomes: ItemOutcome[] = [];
  for (const [at, outcome] of answer.outcomes.entries()) {
    const range = outcome.mayBeElsewhere ? request[at] : undefined;
    const moved = range && (await inNewShard(client, range, call));
    outcomes.push(...(moved ? await sendRelease(client, [moved], call) : [outcome]));
  }
  return outcomes;
}

/** The range as it was read, in the shard that a split has given it to; undefined: none has. */
async function inNewShard(
  client: Client,
  range: RangeRecord,
  call: CallOptions,
): Promise<RangeRecord | undefined> {
  const { descriptor } = range;
  const start = { keyspace: descriptor.keyspace, span: descriptor.span, pageSize: 1 };
  const { group } = (await client.directory.listRanges(start, call)).header;
  return group === descriptor.group
    ? undefined
    : { ...range, descriptor: { ...descriptor, group } };
}

function outcomeLines(outcomes: readonly ItemOutcome[], refused: readonly ItemOutcome[]): string[] {
  const lines = [`Released ${countText(released(outcomes), "range")}.`];
  for (const outcome of refused.slice(0, REFUSED_SHOWN_MAX)) {
    const { rangeId, refused: why, currentEpoch } = outcome;
    lines.push(`Not released: range ${rangeId}, ${why} (its epoch is ${currentEpoch}).`);
  }
  const more = refused.length - REFUSED_SHOWN_MAX;
  return more > 0 ? [...lines, `And ${more} more were not released.`] : lines;
}

function released(outcomes: readonly ItemOutcome[]): number {
  return outcomes.filter((outcome) => outcome.refused === undefined).length;
}
