/**
 * The terms of `ensureKeyspace`. One that an existing keyspace does not have gets a warning and
 * not an error, because an operator may have changed the keyspace on purpose.
 */

import { type Bytes, compareBytes } from "../../common/base/bytes.ts";
import { commandLine, type CommandOptions } from "../../common/base/text/command-line.ts";
import { type Key, keyToBytes } from "../../common/base/key.ts";
import {
  KEYSPACE_SETTINGS,
  mapSettings,
  type OptionalSettings,
  type SettingName,
} from "../../common/base/keyspace-settings.ts";
import { REPAIR_AFTER_MS_DEFAULT } from "../../common/base/time/lease-timing.ts";
import {
  type OptionCheck,
  optionCheck,
  warnOfIgnored,
} from "../../common/base/text/unknown-options.ts";
import type { WaitOptions } from "../client/until-available.ts";
import { WAIT } from "../join/option-names.ts";
import { CoordinationError } from "../client/errors.ts";
import type { HashFunction } from "../../common/keys/position.ts";
import type {
  DataKind,
  KeyspaceKind,
  KeyspaceRecord,
  LeaseMode,
  PlacementSettings,
} from "../../common/wire/api.ts";
import type { Host } from "../host/host.ts";

/** Even with the longest keys, one lookup stays within the size limits of a call. */
const KEYS_PER_LOOKUP = 100;

/** An existing keyspace must match the first five, if they are given. */
export interface KeyspaceOptions extends OptionalSettings {
  /** Default: "hash", or "range" with `splitAt`, `tenantSeparator` or `tenantFields`. */
  readonly kind?: KeyspaceKind | undefined;
  /** For a hash keyspace. Default: "xxh64". */
  readonly hashFunction?: HashFunction | undefined;
  /** Where a range's data lives: "none", "shared", or on its owner's disk. Default: "local". */
  readonly data?: DataKind | undefined;
  /** With "affinity", owners keep serving while the cluster is down. Default: "exclusive". */
  readonly mode?: LeaseMode | undefined;
  /**
   * Gives each key durable rows and an alarm, as `context.state`. It needs local data and a hash
   * function other than "given". Default: false.
   */
  readonly state?: boolean | undefined;
  /** Default: "auto". */
  readonly placement?: PlacementSettings["placement"];
  /** Equal ranges of a hash keyspace, 1 to 10,000. Default: 64. */
  readonly partitions?: number | undefined;
  /** Range boundaries of a range keyspace. Default: one range. */
  readonly splitAt?: readonly Key[] | undefined;
  /** 1,500 to 600,000. A dead node's ranges move after this long. Default: 10,000. */
  readonly leaseMs?: number | undefined;
  /**
   * Copies of each range, the owner's included, 1 to 7. The nodes need a mover. An existing
   * keyspace must match, unless `keyspace update` has changed its number. Default: 3 with `state`.
   * Otherwise 1, but `cadastre/level` takes writes only if the number is stated.
   */
  readonly replicas?: number | undefined;
  /**
   * Writes are refused while a range has fewer in-sync copies than this. At most `replicas`. An
   * existing keyspace must have at least a value that is given. Default: 2 with three or more
   * replicas. A new keyspace with two replicas must state it. On `cadastre dev` and in a test
   * cluster it is 1 if `replicas` is left out.
   */
  readonly minInSync?: number | undefined;
  /**
   * How long a lost copy waits for its node before it is rebuilt on another, up to a day.
   * Default: the larger of `reassignAfterMs` and 20,000.
   */
  readonly repairAfterMs?: number | undefined;
}

export const warnOfKeyspaceOptions: OptionCheck = optionCheck<KeyspaceOptions & WaitOptions>(
  "ensureKeyspace",
  {
    kind: true,
    hashFunction: true,
    data: true,
    mode: true,
    state: true,
    partitions: true,
    splitAt: true,
    leaseMs: true,
    ...mapSettings(() => true as const),
    ...WAIT,
  },
);

/** A difference in one of these is an error, or concerns the ranges. */
type CheckedElsewhere =
  | "kind"
  | "hashFunction"
  | "data"
  | "mode"
  | "state"
  | "partitions"
  | "splitAt";

type TermValue = string | number | Readonly<Record<string, string>>;

