// `cadastre balancer spread`: splits a span and deals its ranges to several nodes before a known
// peak. Each step is an ordinary split, hand-over or move, and a second run skips what is done.
import type { Command } from "commander";
import { defined } from "../../../common/base/assert.ts";
import { type Bytes, bytesEqual } from "../../../common/base/bytes.ts";
import { type Span, spanContains } from "../../../common/base/span.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { expectedOf } from "../../../library/client/expected-range.ts";
import type { Descriptor, KeyspaceRecord } from "../../../common/wire/api.ts";
import type { CliContext } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { requireSessions } from "../directory/nodes.ts";
import { confirmNotJoined, noteNotJoined, notJoinedJson } from "../directory/not-joined.ts";
import { parseKey, parseName, parseNames, parseSpan, valueOfKind } from "../directory/options.ts";
import { allRanges } from "../directory/ranges.ts";
import { resolveTidbForm } from "../directory/tidb-keys.ts";
import { usageError } from "../../messages/failure.ts";
import { afterChange } from "../../messages/follow-up.ts";
import { addExamples } from "../../messages/help.ts";
import { MoveVerbs } from "../move/move-verbs.ts";
import { type EitherKind, keyText } from "../../render/keys.ts";
import { countText } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { addBoundsOptions, type BoundsOptions, changeBounds } from "./change-bounds.ts";
import { confirmParting } from "../keyspace/tenants.ts";

const KEYS_MAX = 1_000;

interface SpreadOptions extends BoundsOptions {
  readonly keyspace?: string;
  readonly span: EitherKind<Span>;
  readonly at?: readonly EitherKind<Bytes>[];
  readonly to: readonly string[];
  readonly yes?: boolean;
}

interface Spreading {
  readonly world: VerbWorld;
  readonly context: CliContext;
  readonly client: Client;
  readonly call: CallOptions;
  readonly keyspace: KeyspaceRecord;
  readonly options: SpreadOptions;
}

export function addSpreadVerb(balancer: Command, world: VerbWorld, context: CliContext): void {
  const command = balancer
    .command("spread")
    .description("Split a span and deal its ranges to several nodes, before a known peak.")
    .option("--keyspace <name>", "keyspace (required if there are several)", parseName)
    .requiredOption("--span <A..B>", "the keys, or in a hash keyspace the tokens", parseSpan)
    .option("--at <keys>", `up to ${KEYS_MAX} comma-separated split points in the span`, (text) =>
      text.split(",").map(parseKey),
    )
    .requiredOption("--to <nodes>", "comma-separated storage node ids", parseNames)
    .option("--yes", "do not ask if a node did not join for the keyspace, or a tenant is split")
    .action((options: SpreadOptions) =>
      withConnection(world, context, async ({ client }, call) => {
        const keyspace = await findKeyspace(client, options.keyspace, call);
        await spread({ world, context, client, call, keyspace, options });
      }),
    );
  addExamples(addBoundsOptions(command), [
    { run: "npx cadastre balancer spread --span a..d --at b,c --to n1,n2,n3", does: "one each" },
    { run: "npx cadastre balancer spread --span a..d --to n1,n2", does: "its present ranges" },
  ]);
}

async function spread(spreading: Spreading): Promise<void> {
  const { call, client, context, keyspace, options, world } = spreading;
  const { span, keys } = await readPoints(spreading);
  await confirmParting(
    spreading,
    keyspace,
    [span.startKey, ...keys, span.endKey ?? span.startKey],
    options,
  );
  const named = await requireSessions(client, options.to, call);
  const notJoined = noteNotJoined(context, named, keyspace.name);
  await confirmNotJoined(world, context, notJoined, options);
  const ranges = await afterChange("the span may be partly spread", deal(spreading, span, keys));
  const nodes = countText(Math.min(ranges.length, options.to.length), "node");
  context.print({
    json: () => ({ keyspace: keyspace.name, ranges, ...notJoinedJson(notJoined) }),
    text: () => `Dealt ${countText(ranges.length, "range")} to ${nodes}.`,
  });
  if (keyspace.placement === "auto") {
    context.note("The balancer may move them again, unless `cadastre balancer pause` holds it.");
  }
}

async function deal(
  spreading: Spreading,
  span: Span,
  keys: readonly Bytes[],
): Promise<{ rangeId: string; nodeId: string }[]> {
  const { call, client, keyspace, options } = spreading;
  for (const key of [span.startKey, ...keys, span.endKey]) {
    if (key !== undefined) await splitAt(spreading, key);
  }
  const listed = await allRanges(client, { keyspace: keyspace.name, span }, call);
  // Neighbours go to different nodes, so the balancer does not merge them while they are idle.
  const ranges = listed.map(({ descriptor: { rangeId } }, at) => ({
    rangeId,
    nodeId: defined(options.to[at % options.to.length], "--to names a node"),
  }));
  for (const { nodeId, rangeId } of ranges) await assign(spreading, rangeId, nodeId);
  return ranges;
}

async function readPoints(spreading: Spreading): Promise<{ span: Span; keys: Bytes[] }> {
  const { call, client, keyspace, options } = spreading;
  const { at = [] } = options;
  if (at.length > KEYS_MAX) {
    throw usageError(`--at has more than ${KEYS_MAX} keys`, "spread the span in parts");
  }
  const read = async <T>(given: EitherKind<T>, flag: string): Promise<T> =>
    valueOfKind(await resolveTidbForm(given, keyspace, client, call), keyspace.kind, flag);
  const span = await read(options.span, "--span");
  const keys = await Promise.all(at.map((key) => read(key, "--at")));
  const outside = keys.find((key) => !spanContains(span, key));
  if (outside === undefined) return { span, keys };
  const shown = keyText(outside, keyspace.kind);
  throw usageError(`--at: "${shown}" is outside the span`, "leave it out, or widen --span");
}

async function splitAt(spreading: Spreading, splitKey: Bytes): Promise<void> {
  const { call, client, keyspace, options } = spreading;
  if (splitKey.length === 0) return;
  const { route } = await client.directory.lookup(
    { keyspace: keyspace.name, key: splitKey, isPosition: true },
    call,
  );
  const left = route.descriptor;
  if (bytesEqual(left.span.startKey, splitKey)) return;
  const send = (range: Descriptor, atOnce: boolean) => {
    const request = { group: range.group, range: expectedOf(range), splitKey, atOnce };
    return client.ownership.splitRange(request, call);
  };
  await changeBounds(spreading, { left, send }, options, call);
}

async function assign(spreading: Spreading, rangeId: string, nodeId: string): Promise<void> {
  const { call, client, context, keyspace, world } = spreading;
  const { descriptor, successor } = (await client.directory.getRange({ rangeId }, call)).range;
  const { group, owner } = descriptor;
  if ((successor ?? owner)?.nodeId === nodeId) return;
  const expected = expectedOf(descriptor);
  const requireData = keyspace.dataKind === "local";
  if (requireData && owner !== undefined) {
    const started = await client.moves.startMove({ ...expected, group, toNodeId: nodeId }, call);
    await new MoveVerbs(world, context).untilTakenOver(client, started, call);
    return;
  }
  const items = [{ ...expected, nodeId, incarnation: undefined }];
  const manner = { onlyUnowned: false, handOver: true, requireData };
  await client.ownership.grant({ group, items, ...manner }, call);
}
