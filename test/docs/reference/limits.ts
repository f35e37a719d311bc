// The limits of the public API, from the constants that enforce them.

import { TRACKED_MAX } from "../../../src/directory/balancer/observe/load/windows.ts";
import { EXAMINED_MAX } from "../../../src/directory/health/findings/range-findings.ts";
import { BUCKETS_MAX } from "../../../src/common/keys/composite/buckets.ts";
import { DEPTH_MAX } from "../../../src/common/keys/composite/tuple.ts";
import { PARTITIONS_MAX } from "../../../src/common/keys/partitions.ts";
import {
  BACKUP_IDLE_MS,
  BACKUP_READERS_MAX,
} from "../../../src/directory/server/features/backups/readers.ts";
import * as api from "../../../src/common/wire/limits.ts";
import { bytes, count, duration, table } from "./table.ts";
import { MOVE_LIMITS } from "../../../src/directory/machine/shard/moves/records.ts";
import { LEDGER_BYTES_MAX } from "../../../src/directory/machine/shard/ledger/ledger.ts";
import { SPLIT_RANGES_MAX } from "../../../src/directory/machine/shard/split/seal.ts";
import { TENANT_FIELDS_MAX } from "../../../src/common/base/keyspace-settings.ts";
import { OWNERS_COUNTED_MAX } from "../../../src/cli/verbs/keyspace/show.ts";

const characters = (value: number): string => `${count(value)} characters`;

export function apiLimits(): string {
  const values = [
    ["key, or range boundary", bytes(api.KEY_BYTES_MAX)],
    [
      "name of a keyspace, node, zone, label, client or import",
      `${characters(api.NAME_CHARS_MAX)} of \`A-Z a-z 0-9 _ . -\``,
    ],
    [
      "addresses of a storage node",
      `${api.ADDRESSES_MAX}, of ${characters(api.ADDRESS_CHARS_MAX)}`,
    ],
    [
      "labels of a storage node",
      `${api.LABELS_MAX}, with values of ${characters(api.LABEL_VALUE_CHARS_MAX)}`,
    ],
    ["keyspaces that a storage node names as those it serves", count(api.SERVED_KEYSPACES_MAX)],
    ["`--reason`, and reason for `grant --now`", characters(api.WHY_CHARS_MAX)],
    [
      "[history](console.md#ownership-history) kept by a shard",
      `${LEDGER_BYTES_MAX / 2 ** 20} MiB`,
    ],
    ["events in a page of history", count(api.HISTORY_PAGE_MAX)],
    ["reason for rejecting a split or merge", characters(api.REFUSAL_CHARS_MAX)],
    [
      "lease duration",
      `${duration(api.LEASE_MS_MIN)} to ${duration(api.LEASE_MS_MAX)}; ` +
        `default ${duration(api.LEASE_MS_DEFAULT)}`,
    ],
    [
      "renewal interval",
      `${duration(api.RENEW_MS_MIN)} to 1/${api.RENEWALS_PER_LEASE} of the lease`,
    ],
    ["delay before a range is reassigned", duration(api.REASSIGN_MS_MAX)],
    ["ranges that one shard split takes", count(SPLIT_RANGES_MAX)],
    ["ranges of a shard whose load is tracked singly; the others are summed", count(TRACKED_MAX)],
    ["copies of a range", count(api.REPLICAS_MAX)],
    ["in-sync copies that a write needs", "1 to the keyspace's number of copies"],
    ["tuple elements that name a tenant", count(TENANT_FIELDS_MAX)],
    ["delay before a lost copy is rebuilt", duration(api.REPAIR_AFTER_MS_MAX)],
    [
      "ranges with missing copies that `status` examines",
      `${count(EXAMINED_MAX)} per keyspace and shard`,
    ],
    [
      "moves at a time in a shard",
      `${MOVE_LIMITS.cluster}, and ${MOVE_LIMITS.node} per storage node`,
    ],
    ["copies of empty ranges at a time in a shard, besides those", count(MOVE_LIMITS.empty)],
    ["settling time of a move", duration(api.MOVE_SETTLE_MS_MAX)],
    ["timeout of a move", duration(api.MOVE_TIMEOUT_MS_MAX)],
    ["spans in a storage node's report of its data", count(api.HOLDINGS_MAX)],
    ["ranges of a keyspace whose owners `keyspace show` counts", count(OWNERS_COUNTED_MAX)],
    ["partitions of a new hash keyspace", count(PARTITIONS_MAX)],
    ["buckets of a bucketed key", count(BUCKETS_MAX)],
    ["nesting of a tuple key", `${DEPTH_MAX} levels`],
  ];
  const requests = [
    ["one request", bytes(api.REQUEST_BYTES_MAX)],
    ["one response", bytes(api.ANSWER_BYTES_MAX)],
    ["keys of a `LookupBatch`; ranges of a `Grant`, `Accept` or `Release`", count(api.ITEMS_MAX)],
    ["grants of a `GrantEach`", count(api.SINGLE_GRANTS_MAX)],
    [
      "split keys of one call",
      `${count(api.SPLIT_KEYS_MAX)}, and ${bytes(api.BULK_BYTES_MAX)} together`,
    ],
    ["keys and node ids of one part of an import", bytes(api.BULK_BYTES_MAX)],
    ["spans that a renewal excludes", count(api.EXCEPT_MAX)],
    ["earlier renewals that a renewal names", count(api.KNOWN_PAIRS_MAX)],
    ["servers of each kind in one `ChangeMembers`", count(api.CHANGED_MEMBERS_MAX)],
    ["records on a page", `${count(api.PAGE_SIZE_MAX)}; default ${count(api.PAGE_SIZE_DEFAULT)}`],
    ["paths of a read mask", count(api.MASK_PATHS_MAX)],
    ["page token", characters(api.PAGE_TOKEN_CHARS_MAX)],
    [
      "backups that one server sends at a time",
      `${BACKUP_READERS_MAX}, each dropped after ${duration(BACKUP_IDLE_MS)} without a request`,
    ],
    [
      "marks of a `ReportEpochs`; partners of a node; `--wait-for-node` of a recovery",
      count(api.ITEMS_MAX),
    ],
    ["resume token", bytes(api.RESUME_TOKEN_BYTES_MAX)],
    ["watches that `ListWatches` returns", `the ${count(api.OPEN_WATCHES_MAX)} that lag most`],
    [
      "deadline of a call",
      `longer ones are cut to ${duration(api.DEADLINE_MS_MAX)}; ` +
        `default ${duration(api.DEADLINE_MS_DEFAULT)}`,
    ],
  ];
  const head = ["what", "limit"];
  const parts = ["## Names and values", table(head, values)];
  return [...parts, "## Requests and responses", table(head, requests)].join("\n\n");
}
