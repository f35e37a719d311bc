/**
 * The table of a keyspace's optional settings (decision 0121). Their stored form, protobuf codecs,
 * version checks, library options, flags, defaults and JSON are derived from it.
 */

export const REASSIGN_MS_MAX = 3_600_000;
/** Copies of one range, the owner's included. */
export const REPLICAS_MAX = 7;
/** The longest that a keyspace's repair may wait for a node that is down. */
export const REPAIR_AFTER_MS_MAX = 86_400_000;
/** The replicas of a new keyspace with state, whose nodes have the only copies of its rows. */
export const STATE_REPLICAS = 3;
export const TENANT_FIELDS_MAX = 16;

export type Placement = "manual" | "auto";

/** How a keyspace's ranges are assigned to nodes. Omitted fields have their defaults. */
export interface PlacementSettings {
  /** Default "manual". */
  readonly placement?: Placement | undefined;
  /** How long a range whose lease has ended waits for its last owner. Default 0. */
  readonly reassignAfterMs?: number | undefined;
  /** Only storage nodes with all these labels get ranges. */
  readonly requiredLabels?: Readonly<Record<string, string>> | undefined;
}

/** How a keyspace's copies are kept (law 38). An update leaves an omitted field unchanged. */
export interface CopySettings {
  /**
   * No write is acknowledged with fewer in-sync copies, the owner's included. A new keyspace with
   * three or more replicas gets 2, and one with two must state it. Absent in a record: 1.
   */
  readonly minInSync?: number | undefined;
  /** How long repair waits for a node. Default: the larger of `reassignAfterMs` and 20 s. */
  readonly repairAfterMs?: number | undefined;
}

/** Where a key's tenant ends, in a range keyspace. No automatic split falls inside a tenant. */
export interface TenantSettings {
  /** One ASCII character: a key's tenant is what precedes the first one. Default "": none. */
  readonly tenantSeparator?: string | undefined;
  /** For tuple keys instead: the first 1 to 16 elements are the tenant. Default 0: none. */
  readonly tenantFields?: number | undefined;
}

export type BalanceBy = "count" | "load";

/** What automatic placement evens out. */
export interface BalanceSettings {
  /** With "load", busy ranges are split and moved, and idle ones merged. Default "count". */
  readonly balanceBy?: BalanceBy | undefined;
  /** With `balanceBy: "load"`: a range of more bytes is split too. Default 0: never by size. */
  readonly splitBytes?: number | undefined;
}

/** The settings that a keyspace may be created with, and that an update may change. */
export interface OptionalSettings
  extends PlacementSettings, CopySettings, TenantSettings, BalanceSettings {
  /** Copies of each range, the owner's included. Default: 3 with state, and otherwise 1. */
  readonly replicas?: number | undefined;
}

export type SettingName = keyof OptionalSettings;

/** Every setting, with its default if it was not given. */
export type CompleteSettings = {
  readonly [Name in SettingName]-?: NonNullable<OptionalSettings[Name]>;
};

/** A word is stored as its position in `words`, so a new one goes at the end. */
export type SettingValues =
  | { readonly kind: "count"; readonly min: number; readonly max: number; readonly what: string }
  | { readonly kind: "duration"; readonly max: number }
  | { readonly kind: "word"; readonly words: readonly string[]; readonly wirePrefix?: string }
  | { readonly kind: "size" }
  | { readonly kind: "character" }
  | { readonly kind: "labels" };

export interface Setting<Default = OptionalSettings[SettingName]> {
  /** Names it in the log and in snapshots. No other field of the record has it, or ever had. */
  readonly tag: number;
  readonly values: SettingValues;
  /** undefined: the default depends on other settings. */
  readonly byDefault: Default;
  /** Its field in the proto is `optional`, because a zero differs from no value. */
  readonly hasPresence?: true;
  /** The cluster version that it needs, if a serving cluster may lack it, and its name there. */
  readonly needs?: readonly [version: number, feature: string];
  readonly flag: string;
  readonly help: string;
}

type SettingsTable = {
  readonly [Name in SettingName]: Setting<
    Name extends "repairAfterMs" ? undefined : CompleteSettings[Name]
  >;
};

const COPY_COUNT = {
  kind: "count",
  min: 1,
  max: REPLICAS_MAX,
  what: "a number of copies",
} as const;

