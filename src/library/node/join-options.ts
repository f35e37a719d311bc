/**
 * The options of `cadastre.join`, and the checks that run before a data directory is created
 * or anything is registered.
 */

import { noSuchKeyspace } from "../client/errors.ts";
import type { WaitOptions } from "../client/until-available.ts";
import type { EpochMemory } from "../fence/epochs/epochs.ts";
import { DRAIN_MS } from "../fence/seat.ts";
import type { SeatOptions } from "../fence/seat-options.ts";
import {
  isRangeMover,
  type RangeMover,
  type SelfReplicatingStore,
} from "../replication/range-mover.ts";
import type { KeyspaceRecord } from "../../common/wire/api.ts";
import { isAddress } from "../request/claim.ts";
import { checkLimits } from "../request/errors.ts";
import { checkServed, namedKeyspaces } from "../fence/served-keyspaces.ts";
import { isNodeAddress } from "../request/address.ts";
import { keyReader, type KeySource } from "../request/key/reader.ts";
import type { DeduplicationLimits } from "./operations.ts";
import { STATE_STORES } from "./state/state-store.ts";
import { isName } from "../../common/wire/limits.ts";

const RELEASE_MS = 15_000;
/** With the wait for `lost` listeners, this fits the 30 s that Kubernetes allows after SIGTERM. */
export const LEAVE_MS = 20_000;

export const STATE_STORE_REMEDY = "pass a store of openLevelStore to join as mover";

type PassedToSeat = "zone" | "labels" | "capacity" | "decideBounds";

/** The options of `cadastre.join`. */
export interface JoinOptions extends Pick<SeatOptions, PassedToSeat>, WaitOptions {
  /** 1 to 64 characters of [A-Za-z0-9_.-]. The first join binds it to the data directory. */
  readonly id: string;
  /** Where clients reach this node, as `host:port` or `https://host:port`. You do the listening. */
  readonly address: string;
  /**
   * The keyspaces that this node serves, which must exist. "all" includes future ones, and those of
   * other services. Default: the one keyspace that this connection has ensured. `join` then throws
   * if it has ensured none or several, or if the node has `local` data of another.
   */
  readonly keyspaces?: readonly string[] | "all" | undefined;
  /**
   * The `key` of this node's middleware or proxy, if `keyspaces` names one keyspace. `join` then
   * throws ALREADY_EXISTS, also with `wait`, if a running node that stated its own shares no source
   * with it. Key functions are not compared.
   */
  readonly key?: KeySource | readonly KeySource[] | undefined;
  /**
   * Holds the node's identity and its fencing high-water marks. With `local` data, give the
   * directory of the data, so that both are kept or lost together. It may be left out if every
   * keyspace is named and none is `local`; the default is `./.cadastre-node-ID`.
   */
  readonly dataDir?: string | undefined;
  /** Keeps the high-water marks in your own store instead of in `dataDir`. */
  readonly epochs?: EpochMemory | undefined;
  /**
   * The node's store, if it keeps `local` data. With it, ranges move with their data and can have
   * replicas. Handlers must then use the store only through this node's wrappers.
   */
  readonly mover?: RangeMover | SelfReplicatingStore | undefined;
  /** Where the mover listens for other nodes. Default: the host of `address`, and a free port. */
  readonly transferAddress?: string | undefined;
  /**
   * Where other nodes dial the mover, if a NAT or a mapped port is in between. Port 0 stands for
   * the port on which it listens. Default: `transferAddress`, with the host of `address` in place
   * of `0.0.0.0` or `[::]`.
   */
  readonly advertisedTransferAddress?: string | undefined;
  /**
   * How long requests wait for a silent replica before it is removed. A round trip of less than a
   * sixth of this never counts as slow. Default: 2,000 ms.
   */
  readonly copyTimeoutMs?: number | undefined;
  /**
   * On these signals the node leaves. Afterwards the process exits, unless the application listens
   * for the signal too. `false` installs no listener. Default: SIGTERM and SIGINT.
   */
  readonly leaveOnSignals?: readonly NodeJS.Signals[] | false | undefined;
  /**
   * How long a drain waits for a range's requests, and after them for its `releasing` listeners.
   * Balancing never interrupts a request. Default: 5,000 ms. From that value on, listeners get at
   * least 15,000 ms.
   */
  readonly drainMs?: number | undefined;
  /**
   * How many ranges your `releasing` listeners can flush at a time, such as the size of a
   * connection pool. The others keep serving until their turn. Default: no limit.
   */
  readonly flushConcurrency?: number | undefined;
  /**
   * A health check that runs synchronously for each owned range every second, so keep it fast. A
   * range that fails it serves no requests, and goes to a ready node if there is one. In a manual
   * keyspace it runs before each renewal, and the lease of a range that fails it expires.
   */
  readonly isHealthy?: SeatOptions["isHealthy"];
  /**
   * How long `leave` waits for other nodes. Default: 20,000 ms, or a whole drain if longer. Until
   * then, nodes that load slowly get a few ranges at a time. With `releasing` listeners, that lasts
   * for at most half of this time, and for at most 5 s unless you set it.
   */
  readonly leaveTimeoutMs?: number | undefined;
  /** Reports request counts and sampled keys to the cluster every 5 s. Default: true. */
  readonly reportLoad?: boolean | undefined;
  /** What the node can serve, as a whole number. Headroom and balancing by load use it. */
  readonly maxRequestsPerSecond?: number | undefined;
  /** Requests beyond this many are rejected with OVERLOADED. Default: 1,024. */
  readonly maxInFlight?: number | undefined;
  /** How many results are kept for repeated operations. */
  readonly deduplication?: DeduplicationLimits | undefined;
  /** Renews from a worker thread, so leases survive a blocked event loop. Default: false. */
  readonly renewalThread?: boolean | undefined;
}