export async function warnOfUnappliedTerms(
  host: Host,
  record: KeyspaceRecord,
  options: KeyspaceOptions,
  signal: AbortSignal,
): Promise<void> {
  const { name, partitions, rangeCount, reassignAfterMs = 0 } = record;
  const warn = (term: string, actual: string, remedy: string): void => {
    const cause = `ensureKeyspace did not apply ${term}, because keyspace ${name} exists with`;
    warnOfIgnored(`${cause} ${actual}; change the option, or ${remedy}`, host.log);
  };
  const settings = {
    leaseMs: record.leaseDurationMs,
    ...mapSettings(({ byDefault }, setting) => record[setting] ?? byDefault ?? 0),
    repairAfterMs: record.repairAfterMs ?? Math.max(reassignAfterMs, REPAIR_AFTER_MS_DEFAULT),
  } satisfies Record<Exclude<keyof KeyspaceOptions, CheckedElsewhere>, unknown>;
  for (const [option, actual] of Object.entries(settings)) {
    const term = option as keyof typeof settings;
    const wanted = options[term] ?? actual;
    if (termText(wanted) === termText(actual)) continue;
    const needsAuto = wanted === "load" && settings.placement !== "auto";
    const flags = { ...flagsFor(term, wanted), ...(needsAuto && { placement: "auto" }) };
    const update = commandLine("keyspace update", [name], flags);
    const isIdle = term === "repairAfterMs" && settings.replicas === 1;
    const remedy = isIdle ? "give the keyspace replicas first" : `run \`${update}\``;
    warn(`${option} ${termText(wanted)}`, termText(actual), remedy);
  }
  if (record.replicasUnstated === true && options.replicas === 1) {
    const update = commandLine("keyspace update", [name], { replicas: 1 });
    warn("replicas 1", "no stated number", `run \`${update}\``);
  }
  if (record.uncounted === true) return;
  // After a split or merge the first count is unknown, and more ranges than asked for are normal.
  const isOtherCount = (count: number): boolean =>
    partitions === undefined ? rangeCount < count : partitions !== count;
  const remedy = "use another name";
  if (options.partitions && isOtherCount(options.partitions)) {
    warn(`partitions ${options.partitions}`, String(rangeCount), remedy);
  }
  const keys = options.splitAt?.map(keyToBytes);
  if (keys && (isOtherCount(keys.length + 1) || (await lacksBoundary(host, name, keys, signal)))) {
    warn("splitAt", "other boundaries", remedy);
  }
}

function termText(value: TermValue): string {
  return typeof value === "object" ? JSON.stringify(pairsOf(value)) : String(value) || "none";
}

function pairsOf(labels: Readonly<Record<string, string>>): string[] {
  const entries = labels instanceof Map ? [...labels] : Object.entries(labels);
  return entries.map((pair) => pair.join("=")).toSorted((a, b) => (a < b ? -1 : 1));
}

/** The flags of `keyspace update` that give a term this value. */
function flagsFor(term: SettingName | "leaseMs", value: TermValue): CommandOptions {
  if (term === "leaseMs") return { lease: `${Number(value)}ms` };
  const { flag, values } = KEYSPACE_SETTINGS[term];
  const name = flag.slice("--".length, flag.indexOf(" "));
  if (typeof value === "object") {
    const pairs = pairsOf(value);
    return pairs.length === 0 ? { "any-labels": true } : { [name]: pairs };
  }
  if (values.kind === "duration") return { [name]: `${value}ms` };
  return { [name]: values.kind === "size" ? `${value}B` : value };
}

async function lacksBoundary(
  { client }: Host,
  keyspace: string,
  all: readonly Bytes[],
  signal: AbortSignal,
): Promise<boolean> {
  try {
    for (let from = 0; from < all.length; from += KEYS_PER_LOOKUP) {
      const keys = all.slice(from, from + KEYS_PER_LOOKUP);
      const { routes } = await client.directory.lookupBatch(
        { keyspace, keys, isPosition: true },
        { signal },
      );
      const startsRange = (key: Bytes): boolean =>
        routes.some(({ descriptor }) => compareBytes(descriptor.span.startKey, key) === 0);
      if (!keys.every(startsRange)) return true;
    }
  } catch (error) {
    // The keyspace exists, so a comparison that cannot be made must not stop the program.
    if (!(error instanceof CoordinationError)) throw error;
  }
  return false;
}
