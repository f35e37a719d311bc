/**
 * Mutants: bugs that other systems have had, as patches to our source, in the folders beside this
 * file. A patch is applied to the text that Node loads; no file is changed.
 *
 * NN-name.patch is row NN. It begins with "source:" (who had the bug) and "bug:" (what the patch
 * does), a line each. Each hunk is "@@ src/FILE" and whole lines that begin with "-", "+" or " ".
 * A row that does not apply has no hunks but "lacks:", the mechanism that we do not have.
 *
 * Nothing of src is imported here: what is loaded before `plant` stays as it is.
 */

import { readdirSync, readFileSync } from "node:fs";
import { register } from "node:module";

/** Each is named after the profile of the simulation that is run on its patches. */
export const PROFILE_FOLDERS = [
  "data",
  "moves",
  "splits",
  "heartbeats",
  "overload",
  "tool-copies",
  "fleet",
] as const;
/** The product, and the model of a node that follows the rules of heartbeat.proto. */
const PATCHED_FOLDERS = ["src/", "test/kit/copying/"];

export interface Mutant {
  readonly id: number;
  readonly source: string;
  readonly bug: string;
  readonly lacks: string | undefined;
  readonly hunks: readonly Hunk[];
  /** Set for the patches in these folders, whose code the other simulations do not run. */
  readonly simulation?: (typeof PROFILE_FOLDERS)[number];
}

interface Hunk {
  /** From the repository's root. */
  readonly file: string;
  readonly before: string;
  readonly after: string;
}

const HERE = new URL(".", import.meta.url);
const ROOT = new URL("../../../", HERE);

/** Ascending by row. */
export function readMutants(): readonly Mutant[] {
  return readdirSync(HERE, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".patch"))
    .map((name) => parseMutant(name, readFileSync(new URL(name, HERE), "utf8")))
    .toSorted((a, b) => a.id - b.id);
}

/** Throws when the text is not of the form above. */
export function parseMutant(name: string, text: string): Mutant {
  const [head = "", ...parts] = text.split(/^@@ /m);
  const [source, bug, lacks] = ["source", "bug", "lacks"].map(
    (field) => new RegExp(`^${field}: (.+)$`, "m").exec(head)?.[1],
  );
  const id = /(\d+)-[a-z-]+\.patch$/.exec(name)?.[1];
  if (id === undefined || source === undefined || bug === undefined) {
    throw new Error(`${name} is no mutant; call it NN-name.patch and give "source:" and "bug:"`);
  }
  if ((lacks === undefined) === (parts.length === 0)) {
    throw new Error(`${name} is no mutant; give either hunks or "lacks:"`);
  }
  const hunks = parts.map((part) => parseHunk(name, part));
  const simulation = PROFILE_FOLDERS.find((one) => name.startsWith(`${one}/`));
  return { id: Number(id), source, bug, lacks, hunks, ...(simulation && { simulation }) };
}

function parseHunk(name: string, text: string): Hunk {
  const [file = "", ...lines] = text.trimEnd().split("\n");
  const without = (sign: string): string =>
    ["", ...lines.flatMap((line) => (line[0] === sign ? [] : [line.slice(1)])), ""].join("\n");
  const [before, after] = [without("+"), without("-")];
  const isPatchable = PATCHED_FOLDERS.some((folder) => file.startsWith(folder));
  if (!isPatchable || before === after || lines.some((line) => /^[^-+ ]/.test(line))) {
    throw new Error(`${name} has a bad hunk; change a file of src by lines with "-", "+" or " "`);
  }
  return { file, before, after };
}

/** The patched texts by URL. Throws unless each hunk fits exactly one place. */
export function patchedTexts(
  { id, hunks }: Mutant,
  read: (url: URL) => string = (url) => readFileSync(url, "utf8"),
): ReadonlyMap<string, string> {
  const texts = new Map<string, string>();
  for (const { file, before, after } of hunks) {
    const url = new URL(file, ROOT);
    const text = texts.get(url.href) ?? read(url);
    const at = text.indexOf(before);
    if (at < 0 || at !== text.lastIndexOf(before)) {
      const places = at < 0 ? "no place" : "several places";
      throw new Error(`mutant ${id} fits ${places} of ${file}; bring its patch up to date`);
    }
    texts.set(url.href, text.slice(0, at) + after + text.slice(at + before.length));
  }
  return texts;
}

/** What this process imports from now on has the bug. */
export function plant(mutant: Mutant): void {
  register(new URL("test/typescript.mjs", ROOT), { data: patchedTexts(mutant) });
}
