// What `node remove --accept-data-loss` and `node re-onboard` say about the copies that the ranges
// fall back on (law 57).
import type { GroupId } from "../../../common/base/brands.ts";
import { durationToText } from "../../../common/base/text/duration-text.ts";
import type { LossFallback, RangeRecord } from "../../../common/wire/api.ts";
import { ITEMS_MAX } from "../../../common/wire/limits.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { countText } from "../../render/table.ts";
import { listShardGroups } from "../directory/keyspaces.ts";

const NAMED_RANGES_MAX = 3;

/** For a re-onboarding of these ranges, or without them for the removal of the node. */
export async function findFallbacks(
  client: Client,
  { nodeId, ranges }: { readonly nodeId: string; readonly ranges?: readonly RangeRecord[] },
  call: CallOptions,
): Promise<LossFallback[]> {
  const parts: { group: GroupId; rangeIds: string[] }[] = [];
  for (const group of ranges === undefined ? await listShardGroups(client, call) : [])
    parts.push({ group, rangeIds: [] });
  for (const { group, rangeId } of ranges?.map(({ descriptor }) => descriptor) ?? []) {
    const last = parts.findLast((one) => one.group === group && one.rangeIds.length < ITEMS_MAX);
    if (last === undefined) parts.push({ group, rangeIds: [rangeId] });
    else last.rangeIds.push(rangeId);
  }
  const found: LossFallback[] = [];
  for (const part of parts)
    found.push(...(await client.moves.previewLoss({ nodeId, ...part }, call)).fallbacks);
  return found;
}

export function fallbacksJson(fallbacks: readonly LossFallback[]): object {
  const entries = fallbacks.map(({ ageMs, isRunning, nodeId, rangeCount, rangeIds }) => ({
    nodeId: nodeId ?? null,
    isRunning,
    rangeCount: String(rangeCount),
    rangeIds,
    ageMs: ageMs === undefined ? null : String(ageMs),
  }));
  return entries.length === 0 ? {} : { fallbacks: entries };
}

/** As in "2 ranges (1.4.0, 1.4.1): the copy on n2, which lacks the writes of the last 14s". */
export function fallbackText(fallback: LossFallback): string {
  const { ageMs, isRunning, nodeId, rangeCount, rangeIds } = fallback;
  const named = [
    ...rangeIds.slice(0, NAMED_RANGES_MAX),
    ...(rangeCount > NAMED_RANGES_MAX ? ["..."] : []),
  ];
  const ranges = `${countText(rangeCount, "range")} (${named.join(", ")})`;
  if (nodeId === undefined) return `${ranges}: no other node is known to have a complete copy`;
  const age =
    ageMs === undefined
      ? "is of unknown age"
      : ageMs === 0
        ? "has every acknowledged write"
        : `may lack the writes of the last ${durationToText(ageMs)}`;
  const wait = isRunning ? "" : `, once you start ${nodeId}`;
  return `${ranges}: the copy on ${nodeId}, which ${age}${wait}`;
}
