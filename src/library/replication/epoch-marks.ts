/**
 * What a node with a mover reports to a restored cluster (laws 31 and 38): each copy in its store,
 * and the high-water marks that those copies do not account for.
 */

import type { Epoch } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { bytesMap, type OrderedMap } from "../../common/base/collections/ordered-map.ts";
import { gapsIn, compareEndKeys, type Span, spansOverlap } from "../../common/base/span.ts";
import type { RememberedEpoch, ReportedEpoch } from "../fence/epochs/epochs.ts";
import { common } from "./holdings/holding.ts";

/** Copies of one namespace do not overlap. */
export interface StoredCopy {
  readonly keyspace: string;
  readonly namespace: string;
  readonly span: Span;
  readonly role: "owner" | "copy" | "partial" | "dropping" | "dropped";
  /** The highest epoch under which the span was owned or received here. */
  readonly epoch: number;
  /** The last write of a complete copy. A store that replicates by itself has none. */
  readonly position?: { readonly epoch: number; readonly offset: number } | undefined;
}

/** By start key. */
type Copies = OrderedMap<Bytes, StoredCopy>;
/** The copies of one keyspace name, by epoch floor. */
type Namespaces = Map<number, Copies>;

const HOLDS = {
  owner: "complete",
  copy: "complete",
  partial: "partial",
  dropping: "partial",
  dropped: "nothing",
} as const;

export function epochMarks(
  marks: Iterable<RememberedEpoch>,
  copies: readonly StoredCopy[],
  emptiedEpoch = 0,
): ReportedEpoch[] {
  const reported: ReportedEpoch[] = [];
  const keyspaces = new Map<string, Namespaces>();
  for (const copy of copies) {
    const { keyspace, namespace, role, span } = copy;
    const epochFloor = Number(namespace.slice(keyspace.length + 1)) as Epoch;
    if (!namespace.startsWith(keyspace) || !Number.isSafeInteger(epochFloor)) continue;
    const namespaces: Namespaces = keyspaces.get(keyspace) ?? new Map();
    const spans = namespaces.get(epochFloor) ?? bytesMap<StoredCopy>();
    keyspaces.set(keyspace, namespaces.set(epochFloor, spans));
    spans.set(span.startKey, copy);
    const position = (isComplete(copy) ? copy.position : undefined) as ReportedEpoch["position"];
    const mark = { keyspace, span, epoch: copy.epoch as Epoch, isCopy: role !== "owner" };
    reported.push({ ...mark, holds: HOLDS[role], epochFloor, position });
  }
  for (const mark of marks) {
    const namespaces = keyspaces.get(mark.keyspace);
    const add = (span: Span, isCopy: boolean): void =>
      void reported.push({ ...mark, span, isCopy, holds: "unrecorded" });
    const [all, own] = [[...(namespaces?.values() ?? [])], namespaceAt(namespaces, mark.epoch)];
    for (const above of without(mark.span, all, ({ epoch }) => epoch >= mark.epoch)) {
      // An emptied store no longer has what was granted to the node before.
      const granted =
        mark.epoch <= emptiedEpoch ? [] : without(above, own, (copy) => !isComplete(copy));
      for (const span of granted) add(span, false);
      for (const span of gapsIn(above, granted)) add(span, true);
    }
  }
  return reported;
}

function isComplete({ role }: StoredCopy): boolean {
  return HOLDS[role] === "complete";
}

/**
 * The copies of the keyspace that had the name at this epoch, if there are any. What is left of an
 * earlier keyspace, such as the record of its purge, says nothing about a grant of a later one.
 */
function namespaceAt(namespaces: Namespaces | undefined, epoch: Epoch): Copies[] {
  const floors = [...(namespaces?.keys() ?? [])].filter((floor) => floor < epoch);
  const copies = namespaces?.get(Math.max(...floors));
  return copies === undefined ? [] : [copies];
}

/** The parts of a span that no matching copy covers, in key order. */
function without(
  whole: Span,
  namespaces: readonly Copies[],
  matches: (copy: StoredCopy) => boolean,
): Span[] {
  let rest = [whole];
  for (const copies of namespaces) {
    rest = rest.flatMap((span) => {
      const covered: Span[] = [];
      const from = copies.floor(span.startKey)?.[0] ?? span.startKey;
      for (const [startKey, copy] of copies.entriesFrom(from)) {
        if (compareEndKeys(startKey, span.endKey) >= 0) break;
        if (spansOverlap(copy.span, span) && matches(copy)) covered.push(common(copy.span, span));
      }
      return gapsIn(span, covered);
    });
  }
  return rest;
}
