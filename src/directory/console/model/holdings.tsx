// Finds the ranges that a node owns, and the load of their keyspaces. No call lists a node's ranges
// across keyspaces, so the search asks one keyspace after another, one request at a time. It begins
// with the likely keyspaces, and ends when it has found as many ranges as the node owns.
import type { Answer, Cluster, Descriptor, Keyspace, Load } from "../records.tsx";
import type { ListQuery, Query, StorageNode } from "../records.tsx";
import { joinLoads, loadQueries } from "./loads.tsx";

/** The search leaves a keyspace once it has found this many of the node's ranges there. */
export const RANGES_MAX = 1_000;
const FIELDS = ["descriptor.range_id", "descriptor.span", "descriptor.epoch"];

export type Ask = <T>(path: string, query: ListQuery) => Promise<Answer<T>>;
export type OwnedRange = Pick<Descriptor, "rangeId" | "span" | "epoch">;

export interface Holding {
  readonly keyspace: Keyspace;
  readonly ranges: readonly OwnedRange[];
  /** The node may own more ranges of this keyspace. */
  readonly isCut: boolean;
  readonly load: Answer<Load>;
}

export interface Holdings {
  /** These are in the order of the keyspaces' names. */
  readonly held: readonly Holding[];
  /** This many keyspaces were left out, because one of their shards does not answer. */
  readonly skippedCount: number;
}

interface Search {
  readonly cluster: Pick<Cluster, "keyspaces" | "unavailableGroups">;
  readonly node: Pick<StorageNode, "nodeId" | "rangesOwned" | "keyspaces">;
  /** This is the result of the previous search. */
  readonly before?: Holdings | undefined;
}

interface RangePage {
  readonly ranges: readonly { readonly descriptor: OwnedRange }[];
  readonly nextPageToken: string;
}

export async function findHoldings(search: Search, ask: Ask): Promise<Answer<Holdings>> {
  const { before, cluster, node } = search;
  const earlier = new Map(before?.held.map((one) => [one.keyspace.name, one]));
  const rankOf = ({ name }: Keyspace): number =>
    earlier.has(name) ? 0 : node.keyspaces?.includes(name) === true ? 1 : 2;
  const counted = cluster.keyspaces.filter(({ uncounted }) => !uncounted);
  const found = new Map<Keyspace, Holding>();
  // The node's count leaves out the shards that do not answer.
  let missing = cluster.unavailableGroups.length > 0 ? Infinity : Number(node.rangesOwned);
  // The server logs every denial, so the search asks for no load after the first.
  let denial = before?.held.find(({ load }) => load.problem?.reason === "DENIED")?.load;
  for (const keyspace of counted.toSorted((a, b) => rankOf(a) - rankOf(b))) {
    if (missing <= 0) break;
    if (keyspace.rangeCount === "0") continue;
    const query = { keyspace: keyspace.name, nodeId: node.nodeId };
    const { problem, value } = await listOwned(query, missing, ask);
    if (problem !== undefined && problem.reason !== "NOT_FOUND") return { problem };
    if (value === undefined || value.ranges.length === 0) continue;
    missing -= value.ranges.length;
    const load = denial ?? (await readLoad(keyspace, ask));
    if (load.problem?.reason === "DENIED") denial = load;
    found.set(keyspace, { ...value, keyspace, load });
  }
  const held = counted.flatMap((keyspace) => found.get(keyspace) ?? []);
  return { value: { held, skippedCount: cluster.keyspaces.length - counted.length } };
}

/** A page may be empty although later ones are not, because it looks at only 10,000 ranges. */
async function listOwned(
  query: Query,
  missing: number,
  ask: Ask,
): Promise<Answer<Pick<Holding, "ranges" | "isCut">>> {
  const ranges: OwnedRange[] = [];
  let pageToken = "";
  do {
    const { problem, value } = await ask<RangePage>("v1/directory/listRanges", {
      ...query,
      pageSize: String(RANGES_MAX),
      pageToken,
      "readMask.paths": FIELDS,
    });
    if (value === undefined) return { problem };
    ranges.push(...value.ranges.map(({ descriptor }) => descriptor));
    pageToken = ranges.length < missing ? value.nextPageToken : "";
  } while (pageToken !== "" && ranges.length < RANGES_MAX);
  return { value: { ranges, isCut: pageToken !== "" } };
}

async function readLoad(keyspace: Keyspace, ask: Ask): Promise<Answer<Load>> {
  const parts: Load[] = [];
  for (const query of loadQueries(keyspace)) {
    const { problem, value } = await ask<Load>("v1/ownership/getLoad", query);
    if (value === undefined) return { problem };
    parts.push(value);
  }
  return { value: joinLoads(parts) };
}
