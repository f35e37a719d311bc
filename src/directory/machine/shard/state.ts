/**
 * The state of a metadata shard: keyspaces with their ranges, sessions with their standings.
 *
 * Only the shard machine's own modules change it, inside apply(). Iteration goes over ordered maps
 * alone; `rangesById`, `intended` and `succeeding` are for look-ups. SPEC.md states the invariants,
 * test/sim/invariants/shard.ts checks them.
 */

import {
  type Epoch,
  type GroupId,
  type Incarnation,
  type LogIndex,
  type LogTimeMs,
  type Revision,
  revisionOf,
} from "../../../common/base/brands.ts";
import { FIRST_VERSION } from "../../../common/base/cluster-version.ts";
import {
  numberMap,
  type OrderedMap,
  stringMap,
} from "../../../common/base/collections/ordered-map.ts";
import type { AddressChange } from "../common/address-change.ts";
import type { Feature } from "../common/feature.ts";
import { RequestMemory } from "../common/requests/request-memory.ts";
import type { ShardResult } from "./answers.ts";
import type { ShardFeatures, ShardRequest } from "./commands.ts";
import type { RecordChange, ShardEvent } from "./events.ts";
import type { MapDraft } from "./keyspaces/map-draft.ts";
import { DueQueue, type GrantReminder, type StandingReminder } from "./leases/due-queue.ts";
import { type Deadline, type Grace, NO_GRACE } from "./leases/grace.ts";
import type { Ledger } from "./ledger/ledger.ts";
import { MoveTables } from "./moves/tables.ts";
import type { RangesByNode } from "./ranges/by-node.ts";
import { packChanges } from "./ranges/lazy-changes.ts";
import type { RangeMap } from "./ranges/store/range-map.ts";
import { RangeIndex } from "./ranges/store/range-map.ts";
import type { RangeSet } from "./ranges/store/range-set.ts";
import type { HoldChange, Holder, KeyspaceTerms, RenewalPair, UntrustedMark } from "./types.ts";
import type { HandedOn, Inbound, Origin, Outbound, SplitSpan } from "./split/records.ts";

/** Keyspace id of the standing that every session has, whatever keyspaces there are. */
export const BASE_KEYSPACE_ID = 0;
/** D of the base standing: how long a node that holds nothing is taken for alive. */
export const BASE_DURATION_MS = 10_000;

/** What one renewal extended: every range of the standing with epoch <= asOf that followed it. */
export interface Extension extends Deadline {
  /** Position among all renewals, grants and detachments of the shard. */
  readonly order: number;
  readonly asOf: Revision;
}

/** A session's standing in one keyspace (law 11). */
export interface Standing extends Deadline {
  readonly keyspaceId: number;
  /** Neither is ever before that of a lease that the session holds in the keyspace. */
  deadlineMs: number;
  capMs: number;
  /** None dominated by another (asOf, deadline and cap all at least as large). */
  extensions: readonly Extension[];
  /** No part of the replicated state. */
  reminder?: StandingReminder;
}

/** One incarnation's standing in this group. At most one per storage node. */
export interface Session {
  readonly nodeId: string;
  readonly incarnation: Incarnation;
  readonly openedRevision: Revision;
  /** The node with its data directory; undefined: it was opened at cluster version 1. */
  identity: Holder | undefined;
  /** Where the owner of what it holds is reached. */
  addresses: readonly string[];
  /** Until then a newer incarnation waits for its end, and nothing more is granted to it. */
  supersededUntilMs: number;
  readonly standings: OrderedMap<number, Standing>;
  /** By keyspace id. */
  readonly held: OrderedMap<number, RangeSet>;
  /** Ascending by revision; all after changesFloor. Only appended to or replaced (stored.ts). */
  changes: HoldChange[];
  /** Changes at or below it are no longer kept. */
  changesFloor: Revision;
}

