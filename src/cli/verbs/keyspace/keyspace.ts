// `cadastre keyspace create | update | list`. A keyspace is created with all its ranges in one
// call, so a command that is cut short leaves either the whole keyspace or none.
import { type Command, InvalidArgumentError, Option } from "commander";
import type { GroupId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import {
  chosenSettings,
  defaultReplicas,
  givenSettings,
} from "../../../common/base/keyspace-settings.ts";
import { partitionBounds, PARTITIONS_MAX } from "../../../common/keys/partitions.ts";
import { type HashFunction, isHashed } from "../../../common/keys/position.ts";
import type {
  CreateKeyspaceRequest,
  DataKind,
  KeyspaceKind,
  LeaseMode,
} from "../../../common/wire/api.ts";
import {
  LEASE_MS_DEFAULT,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  RENEW_MS_MIN,
  renewMsMax,
} from "../../../common/wire/limits.ts";
import { parseDurationMs, parseWholeNumber } from "../../flags/arguments.ts";
import type { CliContext, CommandModule } from "../../context.ts";
import { keyspaceAction } from "../directory/keyspace-argument.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { failureOf, usageError } from "../../messages/failure.ts";
import { failedAfter } from "../../messages/follow-up.ts";
import { acceptExisting, type GivenOptions, givenOptions } from "./existing.ts";
import { listKeyspaces } from "./list.ts";
import * as balancing from "./balancing-options.ts";
import * as copies from "./copy-options.ts";
import * as resizing from "./change-replicas.ts";
import { addExamples } from "../../messages/help.ts";
import { addSettingOptions, settingsOfFlags } from "./setting-options.ts";
import { readSplitKeys } from "./split-keys.ts";
import { splitTextOf } from "./split-text.ts";
import { confirmParting, partingOption, tenantsText } from "./tenants.ts";
import { nextSteps } from "./next-steps.ts";
import { registerShow } from "./show.ts";
import { registerDelete } from "./delete.ts";
import { placementOf, type PlacementOptions, placementText } from "./placement-options.ts";
import { durationToText } from "../../render/duration.ts";
import { keyspaceJson } from "../../render/json.ts";
import { countText } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { usable } from "../../../library/client/shards/keyspace-list.ts";

/** Up to 16 owners then differ by a quarter at most; beyond that, ranges are split. */
const PARTITIONS_DEFAULT = 64;

const CREATE_EXAMPLES = [
  {
    run: "npx cadastre keyspace create demo --split-at g,m,t --placement auto",
    does: "four ordered ranges",
  },
  {
    run: "npx cadastre keyspace create ring --kind hash --lease 30s --placement auto",
    does: "hashed keys, longer leases",
  },
] as const;

interface CreateOptions extends PlacementOptions, balancing.Options, copies.Options {
  readonly kind: KeyspaceKind;
  readonly hashFunction?: HashFunction;
  readonly partitions?: number;
  readonly lease?: number;
  readonly renew?: number;
  readonly mode: LeaseMode;
  readonly data: DataKind;
  readonly state?: boolean;
  readonly splitAt?: string;
  readonly splitFile?: string;
  readonly shard?: GroupId;
  readonly ifNotExists?: boolean;
  readonly yes?: boolean;
}

type TermOptions = Pick<CreateOptions, "lease" | "renew">;
type UpdateOptions = TermOptions & PlacementOptions & balancing.Options & copies.Options;

type Settings = Omit<CreateKeyspaceRequest, "requestId" | "splitKeys">;

export function keyspaceCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const keyspace = program
        .command("keyspace")
        .description("Create, update, delete, show and list keyspaces.");
      addExamples(keyspace, [
        { run: "npx cadastre keyspace create demo --placement auto", does: "one range" },
        { run: "npx cadastre keyspace list", does: "show all keyspaces" },
      ]);
      registerCreate(keyspace, context, world);
      registerUpdate(keyspace, context, world);
      registerDelete(keyspace, context, world);
      registerShow(keyspace, context, world);
      const list = keyspace
        .command("list")
        .description("List the keyspaces, their leases and how many of their ranges are unowned.")
        .action(() => listKeyspaces(world, context));
      addExamples(list, [
        { run: "npx cadastre keyspace list", does: "show all keyspaces" },
        { run: "npx cadastre keyspace list -o json", does: "the same as JSON" },
      ]);
    },
  };
}

