// `cadastre explain error | route | range`: what an error means and what to do about it, and why a
// key or a range is served by whom, or by nobody. Errors are explained without asking a server.
import { Argument, type Command } from "commander";
import type { Bytes } from "../../../common/base/bytes.ts";
import { printableLine } from "../../../common/base/text/printable.ts";
import { spanContains } from "../../../common/base/span.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { GetRangeAnswer, KeyspaceRecord } from "../../../common/wire/api.ts";
import type { CliContext, CommandModule, JsonValue } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { listAllNodes } from "../directory/nodes.ts";
import { parseKey, parseName, parseRangeId } from "../directory/options.ts";
import { placementOfRange } from "../directory/placement.ts";
import { type KeyOptions, placeKey, tokenOption } from "../directory/positions.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";
import { allErrorsAnswer, errorAnswer } from "./explain-error.ts";
import { explainHolder, leaseRemainingMaxMs, type RangeFacts } from "./explain-range.ts";
import { addExamples } from "../../messages/help.ts";
import { rangeJson, readJson } from "../../render/json.ts";
import { type EitherKind, keyJson, keyText, spanText } from "../../render/keys.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

export function explainCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const explain = program
        .command("explain")
        .description("Explain an error, or who owns a key or a range, and why.");
      addExamples(explain, [
        { run: "npx cadastre explain error STALE_EPOCH", does: "what it means, what to do" },
        { run: "npx cadastre explain route user:42 --keyspace demo", does: "why this owner" },
        { run: "npx cadastre explain range 1.12.0", does: "why a range has no owner" },
      ]);
      registerError(explain, context);
      registerRoute(explain, context, world);
      registerRange(explain, context, world);
    },
  };
}

function registerError(explain: Command, context: CliContext): void {
  const error = explain
    .command("error")
    .description("Explain what an error means, what to do, and whether a retry is safe.")
    .argument("[code]", "error reason, such as STALE_EPOCH; omit it to list all")
    .action(async (code: string | undefined) => {
      const { readReasonTexts } = await import("../../../common/wire/errors/texts.ts");
      const texts = readReasonTexts();
      context.print(
        code === undefined ? allErrorsAnswer(texts, context.options) : errorAnswer(code, texts),
      );
    });
  addExamples(error, [
    { run: "npx cadastre explain error STALE_EPOCH", does: "one error" },
    { run: "npx cadastre explain error", does: "all of them" },
  ]);
}

function registerRoute(explain: Command, context: CliContext, world: VerbWorld): void {
  const route = explain
    .command("route")
    .description("Explain which range holds a key, who owns it until when, and who is next.")
    .addArgument(
      new Argument("<key>", "the key, written as for `cadastre route`").argParser(parseKey),
    )
    .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
    .addOption(tokenOption())
    .action((key: EitherKind<Bytes>, options: KeyOptions) =>
      explainRoute(world, context, key, options),
    );
  addExamples(route, [
    { run: "npx cadastre explain route user:42 --keyspace demo", does: "why this owner" },
    { run: "npx cadastre explain route --keyspace ring --token -- -42", does: "explain a token" },
  ]);
}

function registerRange(explain: Command, context: CliContext, world: VerbWorld): void {
  const range = explain
    .command("range")
    .description("Explain who owns a range until when and who is next, or why it has no owner.")
    .argument("<range-id>", "range id, as printed by `range list`", parseRangeId)
    .action((rangeId: string) => explainRange(world, context, rangeId));
  addExamples(range, [
    { run: "npx cadastre explain range 1.12.0", does: "who owns it, or why nobody does" },
    { run: "npx cadastre explain range 1.12.0 -o json", does: "the same as JSON" },
  ]);
}

