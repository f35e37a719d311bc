// A server's configuration from its sources: flags win over the environment, that over the file,
// that over the defaults, key by key. Every problem is one line that names the key's path and,
// where it came from outside the file, its source. Reads nothing; the caller brings the texts.
import { parse, parseDocument } from "yaml";
import { z } from "zod";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { completeConfig } from "./complete.ts";
import { expandHome, expandVariables, hideBraces, restoreBraces, variableOf } from "./expand.ts";
import { nearMiss } from "../../../common/base/text/near-miss.ts";
import {
  type ClientLimits,
  CONFIG_DEFAULTS,
  configSchema,
  httpSchema,
  type HttpSettings,
  insecureSchema,
  knownKeysAt,
  limitsSchema,
  type MergedConfig,
  schemaAt,
  type ServerConfig,
} from "./schema.ts";
import { authSchema, securityOf, type SecuritySettings, tlsSchema } from "./security.ts";
import { SETTINGS, type Setting } from "./settings.ts";

const NUMBER = /^[-+]?\d+(?:_\d+)*(?:\.\d+)?$/;
const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ["true", true],
  ["yes", true],
  ["on", true],
  ["1", true],
  ["false", false],
  ["no", false],
  ["off", false],
  ["0", false],
]);

export interface ConfigSources {
  /** The text of the YAML file, and its name for errors. */
  readonly file?: { readonly name: string; readonly text: string };
  readonly env: Readonly<Record<string, string | undefined>>;
  /** By flag name as in SETTINGS; absent and undefined mean not given. */
  readonly flags: Readonly<Record<string, string | undefined>>;
  /** Whether something exists at a path. Nothing does when left out. */
  readonly exists?: (path: string) => boolean;
  /** Whether a server has been created in a data directory. None has when left out. */
  readonly holdsStore?: (dataDir: string) => boolean;
}

export interface LoadedConfig {
  readonly config: ServerConfig;
  /** What an operator should know and what does not prevent the start, one line each. */
  readonly warnings: readonly string[];
}

/** The configuration, or every problem found, one line each. */
export function loadConfig(sources: ConfigSources): Result<LoadedConfig, readonly string[]> {
  const file = parseFile(sources.file);
  if (!file.ok) return file;
  const tree = mergeDeep(CONFIG_DEFAULTS, file.value);
  const origins = applySettings(tree, sources);
  const notes: Notes = { problems: [], warnings: [] };
  const resolved = mapTexts(tree, [], (text, path) =>
    resolveText(text, path, { sources, origins, notes }),
  );
  if (notes.problems.length > 0) return failed(notes.problems);
  const parsed = configSchema.safeParse(resolved);
  if (!parsed.success) {
    return failed(parsed.error.issues.flatMap((issue) => problemsOf(issue, resolved, origins)));
  }
  const hasStore = sources.holdsStore?.(parsed.data.server.dataDir) === true;
  const completed = completeConfig(parsed.data satisfies MergedConfig, hasStore);
  if (!completed.ok) return failed(completed.error);
  const warnings = [
    ...notes.warnings,
    ...unknownVariables(sources.env),
    ...completed.value.warnings,
  ];
  return ok({ config: completed.value.config, warnings });
}

/** The `limits` section alone, from the environment: a router has no configuration file. */
export function loadLimits(env: ConfigSources["env"]): Result<ClientLimits, readonly string[]> {
  return loadSection("limits", limitsSchema, { env, flags: {} });
}

/** The `http` section of a router or of `dev`, from `--allowed-hosts` or the environment. */
export function loadHttp(
  env: ConfigSources["env"],
  allowedHosts: string | undefined,
): Result<HttpSettings, readonly string[]> {
  return loadSection("http", httpSchema, { env, flags: { "allowed-hosts": allowedHosts } });
}

/** A router's consent, from its flag or the environment. */
export function loadInsecure(
  env: ConfigSources["env"],
  isFlagGiven: boolean,
): Result<boolean, readonly string[]> {
  const flags = { insecure: isFlagGiven ? "true" : undefined };
  return loadSection("insecure", insecureSchema, { env, flags }, false);
}

