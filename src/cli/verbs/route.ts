// `cadastre route KEY`: which range holds a key, under which epoch, and who owns it. An unowned
// range is an answer, too; scripts tell it by exit code 4.
import { Argument, type Command, Option } from "commander";
import type { Bytes } from "../../common/base/bytes.ts";
import type { Revision } from "../../common/base/brands.ts";
import type {
  KeyspaceKind,
  KeyspaceRecord,
  LookupAnswer,
  LookupAtAnswer,
  ReadOptions,
} from "../../common/wire/api.ts";
import { EXIT } from "../../common/wire/errors.ts";
import type { CliContext, CommandModule } from "../context.ts";
import { findKeyspace } from "./directory/keyspaces.ts";
import { parseKey, parseName, parseRevision } from "./directory/options.ts";
import { type KeyOptions, placeKey, tokenOption } from "./directory/positions.ts";
import { resolveTidbForm } from "./directory/tidb-keys.ts";
import { addExamples } from "../messages/help.ts";
import { parsePastTime } from "./history/options.ts";
import { durationToText } from "../render/duration.ts";
import { descriptorJson, headerJson, readJson } from "../render/json.ts";
import { type EitherKind, keyJson, keyText, spanText } from "../render/keys.ts";
import { statesOfCopies } from "./directory/nodes.ts";
import { copiesText, incarnationText, type NodeStates, ownerText } from "../render/owner.ts";
import { countText, fieldLines } from "../render/table.ts";
import { type VerbWorld, withConnection } from "../verb-world.ts";
import { eventJson, eventLine, pastRangeJson } from "./history/events.ts";

interface RouteOptions extends KeyOptions {
  readonly consistency?: "linearizable" | "local";
  readonly atLeast?: Revision;
  readonly atRevision?: Revision;
  readonly at?: number;
}

export function routeCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const route = program
        .command("route")
        .description("Show which range holds a key, and who owns it (exit 4: unowned).")
        .addArgument(
          new Argument(
            "<key>",
            "the key (write bytes as \\xNN or hex:...), or a token if the hash function is " +
              "`given`",
          ).argParser(parseKey),
        )
        .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
        .addOption(tokenOption())
        .addOption(
          new Option("--consistency <level>", "read consistency (default: linearizable)")
            .choices(["linearizable", "local"])
            .conflicts("atLeast"),
        )
        .option(
          "--at-least <revision>",
          "read from any server that has reached this revision",
          parseRevision,
        )
        .addOption(
          new Option("--at-revision <revision>", "who owned the key at this revision")
            .argParser(parseRevision)
            .conflicts(["at", "atLeast", "consistency"]),
        )
        .addOption(
          new Option("--at <time>", "who owned the key then: 2026-03-01T14:30:00Z, or 10m (ago)")
            .argParser((text) => parsePastTime(text, Date.now()))
            .conflicts(["atLeast", "consistency"]),
        )
        .action((key: EitherKind<Bytes>, options: RouteOptions) =>
          showRoute(world, context, key, options),
        );
      addExamples(route, [
        { run: "npx cadastre route user:42 --keyspace demo", does: "who owns this key" },
        { run: "npx cadastre route user:42 --keyspace demo --at 10m", does: "and ten minutes ago" },
        { run: "npx cadastre route --keyspace ring --token -- -42", does: "who owns this token" },
      ]);
    },
  };
}