function registerCreate(keyspace: Command, context: CliContext, world: VerbWorld): void {
  const create = keyspace
    .command("create")
    .description(
      "Create a keyspace with one range, equal hash partitions, or the given split keys.",
    )
    .addOption(
      new Option("--kind <kind>", "range: ordered keys; hash: hashed keys")
        .choices(["range", "hash"])
        .default("range"),
    )
    .addOption(
      new Option(
        "--hash-function <name>",
        "hash function (default: xxh64); given: callers supply 64-bit tokens",
      ).choices(["xxh64", "murmur3-cassandra", "crc16-redis", "given"] satisfies HashFunction[]),
    )
    .addOption(
      new Option(
        "--partitions <count>",
        `number of equal token ranges (default: ${PARTITIONS_DEFAULT}, or 1 with the ` +
          "function `given`)",
      )
        .argParser(parsePartitions)
        .conflicts(["splitAt", "splitFile"]),
    )
    .option("--lease <duration>", "how long a lease lasts (default: 10s)", parseLease)
    .option(
      "--renew <duration>",
      "how often owners renew (default: a third of the lease)",
      parseDurationMs,
    )
    .addOption(
      new Option(
        "--mode <mode>",
        "while the cluster is unavailable, owners stop or (affinity) keep serving",
      )
        .choices(["exclusive", "affinity"])
        .default("exclusive"),
    )
    .addOption(
      new Option("--data <kind>", "where a range's data is stored; none: owners are stateless")
        .choices(["none", "shared", "local"])
        .default("local"),
    )
    .addOption(
      new Option(
        "--state",
        "give each key durable rows and an alarm; implies --kind hash and --placement auto",
      ).implies({ kind: "hash", placement: "auto" }),
    )
    .addOption(
      new Option(
        "--split-at <keys>",
        "comma-separated split keys, or tokens for hash (write a key's comma as \\x2c)",
      ).conflicts("splitFile"),
    )
    .option("--split-file <file>", "file of split keys, one per line")
    .option("--if-not-exists", "succeed if the keyspace exists, and keep its settings");
  addSettingOptions(create.addOption(shardOption()).addOption(partingOption()));
  keyspaceAction<CreateOptions>(
    create,
    "keyspace name: 1 to 64 of A-Z a-z 0-9 _ . -",
    (name, options) => createUnlessPresent(world, context, name, options, givenOptions(create)),
  );
  addExamples(create, CREATE_EXAMPLES);
}

function registerUpdate(keyspace: Command, context: CliContext, world: VerbWorld): void {
  const update = keyspace
    .command("update")
    .description(
      "Change a keyspace's placement, rules for copies, or lease terms. Current leases are not " +
        "shortened: new terms apply from each owner's next renewal.",
    )
    .option("--lease <duration>", "how long a lease lasts (default: unchanged)", parseLease)
    .option(
      "--renew <duration>",
      "how often owners renew (default: a third of the lease)",
      parseDurationMs,
    );
  addSettingOptions(update);
  update.addOption(
    new Option("--any-labels", "remove all required labels").conflicts("requireLabel"),
  );
  balancing.addOptions(update);
  keyspaceAction<UpdateOptions>(update, "keyspace name", (name, options) =>
    updateKeyspace(world, context, name, options),
  );
  addExamples(update, [
    {
      run: "npx cadastre keyspace update demo --lease 30s",
      does: "fewer renewals, slower failover",
    },
    { run: "npx cadastre keyspace update demo --lease 3s --renew 1s", does: "faster failover" },
    {
      run: "npx cadastre keyspace update demo --placement auto",
      does: "turn on automatic placement",
    },
  ]);
}

