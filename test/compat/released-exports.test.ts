// Every released export is still there, and a program typed against it still compiles.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { type Build, moduleOf, releasedBuild, RELEASES, TODAY } from "../kit/processes/builds.ts";
import { freshFolder } from "../kit/processes/cleanups.ts";
import { modulePath } from "../kit/processes/module-path.ts";

/** Types that callers write, so today's must accept every released value. Callers read the rest. */
const INPUTS =
  /(Options|Input|Request)$|^(Clock|Timers|MapStore|EpochMemory|ClockSources|KeySource)$/;
/** Options whose values callers get from the library itself, so they grow with it. */
const LIBRARY_MADE = '"client" | "channels"';
/** Unions that callers only read, and that may gain members. */
const OPEN_UNIONS = [
  {
    name: "StorageErrorCode",
    released: "storage/errors.d.ts",
    source: "src/common/disk/errors.ts",
  },
  {
    name: "Request",
    released: "mover/messages.d.ts",
    source: "src/library/replication/messages.ts",
  },
];
const FIRST_SERVICES = ["directory", "ownership", "keyspaces", "cluster"];
const SERVICES = {
  "0.1.0": FIRST_SERVICES,
  "0.2.0": [...FIRST_SERVICES, "moves"],
  "0.3.0": [...FIRST_SERVICES, "moves"],
};

function exportsOf({ root }: Build): Record<string, string | { readonly default: string }> {
  const text = readFileSync(path.join(root, "package.json"), "utf8");
  return (JSON.parse(text) as { exports: ReturnType<typeof exportsOf> }).exports;
}

/** The released entry points, as paths below dist. */
function entryPoints(released: Build): string[] {
  return Object.values(exportsOf(released)).flatMap((target) =>
    typeof target === "string" ? [] : [target.default.replace("./dist/", "")],
  );
}

test.each(RELEASES)(
  "%s: every released entry point exports every value that it did",
  async (release) => {
    const released = await releasedBuild(release);
    for (const [name, target] of Object.entries(exportsOf(released))) {
      const file = typeof target === "string" ? "" : target.default.replace("./dist/", "");
      const today = file && {
        types: `./${todaysPath(file, "dist").replace(/js$/, "d.ts")}`,
        default: `./${path.relative(TODAY.root, modulePath(path.join(TODAY.root, "dist"), file))}`,
      };
      expect(exportsOf(TODAY)[name]).toEqual(today || target);
    }
    const kindsIn = (build: Build, file: string): object => {
      const values = Object.entries(moduleOf<object>(build, file));
      return Object.fromEntries(values.map(([name, value]) => [name, typeof value]));
    };
    expect(entryPoints(released)).toHaveLength({ "0.1.0": 6, "0.2.0": 7, "0.3.0": 9 }[release]);
    for (const file of entryPoints(released)) {
      expect(kindsIn(TODAY, file), file).toMatchObject(kindsIn(released, file));
    }
  },
);

test.each(RELEASES)(
  "%s: today's declarations can stand in for the released ones",
  async (release) => {
    const released = await releasedBuild(release);
    const folder = freshFolder();
    copyDeclarations(released, path.join(folder, "old"));
    copyDeclarations(TODAY, path.join(folder, "today"));
    for (const union of OPEN_UNIONS) widen(folder, union);
    useTodaysParts(folder);
    addEvents(folder);
    const lines = entryPoints(released).map((file) => checksOf(released, file));
    const program = [...lines.flat(), ...requestChecks(SERVICES[release])];
    expect(program.length).toBeGreaterThan(150);
    expect(compile(folder, program)).toEqual([]);
    const wrong = 'const wrong: old_client.Attempt = {} as Omit<today_client.Attempt, "reason">;';
    expect(compile(folder, [...program, wrong])).toHaveLength(1);
  },
);

