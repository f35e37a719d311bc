// The reference of the `cadastre` entry point, from its declarations and their TSDoc.

import { anchorOf } from "../markdown.ts";
import { type Declaration, type Member, SourceModule } from "./declarations.ts";
import { code, table } from "./table.ts";

const ROOT = new URL("../../../", import.meta.url);

/** An export goes in the first section whose pattern matches its source file. */
const SECTIONS: readonly (readonly [string, RegExp])[] = [
  ["Connecting", /library\/(connect|cadastre|keyspace-terms|observe)|tls-files|rpcs\/keyspaces/],
  ["Storage nodes", /library\/(node\/(?!moving)|http\/(answer|response))|fence\/guard/],
  ["Routing", /library\/(routes|claim|http)|routing\/types/],
  ["Workers", /library\/work/],
  ["Moving data", /replication\/|moving\//],
  ["Errors and other types", /./],
];
/** Types that `cadastre` does not export, but that a reader of its signatures needs. */
const SUPPORTING = [
  "Span",
  "WaitOptions",
  "Patience",
  "DeduplicationLimits",
  "GrpcHandler",
  "Routed",
  "CachedRoute",
  "Advice",
];
const KINDS: readonly Declaration["kind"][] = ["function", "class", "interface", "type"];

/** The exports of `cadastre`, functions and classes first. */
export function publicDeclarations(): Declaration[] {
  const entry = new SourceModule(new URL("src/index.ts", ROOT));
  const all = entry.exports().map(({ isType, name }) => {
    const found = entry.find(name);
    if (found === undefined) throw new Error(`the API reference finds no declaration of ${name}`);
    const members = found.members.filter((member) => !isType || member.name !== "constructor");
    return { ...found, name, members };
  });
  return KINDS.flatMap((kind) => all.filter((one) => one.kind === kind));
}

export function apiReference(): string {
  const all = publicDeclarations();
  const supporting = SUPPORTING.map((name) => {
    const user = all.find((one) => wordsOf(one).has(name) && new SourceModule(one.file).find(name));
    const found = user && new SourceModule(user.file).find(name);
    if (found === undefined) throw new Error(`no export of cadastre uses the type ${name}`);
    return found;
  });
  const names = [...all, ...supporting].map(({ name }) => name);
  const sections = SECTIONS.map(([title], at) => ({
    title,
    own: all.filter((one) => SECTIONS.findIndex(([, files]) => files.test(pathOf(one))) === at),
  }));
  const index = sections.map(({ own, title }) => [title, links(own.map(({ name }) => name))]);
  return [
    table(["Topic", "Exports"], index),
    ...sections.flatMap(({ own, title }) => [
      `## ${title}`,
      ...own.flatMap((one) => entryOf(one, names)),
    ]),
    "## Supporting types",
    "These appear in the signatures above, and `cadastre` does not export their names.",
    ...supporting.flatMap((one) => entryOf(one, names)),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}

function entryOf(declaration: Declaration, names: readonly string[]): string[] {
  const { doc, head, members, name } = declaration;
  const words = wordsOf(declaration);
  const used = names.filter((other) => other !== name && words.has(other));
  const properties = members.filter(({ isMethod }) => !isMethod).map(rowOf);
  return [
    `### ${name}`,
    /^(class \w+$|interface \w+(\s|$))/.test(head) ? "" : block(head),
    prose(doc),
    `[Source](../../${pathOf(declaration)}).${used.length > 0 ? ` See also ${links(used)}.` : ""}`,
    properties.length > 0 ? table(["Property", "Type", "Meaning"], properties) : "",
    ...members
      .filter(({ isMethod }) => isMethod)
      .flatMap((method) => [
        `#### ${name}.${method.name}`,
        block(method.text.replaceAll("\n  ", "\n")),
        prose(method.doc),
      ]),
  ];
}

function wordsOf({ head, members }: Declaration): Set<string> {
  return new Set([head, ...members.map(({ text }) => text)].join(" ").match(/\w+/g));
}

function rowOf({ doc, isOptional, name, text }: Member): string[] {
  const type = text
    .replaceAll(/\/\*[^]*?\*\/|readonly (?=\w+\??:)|^\| /g, "")
    .replaceAll(/\s+/g, " ");
  const shown = isOptional
    ? type.replace(/ \| undefined$/, "").replace(/^\((\(.*)\)$/, "$1")
    : type;
  const [meaning = ""] = doc.split("@example");
  return [
    code(isOptional ? `${name}?` : name),
    code(shown),
    prose(meaning).replaceAll(/\s+/g, " "),
  ];
}

function prose(doc: string): string {
  const [text = "", ...examples] = doc.split("@example").map((part) => part.trim());
  const plain = text.replaceAll(/\{@link (\S+)\}/g, "`$1`").replaceAll(/@param (\w+)/g, "- `$1`:");
  return [plain, ...examples.map(block)].join("\n\n");
}

function block(text: string): string {
  return text.startsWith("```") ? text : `\`\`\`ts\n${text}\n\`\`\``;
}

function links(names: readonly string[]): string {
  return names.map((name) => `[${name}](#${anchorOf(name)})`).join(", ");
}

function pathOf({ file }: Declaration): string {
  return file.href.slice(ROOT.href.length);
}
