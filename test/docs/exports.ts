// Which exports the user docs show: a page names it, an example that a page links imports it, or
// the signature of such an export needs it.

import { readFileSync, statSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { filesUnder } from "../tidy/source.ts";
import { SourceModule } from "./reference/declarations.ts";

const ROOT = new URL("../../", import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, ROOT), "utf8");
const under = (folder: string): string[] => filesUnder(fileURLToPath(ROOT), folder);

/** The source files of the package's entry points. */
function entryFiles(): string[] {
  const declared = read("package.json").match(/(?<="\.\/dist\/)[\w/]+(?=\.d\.ts")/g);
  return [...new Set(declared)].map((file) => `src/${file}.ts`);
}

/** The exports that the docs do not show, each as "FILE: NAME". */
export function unshownExports(): string[] {
  const pages = ["README.md", ...under("docs").filter((file) => !file.includes("/internals/"))];
  const texts = [...pages.map(read), ...pages.flatMap(linkedExamples).flatMap(importsOf)];
  const named = new Set(texts.join("\n").match(/\w+/g));
  const all = entryFiles().flatMap((file) => {
    const entry = new SourceModule(new URL(file, ROOT));
    return entry.exports().map(({ name }) => ({ entry, file, name }));
  });
  const needed = new Set<string>();
  const seen = new Set<string>();
  for (const { entry, name } of all) if (named.has(name)) follow(entry, name, needed, seen);
  return all
    .filter(({ name }) => !named.has(name) && !needed.has(name))
    .map(({ file, name }) => `${file}: ${name}`);
}

function linkedExamples(page: string): string[] {
  const links = read(page).match(/(?<=\]\()[./]*src\/cli\/demo[^)#]*/g) ?? [];
  return links
    .map((link) => path.posix.join(path.posix.dirname(page), link))
    .flatMap((file) => (statSync(new URL(file, ROOT)).isDirectory() ? under(file) : [file]));
}

/** What an example imports from entry points, also through the files beside it. */
function importsOf(file: string): string[] {
  const beside = read(file).match(/(?<=from ")\.\/[^"]+/g) ?? [];
  const files = [file, ...beside.map((name) => path.posix.join(path.posix.dirname(file), name))];
  return files.flatMap((one) => read(one).match(/^import [^;]*index\.ts";/gm) ?? []);
}

/** Adds the types in a declaration's signatures, and those in theirs. */
function follow(from: SourceModule, name: string, needed: Set<string>, seen: Set<string>): void {
  const found = from.find(name, false);
  if (found === undefined || seen.has(`${found.file.href} ${name}`)) return;
  seen.add(`${found.file.href} ${name}`);
  const home = new SourceModule(found.file);
  const signatures = [found.head, ...found.members.map(({ text }) => text)].join(" ");
  for (const type of new Set(signatures.replaceAll(/\/\*[^]*?\*\//g, "").match(/\b[A-Z]\w*/g))) {
    needed.add(type);
    follow(home, type, needed, seen);
  }
}