/** Throws a TypeError or a RangeError. The cluster checks the other fields at registration. */
export function checkJoinOptions(options: JoinOptions, isWorker: boolean): void {
  const { address, deduplication, id, keyspaces, leaveTimeoutMs, maxInFlight } = options;
  if (!isName(id)) {
    throw new TypeError(`id is ${JSON.stringify(id)}; use 1 to 64 of A-Z a-z 0-9 _ . -`);
  }
  if (!isWorker && !isNodeAddress(address)) {
    throw new TypeError(
      `address is ${JSON.stringify(address)}; give host:port, or [::1]:80 for IPv6, ` +
        "or https://host:port for TLS",
    );
  }
  checkServed(keyspaces);
  if (!namedKeyspaces(keyspaces).every(isName)) {
    throw new TypeError('keyspaces is not a list of names; give one such as ["kv"]');
  }
  checkLimits({ leaveTimeoutMs, maxInFlight, ...deduplication });
  const { drainMs = 0, flushConcurrency, maxRequestsPerSecond } = options;
  checkLimits({ flushConcurrency, maxRequestsPerSecond });
  if (!(drainMs >= 0)) throw new RangeError(`drainMs is ${drainMs}; give a time in milliseconds`);
  checkMover(options);
  checkKey(options);
}

function checkKey({ key, keyspaces }: JoinOptions): void {
  if (key === undefined) return;
  keyReader(key);
  if (namedKeyspaces(keyspaces).length !== 1) {
    throw new TypeError("key belongs to one keyspace; name exactly one in keyspaces");
  }
}

