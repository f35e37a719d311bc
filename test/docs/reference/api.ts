// The reference of the `cadastre` entry point, from its declarations and their TSDoc. An
// inherited member is described once, under the type that it comes from.

import { anchorOf } from "../markdown.ts";
import { type Declaration, type Member, SourceModule } from "./declarations.ts";
import { code, list, table } from "./table.ts";

const ROOT = new URL("../../../", import.meta.url);

/** An export goes in the first section whose pattern matches its source file. */
const SECTIONS: readonly (readonly [string, RegExp])[] = [
  ["Connecting", /library\/(connect|observe)|tls-files|rpcs\/keyspaces/],
  [
    "Storage nodes",
    /library\/(node\/(?!moving)|join\/(?!work)|http\/(answer|response))|\/guard\/|\/context/,
  ],
  ["Routing", /library\/(routes|request\/claim|http)|routing\/types/],
  ["Workers", /library\/(join\/)?work/],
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
  const listed = [...all, ...supporting];
  const sections = SECTIONS.map(([title], at) => ({
    title,
    own: all.filter((one) => SECTIONS.findIndex(([, files]) => files.test(pathOf(one))) === at),
  }));
  const index = sections.map(({ own, title }) => [title, links(own.map(({ name }) => name))]);
  return [
    table(["Topic", "Exports"], index),
    ...sections.flatMap(({ own, title }) => [
      `## ${title}`,
      ...own.flatMap((one) => entryOf(one, listed)),
    ]),
    "## Supporting types",
    "These appear in the signatures above, and `cadastre` does not export their names.",
    ...supporting.flatMap((one) => entryOf(one, listed)),
  ]
    .filter((part) => part !== "")
    .join("\n\n");
}

function entryOf(declaration: Declaration, listed: readonly Declaration[]): string[] {
  const { doc, head, members, name } = declaration;
  const own = members.filter((member) => homeOf(member, listed) === undefined);
  const names = listed.map((one) => one.name).filter((other) => other !== name);
  const items = list([
    ...propertyItems(
      own.filter(({ isMethod }) => !isMethod),
      names,
    ),
    ...inheritedItems(members, listed),
  ]);
  const words = wordsOf({ head, members: own });
  const used = names.filter(
    (other) => words.has(other) && !items.includes(`(#${anchorOf(other)})`),
  );
  return [
    `### ${name}`,
    /^(class \w+$|interface \w+(\s|$))/.test(head) ? "" : block(head),
    prose(doc),
    `[Source](../../${pathOf(declaration)}).${used.length > 0 ? ` See ${links(used)}.` : ""}`,
    items,
    ...own
      .filter(({ isMethod }) => isMethod)
      .flatMap((method) => [
        `#### ${name}.${method.name}`,
        block(method.text.replaceAll("\n  ", "\n")),
        prose(method.doc),
      ]),
  ];
}

/** The entry that describes an inherited member, if one of its bases has an entry. */
function homeOf({ bases = [] }: Member, listed: readonly Declaration[]): Declaration | undefined {
  return bases.flatMap((base) =>
    listed.filter(({ file, head }) => file.href === base.file.href && head === base.head),
  )[0];
}

function inheritedItems(members: readonly Member[], listed: readonly Declaration[]): string[] {
  return listed.flatMap((base) => {
    const taken = members.filter((member) => homeOf(member, listed) === base);
    if (taken.length === 0) return [];
    const which =
      taken.length === base.members.length
        ? "All members"
        : taken.map(({ name }) => code(name)).join(", ");
    return `${which} of ${links([base.name])}.`;
  });
}

/** One item for each property that has TSDoc, and one for all that have none. */
function propertyItems(properties: readonly Member[], names: readonly string[]): string[] {
  const bare = properties.filter(({ doc }) => doc === "");
  return properties.flatMap((one) => {
    if (one === bare[0]) return bare.map((each) => signatureOf(each, names)).join(", ");
    if (one.doc === "") return [];
    const [meaning = ""] = one.doc.split("@example");
    return `${signatureOf(one, names)}. ${prose(meaning).replaceAll(/\s+/g, " ")}`;
  });
}

/** A property with its type. It links to the first type in it that has an entry. */
function signatureOf({ isOptional, name, text }: Member, names: readonly string[]): string {
  const type = text
    .replaceAll(/\/\*[^]*?\*\/|readonly (?=\w+\??:)|^\| /g, "")
    .replaceAll(/\s+/g, " ");
  const shown = isOptional
    ? type.replace(/ \| undefined$/, "").replace(/^\((\(.*)\)$/, "$1")
    : type;
  const signature = code(`${name}${isOptional ? "?" : ""}: ${shown}`);
  const target = shown.match(/\b[A-Z]\w*/g)?.find((word) => names.includes(word));
  return target === undefined ? signature : `[${signature}](#${anchorOf(target)})`;
}

function wordsOf({ head, members }: Pick<Declaration, "head" | "members">): Set<string> {
  return new Set([head, ...members.map(({ text }) => text)].join(" ").match(/\b[A-Z]\w*/g));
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
