/**
 * Detects a map's format from the start of its text, for an import without `--format`.
 * It only chooses the reader. The reader still checks every line.
 */

import type { MapFormat } from "./imported-map.ts";
import { linesOf, peek } from "./lines.ts";
import { cleanLines } from "./text/terminal.ts";

const SNIFFED_CHARS = 64 * 1024;

/** The first match wins. JSON field names come first, because a key can hold anything. */
const SIGNATURES: readonly (readonly [MapFormat, RegExp])[] = [
  ["jsonl", /(?<!\\)"(?:start|end|owner)"\s*:|^\s*\{\}\s*$/],
  ["cockroach-ranges", /"(?:range_id|lease_holder|start_pretty)"\s*:|"start_key"\s*:\s*"[./<N]/],
  ["tikv-regions", /"(?:regions|start_key)"\s*:|\bREGION[ _]ID\b/i],
  ["cockroach-ranges", /\b(?:start[ _](?:key|pretty)|range[ _]id)\b/i],
  ["cassandra-ring", /\bTokenRange\(|^ *Address\s.*\bToken *$|(?:Up|Down) +Normal\b/m],
  ["redis-cluster", /\b[0-9a-f]{40}\b/],
];

export interface DetectedFormat {
  /** Undefined if the text looks like none of the formats. */
  readonly format: MapFormat | undefined;
  /** The whole text. Read this instead of the input, whose start has been consumed. */
  readonly text: Iterable<string>;
}

export function detectFormat(chunks: Iterable<string>): DetectedFormat {
  let length = 0;
  const { head, all } = peek(chunks, (chunk) => (length += chunk.length) >= SNIFFED_CHARS);
  const lines = cleanLines(linesOf(head.join("").slice(0, SNIFFED_CHARS)));
  const start = Array.from(lines, (line) => line.text).join("\n");
  return { format: SIGNATURES.find(([, pattern]) => pattern.test(start))?.[0], text: all };
}
