// Every export that the last release documents is still there, and a program that reads its values
// still compiles. released-values.test.ts checks the values that a program builds.
import { expect, test } from "vitest";
import {
  type Build,
  LAST_RELEASE,
  moduleOf,
  releasedBuild,
  TODAY,
} from "../kit/processes/builds.ts";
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
  exportsOf,
  todays,
  typesOf,
  withoutListedBreaks,
} from "./declarations.ts";

/** Types that callers write, so they may accept more than they did. Callers read the rest. */
const INPUTS =
  /(Options|Input|Request)$|^(Clock|Timers|MapStore|EpochMemory|ClockSources|KeySource)$/;
/** Unions that callers only read, and that may gain members. */
const OPEN_UNIONS: Readonly<Record<string, string>> = {
  "common/disk/errors.d.ts": "StorageErrorCode",
  "library/replication/messages.d.ts": "Request",
};
const SERVICES = ["directory", "ownership", "keyspaces", "cluster", "moves"];
/** A function that takes a Client takes today's, which has more methods than the released one. */
const FLAGS = "--skipLibCheck --strictFunctionTypes false";

const released = await releasedBuild(LAST_RELEASE);
const documented = documentedNames(released);

test("every released entry point exports the values that the docs show", () => {
  const files = Object.entries(exportsOf(released)).filter(([, to]) => typeof to === "string");
  expect(exportsOf(TODAY)).toMatchObject(Object.fromEntries(files));
  const kindsIn = (build: Build, name: string): object => {
    const { code } = there(entryPoints(build).find((entry) => entry.name === name));
    const values = Object.entries(moduleOf<object>(build, code)).filter(([key]) =>
      documented.has(key),
    );
    return Object.fromEntries(values.map(([key, value]) => [key, typeof value]));
  };
  expect(entryPoints(released)).toHaveLength(9);
  for (const { name } of entryPoints(released)) {
    expect(kindsIn(TODAY, name), name).toMatchObject(kindsIn(released, name));
  }
});

test("today's declarations can stand in for the released ones", () => {
  const edits = [onlyPublic, widen, useTodaysParts];
  const old = edits.reduce((all, edit) => edited(all, edit), declarationsOf(released));
  const today = edited(withoutListedBreaks(), onlyPublic);
  const lines = entryPoints(released).flatMap((entry) => checksOf(old, entry));
  const wrong = 'const wrong: old_client.Attempt = {} as Omit<today_client.Attempt, "reason">;';
  const program = [...lines, ...requestChecks(SERVICES), wrong];
  expect(program.length).toBeGreaterThanOrEqual(150);
  expect(compile({ released, old, today, flags: FLAGS }, program)).toEqual([
    expect.stringContaining(wrong),
  ]);
});

/** Members that are not public would make equal classes of two builds incompatible. */
function onlyPublic(text: string): string {
  return text.replaceAll(/^ +(#private|protected .*);$/gm, "");
}

/** Adds today's members to an open union. */
function widen(text: string, file: string): string {
  const union = OPEN_UNIONS[file];
  if (union === undefined) return text;
  return text.replace(`type ${union} =`, `$& import(${todays(file)}).${union} |`);
}

/**
 * Only the library can make a Client, so the one that a program passes on has today's services.
 * Only `join` makes a seat's `users`, `measures` and `lineage`, and no program is ever given one.
 */
function useTodaysParts(text: string, file: string): string {
  if (!file.endsWith("fence/seat-options.d.ts")) return text;
  return text
    .replace(/"\.\.\/client\/client\.[jt]s"/, todays("library/client/client.d.ts"))
    .replace(/"\.\/group\/range-users\.[jt]s"/, todays("library/fence/group/range-users.d.ts"))
    .replace(/"\.\/load\/own-measures\.[jt]s"/, todays("library/fence/load/own-measures.d.ts"))
    .replace(
      /"\.\/lineage\/node-lineage\.[jt]s"/,
      todays("library/fence/lineage/node-lineage.d.ts"),
    );
}

/** One line of TypeScript for each export, which compiles only if that export is compatible. */
function checksOf(old: Declarations, entry: EntryPoint): string[] {
  const values = Object.keys(moduleOf<object>(released, entry.code));
  const names = [...new Set([...values, ...exportedNames(old, entry)])];
  return names
    .filter((name) => documented.has(name))
    .map((name) => {
      const [was, is] = typesOf(entry, name);
      if (values.includes(name)) return `${is} satisfies typeof ${was};`;
      if (INPUTS.test(name)) return `(field: keyof ${was}): keyof ${is} => field;`;
      return `(value: ${is}): ${was} => value;`;
    });
}

/** Parameters are compared loosely above, so the requests of the client's methods get a check. */
function requestChecks(services: readonly string[]): string[] {
  return services.map((service) => {
    const [was, is] = ["old_client", "today_client"].map(
      (build) => `${build}.Client["${service}"]`,
    );
    const requests = (of = ""): string => `{ [M in keyof ${was}]: Parameters<${of}[M]>[0] }`;
    return `(requests: ${requests(was)}): ${requests(is)} => requests;`;
  });
}
