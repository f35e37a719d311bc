// `cadastre keyspace list`: every keyspace with its settings and counts. A shard that does not
// answer leaves the counts of its keyspaces unknown.
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import type { CliContext } from "../../context.ts";
import { listAllKeyspaces } from "../directory/keyspaces.ts";
import { countCell, notePartial } from "../directory/partial.ts";
import { durationToText } from "../../render/duration.ts";
import { headerJson, keyspaceJson } from "../../render/json.ts";
import { type Column, tableLines } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import * as copies from "./copy-options.ts";
import { placementText } from "./placement-options.ts";
import { tenantsText } from "./tenants.ts";
import { unusableText } from "../../../common/wire/rpcs/keyspaces.ts";

const KEYSPACE_COLUMNS: readonly Column[] = [
  { title: "KEYSPACE" },
  { title: "KIND" },
  { title: "RANGES", align: "right" },
  { title: "UNOWNED", align: "right" },
  { title: "LEASE", align: "right" },
  { title: "RENEWED", align: "right" },
  { title: "MODE" },
  { title: "DATA" },
  { title: "STATE" },
  { title: "PLACEMENT" },
];

export async function listKeyspaces(world: VerbWorld, context: CliContext): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const counted = { ...call, withCounts: true };
    const { header, keyspaces, unusable, ...partial } = await listAllKeyspaces(client, counted);
    context.print({
      json: () => ({
        header: headerJson(header),
        keyspaces: keyspaces.map(keyspaceJson),
        ...partial,
      }),
      text: () =>
        tableLines(KEYSPACE_COLUMNS, keyspaces.map(keyspaceRow), {
          color: context.options.color,
        }).join("\n"),
    });
    notePartial(context, partial);
    for (const name of unusable) context.note(`Not listed: ${unusableText(name)}.`);
    if (keyspaces.length + unusable.length === 0)
      context.note(
        "There are no keyspaces. Create one: cadastre keyspace create NAME --placement auto",
      );
  });
}

export function kindText(keyspace: KeyspaceRecord): string {
  const detail = keyspace.hashFunction ?? tenantsText(keyspace);
  return detail === undefined ? keyspace.kind : `${keyspace.kind}, ${detail}`;
}

export function stateText({ deleting, isImporting, state }: KeyspaceRecord): string {
  if (deleting === true) return "deleting";
  return isImporting === true ? "importing" : state;
}

function keyspaceRow(keyspace: KeyspaceRecord): string[] {
  return [
    keyspace.name,
    kindText(keyspace),
    countCell(keyspace.rangeCount, keyspace.uncounted),
    countCell(keyspace.unownedCount, keyspace.uncounted),
    durationToText(keyspace.leaseDurationMs),
    durationToText(keyspace.renewIntervalMs),
    keyspace.leaseMode,
    copies.dataText(keyspace),
    stateText(keyspace),
    placementText(keyspace),
  ];
}
