/**
 * `ensureKeyspace`. Creation takes up to three steps: create the keyspace, define its ranges, turn
 * on automatic placement. Placement comes last because ranges can only be defined while none was
 * ever granted. Each step is safe to repeat, so any caller finishes what another one began.
 */

import { type Bytes, compareBytes, EMPTY_BYTES } from "../base/bytes.ts";
import { type Key, keyToBytes } from "../base/key.ts";
import type { Client } from "../client/client.ts";
import { CoordinationError, noSuchKeyspace } from "../client/errors.ts";
import { sleep } from "../client/wait.ts";
import { partitionBounds } from "../keys/partitions.ts";
import { type HashFunction, isHashed } from "../keys/position.ts";
import type { DataKind, KeyspaceKind, KeyspaceRecord, LeaseMode } from "../wire/api.ts";
import type { Reason } from "../wire/errors.ts";
import { LEASE_MS_DEFAULT, renewMsMax } from "../wire/limits.ts";
import { localError } from "./errors.ts";
import type { Host } from "./host.ts";
import { keyspacesByName } from "./keyspace-list.ts";

const PARTITIONS_DEFAULT = 64;
const READY_POLL_MS = 50;
const READY_POLLS_MAX = 200;

/** The first four are fixed at creation. The others apply only to a new keyspace. */
export interface KeyspaceOptions {
  /** Default: "hash", or "range" if `splitAt` is given. */
  readonly kind?: KeyspaceKind | undefined;
  /** Of a hash keyspace. Default: "xxh64". */
  readonly hashFunction?: HashFunction | undefined;
  /** Where a range's data lives: "none", "shared", or on its owner's disk. Default: "local". */
  readonly data?: DataKind | undefined;
  /** With "affinity", owners keep serving while the cluster is down. Default: "exclusive". */
  readonly mode?: LeaseMode | undefined;
  /** Equal ranges of a hash keyspace, 1 to 10,000. Default: 64. */
  readonly partitions?: number | undefined;
  /** Range boundaries of a range keyspace. Default: one range. */
  readonly splitAt?: readonly Key[] | undefined;
  /** 1,500 to 600,000. A dead node's ranges move after this long. Default: 10,000. */
  readonly leaseMs?: number | undefined;
}

export async function ensureKeyspace(
  host: Host,
  name: string,
  options: KeyspaceOptions,
): Promise<KeyspaceRecord> {
  const { client } = host;
  const { splitAt, leaseMs = LEASE_MS_DEFAULT } = options;
  const { kind = splitAt === undefined ? "hash" : "range" } = options;
  const hashFunction = kind === "hash" ? (options.hashFunction ?? "xxh64") : undefined;
  const splitKeys = splitKeysOf(hashFunction, options);
  const terms = { leaseDurationMs: leaseMs, renewIntervalMs: renewMsMax(leaseMs) };
  if (!(await keyspacesByName(client)).has(name)) {
    const { data: dataKind = "local", mode: leaseMode = "exclusive" } = options;
    const settings = { name, kind, hashFunction, dataKind, leaseMode, ...terms };
    await unless("ALREADY_EXISTS", client.keyspaces.createKeyspace(settings));
  }
  const record = await readyRecord(host, name);
  checkSettings(record, options);
  if (!(await isUnused(client, record))) return record;
  if (record.rangeCount <= 1 && splitKeys.length > 0 && record.hashFunction === hashFunction) {
    await unless("ALREADY_GRANTED", client.keyspaces.defineRanges({ keyspace: name, splitKeys }));
  }
  return readyRecord(host, name);
}

function splitKeysOf(hashFunction: HashFunction | undefined, options: KeyspaceOptions): Bytes[] {
  const { partitions, splitAt } = options;
  if (hashFunction !== undefined) {
    if (splitAt !== undefined) throw new TypeError('splitAt needs kind "range"; use partitions');
    const count = partitions ?? (isHashed(hashFunction) ? PARTITIONS_DEFAULT : 1);
    return partitionBounds(hashFunction, count);
  }
  if ((partitions ?? options.hashFunction) !== undefined) {
    throw new TypeError('partitions and hashFunction need kind "hash"; use splitAt');
  }
  const keys = (splitAt ?? []).map(keyToBytes).toSorted(compareBytes);
  if (keys.every((key, at) => compareBytes(keys[at - 1] ?? EMPTY_BYTES, key) < 0)) return keys;
  throw new RangeError("splitAt has an empty or repeated key; remove it");
}

/** Waits for a creation that another process has begun. */
async function readyRecord({ client, timers }: Host, name: string): Promise<KeyspaceRecord> {
  for (let polls = 0; polls < READY_POLLS_MAX; polls++) {
    const record = (await keyspacesByName(client)).get(name);
    if (record === undefined) throw noSuchKeyspace(name);
    if (record.state === "ready") return record;
    await sleep(timers, READY_POLL_MS);
  }
  throw localError("TRANSIENT", `keyspace ${name} is still being created or deleted; try again`);
}

function checkSettings(record: KeyspaceRecord, options: KeyspaceOptions): void {
  const { partitions, splitAt } = options;
  const impliedKind = splitAt === undefined ? partitions && "hash" : "range";
  const settings = [
    ["kind", record.kind, options.kind ?? impliedKind],
    ["hashFunction", record.hashFunction, options.hashFunction],
    ["data", record.dataKind, options.data],
    ["mode", record.leaseMode, options.mode],
  ] as const;
  for (const [option, actual, wanted] of settings) {
    if (wanted === undefined || wanted === actual) continue;
    throw localError(
      "ALREADY_EXISTS",
      `keyspace ${record.name} exists with ${option} ${actual}, not ${wanted}; ` +
        "change the option, or use another name",
    );
  }
}

/** A keyspace that has had an owner is in service, and its settings belong to the operator. */
async function isUnused(client: Client, record: KeyspaceRecord): Promise<boolean> {
  if (record.unownedCount < record.rangeCount) return false;
  for await (const { descriptor } of client.scan({ keyspace: record.name })) {
    if (descriptor.epoch > 0) return false;
  }
  return true;
}

/** Ignores the one error that means another caller did this step first. */
async function unless(reason: Reason, call: Promise<unknown>): Promise<void> {
  try {
    await call;
  } catch (error) {
    if (!(error instanceof CoordinationError) || error.reason !== reason) throw error;
  }
}
