// `cadastre node show`: one storage node's registration, state and load, the ranges that it owns in
// each keyspace, and its problems.
import type { Command } from "commander";
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { NodeHealth, NodeRecord, PartialAnswer, Problem } from "../../../common/wire/api.ts";
import { isGeneral, nodeOfProblem } from "../../../directory/health/subjects.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { CliContext, JsonValue } from "../../context.ts";
import { addExamples } from "../../messages/help.ts";
import { problemJson, problemLines, PROBLEMS_UNKNOWN } from "../../render/problems.ts";
import { fieldLines, groupDigits, paragraphs, tableLines } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { askVerdict, listAllNodes, nodeNamed } from "../directory/nodes.ts";
import { parseName } from "../directory/options.ts";
import { notePartial } from "../directory/partial.ts";
import { availableRanges } from "../directory/ranges.ts";
import { nodeCells, nodeStateJson } from "./node-text.ts";

interface NodeDetails {
  readonly node: NodeRecord;
  readonly partial: PartialAnswer;
  /** How many ranges the node owns, by keyspace, in the shards that answered. */
  readonly owned: ReadonlyMap<string, number>;
  /** These two are undefined if the server does not tell. */
  readonly health: NodeHealth | undefined;
  readonly problems: readonly Problem[] | undefined;
}

export function registerShow(node: Command, context: CliContext, world: VerbWorld): void {
  const show = node
    .command("show")
    .description("Show a storage node's state, load, ranges and problems.")
    .argument("<id>", "node id", parseName)
    .action((nodeId: string) =>
      withConnection(world, context, async ({ client }, call) => {
        const details = await readDetails(client, nodeId, call);
        context.print({
          json: () => detailsJson(details),
          text: () => detailsText(details, context.options.color),
        });
        notePartial(context, details.partial);
        if (details.problems === undefined) context.note(PROBLEMS_UNKNOWN);
      }),
    );
  addExamples(show, [
    { run: "npx cadastre node show n1", does: "its state, ranges and problems" },
    { run: "npx cadastre node show n1 -o json", does: "the same as JSON" },
  ]);
}

async function readDetails(
  client: Client,
  nodeId: string,
  call: CallOptions,
): Promise<NodeDetails> {
  const { nodes, unavailableGroups } = await listAllNodes(client, call);
  const node = nodeNamed(nodes, nodeId);
  const partial = unavailableGroups === undefined ? {} : { unavailableGroups };
  const [ranges, verdict] = await Promise.all([
    node.rangesOwned === 0 ? [] : availableRanges(client, { nodeId }, partial, call),
    askVerdict(client, call),
  ]);
  const owned = new Map<string, number>();
  for (const { descriptor } of ranges) {
    owned.set(descriptor.keyspace, (owned.get(descriptor.keyspace) ?? 0) + 1);
  }
  return {
    node,
    partial,
    owned,
    health: verdict?.nodes.find((one) => one.nodeId === nodeId),
    problems: verdict?.problems.filter((one) => nodeOfProblem(one) === nodeId || isGeneral(one)),
  };
}

function detailsJson({ health, node, owned, partial, problems }: NodeDetails): JsonValue {
  const rate = health?.requestsPerSecond;
  return {
    node: nodeStateJson(node, health?.state, partial),
    copies: health === undefined || partial.unavailableGroups ? null : String(health.copies),
    requestsPerSecond: rate === undefined ? null : String(rate),
    owned: [...owned].map(([keyspace, count]) => ({ keyspace, rangeCount: String(count) })),
    problems: problems?.map(problemJson) ?? null,
    ...partial,
  };
}

function detailsText(details: NodeDetails, color: boolean): string {
  const { health, node, owned, partial, problems = [] } = details;
  const cells = nodeCells(node, health?.state, partial);
  const rate = health?.requestsPerSecond;
  const noRate = health === undefined || health.state === "unknown" ? "unknown" : "not reported";
  const copies = partial.unavailableGroups ? 0 : (health?.copies ?? 0);
  const fields: (readonly [string, string])[] = [
    ["node", node.nodeId],
    ...(health === undefined ? [] : [["state", health.state] as const]),
    ["incarnation", String(node.incarnation)],
    ["session", cells.session],
    ["addresses", cells.addresses],
    ["zone", cells.zone],
    ["capacity", cells.capacity],
    ["labels", cells.labels],
    ["serves keyspaces", cells.keyspaces],
    ["ranges owned", cells.ranges],
    ...(copies === 0 ? [] : [["copies of ranges", groupDigits(copies)] as const]),
    ["requests a second", rate === undefined ? noRate : groupDigits(rate)],
  ];
  const rows = [...owned].map(([keyspace, count]) => [
    keyspace,
    groupDigits(count),
    commandLine("range list", [keyspace], { node: node.nodeId }),
  ]);
  const columns = [
    { title: "KEYSPACE" },
    { title: "RANGES", align: "right" },
    { title: "TO LIST THEM" },
  ] as const;
  const table = rows.length === 0 ? [] : tableLines(columns, rows, { color });
  return paragraphs([fieldLines(fields), table, problemLines(problems)]);
}
