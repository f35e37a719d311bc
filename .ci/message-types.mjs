// The TypeScript types of the public messages, as the codecs of src/common/wire give and take them.
// A message that is marked `[own]` gets none.

const PUBLIC = /^cadastre\.(admin\.)?v1\./;

const IMPORTS = `import type * as brands from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import type { Span } from "../../base/span.ts";
import type { ReadOptions } from "../formats.ts";
`;

/** Messages whose types are written by hand, and which generated types may contain. */
const IMPORTED = { "cadastre.v1.Span": "Span", "cadastre.v1.ReadOptions": "ReadOptions" };

const SCALARS = { bool: "boolean", string: "string", bytes: "Bytes" };

/** A number's brand follows from the end of its field's name, unless a rule gives another. */
const BRANDS = [
  [/groups?$/i, "GroupId"],
  [/epoch$/i, "Epoch"],
  [/revision$/i, "Revision"],
  [/incarnation$/i, "Incarnation"],
  [/serverIds?$/i, "ServerId"],
  [/term$/i, "Term"],
];

function docOf(comment, indent) {
  const lines = comment.map((line) => `${indent} * ${line.replaceAll("*/", "*\\/")}\n`);
  return lines.length === 0 ? "" : `${indent}/**\n${lines.join("")}${indent} */\n`;
}

/** undefined: the type is not generated. */
function typeNameOf(fullName, { fields, rules }) {
  if (!PUBLIC.test(fullName) || rules.includes("own")) return undefined;
  const given = rules.find((rule) => /^[A-Z]/.test(rule));
  if (given !== undefined || fields === undefined) return given;
  if (fields.map(({ name }) => name).join() === "header") return "HeaderAnswer";
  return fullName.replace(/.*\./, "").replace(/Response$/, "Answer");
}

function unionOf(words) {
  return words.map((word) => `"${word}"`).join(" | ");
}

function itemTypeOf({ name, rules, type, typeName }, protos) {
  if (rules.choices) return `(${unionOf(rules.choices)})`;
  const target = protos.get(type);
  if (target !== undefined) {
    const known = IMPORTED[type] ?? typeNameOf(type, target);
    if (known === undefined && target.fields) throw new Error(`${name}: ${type} has no type`);
    return known ?? `(${unionOf(Object.keys(target.words))})`;
  }
  const brand = typeName ?? BRANDS.find(([end]) => end.test(name))?.[1] ?? "number";
  return SCALARS[type] ?? (brand === "number" ? brand : `brands.${brand}`);
}

/** The messages that an answer can contain. */
function partsOfAnswers(protos) {
  const methods = [...protos.values()].flatMap((one) => Object.values(one.methods ?? {}));
  const parts = new Set(methods.map(({ answer }) => protos.get(answer)));
  for (const part of parts) {
    for (const { type } of part.fields ?? []) {
      if (protos.has(type)) parts.add(protos.get(type));
    }
  }
  return parts;
}

function memberOf(field, protos, isInAnswer) {
  const { isNullable, isRepeated, keyType, name, rules } = field;
  const isEnum = rules.choices !== undefined || protos.get(field.type)?.values !== undefined;
  const known = itemTypeOf(field, protos);
  const item = isEnum && isInAnswer ? `(${known} | "unknown")` : known;
  const many = keyType ? `Readonly<Record<string, ${item}>>` : `readonly ${item}[]`;
  const type = keyType || isRepeated ? many : item;
  if (isNullable) return `readonly ${name}: ${type} | undefined;`;
  return rules.absence ? `readonly ${name}?: ${type} | undefined;` : `readonly ${name}: ${type};`;
}

function declarationOf(name, declared, protos, { isInAnswer, withDocs }) {
  const doc = (comment, indent) => (withDocs ? docOf(comment, indent) : "");
  const head = doc(declared.comment, "");
  if (declared.values)
    return `${head}export type ${name} = ${unionOf(Object.keys(declared.words))};\n`;
  const members = declared.fields
    .filter(({ rules }) => rules.format !== "skipped")
    .map((field) => `${doc(field.comment, "  ")}  ${memberOf(field, protos, isInAnswer)}\n`);
  if (members.length === 0) return `${head}export type ${name} = object;\n`;
  return `${head}export interface ${name} {\n${members.join("")}}\n`;
}

/** The request and the answer of each method; `never` stands for a type that is not generated. */
function methodsOf(protos) {
  const typeOf = (name) => typeNameOf(name, protos.get(name)) ?? "never";
  const rows = [...protos].flatMap(([service, { methods = {} }]) =>
    Object.entries(PUBLIC.test(service) ? methods : {}).map(
      ([name, { request, answer }]) =>
        `  "${service}/${name}": [request: ${typeOf(request)}, answer: ${typeOf(answer)}];\n`,
    ),
  );
  return `export interface MethodTypes {\n${rows.join("")}}\n`;
}

export function messageTypes(protos) {
  const texts = [IMPORTS];
  const shapes = new Map();
  const inAnswers = partsOfAnswers(protos);
  for (const [fullName, declared] of protos) {
    const name = declared.methods ? undefined : typeNameOf(fullName, declared);
    if (name === undefined) continue;
    const isInAnswer = inAnswers.has(declared);
    const write = (withDocs) => declarationOf(name, declared, protos, { isInAnswer, withDocs });
    const shape = write(false);
    if (!shapes.has(name)) texts.push(write(true));
    else if (shapes.get(name) !== shape) throw new Error(`${fullName}: another type is ${name}`);
    shapes.set(name, shape);
  }
  return [...texts, methodsOf(protos)].join("\n");
}