/** Immutable: it is replaced. Outlives the session, because late copies of renewals may come. */
export interface NewestIncarnation {
  readonly incarnation: Incarnation;
  /** The last renewal that was applied; undefined: none yet. Its sequence never goes back. */
  readonly lastRenewal: RenewalPair | undefined;
  /**
   * Two processes were found to be this incarnation. From then on it is renewed no more, nothing
   * is granted to it, and it gives nothing up: the other process may still serve until its leases
   * have run out. Never lifted.
   */
  readonly isClosed: boolean;
}

export interface Keyspace {
  /** Changed only by replacing them (updateKeyspace). */
  terms: KeyspaceTerms;
  /** The root's revision that recorded the terms; 0: those that it was made with. */
  updatedRevision: Revision;
  /** By start key. They tile `ranges.span`, which is this shard's part of the keyspace. */
  ranges: RangeMap;
  /** Whether any range of it was ever granted. Never goes back. */
  everGranted: boolean;
  unownedCount: number;
  /** The import whose map this is. */
  importedBy: string | undefined;
  /** It is being deleted: nothing in it is renewed, and no caller can grant its ranges. */
  isClosed: boolean;
  /**
   * The revision of its creation, if a keyspace was deleted before that; otherwise 0. Epochs up to
   * it belong to an earlier keyspace of the same name. After a restore it can change until the
   * first grant, to that of the keyspace whose data the nodes report.
   */
  epochFloor: Epoch;
}

/** What an immediate grant leaves behind (overlaps.ts). */
export interface Overlap {
  /** Of the first such grant: an owner before it may still serve. */
  readonly epoch: Epoch;
  /** Log time at which the last of the old leases is over. */
  readonly untilMs: number;
}

/** A map that is being staged. */
export interface Staging {
  readonly importId: string;
  readonly keyspaceId: number;
  /** Parts staged so far; the next one has this number. */
  parts: number;
  readonly draft: MapDraft;
  /** Dropped then, unless something is staged before. */
  deadlineMs: number;
}

export class ShardState {
  readonly group: GroupId;
  generation: number;
  /** Of the last applied entry. */
  revision: Revision;
  /** Log time of the last applied entry. */
  timeMs: LogTimeMs = 0 as LogTimeMs;
  readonly keyspaces: OrderedMap<number, Keyspace> = numberMap();
  readonly rangesById: RangeIndex = new RangeIndex();
  /** By node id. */
  readonly sessions: OrderedMap<string, Session> = stringMap();
  /** Of each node, the largest incarnation that has opened a session here. Kept until removal. */
  readonly incarnations: OrderedMap<string, NewestIncarnation> = stringMap();
  /** The last of each node. Kept for good: a late OpenSession may bring older addresses. */
  readonly addressChanges: OrderedMap<string, AddressChange> = stringMap();
  /** Unowned ranges, by the node that they are intended for. */
  readonly intended: RangesByNode = new Map();
  /** Ranges with a recorded successor, by its node. */
  readonly succeeding: RangesByNode = new Map();
  /** By range id: those that were granted while another lease may still have run. */
  readonly overlaps: OrderedMap<string, Overlap> = stringMap();
  readonly imports: OrderedMap<string, Staging> = stringMap();
  /** By range id; to be read through untrusted-marks.ts, because some mean nothing any more. */
  readonly untrusted: OrderedMap<string, UntrustedMark> = stringMap();
  readonly moves: MoveTables = new MoveTables();
  readonly requests: RequestMemory<ShardResult>;
  readonly due: DueQueue = new DueQueue();
  /** undefined: all of a node's intended ranges are granted at once (grants/pacing.ts). */
  sliceSize: number | undefined;
  /** Replaced by each new leader's noop (law 11). Neither of its times goes back. */
  grace: Grace = NO_GRACE;
  /** The last order given to a renewal, grant or detachment. */
  leaseOrder = 0;
  /** The highest cluster version of any command so far (upgrade.ts). */
  version: number = FIRST_VERSION;
  /** Of the first command of cluster version 2; 0: there was none, and older servers can follow. */
  upgradedRevision: Revision = 0 as Revision;
  /** A session is opened only by a registration that was read at this root revision or later. */
  registryFloor: Revision = 0 as Revision;
  /** The latest deletions, oldest first. Recent events and answers still name these keyspaces. */
  deletedKeyspaces: readonly KeyspaceTerms[] = [];
  /** No keyspace with an id up to this one is created any more. */
  deletedKeyspaceIdMax = 0;
  /** Set when a group that a split made opens. */
  origin: Origin | undefined;
  /** The spans that splits have taken from this shard, oldest first. Kept for good. */
  handedOn: readonly HandedOn[] = [];
  /** The span that is being copied to a new group. */
  seal: SplitSpan | undefined;
  /** The last of `handedOn`, until its new group is open. */
  outbound: Outbound | undefined;
  /** Set while this is a new group that is not open yet. */
  inbound: Inbound | undefined;
  /** The ownership history; undefined until the first stamped entry. */
  ledger: Ledger | undefined;