async function showRoute(
  world: VerbWorld,
  context: CliContext,
  keyGiven: EitherKind<Bytes>,
  options: RouteOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const keyspace = await findKeyspace(client, options.keyspace, call);
    const { name, kind } = keyspace;
    const read = readOptionsOf(options);
    const key = await resolveTidbForm(keyGiven, keyspace, client, call, read);
    const { position, hashedKey } = placeKey(key, keyspace, options, "KEY");
    const { atRevision: revision, at: timeMs } = options;
    if ((revision ?? timeMs) !== undefined) {
      const request = { keyspace: name, key: position, isPosition: true, revision, timeMs };
      return printPastRoute(context, keyspace, await client.directory.lookupAt(request, call));
    }
    const answer = await client.directory.lookup(
      { keyspace: name, key: position, isPosition: true, read },
      call,
    );
    const { descriptor, addresses, intendedNodeId, intendedReplicas } = answer.route;
    // A weaker read must not wait for other servers, as the nodes' states do.
    const isMarked = context.options.output !== "json" && read.kind === "linearizable";
    const states = isMarked ? await statesOfCopies(client, [answer.route], call) : undefined;
    context.print({
      json: () => ({
        ...(kind === "hash" ? { position: keyJson(position, kind) } : {}),
        range: descriptorJson(descriptor, kind),
        addresses,
        intendedNodeId: intendedNodeId ?? null,
        ...(intendedReplicas && { intendedReplicas }),
        ...readJson(answer),
      }),
      text: () => routeText(answer, kind, hashedKey === undefined ? undefined : position, states),
    });
    if (descriptor.owner === undefined) context.setExitCode(EXIT.conflict);
  });
}

function readOptionsOf(options: RouteOptions): ReadOptions {
  if (options.atLeast !== undefined) return { kind: "atLeast", revision: options.atLeast };
  return { kind: options.consistency ?? "linearizable" };
}

function routeText(
  answer: LookupAnswer,
  kind: KeyspaceKind,
  hash: Bytes | undefined,
  states: NodeStates | undefined,
): string {
  const { descriptor, addresses, intendedNodeId } = answer.route;
  const { epoch, owner, rangeId, span } = descriptor;
  const owned: [string, string][] =
    owner === undefined
      ? [["owner", ownerText(owner, intendedNodeId)]]
      : [
          ["owner", incarnationText(owner)],
          ["addresses", addresses.join(", ")],
        ];
  const copies = copiesText(answer.route, states);
  const { staleness } = answer;
  const age =
    staleness === undefined
      ? []
      : [["staleness", stalenessText(staleness.revisions, staleness.confirmedMsAgo)] as const];
  return fieldLines([
    ["range", rangeId],
    ["keyspace", descriptor.keyspace],
    ...(hash === undefined ? [] : [["token", keyText(hash, kind)] as const]),
    ["span", spanText(span, kind)],
    ["epoch", String(epoch)],
    ...owned,
    ...(copies === "" ? [] : [["copies", copies] as const]),
    ["revision", String(answer.header.revision)],
    ...age,
  ]).join("\n");
}

function stalenessText(revisions: number, confirmedMsAgo: number | undefined): string {
  const behind = `${countText(revisions, "revision")} behind what this server knows`;
  return confirmedMsAgo === undefined
    ? `${behind}, never confirmed by a leader`
    : `${behind}, confirmed ${durationToText(confirmedMsAgo)} ago`;
}

// `cadastre route KEY --at` and `--at-revision`: who owned a key then, and the changes before and
// after that moment.

function printPastRoute(
  context: CliContext,
  { name, kind }: KeyspaceRecord,
  { header, range, since, until }: LookupAtAnswer,
): void {
  context.print({
    json: () => ({
      range: { keyspace: name, ...pastRangeJson(range, kind) },
      since: eventJson(since, kind),
      until: eventJson(until, kind),
      header: headerJson(header),
    }),
    text: () =>
      fieldLines([
        ["range", range.rangeId],
        ["keyspace", name],
        ["span", spanText(range.span, kind)],
        ["epoch", String(range.epoch)],
        ["owner", range.owner === undefined ? "UNOWNED" : incarnationText(range.owner)],
        ["since", since === undefined ? "before the retained history" : eventLine(since)],
        ["until", until === undefined ? "now" : eventLine(until)],
      ]).join("\n"),
  });
  if (range.owner === undefined) context.setExitCode(EXIT.conflict);
}
