// Damaged bytes of every map format, through decoding, detection and import as the CLI runs them:
// findings of one line each, and a map that is importable only if it tiles the key space.
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Prng } from "../../../src/common/base/prng.ts";
import { detectFormat } from "../../../src/cli/importers/detect-format.ts";
import { importMap } from "../../../src/cli/importers/import-map.ts";
import {
  type ImportedMap,
  isImportable,
  MAP_FORMATS,
  tiles,
} from "../../../src/cli/importers/imported-map.ts";
import { decodeText, NotTextError } from "../../../src/common/text/decode.ts";
import { generateMap } from "../../fixtures/generate-map.ts";
import { DAMAGE_TIMEOUT_MS, damaged, forEachSeed, inPieces } from "./damage.ts";

const FOLDER = new URL("../../fixtures/maps/", import.meta.url);
const FILES = readdirSync(FOLDER, { recursive: true, encoding: "utf8" })
  .filter((name) => /\.(txt|json|conf)$/.test(name) && !name.includes("keys"))
  .toSorted((a, b) => Number(a > b) - Number(a < b))
  .map((name) => readFileSync(new URL(name, FOLDER)));
const JSONL = generateMap({ ranges: 20, owners: 3, seed: 1 });
const INPUTS = [...FILES, Buffer.from(JSONL), Buffer.from(`\ufeff${JSONL}`, "utf16le")];

/** undefined: it is no text, which the CLI says in one line. */
function imported(bytes: Uint8Array, prng: Prng): ImportedMap | undefined {
  try {
    const { format, text } = detectFormat(decodeText(inPieces(bytes, prng)));
    return importMap(format ?? prng.pick(MAP_FORMATS), text, { extendOuterBounds: true });
  } catch (error) {
    if (error instanceof NotTextError) return undefined;
    throw error;
  }
}

test(
  "a damaged map is explained, and is importable only if it tiles",
  { timeout: DAMAGE_TIMEOUT_MS },
  async () => {
    const verdicts = new Set<boolean>();
    await forEachSeed((prng) => {
      const map = imported(damaged(prng.pick(INPUTS), prng), prng);
      if (map === undefined) return;
      for (const { message } of map.findings) expect(message).toMatch(/^[^\p{Cc}]+$/u);
      if (isImportable(map)) expect(tiles(map.ranges)).toBe(true);
      else expect(map.findings.some(({ severity }) => severity === "error")).toBe(true);
      verdicts.add(isImportable(map));
    });
    if (process.env["DAMAGE_SEED"] === undefined) expect(verdicts.size).toBe(2);
  },
);
