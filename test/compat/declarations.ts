/** The type declarations of a release and of today, and programs compiled against both. */

import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type Build, TODAY } from "../kit/processes/builds.ts";
import { freshFolder } from "../kit/processes/cleanups.ts";

/** The text of each declaration file, by its path below dist. */
export type Declarations = ReadonlyMap<string, string>;

export interface EntryPoint {
  /** The key in the package's `exports`. */
  readonly name: string;
  /** The name as an identifier. A program sees the entry point as `old_ID` and `today_ID`. */
  readonly id: string;
  /** These two are paths below dist. */
  readonly code: string;
  readonly types: string;
}

type Target = string | { readonly default: string; readonly types: string };

export function exportsOf({ root }: Build): Record<string, Target> {
  const text = readFileSync(path.join(root, "package.json"), "utf8");
  return (JSON.parse(text) as { exports: Record<string, Target> }).exports;
}

export function entryPoints(build: Build): EntryPoint[] {
  return Object.entries(exportsOf(build)).flatMap(([name, target]) => {
    if (typeof target === "string") return [];
    const id = name.slice(2).replaceAll("/", "_") || "main";
    const code = path.relative("dist", target.default);
    return [{ name, id, code, types: path.relative("dist", target.types) }];
  });
}

/** Unique symbols become strings, or equal branded types of two builds would be incompatible. */
export function declarationsOf({ root }: Build): Declarations {
  const dist = path.join(root, "dist");
  const files = readdirSync(dist, { recursive: true, encoding: "utf8" });
  const read = (file: string): string =>
    readFileSync(path.join(dist, file), "utf8").replaceAll(
      /const (\w+): unique symbol/g,
      'const $1: "$1"',
    );
  return new Map(files.filter((file) => file.endsWith(".d.ts")).map((file) => [file, read(file)]));
}

export function edited(
  declarations: Declarations,
  edit: (text: string, file: string) => string,
): Declarations {
  return new Map([...declarations].map(([file, text]) => [file, edit(text, file)]));
}

/** What the changelog's "To upgrade" changes in the types: the files, and how to undo it there. */
const LISTED_BREAKS: readonly (readonly [files: RegExp, today: RegExp, released: string])[] = [
  [/^common\/wire\/(generated\/messages|rpcs\/(keyspaces|copies))\./, / \| "unknown"/g, ""],
  [/^library\/proxy\/options\./, /readonly memory:/g, "readonly memory?:"],
];

/** Today's declarations without the breaks that the changelog lists, so that any other shows. */
export function withoutListedBreaks(): Declarations {
  return edited(declarationsOf(TODAY), (text, file) =>
    LISTED_BREAKS.filter(([files]) => files.test(file)).reduce(
      (all, [, today, released]) => all.replaceAll(today, released),
      text,
    ),
  );
}

/** Every word of a build's user docs. A program that follows them uses no other export. */
export function documentedNames({ root }: Build): ReadonlySet<string> {
  const pages = readdirSync(path.join(root, "docs"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.parentPath.includes("docs/internals"))
    .map((entry) => path.join(entry.parentPath, entry.name));
  const texts = [path.join(root, "README.md"), ...pages].map((file) => readFileSync(file, "utf8"));
  return new Set(texts.join("\n").match(/\w+/g));
}

/** The names of the values and types of an entry point. */
export function exportedNames(declarations: Declarations, { types }: EntryPoint): string[] {
  const statements = declarations.get(types)?.match(/^export .*/gm) ?? [];
  return statements.flatMap((statement) => {
    const list = /^export (?:type )?\{(.*?)\}/.exec(statement)?.[1];
    if (list !== undefined) return list.match(/\w+(?=\s*(,|$))/g) ?? [];
    const name = /^export (?:declare )?(?:class|const|function|interface|type) (\w+)/.exec(
      statement,
    )?.[1];
    if (name === undefined) throw new Error(`${types} has an export of unknown form: ${statement}`);
    return [name];
  });
}

const TYPE_ARGUMENTS: Readonly<Record<string, string>> = {
  Result: "<string, number>",
  Routed: "<string>",
  HttpHandler: "<string>",
  GrpcOptions: "<string, number>",
  Send: "<string>",
  WriteOptions: "<string>",
  BucketScan: "<old_keys.KeyedRow>",
  SpanReader: "<old_keys.KeyedRow>",
};

/** How a program names an exported type of the release, and today's. */
export function typesOf({ id }: EntryPoint, name: string): [was: string, is: string] {
  const type = `${id}.${name}${TYPE_ARGUMENTS[name] ?? ""}`;
  return [`old_${type}`, `today_${type}`];
}

/** The quoted specifier by which any file of a compilation imports one of today's. */
export function todays(file: string): string {
  return `"#today/${file.replace(/d\.ts$/, "js")}"`;
}

export interface Compilation {
  readonly released: Build;
  readonly old: Declarations;
  readonly today: Declarations;
  readonly flags: string;
}

/** The compiler's errors, each after the line that it is about. */
export function compile(
  { flags, old, released, today }: Compilation,
  lines: readonly string[],
): string[] {
  const [folder, modules] = [freshFolder(), path.join(TODAY.root, "node_modules")];
  const write = (file: string, text: string): void => {
    mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
    writeFileSync(path.join(folder, file), text);
  };
  const program = [...importsOf("old", released), ...importsOf("today", TODAY), ...lines];
  for (const [file, text] of old) write(`old/${file}`, text);
  for (const [file, text] of today) write(`today/${file}`, text);
  write("package.json", JSON.stringify({ type: "module", imports: { "#today/*": "./today/*" } }));
  write("check.ts", program.join("\n"));
  symlinkSync(modules, path.join(folder, "node_modules"));
  const words = `--noEmit --strict --module nodenext --types node ${flags} check.ts`.split(" ");
  const run = spawnSync(process.execPath, [path.join(modules, "typescript/bin/tsc"), ...words], {
    cwd: folder,
    encoding: "utf8",
  });
  return `${run.stdout}${run.stderr}`
    .replaceAll(`${folder}/`, "")
    .split(/^(?=\S)/m)
    .filter((error) => error.trim() !== "")
    .map((error) => `${program[Number(/^check\.ts\((\d+)/.exec(error)?.[1]) - 1] ?? ""}\n${error}`);
}

function importsOf(copy: string, build: Build): string[] {
  return entryPoints(build).map(
    ({ id, types }) =>
      `import * as ${copy}_${id} from "./${copy}/${types.replace(/d\.ts$/, "js")}";`,
  );
}