async function explainRoute(
  world: VerbWorld,
  context: CliContext,
  keyGiven: EitherKind<Bytes>,
  options: KeyOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const keyspace = await findKeyspace(client, options.keyspace, call);
    const { name, kind } = keyspace;
    const key = await resolveTidbForm(keyGiven, keyspace, client, call);
    const { position, hashedKey } = placeKey(key, keyspace, options, "KEY");
    const answer = await rangeOfKey(client, { keyspace: name, key: position }, call);
    const { nodes } = await listAllNodes(client, call);
    const where = options.keyspace === undefined ? `${name}, the only one,` : name;
    const origin =
      hashedKey === undefined
        ? ""
        : ` (${keyspace.hashFunction} of ${keyText(hashedKey, "range")})`;
    const subject = `${kind === "hash" ? "Token" : "Key"} ${keyText(position, kind)}${origin}`;
    const { rangeId } = answer.range.descriptor;
    const why = whyThere(answer, keyspace);
    const place = `${subject} of keyspace ${where} is in range ${rangeId}: ${why}.`;
    const facts = {
      answer,
      keyspace,
      nodes,
      placement: await placementOf(client, answer, keyspace, call),
    };
    printExplanation(context, facts, place, {
      key: hashedKey === undefined ? keyJson(position, kind) : keyJson(hashedKey, "range"),
      ...(kind === "hash" ? { position: keyJson(position, kind) } : {}),
    });
  });
}

/** The range as it is when it is looked at: it may have been split since the key was looked up. */
async function rangeOfKey(
  client: Client,
  input: { readonly keyspace: string; readonly key: Bytes },
  call: CallOptions,
): Promise<GetRangeAnswer> {
  for (;;) {
    const { route } = await client.directory.lookup({ ...input, isPosition: true }, call);
    const answer = await client.directory.getRange({ rangeId: route.descriptor.rangeId }, call);
    if (spanContains(answer.range.descriptor.span, input.key)) return answer;
  }
}

function whyThere({ range }: GetRangeAnswer, { kind }: KeyspaceRecord): string {
  const { startKey, endKey } = range.descriptor.span;
  const bounds = [
    ...(startKey.length === 0 ? [] : [`not below ${keyText(startKey, kind)}, where it begins`]),
    ...(endKey === undefined ? [] : [`below ${keyText(endKey, kind)}, where the next one begins`]),
  ];
  return bounds.length === 0 ? "the keyspace has no other range" : `it is ${bounds.join(", and ")}`;
}

async function explainRange(world: VerbWorld, context: CliContext, rangeId: string): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const answer = await client.directory.getRange({ rangeId }, call);
    const { descriptor } = answer.range;
    const keyspace = await findKeyspace(client, descriptor.keyspace, call);
    const { nodes } = await listAllNodes(client, call);
    const span = spanText(descriptor.span, keyspace.kind);
    const place = `Range ${rangeId} is ${span} of keyspace ${keyspace.name}.`;
    const placement = await placementOf(client, answer, keyspace, call);
    printExplanation(context, { answer, keyspace, nodes, placement }, place, {});
  });
}

/** A manual keyspace has nothing to add, unless somebody must have the range's data. */
async function placementOf(
  client: Client,
  { range }: GetRangeAnswer,
  { deleting, placement }: KeyspaceRecord,
  call: CallOptions,
): Promise<RangeFacts["placement"]> {
  const isPlain = placement !== "auto" && deleting !== true && range.mustHoldEpoch === 0;
  return isPlain ? undefined : await placementOfRange(client, range.descriptor.rangeId, call);
}

function printExplanation(
  context: CliContext,
  facts: RangeFacts,
  place: string,
  subject: { readonly key?: JsonValue; readonly position?: JsonValue },
): void {
  const { answer, keyspace } = facts;
  const { sentences, next } = explainHolder(facts);
  const explanation = [place, ...sentences];
  const rules = facts.placement?.rules ?? [];
  const verdicts = rules.map((one) => `  ${one.isMet ? "yes" : "no "}  ${one.message}`);
  const lines = [...explanation, ...(rules.length > 0 ? ["Rules:", ...verdicts] : [])];
  context.print({
    json: () => ({
      ...subject,
      explanation,
      placementReason: facts.placement?.reason ?? "manual",
      ...(rules.length > 0 ? { rules: rules.map((one) => ({ ...one })) } : {}),
      holderNodeId: facts.placement?.holderNodeId ?? null,
      next: { purpose: next.purpose, command: next.command },
      range: rangeJson(answer.range, keyspace.kind),
      leaseRemainingMs: String(answer.leaseRemainingMs),
      leaseRemainingMaxMs: String(leaseRemainingMaxMs(facts)),
      ...readJson(answer),
    }),
    text: () => [...lines, `${next.purpose}: ${next.command}`].map(printableLine).join("\n"),
  });
}