/** A router's `tls` and `auth` sections, from its flags and the environment. */
export function loadSecurity(
  sources: ConfigSources,
): Result<SecuritySettings | undefined, readonly string[]> {
  const tls = loadSection("tls", tlsSchema, sources);
  if (!tls.ok) return tls;
  const auth = loadSection("auth", authSchema, sources);
  return auth.ok ? securityOf(tls.value, auth.value) : auth;
}

function loadSection<Section>(
  name: string,
  schema: z.ZodType<Section>,
  sources: ConfigSources,
  unset: unknown = {},
): Result<Section, readonly string[]> {
  const tree: Tree = { [name]: unset };
  const origins = applySettings(tree, sources);
  tree[name] = mapTexts(tree[name], [name], respell);
  const parsed = schema.safeParse(tree[name]);
  if (parsed.success) return ok(parsed.data);
  const issues = parsed.error.issues.map((issue) => ({ ...issue, path: [name, ...issue.path] }));
  return failed(issues.flatMap((issue) => problemsOf(issue, tree, origins)));
}

type Tree = { [key: string]: unknown };

function parseFile(file: ConfigSources["file"]): Result<Tree, readonly string[]> {
  if (file === undefined) return ok({});
  const document = parseDocument(hideBraces(file.text), { prettyErrors: true });
  if (document.errors.length > 0) {
    const lines = file.text.split("\n");
    return failed(
      document.errors.map((error) => {
        const line = error.linePos?.[0].line;
        const what = error.message.split(/ at line|\n/)[0] ?? "not YAML";
        const hasOddSpace = /[^\P{Zs} ]/u.test(lines[(line ?? 0) - 1] ?? "");
        const hint = hasOddSpace ? " (the line has a no-break space; use a plain one)" : "";
        return `${file.name}${line === undefined ? "" : `:${line}`}: ${what}${hint}`;
      }),
    );
  }
  let value: unknown;
  try {
    value = document.toJS({ maxAliasCount: 0 });
  } catch {
    return failed([`${file.name}: aliases are not supported`]);
  }
  if (value === null || value === undefined) return ok({});
  if (isTree(value)) return ok(value);
  return failed([`${file.name}: must hold keys and values, not ${nameOf(value)}`]);
}

/** Objects key by key; everything else, lists included, as a whole. Null means nothing said. */
function mergeDeep(below: Readonly<Tree>, above: Readonly<Tree>): Tree {
  const merged: Tree = { ...below };
  for (const [key, value] of Object.entries(above)) {
    const lower = Object.hasOwn(below, key) ? below[key] : undefined;
    if (isTree(lower) && (isTree(value) || value === null)) {
      merged[key] = mergeDeep(lower, value ?? {});
    } else if (value !== null) {
      merged[key] = value;
    }
  }
  return merged;
}

/** Puts variables and flags into the tree and answers which path came from where. */
function applySettings(tree: Tree, sources: ConfigSources): ReadonlyMap<string, string> {
  const origins = new Map<string, string>();
  for (const setting of SETTINGS) {
    const given = givenFor(setting, sources);
    if (given === undefined) continue;
    const [origin, text] = given;
    origins.set(setting.path, origin);
    const keys = setting.path.split(".");
    const last = keys.pop() ?? setting.path;
    let at = tree;
    for (const key of keys) {
      const inner = at[key];
      at = at[key] = isTree(inner) ? { ...inner } : {};
    }
    at[last] = settingValue(setting, text);
  }
  return origins;
}

