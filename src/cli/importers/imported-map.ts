/**
 * What every importer gives: the ranges of another system's map, who owns them, and what is wrong
 * with it. Only a map that tiles -inf..+inf can be imported (law 24).
 */

import { type Bytes, bytesEqual, compareBytes } from "../../common/base/bytes.ts";
import { compareStrings } from "../../common/base/collections/ordered-map.ts";
import type { Span } from "../../common/base/span.ts";
import type { HashFunction } from "../../common/keys/position.ts";
import type { Finding, FindingKind } from "./findings.ts";

export type MapFormat =
  | "jsonl"
  | "cassandra-ring"
  | "redis-cluster"
  | "tikv-regions"
  | "cockroach-ranges";

export const MAP_FORMATS: readonly MapFormat[] = [
  "jsonl",
  "cassandra-ring",
  "redis-cluster",
  "tikv-regions",
  "cockroach-ranges",
];

/** The kind of keyspace that each format describes. */
export const KEYSPACE_OF: Readonly<Record<MapFormat, Pick<ImportedMap, "kind" | "hashFunction">>> =
  {
    jsonl: { kind: "range" },
    "cassandra-ring": { kind: "hash", hashFunction: "murmur3-cassandra" },
    "redis-cluster": { kind: "hash", hashFunction: "crc16-redis" },
    "tikv-regions": { kind: "range" },
    "cockroach-ranges": { kind: "range" },
  };

export interface ImportedRange {
  readonly span: Span;
  /** The other system's name for the owner; undefined when nobody owns the range. */
  readonly owner: string | undefined;
  /** The nodes that have a copy, each once and normally with the owner. Never empty. */
  readonly replicas?: readonly string[] | undefined;
  readonly source: { readonly line: number };
  /** The other system's id of the range, where it has one. */
  readonly sourceId?: string;
}

export interface ImportedOwner {
  readonly name: string;
  /** Where the source gives it. */
  readonly address?: string;
  /** How many of the map's ranges it owns. */
  readonly ranges: number;
}

export interface ImportedMap {
  readonly format: MapFormat;
  readonly kind: "range" | "hash";
  /** Present in hash maps: bounds are tokens (keys/token.ts), and this makes one of a key. */
  readonly hashFunction?: HashFunction;
  /** Sorted by start key. A range that wraps around a ring is two of them, with one source line. */
  readonly ranges: readonly ImportedRange[];
  /** Ranges as the source counts them: a wrapping one once. */
  readonly sourceRanges: number;
  /** Sorted by severity; of each kind the first FINDINGS_PER_KIND_MAX. */
  readonly findings: readonly Finding[];
  readonly findingCounts: ReadonlyMap<FindingKind, number>;
  /** Sorted by name, in code units. */
  readonly owners: readonly ImportedOwner[];
}

/** Whether the map may become a keyspace: no errors, and its ranges tile -inf..+inf. */
export function isImportable(map: ImportedMap): boolean {
  return !map.findings.some((finding) => finding.severity === "error") && tiles(map.ranges);
}

/** The map with one more error, which concerns the map as a whole. */
export function withError(map: ImportedMap, kind: FindingKind, message: string): ImportedMap {
  return {
    ...map,
    findings: [{ kind, severity: "error", message, lines: [] }, ...map.findings],
    findingCounts: new Map(map.findingCounts).set(kind, 1),
  };
}

/** In a sorted map a range starts where the previous one ends, so both can share one key. */
export function sharingStart(span: Span, previousEnd: Bytes | undefined): Span {
  const isShared = previousEnd !== undefined && bytesEqual(previousEnd, span.startKey);
  return isShared ? { startKey: previousEnd, endKey: span.endKey } : span;
}

export function tiles(ranges: readonly ImportedRange[]): boolean {
  let end: Span["endKey"] = new Uint8Array(0);
  for (const { span } of ranges) {
    if (end === undefined || compareBytes(span.startKey, end) !== 0) return false;
    if (span.endKey !== undefined && compareBytes(span.startKey, span.endKey) >= 0) return false;
    end = span.endKey;
  }
  return end === undefined;
}

/** The owners of these ranges, counted and sorted by name. */
export function ownersOf(
  ranges: readonly ImportedRange[],
  addressOf: (name: string) => string | undefined,
): ImportedOwner[] {
  const counts = new Map<string, number>();
  for (const { owner } of ranges) {
    if (owner !== undefined) counts.set(owner, (counts.get(owner) ?? 0) + 1);
  }
  const owners = [...counts].map(([name, count]) => {
    const address = addressOf(name);
    return address === undefined ? { name, ranges: count } : { name, address, ranges: count };
  });
  return owners.toSorted((a, b) => compareStrings(a.name, b.name));
}

/** The nodes that have replicas, each with its number of ranges, sorted by name. */
export function replicaNodesOf({ ranges }: Pick<ImportedMap, "ranges">): ImportedOwner[] {
  const counts = new Map<string, number>();
  for (const { replicas = [] } of ranges) {
    for (const name of replicas) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const nodes = [...counts].map(([name, count]) => ({ name, ranges: count }));
  return nodes.toSorted((a, b) => compareStrings(a.name, b.name));
}

/** The names of all owners and replicas. */
export function nodeNamesOf(map: ImportedMap): Set<string> {
  return new Set([...map.owners, ...replicaNodesOf(map)].map(({ name }) => name));
}

/** The most replicas that one range lists; 0: the map lists none. */
export function replicasPerRange({ ranges }: Pick<ImportedMap, "ranges">): number {
  return ranges.reduce((most, { replicas }) => Math.max(most, replicas?.length ?? 0), 0);
}

/** The finding that says how many owners there are and how evenly they share the ranges. */
export function ownerCountFinding(owners: readonly ImportedOwner[]): Finding {
  const counts = owners.map((owner) => owner.ranges).toSorted((a, b) => a - b);
  const [least, most] = [counts[0] ?? 0, counts.at(-1) ?? 0];
  const share = least === most ? `${least}` : `${least} to ${most}`;
  const message =
    owners.length === 0
      ? "no range has an owner"
      : `owners: ${owners.length}; ranges of each: ${share}`;
  return { kind: "ownerCount", severity: "info", message, lines: [] };
}
