// What the importers' tests share: the fixtures, and maps in a form that is easy to compare.
import { readFileSync } from "node:fs";
import { detectFormat } from "../../../src/cli/importers/detect-format.ts";
import { importMap } from "../../../src/cli/importers/import-map.ts";
import { decodeText } from "../../../src/common/text/decode.ts";
import type { Finding, Severity } from "../../../src/cli/importers/findings.ts";
import type { ImportedMap } from "../../../src/cli/importers/imported-map.ts";
import { spanName } from "../../../src/cli/importers/span-name.ts";
import { keyToToken, TOKEN_MAX, TOKEN_MIN } from "../../../src/common/keys/token.ts";
import { defined } from "../../../src/common/base/assert.ts";
import { spanContains } from "../../../src/common/base/span.ts";
import type { Bytes } from "../../../src/common/base/bytes.ts";

export function fixture(name: string): string {
  return readFileSync(new URL(`../../fixtures/maps/${name}`, import.meta.url), "utf8");
}

/** Reads a file's content as the CLI does with --extend and without --format. */
export function importDetected(content: string | Bytes): ImportedMap {
  const { format, text } = detectFormat(decodeText([Buffer.from(content)]));
  return importMap(defined(format, "the format is detected"), text, { extendOuterBounds: true });
}

/** `[a, b) node-1 @3`, the line last. */
export function rangeTexts(map: ImportedMap): string[] {
  return map.ranges.map(
    ({ span, owner, source }) => `${spanName(span, "key")} ${owner ?? "-"} @${source.line}`,
  );
}

/** Kinds of this severity, in the map's order, each once. */
export function kindsOf(map: ImportedMap, severity: Severity): string[] {
  const found = map.findings.filter((finding) => finding.severity === severity);
  return [...new Set(found.map((finding) => finding.kind))];
}

export function findingsOf(map: ImportedMap, kind: Finding["kind"]): Finding[] {
  return map.findings.filter((finding) => finding.kind === kind);
}

export function ownerOfKey(map: ImportedMap, key: Bytes): string | undefined {
  const holding = map.ranges.filter(({ span }) => spanContains(span, key));
  return holding.length === 1 ? holding[0]?.owner : `held by ${holding.length} ranges`;
}

/** Tokens of the map's boundaries, in order. */
export function boundaryTokens(map: ImportedMap): bigint[] {
  return map.ranges.slice(1).map(({ span }) => {
    const token = keyToToken(span.startKey);
    return defined(token.ok ? token.value : undefined, "a boundary is a token");
  });
}

/** Each owner's share of the token space, in percent with two decimals. */
export function tokenShares(map: ImportedMap): Record<string, string> {
  const bounds = [TOKEN_MIN, ...boundaryTokens(map), TOKEN_MAX + 1n];
  const widths = new Map<string, number>();
  for (const [at, { owner = "-" }] of map.ranges.entries()) {
    const width = Number((bounds[at + 1] ?? 0n) - (bounds[at] ?? 0n));
    widths.set(owner, (widths.get(owner) ?? 0) + width);
  }
  return Object.fromEntries(
    [...widths].map(([owner, width]) => [owner, ((width / 2 ** 64) * 100).toFixed(2)]),
  );
}
