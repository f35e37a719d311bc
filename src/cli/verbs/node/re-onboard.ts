// `cadastre node re-onboard`: a storage node that does not have the data of ranges that were served
// before begins anew with them. What it does not have is lost, so this is an operator's word only.
// The same word accepts a store that has replaced the node's own (law 46).
import type { Command } from "commander";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import type { NodeRecord, RangeRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { listShardGroups } from "../directory/keyspaces.ts";
import { type AllNodes, listAllNodes, nodeNamed } from "../directory/nodes.ts";
import { noteNotJoined } from "../directory/not-joined.ts";
import { parseName, parseRangeIds } from "../directory/options.ts";
import { notePartial } from "../directory/partial.ts";
import { availableRanges } from "../directory/ranges.ts";
import { CliError } from "../../messages/failure.ts";
import { exitOfReport, incompleteError } from "../grant/grant-report.ts";
import { sendGrants } from "../grant/send-grants.ts";
import { addExamples } from "../../messages/help.ts";
import { countText } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { fallbacksJson, fallbackText, findFallbacks } from "./fallbacks.ts";

interface ReOnboardOptions {
  readonly range?: readonly string[];
  readonly yes?: boolean;
}

const OWN_DATA =
  "Those ranges start empty, unless the store has them. An older image has old values.";

export function registerReOnboard(node: Command, context: CliContext, world: VerbWorld): void {
  const reOnboard = node
    .command("re-onboard")
    .description(
      "Let a storage node serve ranges whose data it does not have, and accept its store if that " +
        "was replaced. A range falls back on the newest complete copy that any node has, and " +
        "otherwise on what this node has.",
    )
    .argument("<id>", "node id", parseName)
    .option(
      "--range <ids>",
      "these unowned ranges (default: all that the node gave up)",
      parseRangeIds,
    )
    .option("--yes", "confirm that the data may be lost")
    .action((nodeId: string, options: ReOnboardOptions) =>
      reOnboardNode(world, context, nodeId, options),
    );
  addExamples(reOnboard, [
    {
      run: "npx cadastre node re-onboard n1 --yes",
      does: "all ranges that n1 gave up for lack of data",
    },
  ]);
}

async function reOnboardNode(
  world: VerbWorld,
  context: CliContext,
  nodeId: string,
  options: ReOnboardOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const listed = await listAllNodes(client, call);
    const node = nodeNamed(listed.nodes, nodeId);
    const ranges = await rangesOf(client, { node, listed }, options, call);
    for (const keyspace of new Set(ranges.map(({ descriptor }) => descriptor.keyspace)))
      noteNotJoined(context, [node], keyspace);
    const hasNewStore = await acceptStore(client, { nodeId, dryRun: true }, listed, call);
    const fallbacks = await findFallbacks(client, { nodeId, ranges }, call);
    const copies = fallbacks.filter((one) => one.nodeId !== undefined).map(fallbackText);
    if (options.yes !== true) askFirst({ nodeId, rangeCount: ranges.length, hasNewStore, copies });
    const report = await sendGrants(
      client,
      ranges.map((item) => ({ item, nodeId })),
      {
        onlyUnowned: true,
        handOver: false,
        nowWhy: undefined,
        reOnboard: true,
        call,
        signal: new AbortController().signal,
        onProgress: () => {},
      },
    );
    if (report.done.length === 0 && report.error instanceof CoordinationError) throw report.error;
    // A grant accepts the store by itself.
    const storeAccepted =
      hasNewStore &&
      (ranges.length > 0
        ? report.done.length > 0
        : await acceptStore(client, { nodeId }, listed, call));
    const where = storeAccepted ? ", and its new store is accepted" : "";
    const rangeIds = report.done.map(({ outcome }) => outcome.rangeId);
    const taken = rangeIds.length === 0 ? [] : fallbacks;
    context.print({
      json: () => ({
        nodeId,
        rangeIds,
        ...(storeAccepted && { storeAccepted }),
        ...fallbacksJson(taken),
      }),
      text: () =>
        [
          `${nodeId} starts over with ${countText(rangeIds.length, "range")}${where}.`,
          ...(storeAccepted && rangeIds.length > 0 ? [OWN_DATA] : []),
          ...taken
            .filter((one) => one.nodeId !== undefined)
            .map((one) => `Unless its own is newer, it falls back in ${fallbackText(one)}.`),
        ].join("\n"),
    });
    context.setExitCode(exitOfReport(report));
    if (options.range === undefined) notePartial(context, listed);
    const error = incompleteError(report, "run it again");
    if (error !== undefined) throw error;
  });
}

interface Loss {
  readonly nodeId: string;
  readonly rangeCount: number;
  readonly hasNewStore: boolean;
  readonly copies: readonly string[];
}

/** Throws if there is anything to accept. */
function askFirst({ copies, hasNewStore, nodeId, rangeCount }: Loss): void {
  const count = countText(rangeCount, "range");
  const fallback = copies.length === 0 ? "" : `; it would fall back in ${copies.join("; and in ")}`;
  if (hasNewStore) {
    const lost =
      rangeCount > 0 ? `, and serve ${count} with what that has: old values or none` : "";
    throw new CliError({
      message: `${nodeId} would keep the store that has replaced its own${lost}${fallback}`,
      remedy: "mount its volume and restart it, or add --yes if the old store is gone for good",
      exit: EXIT.conflict,
    });
  }
  if (rangeCount > 0) {
    throw new CliError({
      message: `${nodeId} would start over with ${count}, without their earlier data${fallback}`,
      remedy: "grant them to a node that has the data, or add --yes to accept the loss",
      exit: EXIT.conflict,
    });
  }
}

/** Whether the node has a store to accept. It reports that to every shard, so one is enough. */
async function acceptStore(
  client: Client,
  request: { readonly nodeId: string; readonly dryRun?: boolean },
  { unavailableGroups = [] }: AllNodes,
  call: CallOptions,
): Promise<boolean> {
  const groups = await listShardGroups(client, call);
  const group = groups.find((one) => !unavailableGroups.includes(one));
  if (group === undefined) return false;
  return (await client.moves.acceptStore({ ...request, group }, call)).storeId !== undefined;
}

async function rangesOf(
  client: Client,
  { node, listed }: { readonly node: NodeRecord; readonly listed: AllNodes },
  { range: rangeIds }: ReOnboardOptions,
  call: CallOptions,
): Promise<readonly RangeRecord[]> {
  const ranges: RangeRecord[] = [];
  for (const rangeId of rangeIds ?? []) {
    ranges.push((await client.directory.getRange({ rangeId }, call)).range);
  }
  if (rangeIds !== undefined || node.rangesUntrusted === 0) return ranges;
  const unowned = await availableRanges(client, { unownedOnly: true }, listed, call);
  return unowned.filter((range) => range.untrustedNodeId === node.nodeId);
}