async function updateKeyspace(
  world: VerbWorld,
  context: CliContext,
  name: string,
  options: UpdateOptions,
): Promise<void> {
  const changesTerms = (options.lease ?? options.renew) !== undefined;
  const { balanceBy, splitBytes, ...given } = settingsOfFlags(options);
  const changesRecord = changesTerms || Object.keys(given).length > 0 || options.anyLabels === true;
  if (!changesRecord && !balancing.settingsOf(options)) {
    throw usageError("nothing to update", "give --lease, --renew or --placement");
  }
  await withConnection(world, context, async ({ client }, call) => {
    const before = await findKeyspace(client, name, { ...call, withCounts: true });
    const terms = changesTerms ? termsOf(options, before.leaseDurationMs) : undefined;
    const placement = placementOf(options, before);
    const copying = resizing.changeOf(before, options);
    const request = { keyspace: name, ...given, ...terms, ...placement, ...copying?.now };
    const balanced = await balancing.update(client, { ...before, ...placement }, options, call);
    const updated = changesRecord
      ? await client.keyspaces.updateKeyspace(request, call).catch((error: unknown) => {
          throw balanced.length > 0 ? failedAfter("the balancing is updated", error) : error;
        })
      : undefined;
    let keyspace = usable(updated?.keyspace ?? before);
    for (const line of resizing.warnings(before, keyspace)) context.note(line);
    const isLeftToCluster = options.minInSync === undefined && keyspace.pendingMinInSync;
    if (copying?.minInSyncLater !== undefined && !isLeftToCluster) {
      const parts = { world, context, client, call };
      keyspace = await resizing.raiseMinimum(parts, name, copying.minInSyncLater);
    }
    const leases =
      `Keyspace ${name}: leases of ${durationToText(keyspace.leaseDurationMs)} renewed every ` +
      `${durationToText(keyspace.renewIntervalMs)} (previously ` +
      `${durationToText(before.leaseDurationMs)}, renewed every ` +
      `${durationToText(before.renewIntervalMs)}).`;
    const placed = `Keyspace ${name}: placement ${placementText(keyspace)}.`;
    const copied = `Keyspace ${name}: data ${copies.dataText(keyspace)}.`;
    const setsTenants = (given.tenantSeparator ?? given.tenantFields) !== undefined;
    const tenants = setsTenants
      ? [`Keyspace ${name}: ${tenantsText(keyspace) ?? "no tenants"}.`]
      : [];
    const lines = [
      terms && leases,
      placement && placed,
      copying && copied,
      ...tenants,
      ...balanced,
    ];
    context.print({
      json: () => ({
        keyspace: keyspaceJson({ ...keyspace, ...givenSettings({ balanceBy, splitBytes }) }),
      }),
      text: () => lines.filter((line) => line !== undefined).join("\n"),
    });
  });
}

function parsePartitions(text: string): number {
  return parseWholeNumber(text, { min: 1, max: PARTITIONS_MAX, what: "a number of partitions" });
}

async function createUnlessPresent(
  world: VerbWorld,
  context: CliContext,
  name: string,
  options: CreateOptions,
  given: GivenOptions,
): Promise<void> {
  try {
    return await createKeyspace(world, context, name, options);
  } catch (error) {
    const exists = failureOf(error).reason === "ALREADY_EXISTS";
    if (!exists || options.ifNotExists !== true) copies.inFlagWords(error);
  }
  await acceptExisting(world, context, name, given);
}

async function createKeyspace(
  world: VerbWorld,
  context: CliContext,
  name: string,
  options: CreateOptions,
): Promise<void> {
  const settings = settingsOf(name, options);
  const splitKeys = splitKeysOf(settings, options, context);
  if (settings.kind === "range")
    await confirmParting({ context, world }, settings, splitKeys, options);
  await withConnection(world, context, async ({ client }, call) => {
    const { keyspace } = await client.keyspaces.createKeyspace({ ...settings, splitKeys }, call);
    // Not the count in the answer: that server may not have applied the first range yet.
    const rangeCount = splitKeys.length + 1;
    const made = { ...keyspace, rangeCount, unownedCount: rangeCount };
    context.print({
      json: () => ({ keyspace: keyspaceJson(made) }),
      text: () =>
        `Created keyspace ${name}: ${countText(rangeCount, "range")}, leases of ` +
        `${durationToText(made.leaseDurationMs)} renewed every ` +
        `${durationToText(made.renewIntervalMs)}, ${made.leaseMode}, ` +
        [`data ${copies.dataText(made)}`, tenantsText(made) ?? []].flat().join(", ") +
        (made.placement === "auto" ? `, placement ${placementText(made)}` : "") +
        (made.balanceBy === "load" ? `, ${balancing.balancingText(made)}.` : "."),
    });
    for (const line of nextSteps(made)) context.note(line);
  });
}