/** The flag or variable that gives a setting, and its text. `credentials` gives three settings. */
function givenFor(
  setting: Setting,
  { env, flags }: ConfigSources,
): readonly [origin: string, text: string] | undefined {
  const isTlsFile = /^tls\.(?:ca|cert|key)$/.test(setting.path);
  const sources = [setting, ...SETTINGS.filter(({ path }) => isTlsFile && path === "credentials")];
  return [
    ...sources.map(({ flag = "" }) => [`--${flag}`, flags[flag]] as const),
    ...sources.map(({ variable }) => [variable, variableOf(env, variable)] as const),
  ].find((one): one is readonly [string, string] => one[1] !== undefined);
}

/** The text of a variable or flag as a value; nonsense is left for the schema to refuse. */
function settingValue(setting: Setting, text: string): unknown {
  if (setting.kind !== "yaml") return text;
  try {
    return parse(text) as unknown;
  } catch {
    return text;
  }
}

// ---- From texts to values.

interface Notes {
  readonly problems: string[];
  readonly warnings: string[];
}

/** No setting lies deeper than `auth.subjects[0].keyspaces[0]`. */
const DEPTH_MAX = 5;

function mapTexts(
  value: unknown,
  path: readonly PropertyKey[],
  map: (text: string, path: readonly PropertyKey[]) => unknown,
): unknown {
  if (typeof value === "string") return map(value, path);
  if (path.length >= DEPTH_MAX) return value;
  if (Array.isArray(value)) return value.map((item, at) => mapTexts(item, [...path, at], map));
  if (!isTree(value)) return value;
  const entries = Object.entries(value);
  return Object.fromEntries(entries.map(([key, one]) => [key, mapTexts(one, [...path, key], map)]));
}

function resolveText(
  raw: string,
  path: readonly PropertyKey[],
  {
    sources,
    origins,
    notes,
  }: {
    readonly sources: ConfigSources;
    readonly origins: ReadonlyMap<string, string>;
    readonly notes: Notes;
  },
): unknown {
  const name = pathText(path);
  const origin = origins.get(pathText(path.slice(0, 2)));
  const written = restoreBraces(raw);
  const isFolder = name === "server.dataDir";
  // Whoever sets a variable or a flag has had a shell to expand it.
  let text = origin === undefined ? expandVariables(written, sources.env) : ok(written);
  const isFile = /^(?:backup\.dir|credentials|tls\.|auth\.(?:keySet|revoked))/.test(name);
  if ((isFolder || isFile) && text.ok) text = expandHome(text.value, sources.env);
  if (text.ok && text.value.includes("\ufffd"))
    text = failed("is not valid UTF-8; save it as UTF-8");
  // Release 0.1.0 expanded nothing. A server must not come up empty beside the data it wrote then.
  const isUnchanged = text.ok && text.value === written;
  if (isFolder && !isUnchanged && sources.exists?.(written) === true) {
    const found = `a folder named ${written} exists, so the path is not expanded`;
    notes.warnings.push(`${name}: ${found}; move it to use the expanded path`);
    return written;
  }
  if (text.ok) return respell(text.value, path);
  notes.problems.push(`${name}${origin === undefined ? "" : ` (${origin})`}: ${text.error}`);
  return written;
}

// ---- Problems.

function problemsOf(
  issue: z.core.$ZodIssue,
  tree: unknown,
  origins: ReadonlyMap<string, string>,
): readonly string[] {
  const path = pathText(issue.path);
  if (issue.code === "unrecognized_keys") {
    return issue.keys.map((key) => {
      const known = knownKeysAt(issue.path);
      const meant = nearMiss(key, known);
      const hint = meant === undefined ? `known are ${known.join(", ")}` : `did you mean ${meant}?`;
      return `${path === "" ? key : `${path}.${key}`}: unknown key; ${hint}`;
    });
  }
  const origin = origins.get(pathText(issue.path.slice(0, 2)));
  const value = valueAt(tree, issue.path);
  if (value === undefined) {
    if (issue.code === "custom") return [`${path}: is missing; ${issue.message}`];
    const setting = SETTINGS.find((one) => one.path === path);
    const flag = setting?.flag === undefined ? "" : `--${setting.flag} or `;
    const how = setting === undefined ? "" : `; give it in the file, by ${flag}${setting.variable}`;
    return [`${path}: is missing${how}`];
  }
  const source = origin === undefined ? "" : ` (${origin})`;
  const found = issue.code === "custom" && Array.isArray(value) ? "" : `, not ${nameOf(value)}`;
  return [`${path}${source}: ${demandOf(issue)}${found}`];
}

