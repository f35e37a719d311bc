/**
 * `ensureKeyspace`: creates a keyspace with its ranges in one call, or checks the existing one.
 * It never changes an existing keyspace, so a restarting node cannot undo an operator's settings.
 */

import { commandLine } from "../../common/base/text/command-line.ts";
import { type Bytes, compareBytes, EMPTY_BYTES } from "../../common/base/bytes.ts";
import { keyToBytes } from "../../common/base/key.ts";
import { givenSettings, unstatedMinimumText } from "../../common/base/keyspace-settings.ts";
import { CoordinationError, localError } from "../client/errors.ts";
import { DELAYS, Retry } from "../client/retry.ts";
import { hasTenants } from "../../common/keys/composite/tenants.ts";
import { partitionBounds } from "../../common/keys/partitions.ts";
import { type HashFunction, isHashed } from "../../common/keys/position.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";
import { LEASE_MS_DEFAULT, renewMsMax } from "../../common/wire/limits.ts";
import { checkLimits } from "../request/errors.ts";
import type { Host } from "../host/host.ts";
import { readKeyspace } from "../client/shards/keyspace-list.ts";
import { type KeyspaceOptions, warnOfUnappliedTerms } from "./keyspace-terms.ts";

const PARTITIONS_DEFAULT = 64;
const CHOICES = {
  kind: ["hash", "range"],
  hashFunction: ["xxh64", "murmur3-cassandra", "crc16-redis", "given"],
  data: ["none", "shared", "local"],
  mode: ["exclusive", "affinity"],
  state: [true, false],
  placement: ["auto", "manual"],
  balanceBy: ["count", "load"],
} as const satisfies { [Name in keyof KeyspaceOptions]: readonly KeyspaceOptions[Name][] };
const READY_POLLS_MAX = 200;

export async function ensureKeyspace(
  host: Host,
  name: string,
  options: KeyspaceOptions,
  signal: AbortSignal,
): Promise<KeyspaceRecord> {
  const { client } = host;
  const { leaseMs = LEASE_MS_DEFAULT } = options;
  const { kind = impliesRange(options) ? "range" : "hash" } = options;
  const hashFunction = kind === "hash" ? (options.hashFunction ?? "xxh64") : undefined;
  checkLimits({ leaseMs, minInSync: options.minInSync });
  checkChoices(options);
  const request = {
    name,
    kind,
    hashFunction,
    dataKind: options.data ?? "local",
    leaseMode: options.mode ?? "exclusive",
    hasState: options.state || undefined,
    leaseDurationMs: leaseMs,
    renewIntervalMs: renewMsMax(leaseMs),
    ...givenSettings(options),
    placement: options.placement ?? "auto",
    splitKeys: splitKeysOf(hashFunction, options),
  };
  const retry = new Retry(DELAYS.brief, host);
  let isNew = false;
  for (let polls = 0; polls < READY_POLLS_MAX; polls++) {
    const { record } = await readKeyspace(client, name, { signal, withCounts: true });
    if (record?.state === "ready" && record.deleting !== true) {
      checkFixedTerms(record, options);
      if (!isNew) await warnOfUnappliedTerms(host, record, options, signal);
      return record;
    }
    if (record === undefined && request.replicas === 2 && request.minInSync === undefined)
      throw localError("INVALID", `keyspace ${name}: ${unstatedMinimumText("minInSync")}`);
    if (record === undefined)
      isNew = await client.keyspaces
        .createKeyspace(request, { signal })
        .then(() => true, ignoreRace);
    else await retry.wait();
  }
  throw localError("TRANSIENT", `keyspace ${name} is still being created or deleted; try again`);
}

function impliesRange(options: KeyspaceOptions): boolean {
  return options.splitAt !== undefined || hasTenants(options);
}

/** On the wire a misspelt word would mean "unspecified", and the default would be used for good. */
function checkChoices(options: KeyspaceOptions): void {
  for (const [option, words] of Object.entries<readonly unknown[]>(CHOICES)) {
    const word = options[option as keyof typeof CHOICES];
    if (word === undefined || words.includes(word)) continue;
    throw new TypeError(`${option} is ${JSON.stringify(word)}; use one of ${words.join(", ")}`);
  }
}

function splitKeysOf(hashFunction: HashFunction | undefined, options: KeyspaceOptions): Bytes[] {
  const { partitions, splitAt } = options;
  if (hashFunction !== undefined) {
    if (splitAt !== undefined) throw new TypeError('splitAt needs kind "range"; use partitions');
    const count = partitions ?? (isHashed(hashFunction) ? PARTITIONS_DEFAULT : 1);
    return partitionBounds(hashFunction, count);
  }
  if ((partitions ?? options.hashFunction) !== undefined) {
    const remedy = hasTenants(options)
      ? "tenantSeparator and tenantFields need a range keyspace, so use splitAt"
      : "use splitAt";
    throw new TypeError(`partitions and hashFunction need kind "hash"; ${remedy}`);
  }
  const keys = (splitAt ?? []).map(keyToBytes).toSorted(compareBytes);
  if (keys.every((key, at) => compareBytes(keys[at - 1] ?? EMPTY_BYTES, key) < 0)) return keys;
  throw new RangeError("splitAt has an empty or repeated key; remove it");
}

function checkFixedTerms(record: KeyspaceRecord, options: KeyspaceOptions): void {
  const impliedKind = impliesRange(options) ? "range" : options.partitions && "hash";
  const settings = [
    ["kind", record.kind, options.kind ?? impliedKind],
    ["hashFunction", record.hashFunction, options.hashFunction],
    ["data", record.dataKind, options.data],
    ["mode", record.leaseMode, options.mode],
    ["state", record.hasState === true, options.state],
    ["replicas", record.replicas ?? 1, record.replicasUpdated ? undefined : options.replicas],
  ] as const;
  for (const [option, actual, wanted] of settings) {
    if (wanted === undefined || wanted === actual) continue;
    const isUnstated = option === "replicas" && record.replicasUnstated === true;
    const remedy = isUnstated
      ? `run \`${commandLine("keyspace update", [record.name], { replicas: String(wanted) })}\``
      : "change the option";
    throw localError(
      "ALREADY_EXISTS",
      `keyspace ${record.name} exists with ${option} ${actual}, not ${wanted}; ` +
        `${remedy}, or use another name`,
    );
  }
  const { minInSync = 1, name } = record;
  const wanted = options.minInSync ?? 1;
  // An operator who has lowered the replicas that far had to lower the minimum too.
  const isOverruled = record.replicasUpdated === true && (record.replicas ?? 1) < wanted;
  if (minInSync >= wanted || isOverruled) return;
  throw localError(
    "ALREADY_EXISTS",
    `keyspace ${name} exists with minInSync ${minInSync}; raise it with ` +
      `\`${commandLine("keyspace update", [name], { "min-in-sync": wanted })}\``,
  );
}

/** Another process has created the keyspace first. */
function ignoreRace(error: unknown): false {
  if (!(error instanceof CoordinationError) || error.reason !== "ALREADY_EXISTS") throw error;
  return false;
}
