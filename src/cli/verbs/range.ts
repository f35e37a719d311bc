// `cadastre range list` and `cadastre range get`: the ranges of a keyspace in key order, page by
// page, and one range with what is left of its lease.
import type { Command } from "commander";
import type { Bytes } from "../../common/base/bytes.ts";
import { type Span, WHOLE_SPAN } from "../../common/base/span.ts";
import type { CallOptions } from "../../library/client/calls/call.ts";
import type { Client } from "../../library/client/client.ts";
import type { ListRangesInput } from "../../library/client/requests.ts";
import { spanToArgument } from "../../common/keys/span-text.ts";
import { keyToToken } from "../../common/keys/token.ts";
import type {
  GetRangeAnswer,
  KeyspaceKind,
  ListRangesAnswer,
  RangeRecord,
} from "../../common/wire/api.ts";
import { PAGE_SIZE_DEFAULT } from "../../common/wire/limits.ts";
import { type CliContext, type CommandModule, toJsonText } from "../context.ts";
import { keyspaceAction } from "./directory/keyspace-argument.ts";
import { findKeyspace, listAllKeyspaces } from "./directory/keyspaces.ts";
import {
  parseName,
  parsePageSize,
  parseRangeId,
  parseSpan,
  valueOfKind,
} from "./directory/options.ts";
import { rangePages } from "./directory/ranges.ts";
import { resolveTidbForm } from "./directory/tidb-keys.ts";
import { addExamples } from "../messages/help.ts";
import { durationToText } from "../render/duration.ts";
import { headerJson, rangeJson, readJson } from "../render/json.ts";
import { type EitherKind, spanText } from "../render/keys.ts";
import { statesOfCopies } from "./directory/nodes.ts";
import {
  copiesText,
  holderText,
  incarnationText,
  type NodeStates,
  ownerText,
} from "../render/owner.ts";
import { type Column, countText, fieldLines, Table } from "../render/table.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";
import { registerCheck } from "./move/range-check.ts";
import { registerHistory } from "./history/range-history.ts";

const LIMIT_DEFAULT = 100;

const COLUMNS: readonly Column[] = [
  { title: "RANGE" },
  { title: "SPAN" },
  { title: "EPOCH", align: "right" },
  { title: "ACCEPTED", align: "right" },
  { title: "OWNER" },
];

interface ListOptions {
  readonly span?: EitherKind<Span>;
  readonly node?: string;
  readonly unowned?: boolean;
  readonly limit?: number;
  readonly all?: boolean;
  readonly pageToken?: string;
}

export function rangeCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const range = program.command("range").description("List and inspect ranges.");
      addExamples(range, [
        { run: "npx cadastre range list demo", does: "the ranges of a keyspace" },
        { run: "npx cadastre range get 1.12.0", does: "one range in detail" },
      ]);
      registerList(range, context, world);
      registerGet(range, context, world);
      registerHistory(range, context, world);
      registerCheck(range, context, world);
    },
  };
}

function registerList(range: Command, context: CliContext, world: VerbWorld): void {
  const list = range
    .command("list")
    .description("List the ranges of a keyspace in key order.")
    .option(
      "--span <A..B>",
      "only ranges that overlap this span; either side may be empty",
      parseSpan,
    )
    .option("--node <id>", "only ranges that this storage node owns", parseName)
    .option("--unowned", "only ranges without an owner")
    .option("--limit <n>", `ranges per page (default: ${LIMIT_DEFAULT})`, parsePageSize)
    .option("--all", "fetch all pages")
    .option("--page-token <token>", "continue from the nextPageToken of an earlier response");
  keyspaceAction<ListOptions>(list, "keyspace name", (keyspace, options) =>
    listRanges(world, context, keyspace, options),
  );
  addExamples(list, [
    { run: "npx cadastre range list demo --limit 20", does: "the first ranges" },
    { run: "npx cadastre range list demo --span g..m --unowned", does: "unowned ranges in a span" },
  ]);
}