export const KEYSPACE_SETTINGS: SettingsTable = {
  placement: {
    tag: 1,
    values: { kind: "word", words: ["auto", "manual"] },
    byDefault: "manual",
    flag: "--placement <who>",
    help: "auto: the cluster assigns, fails over and balances ranges",
  },
  reassignAfterMs: {
    tag: 2,
    values: { kind: "duration", max: REASSIGN_MS_MAX },
    byDefault: 0,
    flag: "--reassign-after <duration>",
    help: "how long a range waits for its last owner to return (initially 0s)",
  },
  requiredLabels: {
    tag: 3,
    values: { kind: "labels" },
    byDefault: {},
    flag: "--require-label <name=value>",
    help: "assign ranges only to nodes with this label; repeatable",
  },
  replicas: {
    tag: 4,
    values: COPY_COUNT,
    byDefault: 1,
    flag: "--replicas <n>",
    help: "copies of each range, the owner's included (initially 3 with --state, otherwise 1)",
  },
  minInSync: {
    tag: 5,
    values: COPY_COUNT,
    byDefault: 1,
    flag: "--min-in-sync <n>",
    help: "refuse writes with fewer in-sync copies (initially 2 with 3 or more replicas)",
  },
  repairAfterMs: {
    tag: 6,
    values: { kind: "duration", max: REPAIR_AFTER_MS_MAX },
    byDefault: undefined,
    hasPresence: true,
    flag: "--repair-after <duration>",
    help: "how long a lost copy waits for its node (initially 20s, or --reassign-after if longer)",
  },
  tenantSeparator: {
    tag: 7,
    values: { kind: "character" },
    byDefault: "",
    hasPresence: true,
    flag: "--tenant-separator <char>",
    help: 'keep together all keys that are equal up to this character; "" turns that off',
  },
  tenantFields: {
    tag: 8,
    values: { kind: "count", min: 0, max: TENANT_FIELDS_MAX, what: "a number of fields" },
    byDefault: 0,
    hasPresence: true,
    flag: "--tenant-fields <n>",
    help: "keep together all tuple keys with the same first n elements; 0 turns that off",
  },
  balanceBy: {
    tag: 100,
    values: { kind: "word", words: ["count", "load"], wirePrefix: "BY_" },
    byDefault: "count",
    flag: "--balance-by <measure>",
    help: "what automatic placement evens out (initially count)",
  },
  splitBytes: {
    tag: 102,
    values: { kind: "size" },
    byDefault: 0,
    hasPresence: true,
    flag: "--split-above <size>",
    help: "with --balance-by load: split larger ranges; 0 turns it off",
  },
};

export const SETTING_NAMES = Object.keys(KEYSPACE_SETTINGS) as readonly SettingName[];

/** The replicas of a new keyspace that does not state them (law 55). */
export function defaultReplicas(hasState: boolean | undefined): number {
  return hasState === true ? STATE_REPLICAS : 1;
}

/** The `minInSync` of a keyspace that gets this many replicas (law 57). Two have no default. */
export function defaultMinInSync(replicas = 1): number | undefined {
  if (replicas === 2) return undefined;
  return replicas === 1 ? 1 : 2;
}

/** The settings of a new keyspace, with a default minimum above 1 filled in. */
export function withDefaultMinimum<Settings extends OptionalSettings>(given: Settings): Settings {
  const minInSync = defaultMinInSync(given.replicas || 1) ?? 1;
  return given.minInSync || minInSync === 1 ? given : { ...given, minInSync };
}

/** The error for two replicas without a minimum. `option` is the caller's name for it. */
export function unstatedMinimumText(option: string): string {
  return (
    `with two replicas, ${option} 2 stops writes while a node restarts, and 1 can lose ` +
    `acknowledged writes; state ${option}, or use three replicas`
  );
}

/** Builds an object with one member for each setting. */
export function mapSettings<T>(
  valueOf: (setting: Setting, name: SettingName) => T,
): Record<SettingName, T> {
  const members = SETTING_NAMES.map((name) => [name, valueOf(KEYSPACE_SETTINGS[name], name)]);
  return Object.fromEntries(members) as Record<SettingName, T>;
}

/** The settings that have a value in `source`, without its other members. */
export function givenSettings(source: OptionalSettings): OptionalSettings {
  return pickSettings(source, () => true);
}

/** The settings whose value in `source` differs from the default. */
export function chosenSettings(source: OptionalSettings): OptionalSettings {
  return pickSettings(source, (value, { byDefault }) =>
    typeof value === "object" ? Object.keys(value).length > 0 : value !== byDefault,
  );
}

/** The latest cluster version that any of the given settings needs. undefined: none needs any. */
export function versionNeeded(settings: OptionalSettings): Setting["needs"] {
  // In protobuf, a zero is no value unless the field has presence.
  const given = SETTING_NAMES.filter((name) =>
    KEYSPACE_SETTINGS[name].hasPresence ? settings[name] !== undefined : Boolean(settings[name]),
  );
  return given
    .map((name) => KEYSPACE_SETTINGS[name].needs)
    .filter((need) => need !== undefined)
    .toSorted((a, b) => b[0] - a[0])[0];
}

function pickSettings(
  source: OptionalSettings,
  isWanted: (value: CompleteSettings[SettingName], setting: Setting) => boolean,
): OptionalSettings {
  const picked: Record<string, unknown> = {};
  for (const name of SETTING_NAMES) {
    const value = source[name];
    const setting = KEYSPACE_SETTINGS[name];
    // A caller in JavaScript may pass null for a setting that it leaves out.
    if (value !== undefined && value !== null && isWanted(value, setting)) picked[name] = value;
  }
  return picked;
}