/** Non-public fields and unique symbols would make equal types of two builds incompatible. */
function copyDeclarations({ root }: Build, target: string): void {
  const dist = path.join(root, "dist");
  for (const file of readdirSync(dist, { recursive: true, encoding: "utf8" })) {
    if (!file.endsWith(".d.ts")) continue;
    const text = readFileSync(path.join(dist, file), "utf8")
      .replaceAll(/^ +(#private|protected .*);$/gm, "")
      .replaceAll(/const (\w+): unique symbol/g, 'const $1: "$1"');
    mkdirSync(path.dirname(path.join(target, file)), { recursive: true });
    writeFileSync(path.join(target, file), text);
  }
}

/** Where the copy of today's declarations has a module that a release has at this path. */
function todaysPath(file: string, copy = "today"): string {
  const isIn = (part: string): boolean =>
    existsSync(path.join(TODAY.root, "dist", part, file.replace(/js$/, "d.ts")));
  return path.join(copy, ["library", "common"].find(isIn) ?? "", file);
}

/** Adds today's members to a union, if the release has it. */
function widen(folder: string, { name, released, source }: (typeof OPEN_UNIONS)[number]): void {
  const old = path.join(folder, "old", released);
  if (!existsSync(old)) return;
  const today = JSON.stringify(path.join(folder, source.replace(/^src(.*)ts$/, "today$1js")));
  const text = readFileSync(old, "utf8");
  writeFileSync(old, text.replace(`type ${name} =`, `$& import(${today}).${name} |`));
}

/** `eventNames()` returns only the events that a program listens for, so a new one breaks none. */
function addEvents(folder: string): void {
  const old = path.join(folder, "old/api/node/owned-ranges.d.ts");
  if (!existsSync(old)) return;
  const text = readFileSync(old, "utf8");
  writeFileSync(old, text.replace("interface NodeEvents {", "$& releasing: [range: OwnedRange];"));
}

/**
 * Only the library can make a Client, so the one that a program passes on has today's services.
 * Only `join` makes a seat's `users`, and no program is ever given one.
 */
function useTodaysParts(folder: string): void {
  const old = path.join(folder, "old/fence/seat-options.d.ts");
  const today = (file: string): string => JSON.stringify(path.join(folder, todaysPath(file)));
  const text = readFileSync(old, "utf8")
    .replace(/"\.\.\/client\/client\.[jt]s"/, today("client/client.js"))
    .replace(/"\.\/group\/range-users\.[jt]s"/, today("fence/group/range-users.js"));
  writeFileSync(old, text);
}

/** One line of TypeScript for each export, which compiles only if that export is compatible. */
function checksOf(released: Build, file: string): string[] {
  const entry = path.dirname(file).replaceAll(/\W/g, "_");
  const [old, today] = [`old_${entry}`, `today_${entry}`];
  const values = Object.keys(moduleOf<object>(released, file));
  const lines = [
    `import * as ${old} from "./old/${file}";`,
    `import * as ${today} from "./${todaysPath(file)}";`,
    ...values.map((name) => `${today}.${name} satisfies typeof ${old}.${name};`),
  ];
  for (const name of exportedNames(released, file).filter((one) => !values.includes(one))) {
    const [was, is] = [old, today].map((build) => `${build}.${name}${GENERICS[name] ?? ""}`);
    if (!INPUTS.test(name)) lines.push(`(value: ${is}): ${was} => value;`);
    else {
      lines.push(`(value: Omit<${was}, ${LIBRARY_MADE}>): Omit<${is}, ${LIBRARY_MADE}> => value;`);
      lines.push(`(field: keyof ${was}): keyof ${is} => field;`);
    }
  }
  return lines;
}

const GENERICS: Readonly<Record<string, string>> = {
  Result: "<string, number>",
  Routed: "<string>",
  HttpHandler: "<string>",
  GrpcOptions: "<string, number>",
  Send: "<string>",
  WriteOptions: "<string>",
  BucketScan: "<old_keys.KeyedRow>",
  SpanReader: "<old_keys.KeyedRow>",
};

function exportedNames(released: Build, file: string): string[] {
  const declarations = path.join(released.root, "dist", file.replace(/\.js$/, ".d.ts"));
  const lists = readFileSync(declarations, "utf8").matchAll(/^export (?:type )?\{(.*?)\}/gm);
  return [...lists].flatMap(([, list = ""]) => list.match(/\w+(?=\s*(,|$))/g) ?? []);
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

/** The compiler's errors, each with the line that it is about. */
function compile(folder: string, program: readonly string[]): string[] {
  const modules = path.join(TODAY.root, "node_modules");
  if (!readdirSync(folder).includes("node_modules")) {
    symlinkSync(modules, path.join(folder, "node_modules"));
  }
  writeFileSync(path.join(folder, "package.json"), '{"type": "module"}');
  writeFileSync(path.join(folder, "check.ts"), program.join("\n"));
  // A function that takes a Client takes today's, which has more methods than the released one.
  const flags = "--noEmit --strict --strictFunctionTypes false --skipLibCheck --module nodenext";
  const words = [path.join(modules, "typescript/bin/tsc"), ...flags.split(" "), "--types", "node"];
  const run = spawnSync(process.execPath, [...words, "check.ts"], {
    cwd: folder,
    encoding: "utf8",
  });
  return `${run.stdout}${run.stderr}`
    .split(/^(?=\S)/m)
    .filter((error) => error.trim() !== "")
    .map((error) => `${program[Number(/^check\.ts\((\d+)/.exec(error)?.[1]) - 1]}\n${error}`);
}