  constructor(group: GroupId, generation: number, resultBytes: (result: ShardResult) => number) {
    this.group = group;
    this.generation = generation;
    this.revision = revisionOf(generation, 0 as LogIndex);
    this.requests = new RequestMemory(this.revision, resultBytes);
  }
}

/** The entry that is being applied: its position, and the events that it has caused so far. */
export class EntryScope {
  readonly revision: Revision;
  readonly timeMs: LogTimeMs;
  readonly events: ShardEvent[] = [];
  /** Whose session got its addresses. */
  addressedNodeId: string | undefined;
  summonedNodeIds: readonly string[] | undefined;
  /** Of what it has granted so far; for look-ups. */
  grants: Map<Standing, GrantReminder> | undefined;
  /** In a packed entry: the request behind each event, at the event's position. */
  readonly askers: (ShardRequest | undefined)[] = [];
  #asker: ShardRequest | undefined;
  /** The last event of a packed entry, which the next command's changes may still join. */
  #open: (Omit<ShardEvent, "changes"> & { readonly changes: RecordChange[] }) | undefined;
  /** Only a command's first event may join, because an event names each range once. */
  #mayJoin = false;

  constructor(revision: Revision, timeMs: LogTimeMs) {
    this.revision = revision;
    this.timeMs = timeMs;
  }

  emit(cause: ShardEvent["cause"], keyspaceId: number, changes: readonly RecordChange[]): void {
    if (changes.length === 0) return;
    const open = this.#open;
    if (this.#asker === undefined) {
      this.events.push({ cause, keyspaceId, changes: packChanges(changes) });
    } else if (open?.cause === cause && open.keyspaceId === keyspaceId && this.#mayJoin) {
      for (const change of changes) open.changes.push(change);
    } else {
      this.#closeEvent();
      this.#open = { cause, keyspaceId, changes: changes.slice() };
    }
    this.#mayJoin = false;
  }

  /** Neighbours in a pack share their events, unless the history has to tell them apart. */
  beginPacked(request: ShardRequest): void {
    const last = this.#asker;
    const isAlike =
      last?.command.kind === request.command.kind &&
      last.actor === request.actor &&
      last.reason === request.reason;
    if (!isAlike) this.#closeEvent();
    this.#asker = request;
    this.#mayJoin = true;
  }

  endPacked(): void {
    this.#closeEvent();
    this.#asker = undefined;
  }

  #closeEvent(): void {
    if (this.#open === undefined) return;
    const { cause, keyspaceId, changes } = this.#open;
    this.askers[this.events.length] = this.#asker;
    this.events.push({ cause, keyspaceId, changes: packChanges(changes) });
    this.#open = undefined;
  }
}

export type ShardFeature<Name extends keyof ShardFeatures> = Feature<
  ShardState,
  EntryScope,
  ShardResult,
  ShardFeatures[Name]
>;
