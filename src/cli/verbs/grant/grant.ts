// `cadastre grant`: gives ranges to storage nodes, spread in contiguous blocks; on an owned range
// it records a successor, and with `--hand-over` asks the owner to stop for it; `--now` takes it
// from the owner at once, for a reason that has to be given. `--withdraw` takes a successor back.
import { type Command, InvalidArgumentError, Option } from "commander";
import { type Span, WHOLE_SPAN } from "../../../common/base/span.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { KeyspaceRecord, RangeRecord } from "../../../common/wire/api.ts";
import { WHY_CHARS_MAX } from "../../../common/wire/limits.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { requireSessions } from "../directory/nodes.ts";
import { confirmNotJoined, noteNotJoined, notJoinedOption } from "../directory/not-joined.ts";
import {
  parseName,
  parseNames,
  parseRangeIds,
  parseSpan,
  valueOfKind,
} from "../directory/options.ts";
import { type Selection, selectRanges } from "../directory/ranges.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { dryRun, refuseWithoutData } from "./dry-run.ts";
import { exitOfReport, grantAnswer, incompleteError } from "./grant-report.ts";
import { sendGrants } from "./send-grants.ts";
import { spreadEvenly } from "./spread.ts";
import { addExamples } from "../../messages/help.ts";
import type { EitherKind } from "../../render/keys.ts";
import { countText, groupDigits } from "../../render/table.ts";
import { reasonOption } from "../history/options.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { rangeJson } from "../../render/json.ts";
import { holderText } from "../../render/owner.ts";

interface GrantVerbOptions {
  readonly keyspace?: string;
  readonly range?: readonly string[];
  readonly span?: EitherKind<Span>;
  readonly all?: boolean;
  readonly to?: readonly string[];
  readonly onlyUnowned?: boolean;
  readonly handOver?: boolean;
  readonly reason?: string;
  readonly now?: string;
  readonly hasData?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly withdraw?: boolean;
}

const EXAMPLES = [
  {
    run: "npx cadastre grant --keyspace demo --all --to n1,n2,n3",
    does: "spread all ranges",
  },
  {
    run: "npx cadastre grant --range 1.12.0 --to n2 --hand-over",
    does: "ask the owner to hand a range over",
  },
  {
    run: 'npx cadastre grant --range 1.12.0 --to n2 --now "n1 hangs"',
    does: "take a range at once, without waiting for its owner",
  },
  { run: "npx cadastre grant --withdraw --range 1.12.0", does: "withdraw a successor" },
] as const;

export function grantCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const grant = program
        .command("grant")
        .summary("Grant ranges to storage nodes, or move them to other nodes.")
        .description(
          "Grant ranges to storage nodes. Several nodes get contiguous blocks whose sizes " +
            "differ by at most one range. An owned range gets a successor, which takes over " +
            "when the current lease ends or, with --hand-over, as soon as the owner has " +
            "drained it. With --now the owner changes at once, and the old owner may still be " +
            "serving the range.",
        )
        .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
        .addOption(
          new Option("--range <ids>", "comma-separated range ids")
            .argParser(parseRangeIds)
            .conflicts(["span", "all"]),
        )
        .addOption(
          new Option("--span <A..B>", "the ranges that overlap this span")
            .argParser(parseSpan)
            .conflicts("all"),
        )
        .option("--all", "every range of the keyspace")
        .option("--to <nodes>", "comma-separated storage node ids", parseNames)
        .option("--only-unowned", "skip ranges that have an owner")
        .addOption(
          new Option(
            "--hand-over",
            "ask the owners to drain and release the ranges before their leases end",
          ).conflicts("onlyUnowned"),
        )
        .addOption(reasonOption().conflicts(["now", "withdraw"]))
        .addOption(
          new Option("--now <why>", "take owned ranges at once, and record this reason")
            .argParser(parseWhy)
            .conflicts(["onlyUnowned", "handOver"]),
        )
        .option(
          "--has-data",
          "for local data: confirm that the nodes have a copy of the previous owner's data",
        )
        .option("--dry-run", "show what would happen to each range, and change nothing")
        .addOption(notJoinedOption())
        .addOption(
          new Option("--withdraw", "withdraw the successor of --range").conflicts([
            "to",
            "span",
            "all",
            "onlyUnowned",
            "handOver",
            "now",
            "dryRun",
          ]),
        )
        .action((options: GrantVerbOptions) =>
          options.withdraw === true
            ? withdraw(world, context, options)
            : grantRanges(world, context, options),
        );
      addExamples(grant, EXAMPLES);
    },
  };
}

/** The next option is no reason. */
function parseWhy(text: string): string {
  const why = text.trim();
  if (why !== "" && !why.startsWith("-") && why.length <= WHY_CHARS_MAX) return why;
  throw new InvalidArgumentError(
    `Two owners may serve the ranges for a while, so give a reason of 1 to ${WHY_CHARS_MAX} ` +
      "characters.",
  );
}

