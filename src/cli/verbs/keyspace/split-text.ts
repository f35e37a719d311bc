// The text of a new keyspace's boundaries, from --split-at or from a --split-file as an editor or
// a shell saved it. split-keys.ts turns the text into keys.
import { MapRejected } from "../../importers/findings.ts";
import { checkDecoded, linesOf, wholeLine } from "../../importers/lines.ts";
import { BULK_BYTES_MAX, SPLIT_KEYS_MAX } from "../../../common/wire/limits.ts";
import type { CliContext } from "../../context.ts";
import { lostBytesError } from "../directory/options.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { readInput, readText } from "../import/read-input.ts";
import type { SplitText } from "./split-keys.ts";

/** A byte takes at most four characters, as in `\xff`. The rest is room for prefixes and spaces. */
const FILE_CHARS_MAX = 8 * BULK_BYTES_MAX;

/** What a file may hold by accident, but a key may also hold on purpose. */
const SUSPICIOUS: readonly (readonly [RegExp, string])[] = [
  [/^\s|\s$/, "a space at its start or end"],
  [/[\p{Cf}\p{Cc}]/u, "an invisible character"],
  [/^["'“].*["'”],?$/, "quotes"],
  [/^#/, "a leading #"],
];

export function splitTextOf(
  { splitAt, splitFile }: { readonly splitAt?: string; readonly splitFile?: string },
  context: CliContext,
  areTokens: boolean,
): SplitText {
  if (splitFile === undefined) {
    const error = lostBytesError(splitAt ?? "");
    if (error !== undefined) throw usageError(`--split-at: ${error}`);
    return { flag: "--split-at", parts: splitAt?.split(",") ?? [] };
  }
  try {
    const bytes = readInput(splitFile, context);
    const parts = readText(splitFile, bytes, (text) => readKeyLines(text, context, areTokens));
    if (parts.length === 0) context.note(`warning: --split-file: ${splitFile} holds no keys`);
    return { flag: "--split-file", parts };
  } catch (error) {
    if (!(error instanceof CliError || error instanceof MapRejected)) throw error;
    const remedy = error instanceof CliError ? error.remedy : undefined;
    throw usageError(`--split-file: ${error.message}`, remedy);
  }
}

function readKeyLines(text: Iterable<string>, context: CliContext, areTokens: boolean): string[] {
  const parts: string[] = [];
  const unreported = new Set(SUSPICIOUS);
  let length = 0;
  for (const line of linesOf(text)) {
    const part = wholeLine(line);
    length += part.length + 1;
    if (length > FILE_CHARS_MAX) throw tooLarge(`${BULK_BYTES_MAX} bytes of keys`);
    // A line that holds only Ctrl-Z ends a file that `copy` wrote on Windows.
    if (part.trim() === "" || part === "\x1a") continue;
    checkDecoded(line);
    if (parts.length === SPLIT_KEYS_MAX) throw tooLarge(`${SPLIT_KEYS_MAX} keys`);
    // Tokens are numbers, so spaces, quotes and comments around them are unambiguous.
    if (areTokens) {
      const token = part
        .replace(/#.*/, "")
        .trim()
        .replace(/,$/, "")
        .replace(/^"(.*)"$/, "$1");
      if (token !== "") parts.push(token);
      continue;
    }
    parts.push(part);
    for (const entry of unreported) {
      if (!entry[0].test(part)) continue;
      unreported.delete(entry);
      context.note(
        `warning: --split-file: line ${line.number} has ${entry[1]}, kept as part of the key`,
      );
    }
  }
  return parts;
}

function tooLarge(limit: string): CliError {
  return usageError(`more than ${limit}`, "use `cadastre import` for larger maps");
}
