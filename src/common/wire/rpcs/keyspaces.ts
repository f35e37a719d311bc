/**
 * Creating, changing, deleting and listing keyspaces (proto/cadastre/v1/keyspaces.proto). A handler
 * gets a complete request: defaults are filled in, and lease terms are within their bounds.
 */

import type { GroupId, Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import {
  type BalanceBy,
  chosenSettings,
  defaultReplicas,
  givenSettings,
  mapSettings,
  type OptionalSettings,
  type Placement,
  type SettingValues,
  versionNeeded,
  withDefaultMinimum,
} from "../../base/keyspace-settings.ts";
import { described, requestId } from "../described.ts";
import { labels, type Labels, name } from "../formats.ts";
import type {
  HashFunction,
  Header,
  ListKeyspacesRequest,
  RequestId,
  SpanInShard,
  Staleness,
} from "../generated/messages.ts";
import {
  ITEMS_MAX,
  LEASE_MS_DEFAULT,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  RENEW_MS_MIN,
  renewMsMax,
} from "../limits.ts";
import { type Codec, Flaw, optional, present, refined } from "../protobuf/codec.ts";
import { type Fields, list, message, numbers } from "../protobuf/messages.ts";
import {
  bool,
  enumOf,
  flag,
  orUnknown,
  outOfBounds,
  text,
  uint32,
  uint64,
  UNKNOWN,
} from "../protobuf/scalars.ts";
import { inKeyspace, type Loose, type Rpc, unary } from "../rpc.ts";
import { header } from "./common.ts";
import { splitKeys } from "./imports.ts";
import {
  type PartialAnswer,
  pageRequest,
  pageToken,
  staleness,
  unavailableGroups,
} from "./reads.ts";

export type KeyspaceKind = "range" | "hash";

export type LeaseMode = "exclusive" | "affinity";

export type DataKind = "none" | "shared" | "local";

export type { CopySettings, Placement, PlacementSettings } from "../../base/keyspace-settings.ts";

/**
 * A keyspace's settings and range counts, as the cluster reports them. A value that a later
 * release has added is "unknown".
 */
export interface KeyspaceRecord extends Omit<OptionalSettings, "placement" | "balanceBy"> {
  readonly name: string;
  readonly keyspaceId: number;
  readonly kind: KeyspaceKind;
  /** Only with kind "hash". */
  readonly hashFunction: HashFunction | undefined;
  readonly leaseMode: LeaseMode;
  readonly dataKind: DataKind;
  /** Default "manual". */
  readonly placement?: Placement | "unknown" | undefined;
  /** With "load", busy ranges are split and moved, and idle ones merged. Default "count". */
  readonly balanceBy?: BalanceBy | "unknown" | undefined;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  readonly state: "creating" | "ready" | "unknown";
  readonly group: GroupId;
  readonly createdRevision: Revision;
  readonly rangeCount: number;
  readonly unownedCount: number;
  /** The number of ranges, present only while the keyspace has its first boundaries. */
  readonly partitions?: number | undefined;
  /** The counts and `partitions` are unknown, because a shard was not asked or did not answer. */
  readonly uncounted?: boolean | undefined;
  readonly deleting?: boolean | undefined;
  /** Copies of each range, the owner's included. Absent: one. */
  readonly replicas?: number | undefined;
  /** An update has changed `replicas` since the keyspace was created. */
  readonly replicasUpdated?: boolean | undefined;
  /** It has one copy because `replicas` was left out, so `cadastre/level` refuses its writes. */
  readonly replicasUnstated?: boolean | undefined;
  /** `minInSync` is raised to this once no copy is missing. */
  readonly pendingMinInSync?: number | undefined;
  /** Each key has rows and an alarm: `context.state`. Fixed at creation. Absent: false. */
  readonly hasState?: boolean | undefined;
  /** An import of data has begun and not finished, so no request or alarm runs. */
  readonly isImporting?: boolean | undefined;
  /** In-sync copies that the ranges lack together. Absent: none. */
  readonly missingCopies?: number | undefined;
  /** Only if shard splits have divided it: in key order. `group` is then that of the first. */
  readonly spans?: readonly SpanInShard[] | undefined;
}

/** A record that may be of a keyspace which only a later release can use. */
export interface ListedKeyspace extends Omit<
  KeyspaceRecord,
  "kind" | "hashFunction" | "leaseMode" | "dataKind"
> {
  readonly kind: KeyspaceKind | "unknown";
  readonly hashFunction: HashFunction | "unknown" | undefined;
  readonly leaseMode: LeaseMode | "unknown";
  readonly dataKind: DataKind | "unknown";
}

/** Whether this release knows how the keyspace's keys are placed, leased and stored. */
export function isUsable(keyspace: ListedKeyspace): keyspace is KeyspaceRecord {
  const { dataKind, hashFunction, kind, leaseMode } = keyspace;
  return ![kind, hashFunction, leaseMode, dataKind].includes(UNKNOWN);
}

export function unusableText(name: string): string {
  return `keyspace ${name} is of a kind that only a later release knows; upgrade this program`;
}

export const hashFunction: Codec<HashFunction | undefined> = optional(
  enumOf({
    given: "GIVEN",
    xxh64: "XXH64",
    "murmur3-cassandra": "MURMUR3_CASSANDRA",
    "crc16-redis": "CRC16_REDIS",
  }),
);

export const spanInShard: Codec<SpanInShard> = described();

const settings: Fields<Pick<KeyspaceRecord, "kind" | "hashFunction" | "leaseMode" | "dataKind">> = {
  kind: enumOf({ range: "RANGE", hash: "HASH" }),
  hashFunction,
  leaseMode: enumOf({ exclusive: "EXCLUSIVE", affinity: "AFFINITY" }, "exclusive"),
  dataKind: enumOf({ none: "NO_DATA", shared: "SHARED_DATA", local: "LOCAL_DATA" }, "local"),
};

interface LeaseTerms {
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
}

const optionalSettings = mapSettings(({ hasPresence, values }) =>
  (hasPresence ? present : optional)(codecOf(values) as Codec<unknown>),
);

function codecOf(values: SettingValues): Codec<number> | Codec<string> | Codec<Labels> {
  switch (values.kind) {
    case "count":
    case "duration":
      return uint32({ max: values.max });
    case "size":
      return uint64();
    case "word": {
      const { wirePrefix = "", words } = values;
      return enumOf(
        Object.fromEntries(words.map((word) => [word, wirePrefix + word.toUpperCase()])),
      );
    }
    case "character":
      return text({ max: 1, pattern: /^\p{ASCII}?$/u, form: "an ASCII character" });
    case "labels":
      return labels;
  }
}

const changeableSettings: Fields<LeaseTerms & OptionalSettings> = {
  leaseDurationMs: uint32(),
  renewIntervalMs: uint32(),
  ...(optionalSettings as Fields<OptionalSettings>),
};

const listedKeyspace: Codec<ListedKeyspace> = message({
  name,
  keyspaceId: uint64(),
  kind: orUnknown(settings.kind),
  hashFunction: orUnknown(settings.hashFunction),
  leaseMode: orUnknown(settings.leaseMode),
  dataKind: orUnknown(settings.dataKind),
  ...changeableSettings,
  placement: orUnknown(changeableSettings.placement),
  balanceBy: orUnknown(changeableSettings.balanceBy),
  state: orUnknown(enumOf({ creating: "CREATING", ready: "READY" })),
  group: uint32(),
  createdRevision: uint64(),
  rangeCount: uint64(),
  unownedCount: uint64(),
  deleting: flag,
  missingCopies: optional(uint64()),
  spans: optional(list(spanInShard)),
  partitions: optional(uint32()),
  uncounted: flag,
  replicasUpdated: flag,
  replicasUnstated: flag,
  pendingMinInSync: optional(uint32()),
  hasState: flag,
  isImporting: flag,
});

export interface CreateKeyspaceRequest extends OptionalSettings {
  /** The first boundaries. An auto keyspace needs them here: its ranges are granted at once. */
  readonly splitKeys?: readonly Bytes[] | undefined;
  /** The metadata shard that will hold it. Default: the cluster chooses. */
  readonly shard?: GroupId | undefined;
  /** Each key has rows and an alarm. It needs local data, and keys that are hashed. */
  readonly hasState?: boolean | undefined;
  /** `replicas` holds the default of a keyspace with state. The client sets both. */
  readonly replicasUnstated?: boolean | undefined;
  readonly requestId: RequestId;
  readonly name: string;
  readonly kind: KeyspaceKind;
  readonly hashFunction: HashFunction | undefined;
  readonly leaseMode: LeaseMode;
  readonly dataKind: DataKind;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
}

export interface CreateKeyspaceAnswer {
  readonly header: Header;
  readonly keyspace: KeyspaceRecord;
  readonly replayed: boolean;
}

const keyspaceAnswer: Codec<CreateKeyspaceAnswer> = message({
  header,
  // It has the kind that the caller has asked for.
  keyspace: listedKeyspace as Codec<KeyspaceRecord>,
  replayed: bool,
});

export const createKeyspace: Rpc<"keyspaces", CreateKeyspaceRequest, CreateKeyspaceAnswer> = unary(
  "keyspaces",
  "CreateKeyspace",
  {
    role: "operator",
    scope: (request) => ({ keyspaces: [request.name] }),
    retry: "requestId",
    group: "root",
    needs: (request) => versionNeeded(chosenSettings(withDefaultMinimum(request))),
    onSplit: "unaffected",
    request: refined(
      message({
        requestId,
        name,
        ...settings,
        ...changeableSettings,
        splitKeys: optional(splitKeys),
        shard: optional(uint32()),
        hasState: flag,
        replicasUnstated: flag,
      }),
      (given) => {
        const request = withDefaultReplicas(given);
        if ((request.kind === "hash") !== (request.hashFunction !== undefined)) {
          return new Flaw("goes with kind HASH, and only with it", "hash_function");
        }
        const mayReplicate = request.dataKind === "local" && request.leaseMode === "exclusive";
        if ((request.replicas ?? 1) > 1 && !mayReplicate) {
          return stateFlaw(request) ?? replicasFlaw(request);
        }
        if ((request.minInSync ?? 1) > (request.replicas ?? 1)) {
          const problem = `is above replicas (${request.replicas ?? 1}); lower it, or add replicas`;
          return new Flaw(problem, "min_in_sync");
        }
        if (request.balanceBy === "load" && request.placement !== "auto") {
          return new Flaw("is load, which needs automatic placement; set that too", "balance_by");
        }
        if (request.splitBytes && request.balanceBy !== "load") {
          return new Flaw("needs balancing by load; set balance_by too", "split_bytes");
        }
        const leaseDurationMs = request.leaseDurationMs || LEASE_MS_DEFAULT;
        return (
          stateFlaw(request) ??
          tenantsFlaw(request, request.kind) ??
          withLeaseTerms({ ...request, leaseDurationMs })
        );
      },
    ),
    answer: keyspaceAnswer,
    complete: withDefaultReplicas,
  },
);

/** Clients and servers both apply it, so the default holds if either of them is of 0.7.0. */
function withDefaultReplicas<Request extends Omit<CreateKeyspaceRequest, "requestId">>(
  request: Request,
): Request {
  if (request.hasState !== true || request.replicas) return request;
  return { ...request, replicas: defaultReplicas(true), replicasUnstated: true };
}

function replicasFlaw({ replicasUnstated }: CreateKeyspaceRequest): Flaw {
  const problem =
    replicasUnstated === true
      ? "is 3 with state, which needs exclusive leases; use those, or state 1 to keep one copy"
      : "above 1 needs local data and exclusive leases";
  return new Flaw(problem, "replicas");
}

/** With `placement` all three settings are replaced, and a lease duration of 0 keeps the terms. */
export interface UpdateKeyspaceRequest extends OptionalSettings {
  readonly requestId: RequestId;
  readonly keyspace: string;
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  /** Copies of each range, the owner's included. Default: unchanged. */
  readonly replicas?: number | undefined;
  /** Begins or ends an import of data. Default: unchanged. */
  readonly isImporting?: boolean | undefined;
}

export interface UpdateKeyspaceAnswer extends Omit<CreateKeyspaceAnswer, "keyspace"> {
  readonly keyspace: ListedKeyspace;
}

const updateFields: Fields<UpdateKeyspaceRequest> = {
  requestId,
  keyspace: name,
  ...changeableSettings,
  isImporting: present(bool),
};

/** Changes the lease terms, the placement or the copy settings; see the proto. */
export const updateKeyspace: Rpc<
  "keyspaces",
  UpdateKeyspaceRequest,
  UpdateKeyspaceAnswer,
  Loose<UpdateKeyspaceRequest, "requestId" | "leaseDurationMs" | "renewIntervalMs">
> = unary("keyspaces", "UpdateKeyspace", {
  role: "operator",
  scope: inKeyspace,
  retry: "requestId",
  group: "root",
  needs: versionNeeded,
  onSplit: "byHandler",
  request: refined(message(updateFields), (request) => {
    const { leaseDurationMs, placement, renewIntervalMs } = request;
    if (placement === undefined && (request.reassignAfterMs ?? request.requiredLabels)) {
      return new Flaw("must be given with reassign_after_ms or required_labels", "placement");
    }
    const hasOther =
      Object.keys(givenSettings(request)).length > 0 || request.isImporting !== undefined;
    const keepsTerms = hasOther && leaseDurationMs === 0 && renewIntervalMs === 0;
    return tenantsFlaw(request) ?? (keepsTerms ? request : withLeaseTerms(request));
  }),
  answer: message({ header, keyspace: listedKeyspace, replayed: bool }),
  complete: ({ leaseDurationMs = 0, renewIntervalMs = 0, ...input }) => {
    return { ...input, leaseDurationMs, renewIntervalMs };
  },
});

/** A key's entries begin with its position, so only a boundary that is a position spares them. */
function stateFlaw(request: CreateKeyspaceRequest): Flaw | undefined {
  if (request.hasState !== true) return undefined;
  if (request.kind !== "hash") return new Flaw("needs a hash keyspace; make it one", "has_state");
  if (request.hashFunction === "given") {
    return new Flaw('needs a hash function other than "given"; use xxh64', "has_state");
  }
  if (request.dataKind === "local") return undefined;
  return new Flaw(`needs local data, not "${request.dataKind}"; change that`, "has_state");
}

/** An update's request does not say the keyspace's kind, so its handler checks again. */
export function tenantsFlaw(
  { tenantFields, tenantSeparator }: OptionalSettings,
  kind?: KeyspaceKind,
): Flaw | undefined {
  if (tenantFields && tenantSeparator) {
    return new Flaw("cannot go with tenant_separator; give only one of them", "tenant_fields");
  }
  if (kind !== "hash" || !(tenantFields || tenantSeparator)) return undefined;
  const problem = "needs a range keyspace; in a hash keyspace, route by the tenant instead";
  return new Flaw(problem, tenantFields ? "tenant_fields" : "tenant_separator");
}

/** Checks the terms. The default interval is a third of the duration. */
function withLeaseTerms<Request extends LeaseTerms>(request: Request): Request | Flaw {
  const { leaseDurationMs } = request;
  const longestMs = renewMsMax(leaseDurationMs);
  const renewIntervalMs = request.renewIntervalMs || longestMs;
  const flaw =
    outOfBounds(leaseDurationMs, LEASE_MS_MIN, LEASE_MS_MAX)?.within("lease_duration_ms") ??
    outOfBounds(renewIntervalMs, RENEW_MS_MIN, longestMs)?.within("renew_interval_ms");
  return flaw ?? { ...request, renewIntervalMs };
}

export interface ListKeyspacesAnswer extends PartialAnswer {
  readonly header: Header;
  readonly keyspaces: readonly ListedKeyspace[];
  readonly nextPageToken: string;
  /** Only from a router that could not ask the directory: the list is its last one. */
  readonly staleness?: Staleness | undefined;
  /** The metadata shards in use. Absent while the cluster uses only the first. */
  readonly shardGroups?: readonly GroupId[] | undefined;
  /** Those of `checkNames` that no keyspace has. */
  readonly missingNames?: readonly string[] | undefined;
  /** Those of `missingNames` that are known to have been deleted, and had no local data. */
  readonly deletedWithoutData?: readonly string[] | undefined;
  /** Absent: the first. */
  readonly fleetVersion?: number | undefined;
}

const someNames = optional(list(name, { max: ITEMS_MAX }));

export const listKeyspaces: Rpc<
  "keyspaces",
  ListKeyspacesRequest,
  ListKeyspacesAnswer,
  Loose<ListKeyspacesRequest>
> = unary("keyspaces", "ListKeyspaces", {
  role: "reader",
  scope: () => ({ keyspaces: [] }),
  limitTo: (answer, names) => ({
    ...answer,
    keyspaces: answer.keyspaces.filter((one) => names.includes(one.name)),
    missingNames: answer.missingNames?.filter((one) => names.includes(one)),
    deletedWithoutData: answer.deletedWithoutData?.filter((one) => names.includes(one)),
  }),
  retry: "read",
  group: "root",
  onSplit: "byHandler",
  answer: message({
    header,
    keyspaces: list(listedKeyspace),
    nextPageToken: pageToken,
    staleness,
    shardGroups: optional(numbers({ min: 1 })),
    unavailableGroups,
    missingNames: someNames,
    deletedWithoutData: someNames,
    fleetVersion: optional(uint32()),
  }),
  masks: "keyspaces",
  complete: pageRequest,
});