function registerGet(range: Command, context: CliContext, world: VerbWorld): void {
  const get = range
    .command("get")
    .description("Show one range: owner, epoch, remaining lease and successor.")
    .argument("<range-id>", "range id, as printed by `range list`", parseRangeId)
    .action((rangeId: string) => showRange(world, context, rangeId));
  addExamples(get, [
    { run: "npx cadastre range get 1.12.0", does: "show a range" },
    { run: "npx cadastre range get 1.12.0 -o json", does: "the same as JSON" },
  ]);
}

async function listRanges(
  world: VerbWorld,
  context: CliContext,
  name: string,
  options: ListOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const { kind } = await findKeyspace(client, name, call);
    const given =
      options.span && (await resolveTidbForm(options.span, { name, kind }, client, call));
    const span = given === undefined ? WHOLE_SPAN : valueOfKind(given, kind, "--span");
    const input: ListRangesInput = {
      keyspace: name,
      span,
      nodeId: options.node,
      unownedOnly: options.unowned === true,
      pageSize: options.limit ?? (options.all === true ? PAGE_SIZE_DEFAULT : LIMIT_DEFAULT),
      pageToken: options.pageToken ?? "",
    };
    const pages = rangePages(client, input, call);
    const wanted = options.all === true ? pages : firstFilled(pages);
    if (context.options.output === "json") return printJson(context, wanted, kind);
    const last = await printTables(context, wanted, kind, (ranges) =>
      statesOfCopies(client, ranges, call),
    );
    if (last.count === 0) {
      context.note(isFiltered(options) ? "No range matches." : "There are no ranges.");
    } else if (last.startOfRest !== undefined) {
      const rest = spanArgument({ startKey: last.startOfRest, endKey: span.endKey }, kind);
      const isCertain = options.node === undefined && options.unowned !== true;
      const more = isCertain ? "there are more" : "there may be more";
      context.note(
        `${countText(last.count, "range")}, and ${more}: add --all or a larger --limit, or ` +
          `continue with --span '${rest}'`,
      );
    }
  });
}

function isFiltered(options: ListOptions): boolean {
  return [options.span, options.node, options.unowned].some((filter) => filter !== undefined);
}

/** The first page that has ranges: a filter may leave pages empty. */
async function* firstFilled(
  pages: AsyncGenerator<ListRangesAnswer>,
): AsyncGenerator<ListRangesAnswer> {
  for await (const page of pages) {
    if (page.ranges.length === 0 && page.nextPageToken !== "") continue;
    yield page;
    return;
  }
}

interface Printed {
  readonly count: number;
  /** Where the next page begins; undefined: that was all. */
  readonly startOfRest: Bytes | undefined;
}

async function printTables(
  context: CliContext,
  pages: AsyncGenerator<ListRangesAnswer>,
  kind: KeyspaceKind,
  askStates: (ranges: readonly RangeRecord[]) => Promise<NodeStates | undefined>,
): Promise<Printed> {
  const { color } = context.options;
  const plain = new Table(COLUMNS, { color });
  const withCopies = new Table([...COLUMNS, { title: "COPIES" }], { color });
  let table = plain;
  let states: NodeStates | undefined;
  let count = 0;
  let startOfRest: Bytes | undefined;
  for await (const { ranges, nextPageToken } of pages) {
    if (nextPageToken === "") startOfRest = undefined;
    const last = ranges.at(-1);
    if (last === undefined) continue;
    count += ranges.length;
    startOfRest = nextPageToken === "" ? undefined : last.descriptor.span.endKey;
    if (ranges.some((record) => copiesText(record) !== "")) table = withCopies;
    states ??= await askStates(ranges);
    const lines = table.lines(ranges.map((record) => rowOf(record, kind, states)));
    context.stdout.write(`${lines.join("\n")}\n`);
  }
  return { count, startOfRest };
}

function spanArgument(span: Span, kind: KeyspaceKind): string {
  if (kind === "range") return spanToArgument(span);
  const start = keyToToken(span.startKey);
  const end = span.endKey === undefined ? undefined : keyToToken(span.endKey);
  return `${start.ok ? start.value : ""}..${end?.ok === true ? end.value : ""}`;
}