function checkMover({ copyTimeoutMs, mover, ...options }: JoinOptions): void {
  checkLimits({ copyTimeoutMs });
  for (const name of ["transferAddress", "advertisedTransferAddress"] as const) {
    if (options[name] === undefined || isAddress(options[name])) continue;
    throw new TypeError(`${name} is ${JSON.stringify(options[name])}; give host:port`);
  }
  if (mover === undefined) return;
  const store = Object(mover) as typeof mover;
  const needed =
    isRangeMover(store) || !("hasReached" in store)
      ? ["snapshot", "changes", "apply", "drop", "receipt"]
      : ["position", "hasReached", "drop"];
  const missing = needed.filter((name) => typeof Reflect.get(store, name) !== "function");
  if (missing.length > 0) throw new TypeError(`mover lacks ${missing.join(", ")}; see RangeMover`);
}

export function keepsState(mover: JoinOptions["mover"]): boolean {
  return mover !== undefined && STATE_STORES.has(mover);
}

/** Throws a TypeError if the node has joined for a keyspace of which it could get no range. */
export function checkCanReplicate(
  { id, keyspaces, mover }: JoinOptions,
  records: ReadonlyMap<string, KeyspaceRecord>,
): void {
  const stateful = namedKeyspaces(keyspaces).find((name) => records.get(name)?.hasState === true);
  if (stateful !== undefined && !keepsState(mover)) {
    const cause = `node ${id} has no store that can keep the state of keyspace ${stateful}`;
    throw new TypeError(`${cause}; ${STATE_STORE_REMEDY}`);
  }
  for (const name of mover === undefined ? namedKeyspaces(keyspaces) : []) {
    const { minInSync = 1 } = records.get(name) ?? {};
    if (minInSync === 1) continue;
    throw new TypeError(
      `node ${id} has no mover, so it cannot replicate keyspace ${name}, whose writes need ` +
        `${minInSync} copies; pass a store to join as mover, or use a keyspace without replicas`,
    );
  }
}

/**
 * The keyspaces whose records a node needs besides those of its grants. Empty: all. A store may
 * hold data of any keyspace, and may be sent a copy of one in which its node has had no grant.
 */
export function neededKeyspaces({ keyspaces, mover }: JoinOptions): readonly string[] {
  return mover === undefined ? namedKeyspaces(keyspaces) : [];
}

/** The time limits of a planned hand-over, within what timers can count. */
export function drainTimesOf(
  options: Pick<JoinOptions, "drainMs" | "leaveTimeoutMs">,
): Record<"drainMs" | "releaseMs" | "leaveMs", number> {
  const given =
    options.drainMs === undefined ? undefined : Math.min(Math.ceil(options.drainMs), 2 ** 29);
  const drainMs = given ?? DRAIN_MS;
  // Giving requests more time than the default must not give the flush less.
  const releaseMs = drainMs < DRAIN_MS ? drainMs : Math.max(drainMs, RELEASE_MS);
  const leaveMs = options.leaveTimeoutMs ?? Math.max(LEAVE_MS, drainMs + releaseMs);
  return { drainMs, releaseMs, leaveMs };
}

/** Throws NOT_FOUND for an unknown keyspace, and a TypeError if there is no safe default. */
export function dataDirOf(
  { dataDir, epochs, id, keyspaces: served }: JoinOptions,
  records: ReadonlyMap<string, KeyspaceRecord>,
  isWorker: boolean,
): string {
  const keyspaces = namedKeyspaces(served);
  const unknown = keyspaces.find((name) => !records.has(name));
  if (unknown !== undefined) throw noSuchKeyspace(unknown);
  const local = keyspaces.find((name) => records.get(name)?.dataKind === "local");
  if (isWorker && local !== undefined) {
    throw new TypeError(
      `keyspace ${local} has local data, so its ranges would never leave their first worker; ` +
        'create it with data "none" or "shared"',
    );
  }
  if (dataDir !== undefined) return dataDir;
  if (epochs === undefined && (local !== undefined || keyspaces.length === 0)) {
    const which = local === undefined ? "this node may serve" : `keyspace ${local} has`;
    throw new TypeError(`${which} local data; give dataDir, the directory that holds the data`);
  }
  return `.cadastre-node-${id}`;
}
