/**
 * How an owner finds what a copy has differently: from a trail if one reaches back far enough, and
 * otherwise by comparing digests page by page.
 */

import { type Bytes, bytesEqual, bytesToHex } from "../../../../common/base/bytes.ts";
import { compareEndKeys, spansOverlap } from "../../../../common/base/span.ts";
import { common, type Holding } from "../../holdings/holding.ts";
import type { DataRange, Entry, RangeMover, SnapshotPage } from "../../range-mover.ts";
import { digestOf, remainingKey } from "../../store/reading.ts";
import { touchedSince } from "../../store/trail.ts";
import type { Touched } from "../../store/written.ts";
import { isAhead, isSameState } from "../../holdings/version.ts";
import type { Session } from "../session.ts";

/**
 * What may differ between a complete copy and the data that the owner took over. "nothing": they
 * have the same version. undefined: no trail tells.
 */
export async function differenceByTrail(
  store: RangeMover,
  session: Session,
  bases: readonly Holding[],
): Promise<Touched | "nothing" | undefined> {
  const found: Touched[] = [];
  for (const { span: theirSpan, version: theirs } of session.holdings) {
    for (const { namespace, span: ourSpan, trail, version: ours } of bases) {
      if (!spansOverlap(theirSpan, ourSpan) || isSameState(theirs, ours)) continue;
      if (theirs === undefined || ours === undefined || theirs.nodeId === "?") return undefined;
      const span = common(theirSpan, ourSpan);
      let touched: Touched | undefined;
      if (isAhead(ours, theirs))
        touched = await touchedSince(store, { namespace, span }, trail, theirs);
      else ({ touched } = await session.ask({ kind: "touched", span, since: ours }, "touched"));
      if (touched === undefined) return undefined;
      found.push(touched);
    }
  }
  if (found.length === 0) return "nothing";
  const keys = new Map(
    found.flatMap((one) => one.keys.map((key) => [bytesToHex(key), key] as const)),
  );
  return { keys: [...keys.values()], receipts: found.flatMap(({ receipts }) => receipts) };
}

/**
 * The writes and deletions that make a copy equal to `page`, which the owner has read from the
 * start of `rest`. The result may end sooner than the page does.
 */
export async function differingEntries(
  session: Session,
  rest: DataRange,
  page: SnapshotPage,
): Promise<SnapshotPage> {
  const endKey: Bytes | undefined = remainingKey(page.nextKey, rest.span);
  const span = { startKey: rest.span.startKey, endKey: endKey ?? rest.span.endKey };
  const { keys, nextKey = endKey } = await session.ask(
    { kind: "compare", span, digest: digestOf(page.entries) },
    "compared",
  );
  if (keys === undefined) return { entries: [], nextKey };
  const theirs = new Map(keys.map((one) => [bytesToHex(one.key), one]));
  const entries: Entry[] = [];
  for (const entry of page.entries) {
    if (compareEndKeys(entry.key, nextKey) >= 0) break;
    const name = bytesToHex(entry.key);
    const digest = theirs.get(name)?.digest;
    theirs.delete(name);
    if (digest === undefined || !bytesEqual(digest, digestOf([entry]))) entries.push(entry);
  }
  for (const { key } of theirs.values()) entries.push({ key, value: undefined });
  return { entries, nextKey };
}
