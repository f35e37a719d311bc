/**
 * The door of the importers: text of another system's map in, ranges and findings out. Any text
 * gives a map, and what is wrong with it is among its findings. Bytes that are not text throw
 * NotTextError.
 */

import { assembleMap, type ParsedMap } from "./assemble.ts";
import { parseCassandraRing } from "./cassandra/cassandra-ring.ts";
import { parseCockroachRanges } from "./cockroach/ranges.ts";
import { FindingList, MapRejected } from "./findings.ts";
import { type ImportedMap, KEYSPACE_OF, type MapFormat } from "./imported-map.ts";
import { parseJsonl } from "./jsonl.ts";
import type { TextInput } from "./lines.ts";
import { parseRedisCluster } from "./redis/cluster.ts";
import { parseTikvRegions } from "./tikv/tikv-regions.ts";

export interface ImportOptions {
  /** Stretches the first range to -inf and the last to +inf. Rings have no such ends. */
  readonly extendOuterBounds?: boolean;
  /** cassandra-ring: reads this datacenter's table only. */
  readonly datacenter?: string;
  /** Drops the replicas while reading, so that they count towards no limit. */
  readonly ownersOnly?: boolean;
}

/** Chunks may be cut anywhere; they are read in order, line by line where the format allows. */
export function importMap(
  format: MapFormat,
  text: TextInput,
  options: ImportOptions = {},
): ImportedMap {
  const { extendOuterBounds = false } = options;
  const findings = new FindingList();
  try {
    return assembleMap(parse(format, text, findings, options), { extendOuterBounds });
  } catch (error) {
    if (!(error instanceof MapRejected)) throw error;
    findings.add(error.finding);
    return {
      format,
      ...KEYSPACE_OF[format],
      ranges: [],
      sourceRanges: 0,
      owners: [],
      findings: findings.toList(),
      findingCounts: findings.toCounts(),
    };
  }
}

function parse(
  format: MapFormat,
  text: TextInput,
  findings: FindingList,
  options: ImportOptions,
): ParsedMap {
  switch (format) {
    case "jsonl":
      return parseJsonl(text, findings, options);
    case "cassandra-ring":
      return parseCassandraRing(text, findings, options);
    case "redis-cluster":
      return parseRedisCluster(text, findings);
    case "cockroach-ranges":
      return parseCockroachRanges(text, findings, options);
    case "tikv-regions":
      return parseTikvRegions(text, findings);
  }
}
