// Every released export is still there, and a program that reads its values still compiles.
// released-values.test.ts checks the values that a program builds.
import { expect, test } from "vitest";
import { type Build, moduleOf, releasedBuild, RELEASES, TODAY } from "../kit/processes/builds.ts";
import { there } from "../there.ts";
import {
  compile,
  type Declarations,
  declarationsOf,
  edited,
  type EntryPoint,
  entryPoints,
  exportedNames,
  exportsOf,
  loosenPartitions,
  todays,
  typesOf,
} from "./declarations.ts";

/** Types that callers write, so they may accept more than they did. Callers read the rest. */
const INPUTS =
  /(Options|Input|Request)$|^(Clock|Timers|MapStore|EpochMemory|ClockSources|KeySource)$/;
/** Unions that callers only read, and that may gain members. */
const OPEN_UNIONS = [
  { name: "StorageErrorCode", files: ["common/disk/errors.d.ts", "storage/errors.d.ts"] },
  { name: "Request", files: ["library/replication/messages.d.ts", "mover/messages.d.ts"] },
] as const;
const FIRST_SERVICES = ["directory", "ownership", "keyspaces", "cluster"];
const ENTRY_POINTS = { "0.1.0": 6, "0.2.0": 7, "0.3.0": 9, "0.4.0": 9, "0.5.0": 9 };
/** A function that takes a Client takes today's, which has more methods than the released one. */
const FLAGS = "--skipLibCheck --strictFunctionTypes false";

test.each(RELEASES)(
  "%s: every released entry point exports every value that it did",
  async (release) => {
    const released = await releasedBuild(release);
    const files = Object.entries(exportsOf(released)).filter(([, to]) => typeof to === "string");
    expect(exportsOf(TODAY)).toMatchObject(Object.fromEntries(files));
    const kindsIn = (build: Build, name: string): object => {
      const { code } = there(entryPoints(build).find((entry) => entry.name === name));
      const values = Object.entries(moduleOf<object>(build, code));
      return Object.fromEntries(values.map(([key, value]) => [key, typeof value]));
    };
    expect(entryPoints(released)).toHaveLength(ENTRY_POINTS[release]);
    for (const { name } of entryPoints(released)) {
      expect(kindsIn(TODAY, name), name).toMatchObject(kindsIn(released, name));
    }
  },
);

test.each(RELEASES)(
  "%s: today's declarations can stand in for the released ones",
  async (release) => {
    const released = await releasedBuild(release);
    const edits = [onlyPublic, widen, useTodaysParts, addEvents, loosenPartitions];
    const old = edits.reduce((all, edit) => edited(all, edit), declarationsOf(released));
    const today = edited(declarationsOf(TODAY), onlyPublic);
    const services = release === "0.1.0" ? FIRST_SERVICES : [...FIRST_SERVICES, "moves"];
    const lines = entryPoints(released).flatMap((entry) => checksOf(released, old, entry));
    const wrong = 'const wrong: old_client.Attempt = {} as Omit<today_client.Attempt, "reason">;';
    const program = [...lines, ...requestChecks(services), wrong];
    expect(program.length).toBeGreaterThanOrEqual(150);
    expect(compile({ released, old, today, flags: FLAGS }, program)).toEqual([
      expect.stringContaining(wrong),
    ]);
  },
);

/** Members that are not public would make equal classes of two builds incompatible. */
function onlyPublic(text: string): string {
  return text.replaceAll(/^ +(#private|protected .*);$/gm, "");
}

/** Adds today's members to an open union. The first of its files is today's. */
function widen(text: string, file: string): string {
  const union = OPEN_UNIONS.find(({ files }) => files.some((one) => one === file));
  if (union === undefined) return text;
  return text.replace(
    `type ${union.name} =`,
    `$& import(${todays(union.files[0])}).${union.name} |`,
  );
}

/** `eventNames()` returns only the events that a program listens for, so a new one breaks none. */
function addEvents(text: string, file: string): string {
  if (file !== "api/node/owned-ranges.d.ts") return text;
  return text.replace("interface NodeEvents {", "$& releasing: [range: OwnedRange];");
}

/**
 * Only the library can make a Client, so the one that a program passes on has today's services.
 * Only `join` makes a seat's `users`, and no program is ever given one.
 */
function useTodaysParts(text: string, file: string): string {
  if (!file.endsWith("fence/seat-options.d.ts")) return text;
  return text
    .replace(/"\.\.\/client\/client\.[jt]s"/, todays("library/client/client.d.ts"))
    .replace(/"\.\/group\/range-users\.[jt]s"/, todays("library/fence/group/range-users.d.ts"));
}

/** One line of TypeScript for each export, which compiles only if that export is compatible. */
function checksOf(released: Build, old: Declarations, entry: EntryPoint): string[] {
  const values = Object.keys(moduleOf<object>(released, entry.code));
  return [...new Set([...values, ...exportedNames(old, entry)])].map((name) => {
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
