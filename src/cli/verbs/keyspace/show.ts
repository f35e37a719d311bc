// `cadastre keyspace show`: one keyspace's settings, who owns its ranges, and its problems.
// What a router cannot tell is left out of the text, and is null in JSON.
import type { Command } from "commander";
import { compareStrings } from "../../../common/base/collections/ordered-map.ts";
import { commandLine } from "../../../common/base/text/command-line.ts";
import type {
  GetBalancerAnswer,
  KeyspaceRecord,
  PartialAnswer,
  Problem,
} from "../../../common/wire/api.ts";
import { spansOf } from "../../../common/wire/spans.ts";
import { isGeneral } from "../../../directory/health/subjects.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { CliContext, JsonValue } from "../../context.ts";
import { addExamples } from "../../messages/help.ts";
import { durationToText } from "../../render/duration.ts";
import { keyspaceJson } from "../../render/json.ts";
import { problemJson, problemLines, PROBLEMS_UNKNOWN } from "../../render/problems.ts";
import { fieldLines, groupDigits, paragraphs, tableLines } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { keyspaceAction } from "../directory/keyspace-argument.ts";
import { keyspaceNamed, listAllKeyspaces } from "../directory/keyspaces.ts";
import { askVerdict } from "../directory/nodes.ts";
import { notePartial, unlessRefused } from "../directory/partial.ts";
import { rangePages } from "../directory/ranges.ts";
import { balancingText } from "./balancing-options.ts";
import { dataText } from "./copy-options.ts";
import { grantAdvice } from "./next-steps.ts";
import { placementText } from "./placement-options.ts";
import { kindText, stateText } from "./list.ts";

/** Counting the owners reads every range, which takes seconds for this many. */
export const OWNERS_COUNTED_MAX = 100_000;
const PAGE_SIZE = 10_000;

interface OwnerCount {
  readonly nodeId: string;
  readonly rangeCount: number;
}

interface KeyspaceDetails {
  readonly keyspace: KeyspaceRecord;
  /** Names only the shards of this keyspace. */
  readonly partial: PartialAnswer;
  /** Undefined if the keyspace has too many ranges, or if one of its shards does not answer. */
  readonly owners: readonly OwnerCount[] | undefined;
  /** Undefined for manual placement, and if the server does not tell. */
  readonly balancer: GetBalancerAnswer | undefined;
  /** Undefined if the server does not tell. */
  readonly problems: readonly Problem[] | undefined;
}

export function registerShow(keyspace: Command, context: CliContext, world: VerbWorld): void {
  const show = keyspace
    .command("show")
    .description("Show a keyspace's settings, the owners of its ranges, and its problems.");
  keyspaceAction(show, "keyspace name", (name) =>
    withConnection(world, context, async ({ client }, call) => {
      const details = await readDetails(client, name, call);
      context.print({
        json: () => detailsJson(details),
        text: () => detailsText(details, context.options.color),
      });
      noteGaps(context, details);
    }),
  );
  addExamples(show, [
    { run: "npx cadastre keyspace show demo", does: "settings, owners and problems" },
    { run: "npx cadastre keyspace show demo -o json", does: "the same as JSON" },
  ]);
}

async function readDetails(
  client: Client,
  name: string,
  call: CallOptions,
): Promise<KeyspaceDetails> {
  const all = await listAllKeyspaces(client, { ...call, withCounts: true });
  const keyspace = keyspaceNamed(all, name);
  const shards = spansOf(keyspace).map(({ group }) => group);
  const silent = all.unavailableGroups?.filter((group) => shards.includes(group)) ?? [];
  const partial = silent.length === 0 ? {} : { unavailableGroups: silent };
  const isReadable = !keyspace.uncounted && !keyspace.deleting && keyspace.state === "ready";
  const countsOwners = isReadable && keyspace.rangeCount <= OWNERS_COUNTED_MAX;
  const [owners, balancer, verdict] = await Promise.all([
    countsOwners ? countOwners(client, name, call) : undefined,
    isReadable && keyspace.placement === "auto"
      ? unlessRefused(client.keyspaces.getBalancer({ keyspace: name }, call))
      : undefined,
    askVerdict(client, call),
  ]);
  const problems = verdict?.problems.filter(
    (one) => one.keyspaces.includes(name) || isGeneral(one, shards),
  );
  if (owners === undefined) return { keyspace, partial, owners, balancer, problems };
  // Ranges change hands between two calls, so all the counts come from the one listing.
  const { rangeCount, unownedCount } = owners;
  const counted = { ...keyspace, rangeCount, unownedCount };
  return { keyspace: counted, partial, owners: owners.byNode, balancer, problems };
}