function settingsOf(name: string, options: CreateOptions): Settings {
  const { kind, hashFunction, mode, data } = options;
  const placement = placementOf(options);
  if (kind === "range" && (hashFunction ?? options.partitions) !== undefined) {
    const flag = hashFunction === undefined ? "--partitions" : "--hash-function";
    throw usageError(`${flag}: only for hash keyspaces`, "add --kind hash, or leave it out");
  }
  if (options.state && (kind !== "hash" || hashFunction === "given" || data !== "local")) {
    throw usageError(
      "--state: only for hashed keys and local data",
      "give neither --kind range, --hash-function given nor another --data",
    );
  }
  balancing.checkPlacement(options, placement?.placement);
  if (options.splitAbove && options.balanceBy !== "load") {
    throw usageError("--split-above: only with balancing by load", "add --balance-by load");
  }
  if (options.state && mode !== "exclusive" && options.replicas === undefined) {
    throw usageError(
      "--state: its three replicas need --mode exclusive",
      "leave --mode out, or accept one copy with --replicas 1",
    );
  }
  const { replicas = defaultReplicas(options.state) } = options;
  if (replicas > 1 && (data !== "local" || mode !== "exclusive")) {
    throw usageError("--replicas: only with --data local and --mode exclusive", "leave it out");
  }
  return {
    ...chosenSettings(settingsOfFlags(options)),
    // A 1 that is stated differs from the default.
    ...givenSettings({ replicas: options.replicas }),
    ...copies.settingsOf(options, replicas),
    ...(options.shard === undefined ? {} : { shard: options.shard }),
    ...(options.state && { hasState: true }),
    name,
    kind,
    hashFunction: kind === "hash" ? (hashFunction ?? "xxh64") : undefined,
    leaseMode: mode,
    dataKind: data,
    ...termsOf(options, LEASE_MS_DEFAULT),
    ...(placement?.placement === "auto" ? placement : {}),
  };
}

function termsOf(
  options: TermOptions,
  otherwiseMs: number,
): Pick<Settings, "leaseDurationMs" | "renewIntervalMs"> {
  const leaseDurationMs = options.lease ?? otherwiseMs;
  const longestMs = renewMsMax(leaseDurationMs);
  const renewIntervalMs = options.renew ?? longestMs;
  if (renewIntervalMs < RENEW_MS_MIN || renewIntervalMs > longestMs) {
    throw usageError(
      `--renew: with leases of ${durationToText(leaseDurationMs)} the interval must be ` +
        `${RENEW_MS_MIN}ms to ${longestMs}ms`,
      "give another --renew, or a longer --lease",
    );
  }
  return { leaseDurationMs, renewIntervalMs };
}

/** Nobody knows how given tokens are spread, so they are not parted unasked. */
function splitKeysOf(settings: Settings, options: CreateOptions, context: CliContext): Bytes[] {
  const { kind, hashFunction } = settings;
  if (hashFunction === undefined || (options.splitAt ?? options.splitFile) !== undefined) {
    return readSplitKeys(splitTextOf(options, context, kind === "hash"), kind);
  }
  const count = options.partitions ?? (isHashed(hashFunction) ? PARTITIONS_DEFAULT : 1);
  return partitionBounds(hashFunction, count);
}

// The --lease option of `keyspace create` and `keyspace update`. A duration outside the limits is
// rejected before any server is asked.

function parseLease(text: string): number {
  const ms = parseDurationMs(text);
  if (ms >= LEASE_MS_MIN && ms <= LEASE_MS_MAX) return ms;
  const bounds = `${durationToText(LEASE_MS_MIN)} to ${durationToText(LEASE_MS_MAX)}`;
  throw new InvalidArgumentError(`A lease lasts ${bounds}.`);
}

// The option `--shard` of `keyspace create`. Only the cluster knows which shards it has and whether
// they are enabled, so this checks no more than the number's bounds.

function shardOption(): Option {
  return new Option(
    "--shard <group>",
    "metadata shard that holds it (default: the enabled one with the fewest keyspaces)",
  ).argParser((text) => parseWholeNumber(text, { min: 1, max: 2 ** 32 - 2, what: "a shard" }));
}