/** One document, written page by page: a million ranges never stand in memory at once. */
async function printJson(
  context: CliContext,
  pages: AsyncGenerator<ListRangesAnswer>,
  kind: KeyspaceKind,
): Promise<void> {
  let hasBegun = false;
  let count = 0;
  let nextPageToken = "";
  for await (const page of pages) {
    ({ nextPageToken } = page);
    if (!hasBegun) {
      hasBegun = true;
      context.stdout.write(`{"header":${toJsonText(headerJson(page.header))},"ranges":[`);
    }
    for (const record of page.ranges) {
      context.stdout.write((count++ === 0 ? "" : ",") + toJsonText(rangeJson(record, kind)));
    }
  }
  const token = toJsonText(nextPageToken === "" ? null : nextPageToken);
  context.stdout.write(`],"nextPageToken":${token}}\n`);
}

function rowOf(record: RangeRecord, kind: KeyspaceKind, states: NodeStates | undefined): string[] {
  const { rangeId, span, epoch } = record.descriptor;
  const accepted = record.acceptedEpoch === 0 ? "-" : String(record.acceptedEpoch);
  return [
    rangeId,
    spanText(span, kind),
    String(epoch),
    accepted,
    holderText(record),
    copiesText(record, states),
  ];
}

async function showRange(world: VerbWorld, context: CliContext, rangeId: string): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const answer = await client.directory.getRange({ rangeId }, call);
    const kind = await kindOf(client, answer.range.descriptor.keyspace, call);
    const isText = context.options.output !== "json";
    const states = isText ? await statesOfCopies(client, [answer.range], call) : undefined;
    context.print({
      json: () => ({
        range: rangeJson(answer.range, kind),
        leaseRemainingMs: String(answer.leaseRemainingMs),
        addresses: answer.addresses,
        ...readJson(answer),
      }),
      text: () => rangeText(answer, kind, states),
    });
  });
}

async function kindOf(client: Client, name: string, call: CallOptions): Promise<KeyspaceKind> {
  const { keyspaces } = await listAllKeyspaces(client, call);
  return keyspaces.find((keyspace) => keyspace.name === name)?.kind ?? "range";
}

function rangeText(
  answer: GetRangeAnswer,
  kind: KeyspaceKind,
  states: NodeStates | undefined,
): string {
  const { range, addresses, leaseRemainingMs, header } = answer;
  const { descriptor, successor, intendedNodeId, acceptedEpoch } = range;
  const { owner } = descriptor;
  const fields: [string, string][] = [
    ["range", descriptor.rangeId],
    ["keyspace", descriptor.keyspace],
    ["span", spanText(descriptor.span, kind)],
    ["epoch", descriptor.epoch === 0 ? "0 (never granted)" : String(descriptor.epoch)],
    ["accepted epoch", acceptedEpoch === 0 ? "none yet" : String(acceptedEpoch)],
    ["owner", owner === undefined ? ownerText(owner, intendedNodeId) : incarnationText(owner)],
  ];
  if (owner !== undefined) {
    fields.push(
      ["addresses", addresses.join(", ")],
      ["lease left", durationToText(leaseRemainingMs)],
    );
  }
  const copies = copiesText(range, states);
  if (copies !== "") fields.push(["copies", copies]);
  if (range.overlapMs > 0) {
    const most = durationToText(range.overlapMs);
    fields.push(["granted at once", `an earlier owner may serve it for ${most} more`]);
  }
  if (successor !== undefined) {
    const asked = range.handOverRevision === 0 ? "" : ", hand-over requested";
    fields.push(["successor", incarnationText(successor) + asked]);
  }
  if (owner !== undefined && intendedNodeId !== undefined)
    fields.push(["intended for", intendedNodeId]);
  fields.push(
    ["descriptor revision", String(descriptor.descriptorRevision)],
    ["revision", String(header.revision)],
  );
  return fieldLines(fields).join("\n");
}
