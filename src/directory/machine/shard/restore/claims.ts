/**
 * The stored claims of a restored shard: what the backup and the storage nodes say about each span
 * of local data. They are filed by keyspace name, because a keyspace that is newer than the backup
 * has no id until it is created again. They stay until it is deleted, or until the next restore.
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import {
  type Bytes,
  bytesToHex,
  compareBytes,
  EMPTY_BYTES,
} from "../../../../common/base/bytes.ts";
import {
  bool,
  byteString,
  type Codec,
  list,
  oneOf,
  optional,
} from "../../../../common/base/codec.ts";
import { struct, text, uint, union } from "../../../../common/base/codec.ts";
import { type OrderedMap, stringMap } from "../../../../common/base/collections/ordered-map.ts";
import { compareEndKeys, type Span } from "../../../../common/base/span.ts";
import {
  mapTable,
  perState,
  type Table,
  table,
  type TableState,
} from "../../common/snapshot/table.ts";
import { type DataPosition, positionCodec } from "../moves/records.ts";
import { epochCodec, type Holder } from "../types.ts";
import { COPIES_VERSION as version, DURABILITY_VERSION } from "../../common/versions.ts";

const CLAIM_KINDS = [
  // The backup names the node as the holder, or lists its copy as in sync.
  "recorded",
  "listed",
  // The node has complete data. A node that reports only high-water marks counts as an owner.
  "owner",
  "replica",
  "partial",
  // The node was granted the span, but its store has no record of that.
  "granted",
  // The claim only shows that the epoch was used.
  "trace",
] as const;

export interface Claim extends Holder {
  readonly kind: (typeof CLAIM_KINDS)[number];
  /** The process that reported it; 0 for the backup's claims. */
  readonly incarnation: number;
  readonly epoch: Epoch;
  /** undefined: the node cannot tell keyspaces of the same name apart. */
  readonly epochFloor: Epoch | undefined;
  readonly position: DataPosition | undefined;
}

/** Keys that have the same claims. The segments of a name tile all keys, if there are any. */
export interface Segment extends Span {
  readonly name: string;
  readonly claims: readonly Claim[];
}

export interface NameHistory {
  readonly name: string;
  /** The backup has this keyspace, so its epoch floor is certain. */
  readonly isInBackup: boolean;
  /** Epochs up to this one belong to a keyspace that was deleted on purpose. */
  readonly deletedUpTo: Epoch;
  /** The floor that was reported with the highest epoch; undefined: nothing was reported. */
  readonly newest: { readonly epoch: Epoch; readonly epochFloor: Epoch } | undefined;
}

/** A node has carried out the purge of the keyspace with this name and floor. */
export interface PurgeClaim {
  readonly name: string;
  readonly nodeId: string;
  readonly epochFloor: Epoch;
  /** The revision of the order. */
  readonly upTo: Epoch;
}

export interface ClaimRules {
  /** The operator lets the best copy win even if it is known to be stale. */
  readonly acceptsLoss: boolean;
  /** The value for names without a history. It is 0 unless the backup has forgotten deletions. */
  readonly deletedUpTo: Epoch;
}

export class ClaimTables {
  /** undefined: the cluster was never restored, or last by a release before cluster version 4. */
  rules: ClaimRules | undefined;
  readonly names: OrderedMap<string, NameHistory> = stringMap();
  readonly segments: OrderedMap<string, Segment> = stringMap();
  /** By name. */
  readonly purges: OrderedMap<string, PurgeClaim> = stringMap();

  historyOf(name: string): NameHistory {
    const deletedUpTo = this.rules?.deletedUpTo ?? (0 as Epoch);
    return this.names.get(name) ?? { name, isInBackup: false, deletedUpTo, newest: undefined };
  }

