// Makes all that is derived from the proto files (decision 0145): `node generate.mjs FOLDER`.
// The npm scripts run it into src/common/wire/generated whenever one of its inputs has changed.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { ROOT } from "./child-processes.mjs";
import { messageTypes } from "./message-types.mjs";
import { PROTO_FOLDER, protoFiles, readProtos } from "./protos.mjs";

const HEAD = "// Generated from proto/ by .ci/generate.mjs. Do not edit.\n\n";
const BUF = "node_modules/@bufbuild/buf/bin/buf";
const LOADER_TYPES = "node_modules/@grpc/proto-loader/build/bin/proto-loader-gen-types.js";

/** The files whose messages are used as plain objects (src/common/wire/protobuf/plain.ts). */
const PLAIN_FILES = /\/(demo|peer|v1\/reflection)\.proto$/;
/** Reflection describes the public port only. */
const PRIVATE_FILES = /^cadastre\/(demo|peer|transfer)\//;

const pascalCase = (name) => name[0].toUpperCase() + name.slice(1);
const snakeCase = (name) => name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

function runTool(tool, args) {
  return execFileSync(process.execPath, [path.join(ROOT, tool), ...args], { cwd: PROTO_FOLDER });
}

/** V8 parses JSON faster than the same value as code. */
function constant(name, value) {
  return `export const ${name}: unknown = JSON.parse(${JSON.stringify(JSON.stringify(value))});\n`;
}

/** The shapes are those of src/common/wire/protobuf/schema.ts. */
function tables(protos) {
  const types = {};
  const services = {};
  for (const [fullName, declared] of protos) {
    const { fields, methods, oneofs, rules, values, words, zeroMeans } = declared;
    if (methods) services[fullName] = methods;
    if (values) types[fullName] = { values, words, zeroMeans };
    if (!fields) continue;
    const rows = fields.map(({ name, number, type, keyType, isRepeated, rules: own }) => {
      // On the wire, a map is a list of messages with a key and a value.
      const entry = `${fullName}.${name}Entry`;
      const value = ["value", 2, type];
      if (keyType) types[entry] = { fields: [["key", 1, keyType], value], isMapEntry: true };
      const all = { ...own, isRepeated: Boolean(isRepeated || keyType) || undefined };
      return [name, number, keyType ? entry : type, ...(JSON.stringify(all) === "{}" ? [] : [all])];
    });
    types[fullName] = {
      fields: rows,
      oneofs: oneofs.length === 0 ? undefined : oneofs.map((one) => [one.property, one.numbers]),
      isChecked: rules.includes("checked") || undefined,
    };
  }
  return constant("TYPES", types) + constant("SERVICE_METHODS", services);
}

/** All that a client of reflection can name in a message, an enum or a service. */
function symbolsOf(fullName, { fields = [], methods = {}, oneofs = [], values = {} }) {
  const entries = fields
    .filter(({ keyType }) => keyType)
    .map(({ name }) => `${fullName}.${pascalCase(name)}Entry`);
  const members = [
    ...fields.map(({ name }) => snakeCase(name)),
    ...oneofs.map(({ name }) => name),
    ...Object.keys({ ...methods, ...values }),
  ];
  const others = [
    ...members.map((name) => `${fullName}.${name}`),
    ...entries.flatMap((entry) => [`${entry}.key`, `${entry}.value`]),
    // By protobuf's rules a value is a sibling of its enum; some clients ask below the enum.
    ...Object.keys(values).map((name) => fullName.replace(/\w+$/, name)),
  ];
  return { entries, others };
}

/** The loader's descriptors merge a package's files and lose names, so buf makes these. */
function descriptors(protos) {
  const names = protoFiles().filter((name) => !PRIVATE_FILES.test(name));
  const flags = ["--as-file-descriptor-set", "--exclude-source-info", "--output=-"];
  const set = runTool(BUF, ["build", ...flags, ...names.map((name) => `--path=${name}`)]);
  const symbols = Object.fromEntries(names.map((name) => [name, { messages: [], others: [] }]));
  for (const [fullName, declared] of protos) {
    const { entries, others } = symbolsOf(fullName, declared);
    symbols[declared.file]?.[declared.fields ? "messages" : "others"].push(fullName, ...entries);
    symbols[declared.file]?.others.push(...others);
  }
  return constant("DESCRIPTOR_SET", set.toString("base64")) + constant("SYMBOLS", symbols);
}

const LOCAL_IMPORT = /^import type \{ (.*) \} from '\..*\n/gm;
const PACKAGE_IMPORT = /^import type .* from '@.*\n/gm;

/** The loader's own generator writes a file for each message. This joins them. */
function plainTypes(file, parts) {
  const forms = ["--longs=String", "--enums=String", "--defaults", "--oneofs"];
  runTool(LOADER_TYPES, [...forms, "--grpcLib=@grpc/grpc-js", `--outDir=${parts}`, file]);
  const text = fs
    .readdirSync(parts, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .toSorted((a, b) => (a < b ? -1 : 1))
    .map((name) => fs.readFileSync(path.join(parts, name), "utf8"))
    .join("\n");
  fs.rmSync(parts, { recursive: true });
  const aliases = [...text.matchAll(LOCAL_IMPORT)].flatMap(([, list]) => list.split(", "));
  const names = new Map(aliases.map((alias) => alias.split(" as ").reverse()));
  const imports = new Set(text.match(PACKAGE_IMPORT).map((line) => line.replace(";", "")));
  const body = text
    .replaceAll(LOCAL_IMPORT, "")
    .replaceAll(PACKAGE_IMPORT, "")
    .replaceAll(/^\/\/ Original file: .*\n/gm, "")
    .replaceAll(/\w+/g, (word) => names.get(word) ?? word);
  return `${[...imports].join("")}\n${body}`.replaceAll(/\n{3,}/g, "\n\n");
}

function generate(folder) {
  const protos = readProtos();
  const write = (name, text) => fs.writeFileSync(path.join(folder, `${name}.ts`), HEAD + text);
  fs.mkdirSync(folder, { recursive: true });
  write("messages", messageTypes(protos));
  write("tables", tables(protos));
  write("reasons", constant("REASON_COMMENTS", protos.get("cadastre.v1.Reason").comments));
  write("descriptors", descriptors(protos));
  for (const file of protoFiles().filter((name) => PLAIN_FILES.test(name))) {
    write(path.basename(file, ".proto"), plainTypes(file, path.join(folder, "parts")));
  }
}

generate(path.resolve(process.argv[2]));