function demandOf(issue: z.core.$ZodIssue): string {
  switch (issue.code) {
    case "invalid_type":
      if (!issue.message.startsWith("Invalid input")) return issue.message;
      return `must be ${TYPE_NAMES[issue.expected] ?? issue.expected}`;
    case "too_small":
      return `must be at least ${issue.minimum}${lengthOf(issue.origin)}`;
    case "too_big":
      return `must be at most ${issue.maximum}${lengthOf(issue.origin)}`;
    case "invalid_value":
      return `must be one of ${issue.values.map(String).join(", ")}`;
    case "unrecognized_keys":
    case "invalid_format":
    case "not_multiple_of":
    case "invalid_union":
    case "invalid_key":
    case "invalid_element":
    case "custom":
      return issue.message;
  }
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  int: "a whole number",
  number: "a whole number",
  string: "text",
  object: "an object of keys and values",
  array: "a list",
};

function lengthOf(origin: string): string {
  if (origin === "string") return " characters long";
  return origin === "array" ? " long" : "";
}

function pathText(path: readonly PropertyKey[]): string {
  return path
    .map((part) => (typeof part === "number" ? `[${part}]` : `.${String(part)}`))
    .join("")
    .replace(/^\./, "");
}

function valueAt(tree: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>((at, part) => {
    if (Array.isArray(at)) return (at as readonly unknown[])[Number(part)];
    return isTree(at) && Object.hasOwn(at, String(part)) ? at[String(part)] : undefined;
  }, tree);
}

function nameOf(value: unknown): string {
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object" && value !== null) return "keys and values";
  if (typeof value === "number") return String(value);
  return JSON.stringify(value) ?? "nothing";
}

function isTree(value: unknown): value is Tree {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A misspelt variable is silent otherwise. Kubernetes adds CADASTRE_* names of its own. */
function unknownVariables(env: ConfigSources["env"]): readonly string[] {
  const known = [...SETTINGS.map(({ variable }) => variable), ...OTHER_VARIABLES];
  return Object.keys(env)
    .filter((name) => name.startsWith("CADASTRE_") && !known.includes(name))
    .flatMap((name) => {
      const meant = nearMiss(name, known);
      const isClose = meant !== undefined && Math.abs(meant.length - name.length) <= 2;
      return isClose ? [`${name}: unknown variable, ignored; did you mean ${meant}?`] : [];
    });
}

const OTHER_VARIABLES = [
  "CADASTRE_ENDPOINTS",
  "CADASTRE_CONFIG",
  "CADASTRE_DEBUG",
  "CADASTRE_TOKEN_FILE",
  "CADASTRE_PARENT_IPC",
];

// The ways in which people and templates spell one value: numbers and booleans in quotes, enum
// values in any letter case, spaces around an address. What has no clear meaning is left as it is,
// for the schema to refuse.

/** The value that a text stands for at this path of the configuration. */
function respell(text: string, path: readonly PropertyKey[]): unknown {
  const type = schemaAt(path);
  const trimmed = text.trim();
  const word = trimmed.toLowerCase();
  if (type instanceof z.ZodNumber)
    return NUMBER.test(word) ? Number(word.replaceAll("_", "")) : text;
  if (type instanceof z.ZodBoolean) return BOOLEANS.get(word) ?? text;
  if (type instanceof z.ZodEnum) return type.safeParse(word).success ? word : text;
  if (type instanceof z.ZodArray && type.element instanceof z.ZodString) {
    return text.split(",").map((item) => item.trim());
  }
  // A text that is valid with its spaces, like the name of a folder, keeps them.
  return type.safeParse(text).success ? text : trimmed;
}
