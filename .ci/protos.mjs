// Reads the proto files: what they declare, their comments, and the rules in brackets at the ends
// of their lines (docs/internals/architecture.md, "Rules in the protos").
import fs from "node:fs";
import path from "node:path";
import { loadProtosWithOptionsSync } from "@grpc/proto-loader/build/src/util.js";
import { ROOT } from "./child-processes.mjs";

export const PROTO_FOLDER = path.join(ROOT, "proto");

/** The modules of src/common whose constants a bound may name. */
const LIMIT_MODULES = [
  "wire/limits",
  "base/brands",
  "base/keyspace-settings",
  "base/room",
  "base/usage",
];
const LIMITS = Object.assign(
  {},
  ...(await Promise.all(LIMIT_MODULES.map((name) => import(`../src/common/${name}.ts`)))),
);

const BLOCK = /^(?:message|enum|oneof|service) (\w+) \{/;
const MEMBER = /(\w+) = \d+[^/]*;/;
const RULES = /[;{}] \/\/ \[(.*)\]$/;
const BOUNDS = /^(items=)?(\w*)\.\.(\w*)$/;

export function protoFiles() {
  return fs
    .readdirSync(PROTO_FOLDER, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".proto"))
    .map((name) => name.replaceAll("\\", "/"))
    .toSorted((a, b) => (a < b ? -1 : 1));
}

/** The loader keeps either a leading or a trailing comment, and we need both. */
function remarksIn(file) {
  const text = fs.readFileSync(path.join(PROTO_FOLDER, file), "utf8");
  const scopes = [/^package (.*);/m.exec(text)[1]];
  const remarks = [];
  let comment = [];
  for (const line of text.split("\n").map((one) => one.trim())) {
    if (line.startsWith("//")) {
      comment.push(line.slice(3));
      continue;
    }
    const [, own] = BLOCK.exec(line) ?? MEMBER.exec(line) ?? [];
    const fullName = line.startsWith("oneof ") ? scopes.at(-1) : `${scopes.at(-1)}.${own}`;
    const words = RULES.exec(line)?.[1].split(" ") ?? [];
    if (own !== undefined && !line.startsWith("oneof ")) {
      remarks.push([fullName, { file, comment, words }]);
    }
    const code = line.replace(/ \/\/.*/, "");
    if (code.endsWith("{")) scopes.push(fullName);
    else if (code === "}") scopes.pop();
    comment = [];
  }
  return remarks;
}

const REMARKS = new Map(protoFiles().flatMap(remarksIn));

const nameOf = (declared) => declared.fullName.slice(1);
const camelCase = (name) => name.replaceAll(/(?<=.)_(.)/g, (_, next) => next.toUpperCase());

function boundOf(text, where) {
  if (text === "") return undefined;
  const bound = /^\d+$/.test(text) ? Number(text) : LIMITS[text];
  if (typeof bound !== "number") throw new Error(`${where}: there is no limit ${text}`);
  return bound;
}

function fieldOf(field) {
  const { comment, words } = REMARKS.get(nameOf(field));
  const rules = {};
  let typeName;
  for (const word of words) {
    const [isBounds, isCount, min, max] = BOUNDS.exec(word) ?? [];
    if (isBounds) {
      const bounds = { min: boundOf(min, nameOf(field)), max: boundOf(max, nameOf(field)) };
      rules[isCount ? "count" : "bounds"] = bounds;
    } else if (["optional", "present", "required"].includes(word)) rules.absence = word;
    else if (word.includes("|")) rules.choices = word.split("|");
    else if (/^([A-Z]|number$)/.test(word)) typeName = word;
    else if (word !== "nullable") rules.format = word;
  }
  const isNullable = words.includes("nullable");
  rules.absence ??= field.partOf ? "present" : isNullable ? "optional" : undefined;
  if (rules.absence === "required") rules.absence = undefined;
  const type = field.resolvedType ? nameOf(field.resolvedType) : field.type;
  const { id: number, keyType, repeated: isRepeated } = field;
  const name = camelCase(field.name);
  return { name, number, type, keyType, isRepeated, isNullable, typeName, rules, comment };
}

/** A value's word is its name in camelCase, unless a rule gives another. Zero has none. */
function enumOf(declared) {
  const words = {};
  const comments = {};
  let zeroMeans;
  for (const [name, number] of Object.entries(declared.values)) {
    const { comment, words: given } = REMARKS.get(`${nameOf(declared)}.${name}`);
    comments[name] = comment.join(" ");
    const word = given.find((one) => one !== "default") ?? camelCase(name.toLowerCase());
    if (number !== 0 || given.length > 0) words[word] = name;
    if (given.includes("default")) zeroMeans = word;
  }
  return { values: { ...declared.values }, words, zeroMeans, comments };
}

function methodOf(method) {
  const request = nameOf(method.resolvedRequestType);
  const answer = nameOf(method.resolvedResponseType);
  const { requestStream: streamsRequests = false, responseStream: streamsAnswers = false } = method;
  return [method.name, { request, answer, streamsRequests, streamsAnswers }];
}

/** Every message (it has `fields`), enum (`values`) and service (`methods`), by its full name. */
export function readProtos() {
  const all = new Map();
  const visit = (declared) => {
    const remarks = REMARKS.get(nameOf(declared));
    const { file, comment, words: rules } = remarks ?? {};
    const add = (body) => all.set(nameOf(declared), { file, comment, rules, ...body });
    if (declared.fieldsArray) {
      const oneofs = declared.oneofsArray.map(({ name, oneof }) => {
        return {
          name,
          property: camelCase(name),
          numbers: oneof.map((member) => declared.fields[member].id),
        };
      });
      add({ fields: declared.fieldsArray.map(fieldOf), oneofs });
    } else if (declared.values) add(enumOf(declared));
    else if (declared.methodsArray) {
      add({ methods: Object.fromEntries(declared.methodsArray.map(methodOf)) });
    }
    declared.nestedArray?.forEach(visit);
  };
  const options = { keepCase: true, includeDirs: [PROTO_FOLDER] };
  visit(loadProtosWithOptionsSync(protoFiles(), options));
  return all;
}
