// The shares that the owners have in a block of a strip, and the text that describes a block by
// its largest owners.
import { percentages } from "../../../common/base/text/percentages.ts";
import type { Bucket } from "../records.tsx";

/** The description of a block, and the legend of a strip with many owners, name only so many. */
export const NAMED_MAX = 4;

export interface Share {
  readonly nodeId: string | undefined;
  readonly rangeCount: number;
  readonly refusesWrites?: boolean;
}

export function sharesOf(bucket: Bucket): readonly Share[] {
  const unowned = { nodeId: undefined, rangeCount: bucket.unownedCount };
  const owned = bucket.owners.flatMap(({ nodeId, rangeCount, refusingCount = 0 }) => [
    { nodeId, rangeCount: rangeCount - refusingCount },
    { nodeId, rangeCount: refusingCount, refusesWrites: true },
  ]);
  return [...owned, unowned].filter(({ rangeCount }) => rangeCount > 0);
}

export function ownersText(bucket: Bucket): string {
  const shares = sharesOf(bucket);
  const named = shares.filter(
    ({ nodeId, refusesWrites }, at) => at < NAMED_MAX || nodeId === undefined || refusesWrites,
  );
  const others = shares.filter((share) => !named.includes(share));
  const rest = others.reduce((sum, { rangeCount }) => sum + rangeCount, 0);
  const percents = percentages([...named.map(({ rangeCount }) => rangeCount), rest]);
  const owners = named.map(({ nodeId = "unowned", refusesWrites }, at) => {
    const part = bucket.rangeCount === "1" ? "" : ` ${percents[at]}%`;
    return `${nodeId}${part}${refusesWrites ? " (refuses writes)" : ""}`;
  });
  if (others.length > 0) owners.push(`and ${others.length} more ${percents.at(-1)}%`);
  return owners.join(", ");
}