  /** The segments that overlap a span, in key order. */
  within(name: string, { endKey, startKey }: Span): Segment[] {
    const found: Segment[] = [];
    for (const [, one] of this.segments.entriesFrom(keyOf(this.#at(name, startKey)))) {
      if (one.name !== name || compareEndKeys(one.startKey, endKey) >= 0) break;
      found.push(one);
    }
    return found;
  }

  /** Whether any segment of the name passes the test. */
  some(name: string, test: (segment: Segment) => boolean): boolean {
    for (const [, one] of this.segments.entriesFrom(keyOf({ name, startKey: EMPTY_BYTES }))) {
      if (one.name !== name) return false;
      if (test(one)) return true;
    }
    return false;
  }

  /** A claim replaces those of its node's earlier processes, since the store may have changed. */
  add(name: string, span: Span, claim: Claim): void {
    const replaces = (a: Claim, b: Claim): boolean => {
      if (a.nodeId !== b.nodeId || b.incarnation === 0) return false;
      if (a.incarnation !== b.incarnation) return a.incarnation > b.incarnation;
      return a.kind === b.kind && a.epochFloor === b.epochFloor && a.epoch >= b.epoch;
    };
    this.#cut(name, span.startKey);
    if (span.endKey !== undefined) this.#cut(name, span.endKey);
    for (const one of this.within(name, span)) {
      if (one.claims.some((old) => replaces(old, claim))) continue;
      this.put({ ...one, claims: [...one.claims.filter((old) => !replaces(claim, old)), claim] });
    }
  }

  put(segment: Segment): void {
    this.segments.set(keyOf(segment), segment);
  }

  delete(segment: Segment): void {
    this.segments.delete(keyOf(segment));
  }

  #at(name: string, startKey: Bytes): Segment {
    const found = this.segments.floorValue(keyOf({ name, startKey }));
    if (found?.name === name) return found;
    return { name, startKey: EMPTY_BYTES, endKey: undefined, claims: [] };
  }

  #cut(name: string, key: Bytes): void {
    const whole = this.#at(name, key);
    if (compareBytes(whole.startKey, key) < 0) this.put({ ...whole, endKey: key });
    this.put({ ...whole, startKey: key });
  }
}

function keyOf({ name, startKey }: Pick<Segment, "name" | "startKey">): string {
  return `${name} ${bytesToHex(startKey)}`;
}

export const claimsOf: (state: TableState) => ClaimTables = perState(() => new ClaimTables());

export const claimCodec: Codec<Claim> = struct<Claim>({
  kind: oneOf(CLAIM_KINDS),
  nodeId: text,
  dataUuid: text,
  incarnation: uint,
  epoch: epochCodec,
  epochFloor: optional(epochCodec),
  position: optional(positionCodec),
});

export const purgeClaimCodec: Codec<PurgeClaim> = struct<PurgeClaim>({
  name: text,
  nodeId: text,
  epochFloor: epochCodec,
  upTo: epochCodec,
});

const rulesCodec = struct<ClaimRules>({ acceptsLoss: bool, deletedUpTo: epochCodec });

const historyCodec = struct<NameHistory>({
  name: text,
  isInBackup: bool,
  deletedUpTo: epochCodec,
  newest: optional(struct({ epoch: epochCodec, epochFloor: epochCodec })),
});

const segmentCodec = struct<Segment>({
  name: text,
  startKey: byteString,
  endKey: optional(byteString),
  claims: list(claimCodec),
});

/** What a shard split carries to the new group. */
export type CarriedClaims = Readonly<
  | { kind: "rules"; rules: ClaimRules }
  | { kind: "history"; history: NameHistory }
  | { kind: "segment"; segment: Segment }
  | { kind: "awaited"; nodeId: string }
  | { kind: "settled"; nodeId: string }
>;

export const carriedClaimsCodec: Codec<CarriedClaims> = union<CarriedClaims>({
  rules: [1, struct({ rules: rulesCodec })],
  history: [2, struct({ history: historyCodec })],
  segment: [3, struct({ segment: segmentCodec })],
  awaited: [4, struct({ nodeId: text })],
  settled: [5, struct({ nodeId: text })],
});

export const CLAIM_TABLES: readonly Table<TableState>[] = [
  table<TableState, { readonly kind: "rules"; readonly rules: ClaimRules }>({
    position: 83,
    records: {
      rules: { tag: 83, version, after: ["start"], fields: struct({ rules: rulesCodec }) },
    },
    cut(state) {
      const { rules } = claimsOf(state);
      return rules === undefined ? [] : [{ kind: "rules", rules }];
    },
    load: (state) => ({ take: ({ rules }) => void (claimsOf(state).rules = rules) }),
  }),
  mapTable({
    tag: 84,
    version,
    map: (state: TableState) => claimsOf(state).names,
    key: ({ name }: NameHistory) => name,
    value: historyCodec,
  }),
  mapTable<TableState, string, Segment>({
    tag: 85,
    version,
    map: (state) => claimsOf(state).segments,
    key: keyOf,
    value: segmentCodec,
  }),
  mapTable<TableState, string, PurgeClaim>({
    tag: 161,
    version: DURABILITY_VERSION,
    map: (state) => claimsOf(state).purges,
    key: ({ name }) => name,
    value: purgeClaimCodec,
  }),
];