async function grantRanges(
  world: VerbWorld,
  context: CliContext,
  options: GrantVerbOptions,
): Promise<void> {
  const { to: nodeIds } = options;
  if (nodeIds === undefined)
    throw usageError("--to is missing", "name the storage nodes: --to ID,ID");
  if (options.range === undefined && options.span === undefined && options.all !== true) {
    throw usageError("no ranges are named", "give --range, --span or --all");
  }
  await withConnection(world, context, async (connection, call) => {
    const name = options.keyspace ?? (await keyspaceOfRange(connection.client, options, call));
    const keyspace = await findKeyspace(connection.client, name, call);
    const span =
      options.span && (await resolveTidbForm(options.span, keyspace, connection.client, call));
    const selection = selectionOf(span === undefined ? options : { ...options, span }, keyspace);
    const nodes = await requireSessions(connection.client, nodeIds, call);
    const ranges = await rangesToGrant(connection.client, keyspace, selection, options, call);
    if (ranges.length === 0) context.note("There are no ranges to grant.");
    const notJoined = ranges.length === 0 ? [] : noteNotJoined(context, nodes, keyspace.name);
    if (options.dryRun === true) {
      const { handOver = false, now } = options;
      const manner = { handOver, isNow: now !== undefined, kind: keyspace.kind, notJoined };
      const assignments = spreadEvenly(ranges, nodeIds);
      if (needsData(keyspace, options))
        await refuseWithoutData(connection.client, assignments, call);
      context.print(await dryRun(connection.client, assignments, manner, call));
      return;
    }
    await confirmNotJoined(world, context, notJoined, options);
    const what = { ranges, nodeIds, notJoined, keyspace, options };
    await grantAndReport(world, context, connection.client, what);
  });
}

function needsData({ dataKind }: KeyspaceRecord, { hasData }: GrantVerbOptions): boolean {
  return dataKind === "local" && hasData !== true;
}

async function grantAndReport(
  world: VerbWorld,
  context: CliContext,
  client: Client,
  what: {
    readonly ranges: readonly RangeRecord[];
    readonly nodeIds: readonly string[];
    readonly notJoined: readonly string[];
    readonly keyspace: KeyspaceRecord;
    readonly options: GrantVerbOptions;
  },
): Promise<void> {
  const { ranges, nodeIds, notJoined, keyspace } = what;
  const interrupt = world.catchInterrupt();
  try {
    const report = await sendGrants(client, spreadEvenly(ranges, nodeIds), {
      onlyUnowned: what.options.onlyUnowned === true,
      handOver: what.options.handOver === true,
      nowWhy: what.options.now,
      reason: what.options.reason,
      requireData: needsData(keyspace, what.options),
      call: { deadlineMs: context.options.timeoutMs },
      signal: interrupt.signal,
      onProgress: (done) => {
        if (done < ranges.length)
          context.note(`${groupDigits(done)} of ${countText(ranges.length, "range")}`);
      },
    });
    const { color } = context.options;
    context.print(grantAnswer(report, { nodeIds, notJoined, kind: keyspace.kind, color }));
    if (keyspace.placement === "auto" && report.done.length > 0) {
      context.note(
        `Keyspace ${keyspace.name} is placed automatically: these ranges may move again.`,
      );
    }
    context.setExitCode(exitOfReport(report));
    const error = incompleteError(report);
    if (error !== undefined) throw error;
  } finally {
    interrupt.dispose();
  }
}

async function rangesToGrant(
  client: Client,
  keyspace: KeyspaceRecord,
  selection: Selection,
  options: GrantVerbOptions,
  call: CallOptions,
): Promise<RangeRecord[]> {
  const unownedOnly = options.onlyUnowned === true;
  const selected = await selectRanges(client, keyspace, selection, { ...call, unownedOnly });
  return unownedOnly
    ? selected.filter(({ descriptor }) => descriptor.owner === undefined)
    : selected;
}

/** Range ids name their keyspace themselves. */
async function keyspaceOfRange(
  client: Client,
  options: GrantVerbOptions,
  call: CallOptions,
): Promise<string | undefined> {
  const rangeId = options.range?.[0];
  if (rangeId === undefined) return undefined;
  const { range } = await client.directory.getRange({ rangeId }, call);
  return range.descriptor.keyspace;
}

function selectionOf(options: GrantVerbOptions, keyspace: KeyspaceRecord): Selection {
  const { range, span } = options;
  if (range !== undefined) return { kind: "ids", ids: range };
  if (span === undefined) return { kind: "span", span: WHOLE_SPAN };
  return { kind: "span", span: valueOfKind(span, keyspace.kind, "--span") };
}

async function withdraw(
  world: VerbWorld,
  context: CliContext,
  options: GrantVerbOptions,
): Promise<void> {
  const [rangeId, ...others] = options.range ?? [];
  if (rangeId === undefined || others.length > 0) {
    throw usageError("--withdraw needs exactly one range", "name it: --withdraw --range ID");
  }
  await withConnection(world, context, ({ client }, call) =>
    withdrawSuccessor(client, context, rangeId, call),
  );
}

// Takes back the successor that was recorded for a range, as long as the present owner holds it and
// nothing else has changed.

async function withdrawSuccessor(
  client: Client,
  context: CliContext,
  rangeId: string,
  call: CallOptions,
): Promise<void> {
  const { range: before } = await client.directory.getRange({ rangeId }, call);
  const { descriptor, successor } = before;
  if (successor === undefined) {
    throw new CliError({
      message: `range ${rangeId} has no successor (${holderText(before)})`,
      exit: EXIT.conflict,
    });
  }
  const { kind } = await findKeyspace(client, descriptor.keyspace, call);
  const { range } = await client.ownership.withdrawSuccessor(
    {
      group: descriptor.group,
      rangeId,
      expectedEpoch: descriptor.epoch,
      expectedDescriptorRevision: descriptor.descriptorRevision,
    },
    call,
  );
  context.print({
    json: () => ({ range: rangeJson(range, kind) }),
    text: () =>
      `Range ${rangeId} stays with ${holderText(range)}; ${successor.nodeId} is withdrawn.`,
  });
}