async function countOwners(
  client: Client,
  keyspace: string,
  call: CallOptions,
): Promise<{ byNode: OwnerCount[]; rangeCount: number; unownedCount: number }> {
  const counts = new Map<string, number>();
  let rangeCount = 0;
  let unownedCount = 0;
  for await (const page of rangePages(client, { keyspace, pageSize: PAGE_SIZE }, call)) {
    rangeCount += page.ranges.length;
    for (const { descriptor } of page.ranges) {
      const nodeId = descriptor.owner?.nodeId;
      if (nodeId === undefined) unownedCount++;
      else counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
    }
  }
  const byNode = [...counts].map(([nodeId, count]) => ({ nodeId, rangeCount: count }));
  byNode.sort((a, b) => compareStrings(a.nodeId, b.nodeId));
  return { byNode, rangeCount, unownedCount };
}

function detailsJson(details: KeyspaceDetails): JsonValue {
  const { balancer, keyspace, owners, partial, problems } = details;
  return {
    keyspace: keyspaceJson(keyspace),
    owners:
      owners?.map(({ nodeId, rangeCount }) => ({ nodeId, rangeCount: String(rangeCount) })) ?? null,
    balancing:
      balancer === undefined
        ? null
        : {
            balanceBy: balancer.balanceBy,
            adviseOnly: balancer.adviseOnly,
            splitBytes: String(balancer.splitBytes),
          },
    problems: problems?.map(problemJson) ?? null,
    ...partial,
  };
}

function detailsText(details: KeyspaceDetails, color: boolean): string {
  const { balancer, keyspace, owners = [], problems = [] } = details;
  const { leaseDurationMs, rangeCount, renewIntervalMs, unownedCount } = keyspace;
  const unowned = unownedCount === 0 ? "all owned" : `${groupDigits(unownedCount)} unowned`;
  const fields: (readonly [string, string])[] = [
    ["keyspace", keyspace.name],
    ["state", stateText(keyspace)],
    ["kind", kindText(keyspace)],
    ["data", dataText(keyspace)],
    ["mode", keyspace.leaseMode],
    [
      "lease",
      `${durationToText(leaseDurationMs)}, renewed every ${durationToText(renewIntervalMs)}`,
    ],
    ["placement", placementText(keyspace)],
    ...(balancer === undefined ? [] : [["balancing", balancingText(balancer)] as const]),
    [
      "shard ids",
      spansOf(keyspace)
        .map(({ group }) => group)
        .join(", "),
    ],
    ["ranges", keyspace.uncounted ? "?" : `${groupDigits(rangeCount)}, ${unowned}`],
  ];
  const rows = owners.map((owner) => [owner.nodeId, groupDigits(owner.rangeCount)]);
  const columns = [{ title: "OWNER" }, { title: "RANGES", align: "right" }] as const;
  const table = rows.length === 0 ? [] : tableLines(columns, rows, { color });
  return paragraphs([fieldLines(fields), table, problemLines(problems)]);
}

/** Says what the output lacks, and how ranges that the cluster does not place get an owner. */
function noteGaps(context: CliContext, { keyspace, partial, problems }: KeyspaceDetails): void {
  notePartial(context, partial);
  if (problems === undefined) context.note(PROBLEMS_UNKNOWN);
  if (keyspace.uncounted === true) return;
  if (keyspace.rangeCount > OWNERS_COUNTED_MAX) {
    const list = commandLine("range list", [keyspace.name], { all: true });
    const most = groupDigits(OWNERS_COUNTED_MAX);
    context.note(`Owners are counted for at most ${most} ranges. To list them: ${list}`);
  }
  if (keyspace.placement === "auto" || keyspace.deleting || keyspace.unownedCount === 0) return;
  if (keyspace.unownedCount === keyspace.rangeCount) {
    for (const line of grantAdvice(keyspace.name)) context.note(line);
    return;
  }
  // That advice grants all ranges, so here it would take some from their owners.
  const unowned = commandLine("range list", [keyspace.name], { unowned: true });
  context.note(`Its placement is manual. To see the ranges that need a grant: ${unowned}`);
}
