/**
 * The bounds of the public API, as the proto files state them. Conversions enforce them on the way
 * in (law 33); services, clients and importers read them from here.
 */

import { assert } from "../base/assert.ts";
import { GENERATION_LIMIT } from "../base/brands.ts";
import { GRACE_MS } from "../base/time/lease-timing.ts";
import { RECENT_REVISION_MS, REQUEST_MEMORY_MS } from "../base/time/request-timing.ts";

export { REASSIGN_MS_MAX, REPAIR_AFTER_MS_MAX, REPLICAS_MAX } from "../base/keyspace-settings.ts";

/** Bytes of a key. Small, because every descriptor carries two and every event some of those. */
export const KEY_BYTES_MAX: number = 4 * 1024;
/** The epochs that a node shows to a cluster. So many of the longest keys fit into a request. */
export const KEY_EPOCHS_MAX = 128;
/** Characters of a name: keyspace, node id, zone, client id, import id, label. */
export const NAME_CHARS_MAX = 64;
const NAME = new RegExp(`^[\\w.-]{1,${NAME_CHARS_MAX}}$`);

/** Whether a keyspace or a storage node can have this name. */
export function isName(text: unknown): boolean {
  return typeof text === "string" && NAME.test(text);
}

export const ADDRESS_CHARS_MAX = 256;
export const ADDRESSES_MAX = 8;
/** Of each kind in one change of members. */
export const CHANGED_MEMBERS_MAX = 16;
/** Of an owner's reason why a range's bounds stay as they are: it is kept in the range's record. */
export const REFUSAL_CHARS_MAX = 256;
/** Of one line for people, with cause and remedy. */
export const LINE_CHARS_MAX: number = 4 * 1024;
/** Of an operator's reason for an act. */
export const WHY_CHARS_MAX = 256;
/** Events in a page of history. Each may carry two keys of 4 KiB. */
export const HISTORY_PAGE_MAX = 100;
/** The key rules of one node or gateway. */
export const KEY_RULES_MAX = 64;
export const KEY_RULE_CHARS_MAX = 128;
export const LABELS_MAX = 32;
export const LABEL_VALUE_CHARS_MAX = 256;
/** Keyspaces that one storage node names as those that it serves. */
export const SERVED_KEYSPACES_MAX = 64;
export const MOVE_SETTLE_MS_MAX = 86_400_000;
export const MOVE_TIMEOUT_MS_MAX: number = 30 * 86_400_000;
/** Spans in one storage node's report of what it holds. */
export const HOLDINGS_MAX = 50_000;

/** Keys of one LookupBatch, and items of one Accept, Release or Grant. */
export const ITEMS_MAX = 1_000;
/** Of one Ownership.GrantEach. */
export const SINGLE_GRANTS_MAX = 256;
/** Spans that one renewal leaves out. */
export const EXCEPT_MAX = 256;
/** Unready ranges that one readiness report names. */
export const UNREADY_RANGES_MAX = 256;
/** Earlier renewals that one names: the last answered one and those sent since. */
export const KNOWN_PAIRS_MAX = 64;

export const PAGE_SIZE_DEFAULT = 1_000;
export const PAGE_SIZE_MAX = 10_000;
export const MASK_PATHS_MAX = 64;
/** A page token holds a key (as text: twice its bytes) and what the page was asked with. */
export const PAGE_TOKEN_CHARS_MAX: number = 32 * 1024;
/** A resume token holds a position per group and a hash of the filter. */
export const RESUME_TOKEN_BYTES_MAX: number = 64 * 1024;

/** Watches that share one stream. */
export const STREAM_WATCHES_MAX = 256;
/** Watches that a server lists of those that it serves. */
export const OPEN_WATCHES_MAX = 1_000;

export const SPLIT_KEYS_MAX = 10_000;
/** Keys of one DefineRanges, or keys and node ids of one import part: one entry of the log. */
export const BULK_BYTES_MAX: number = 256 * 1024;

export const LEASE_MS_DEFAULT = 10_000;
export const LEASE_MS_MIN = 1_500;
export const LEASE_MS_MAX = 600_000;
export const RENEW_MS_MIN = 500;
/** The share of its interval for which a routine renewal lets the server hold it back. */
export const RENEWAL_WAIT_SHARE: number = 1 / 16;
/** A renewal may be lost twice before the lease ends. */
export const RENEWALS_PER_LEASE = 3;

/** The longest renewal interval of a lease; the default one, too. */
export function renewMsMax(leaseMs: number): number {
  return Math.floor(leaseMs / RENEWALS_PER_LEASE);
}

/** What a server accepts. Checked by clients before sending, so that the refusal is a clear one. */
export const REQUEST_BYTES_MAX: number = 1024 * 1024;
/** What clients accept, which is gRPC's own default. Services cut pages and frames at a quarter. */
export const ANSWER_BYTES_MAX: number = 4 * 1024 * 1024;

/** Of a unary call: longer waits are cut to this, and calls without a deadline get the default. */
export const DEADLINE_MS_MAX = 60_000;
export const DEADLINE_MS_DEFAULT = 5_000;

assert(RENEW_MS_MIN * RENEWALS_PER_LEASE <= LEASE_MS_MIN, "the shortest lease can be renewed");
assert(
  LEASE_MS_DEFAULT / RENEWALS_PER_LEASE <= GRACE_MS,
  "after a change of leaders, every owner of default leases comes to renew once",
);
assert(
  5 * (DEADLINE_MS_MAX + RECENT_REVISION_MS) <= REQUEST_MEMORY_MS,
  "a request id outlives the longest wait of a call by far",
);
assert(BULK_BYTES_MAX * 4 <= REQUEST_BYTES_MAX, "bulk of many short keys fits a request");

/** A pause of the balancer always ends, so that a forgotten one does no lasting harm. */
export const PAUSE_MS_MAX: number = 7 * 24 * 3_600_000;

/** More metadata shards than a server can host; a first bound, not a promise. */
export const SHARDS_MAX = 64;

/** The nodes in each list of a check-in and of its answer. */
export const PROBES_MAX = 64;
/** How often the cluster looks for removed nodes among a node's partners. */
export const PARTNER_CHECK_MS = 10_000;
/** What a crowded server may ask for. A default lease outlasts it, and a redial after it. */
export const PATIENCE_MS_MAX = 3_000;

/** A node remembers so many generations, the latest ones. */
export const GENERATIONS_KEPT = 16;

export const KNOWN_DIGESTS_MAX = 16;

/** The most links of a report, and suspects of a keyspace. */
export const LINKS_MAX = 32;

export const STORED_SPANS_MAX = 20_000;

/** A token holds at most one key for each shard. */
export const TOKEN_BYTES_MAX: number = 320 * 1024;

export const TICKETS_MAX = 10_000;

/** This also rejects a wall clock in microseconds or nanoseconds. */
export const CLOCK_MS_MAX: number = 2 ** 48;

export const GENERATION_MAX: number = GENERATION_LIMIT - 1;

export const ACTIVE_RANGES_MAX = 10_000;
export const TICKET_BYTES_MAX = 192;
