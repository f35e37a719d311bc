// Whatever a program of the last release can build or implement is still assignable to today's
// type: a value of every type in its docs, and the arguments of every function and method there. So
// a new member must be optional, also in a type that programs mostly read (decision 0098).
//
// Of a function with overloads, only the last one's arguments are checked strictly.
import path from "node:path";
import { expect, test } from "vitest";
import { LAST_RELEASE, moduleOf, releasedBuild } from "../kit/processes/builds.ts";
import { there } from "../kit/there.ts";
import {
  compile,
  type Declarations,
  declarationsOf,
  documentedNames,
  edited,
  type EntryPoint,
  entryPoints,
  exportedNames,
  todays,
  typesOf,
  withoutListedBreaks,
} from "./declarations.ts";

/** No entry point exports these types. Their values come from the library, and so are today's. */
const LIBRARY_MADE = new Set([
  // A channel's `services`, with a function for each RPC. A program's own channel passes them on.
  "ApiServices",
  // Only `join` makes a seat's `users`, and no program is ever given one.
  "RangeUsers",
  // The causes for which a server's store fails.
  "StorageErrorCode",
]);

/** These list events or RPCs, and grow with them. What their released entries carry is checked. */
const TABLES: Readonly<Record<string, "Entries" | "Answers">> = {
  NodeEvents: "Entries",
  ClientCluster: "Answers",
  ClientDirectory: "Answers",
  ClientKeyspaces: "Answers",
  ClientOwnership: "Answers",
};

const HELPERS = [
  "type Arguments<F> = F extends (...all: infer A) => unknown ? A",
  "  : F extends new (...all: infer A) => unknown ? A : [];",
  "type Answer<F> = F extends (...all: never) => infer R ? Awaited<R> : never;",
  "type Entries<T, Old> = { [K in keyof Old & keyof T]: T[K] };",
  "type Answers<T, Old> = { [K in keyof Old & keyof T]: Answer<T[K]> };",
  'type Own<T> = Exclude<keyof T, keyof import("node:events").EventEmitter>;',
  "type Calls<T, Old> = { [K in Own<Old> & keyof T]: Arguments<T[K]> };",
];
const FLAGS = "--skipLibCheck --exactOptionalPropertyTypes";
/** A class with its body, or the head of another type. */
const DECLARATION = /^export (?:declare class (\w+)[^]*?^\}$|(?:interface|type) (\w+))/gm;
const TODAYS = withAllClassesExported(withoutListedBreaks());

test("whatever a released program can build fits today's types", async () => {
  expect(await errorsOf(TODAYS)).toEqual([]);
});

test("a new required member is found, wherever a program may have to supply it", async () => {
  const exported = ["WorkContext", "RequestContext", "JoinOptions", "RangeMover", "ServerChannel"];
  // No entry point exports the others: a part of an answer, a request, and a method's argument.
  const types = [...exported, "Header", "DrainNodeRequest", "Patience"];
  const members = Object.fromEntries(types.map((type) => [type, `plantedIn${type}: 1;`]));
  const errors = (await errorsOf(withMembers(TODAYS, members))).join();
  expect(types.filter((type) => !errors.includes(`plantedIn${type}`))).toEqual([]);
});

async function errorsOf(today: Declarations): Promise<string[]> {
  const released = await releasedBuild(LAST_RELEASE);
  const documented = documentedNames(released);
  const old = withLibraryMade(withAllClassesExported(declarationsOf(released)));
  const checks = entryPoints(released).flatMap((entry) => {
    const values = moduleOf<object>(released, entry.code);
    return exportedNames(old, entry)
      .filter((name) => documented.has(name) || name in TABLES)
      .flatMap((name) => checksOf(old, entry, name, name in values));
  });
  expect(checks.length).toBeGreaterThan(150);
  return compile({ released, old, today, flags: FLAGS }, [...HELPERS, ...checks]);
}

/** Lines that compile only if today's export accepts all that the released one did. */
function checksOf(old: Declarations, entry: EntryPoint, name: string, isValue: boolean): string[] {
  const [exported, is] = typesOf(entry, name);
  const table = TABLES[name];
  if (table !== undefined) return [eachFits(table, exported, is), eachFits("Calls", exported, is)];
  const file = homeOf(old, entry.types, name);
  const declares = (words: string) =>
    new RegExp(`^export ${words}${name}\\b`, "m").test(there(old.get(file)));
  const isLibraryMade = declares("declare class Released");
  const was = isLibraryMade
    ? `import("./old/${file.replace(/d\.ts$/, "js")}").Released${name}`
    : exported;
  const lines = isValue ? [fits(`Arguments<typeof ${was}>`, `Arguments<typeof ${is}>`)] : [];
  if (isLibraryMade) lines.push(eachFits("Calls", was, is));
  else if (!isValue || declares("(declare class|interface|type) ")) lines.push(fits(was, is));
  return lines;
}

function fits(was: string, is: string): string {
  return `(value: ${was}): ${is} => value;`;
}

function eachFits(helper: string, was: string, is: string): string {
  return fits(`${helper}<${was}, ${was}>`, `${helper}<${is}, ${was}>`);
}

/** The file that declares what this file exports under the name. */
function homeOf(declarations: Declarations, file: string, name: string): string {
  const reexport = new RegExp(
    `^export (?:type )?\\{.*\\b${name}\\b.*\\} from "(\\..*)\\.[jt]s"`,
    "m",
  );
  const from = reexport.exec(there(declarations.get(file)))?.[1];
  return from === undefined
    ? file
    : homeOf(declarations, path.join(file, "..", `${from}.d.ts`), name);
}

function withMembers(
  declarations: Declarations,
  members: Readonly<Record<string, string>>,
): Declarations {
  return edited(declarations, (text) =>
    text.replaceAll(
      /^export interface (\w+).*\{$/gm,
      (head, name: string) => head + (members[name] ?? ""),
    ),
  );
}

function withAllClassesExported(declarations: Declarations): Declarations {
  return edited(declarations, (text) => text.replaceAll(/^declare class /gm, "export $&"));
}

/**
 * Puts today's types in place of `LIBRARY_MADE`, and of every class with private members, which no
 * program can implement. The release's own declaration stays, with `Released` before its name.
 */
function withLibraryMade(declarations: Declarations): Declarations {
  const present = [...TODAYS].flatMap(([file, text]) =>
    [...text.matchAll(DECLARATION)].map(([, ofClass, ofType]) => ({ file, ofClass, ofType })),
  );
  return edited(declarations, (text, file) =>
    text.replaceAll(DECLARATION, (whole, ofClass?: string, ofType?: string) => {
      const name = there(ofClass ?? ofType);
      if (!LIBRARY_MADE.has(name) && !/^ +(#private|private|protected)\b/m.test(whole))
        return whole;
      const [home] = present
        .filter((one) => one.ofClass === ofClass && one.ofType === ofType)
        .toSorted((a, b) => sharedParts(b.file, file) - sharedParts(a.file, file));
      if (home === undefined) return whole;
      const renamed = whole.replace(name, `Released${name}`);
      return `import { ${name} } from ${todays(home.file)};\nexport { ${name} };\n${renamed}`;
    }),
  );
}

/** Files move between releases, and a few classes share a name. The most similar path decides. */
function sharedParts(file: string, other: string): number {
  const parts = file.split(path.sep);
  return parts.filter((part) => other.split(path.sep).includes(part)).length / parts.length;
}
