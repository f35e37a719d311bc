/**
 * Reads the load planner's picture of one keyspace from a shard's state and its leader's load
 * windows. The picture is valid until the next entry is applied.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { type Bytes, bytesEqual, EMPTY_BYTES } from "../../../../common/base/bytes.ts";
import type { TenantSettings } from "../../../../common/base/keyspace-settings.ts";
import { betweenTenants, isWithinTenant } from "../../../../common/keys/composite/tenants.ts";
import { positionsIn } from "../../../../common/keys/partitions.ts";
import type { HashFunction } from "../../../../common/keys/position.ts";
import { TOKEN_KEY_BYTES } from "../../../../common/keys/token.ts";
import { balancingOf } from "../../../machine/root/balancing.ts";
import { untrustedNodeId } from "../../../machine/shard/grants/untrusted-marks.ts";
import type { Keyspace } from "../../../machine/shard/state.ts";
import type { RangeSlot } from "../../../machine/shard/types.ts";
import { heirsOf, mayReceive } from "../rules/copy-targets.ts";
import { balanceWaitMs, targetWaitMs } from "../rules/move-waits.ts";
import { hasRoomForAny } from "../rules/room.ts";
import type { CopiedRange } from "../copies.ts";
import { copiesView, type LiveCopiesView } from "../read-copies.ts";
import { type KeyFacts, LOAD_WINDOW_MS, type Vector, ZERO } from "../../observe/load/loads.ts";
import type { RangeWindow } from "../../observe/load/range-window.ts";
import type { LoadWindows } from "../../observe/load/windows.ts";
import { fitnessOf, suitsBalance, takesShare } from "../rules/ready-nodes.ts";
import { eligibleNodes, mayTakeForBalance } from "../rules/eligibility.ts";
import type { ClusterView, KeyspaceView, NodeView } from "../cluster.ts";
import { TUNING } from "../../tuning.ts";
import type { ViewSource } from "../read-cluster.ts";
import { type NodeLoads, STORED_BYTES } from "./node-loads.ts";
import {
  type Effort,
  LOAD_TUNING,
  type LoadedRange,
  type LoadPicture,
  type Measured,
} from "./picture.ts";
import { pastOf } from "./read-past.ts";

/** How long an owner has to answer a request to split or merge, and how long its refusal counts. */
const ANSWER_MS = 30_000;
const REFUSAL_MS = 600_000;
/** Without samples, a range of a hash keyspace is split into at most so many equal parts. */
const POSITION_PARTS = 32;

export class PictureReader {
  readonly effort: Effort = { spent: 0 };
  /** The key at which the stretch begins. Reading the stretch moves it on, for the next plan. */
  cursor: Bytes = EMPTY_BYTES;
  readonly #source: ViewSource;
  readonly #nodeLoads: NodeLoads;
  readonly #loads: LoadWindows;
  readonly #keyspace: Keyspace;
  readonly #view: KeyspaceView;
  readonly #copies: LiveCopiesView | undefined;
  readonly #tenants: TenantSettings;
  readonly #hashFunction: HashFunction | undefined;

  constructor(source: ViewSource, loads: NodeLoads, keyspace: Keyspace, view: KeyspaceView) {
    this.#source = source;
    this.#nodeLoads = loads;
    this.#loads = loads.windows;
    this.#keyspace = keyspace;
    this.#view = view;
    this.#tenants = source.root.keyspaces.get(keyspace.terms.keyspaceId) ?? {};
    this.#hashFunction = source.root.keyspaces.get(
      keyspace.terms.keyspaceId,
    )?.settings.hashFunction;
    this.#copies = view.hasLocalData ? copiesView(source, [keyspace]) : undefined;
  }

  picture(cluster: ClusterView): LoadPicture {
    const [view, { keyspaceId }] = [this.#view, this.#keyspace.terms];
    const [loads, { sessions }] = [this.#nodeLoads, this.#source.shard];
    const { bytesUnderWay, movesUnderWay } = loads.changesOf(keyspaceId);
    const able = eligibleNodes(cluster, view).filter(
      (node) => (node.hasMover === true || !view.hasLocalData) && takesShare(view, node),
    );
    const homeIds = new Set(view.homeIds);
    const nodes = loads.weights(keyspaceId, able).map((weights, at) => {
      const { nodeId } = weights;
      const isEmpty = !sessions.get(nodeId)?.held.get(keyspaceId)?.size;
      const isKnown = isEmpty || this.#loads.sumsOf(keyspaceId, nodeId) !== undefined;
      const isSteady = (able[at]?.upMs ?? 0) >= TUNING.settleMs;
      const seemsNew = !isSteady && this.#source.root.nodes.get(nodeId)?.predecessor === 0;
      const isClosed = this.#isClosed(able[at]);
      const { room, state } = fitnessOf(view, weights);
      return Object.assign(weights, {
        room: Math.min(room, isClosed ? this.#trialRoom(nodeId) : Infinity),
        isSteady,
        isClosed,
        isOnTrial: state === "onTrial",
        joinedRevision: seemsNew ? sessions.get(nodeId)?.openedRevision : undefined,
        isHome: homeIds.has(nodeId),
        rangeCount: view.counts.get(nodeId) ?? 0,
        load: isKnown ? loads.ofNode(keyspaceId, nodeId) : undefined,
      });
    });
    let stretch: readonly LoadedRange[] | undefined;
    return {
      revision: this.#source.shard.revision,
      movesUnderWay,
      bytesUnderWay,
      nodes,
      rangeCount: this.#keyspace.ranges.size,
      hottestOf: (nodeId, sizeOf) => this.#hottestOf(nodeId, sizeOf),
      stretch: () => (stretch ??= this.#stretch()),
      hasSizes: nodes.some(
        ({ nodeId }) => this.#loads.sumsOf(keyspaceId, nodeId)?.mean[STORED_BYTES],
      ),
      effort: this.effort,
      noise: loads.noise(keyspaceId, nodes),
      splitBytes: balancingOf(this.#source.root, keyspaceId).splitBytes,
    };
  }

  #isClosed(node: NodeView | undefined): boolean {
    const copies = this.#copies;
    if (copies === undefined || node === undefined) return false;
    const { observations, shard } = this.#source;
    if (!observations.failedMoves.failAt(shard, node.nodeId) && hasRoomForAny(node)) return false;
    if (this.#view.isReplicated !== true) return true;
    const [replica] = copies.keyspaces[0]?.replicatedOn(node.nodeId) ?? [];
    return replica === undefined;
  }

  /** A closed node gets one range at a time. */
  #trialRoom(nodeId: string): number {
    return this.#copies?.active.some(({ toNodeId }) => toNodeId === nodeId) === true ? 0 : 1;
  }

  *#hottestOf(nodeId: string, sizeOf: (load: Vector) => number): Generator<LoadedRange> {
    const account = this.#loads.accountOf(this.#keyspace.terms.keyspaceId, nodeId);
    for (const { rangeId } of account?.ranked(sizeOf) ?? []) {
      const slot = this.#source.shard.rangesById.get(rangeId);
      const range = slot && this.#loads.windowOf(slot.record) && this.#read(slot);
      if (range?.nodeId === nodeId) yield range;
    }
  }

  #stretch(): LoadedRange[] {
    const ranges: LoadedRange[] = [];
    let [looks, followsPrevious] = [0, false];
    for (const slot of this.#keyspace.ranges.valuesFrom(this.cursor)) {
      const range = this.#read(slot, followsPrevious);
      followsPrevious = range !== undefined;
      if (range !== undefined) ranges.push(range);
      // Stretches overlap by one range, so that every pair of neighbours is in one of them.
      this.cursor = slot.record.startKey;
      if (looks++ === LOAD_TUNING.stretchRanges) return ranges;
    }
    this.cursor = EMPTY_BYTES;
    return ranges;
  }

  /** Returns undefined if the range has no owner. */
  #read(slot: RangeSlot, followsPrevious = false): LoadedRange | undefined {
    const { nowMs, observations, readiness, shard } = this.#source;
    const { record } = slot;
    const { epoch, keyspaceId, owner, rangeId, successor } = record;
    this.effort.spent += LOAD_TUNING.effortPerRead;
    if (owner === undefined) return undefined;
    const { nodeId, wish } = owner;
    const ageMs = observations.ageMs(record.descriptorRevision, nowMs);
    const wishMs = wish === undefined ? Infinity : observations.ageMs(wish.revision, nowMs);
    const isAsked = wish?.refusal === undefined && wishMs < ANSWER_MS;
    const window = this.#loads.windowOf(record);
    const mean = window?.mean ?? this.#loads.accountOf(keyspaceId, nodeId)?.unlisted ?? ZERO;
    const isKnown = this.#loads.isWarm() && (ageMs >= LOAD_WINDOW_MS || window?.isFull(nowMs));
    const known = readiness?.ofRange(this.#source, record) ?? {};
    const nextId = successor?.nodeId ?? known.askedForId;
    const untrustedId = untrustedNodeId(shard, record);
    const suspects = observations.blame.cases.of(rangeId);
    const lasting = { failure: known.failure, failedOn: known.failedOn, suspects };
    const usable: UsableKeys = (keys) => {
      if (wishMs < REFUSAL_MS) return [];
      // A boundary that is longer than a position could part the rows of a key.
      if (this.#view.hasState) return keys.filter(({ length }) => length <= TOKEN_KEY_BYTES);
      return betweenTenants(this.#tenants, record, keys);
    };
    const unsampled = (): Bytes[] => {
      if (window?.middleKey !== undefined) return [window.middleKey];
      return this.#hashFunction ? positionsIn(this.#hashFunction, record, POSITION_PARTS) : [];
    };
    const range: LoadedRange = {
      rangeId,
      nodeId: nextId ?? nodeId,
      load: isKnown
        ? new LazyMeasured(mean, window, { unsampled, usable }, this.effort)
        : undefined,
      bytes: mean[STORED_BYTES] ?? 0,
      middleKeys: middleKeysOf(window, usable),
      lacksKeys: !this.#hashFunction && window?.namesNoKey,
      isOneTenant: isWithinTenant(this.#tenants, record),
      copyBytes: 0,
      // The epoch is the revision of the grant, and a split keeps it (law 3).
      residentMs: observations.ageMs(epoch as number as Revision, nowMs),
      ageMs: Math.min(ageMs, wishMs),
      isBusy:
        isAsked ||
        nextId !== undefined ||
        Boolean(known.putOffMs) ||
        record.acceptedEpoch !== epoch,
      followsPrevious,
      ...pastOf(this.#source, this.#loads, rangeId),
      mayGoTo: (to) => to !== untrustedId && suitsBalance(lasting, { nodeId: to }),
    };
    const copies = this.#copies;
    return copies
      ? withCopies(range, copies, this.#view, copies.rangeOf(this.#keyspace, slot))
      : range;
  }
}

/** Turns the keys at which a range would best be split into those at which it may be split now. */
type UsableKeys = (keys: readonly Bytes[]) => Bytes[];

interface KeySources {
  /** The split keys of a range whose requests give none. */
  readonly unsampled: () => Bytes[];
  readonly usable: UsableKeys;
}

function middleKeysOf(window: RangeWindow | undefined, usable: UsableKeys): Bytes[] | undefined {
  if (window?.findsMiddle !== true) return undefined;
  return window.middleKey === undefined ? [] : usable([window.middleKey]);
}

/** Analyzing a range's keys takes long, and a plan needs it for few of the ranges that it reads. */
class LazyMeasured implements Measured {
  readonly mean: Vector;
  readonly #window: RangeWindow | undefined;
  readonly #keys: KeySources;
  readonly #effort: Effort;

  constructor(mean: Vector, window: RangeWindow | undefined, keys: KeySources, effort: Effort) {
    this.mean = mean;
    this.#window = window;
    this.#keys = keys;
    this.#effort = effort;
  }

  get splitKeys(): readonly Bytes[] {
    const sampled = this.#facts()?.splitKeys ?? [];
    const keys = this.#keys.usable(sampled.length > 0 ? sampled : this.#keys.unsampled());
    return keys.filter((key) => !bytesEqual(key, this.#window?.span.startKey ?? key));
  }

  get hottestKeyShare(): number {
    return this.#facts()?.hotKeys[0]?.share ?? 0;
  }

  get isAppendOnly(): boolean {
    return this.#facts()?.isAppendOnly === true;
  }

  #facts(): KeyFacts | undefined {
    this.#effort.spent += LOAD_TUNING.effortPerKey * (this.#window?.unanalyzedCount ?? 0);
    return this.#window?.keyFacts();
  }
}

/** A range with replicas goes only to one of them, by a hand-over. Any other moves its data. */
function withCopies(
  range: LoadedRange,
  copies: LiveCopiesView,
  view: KeyspaceView,
  copied: CopiedRange,
): LoadedRange {
  const { copyIds, move, ownerId } = copied;
  const hasReplicas = copyIds.length > 1;
  const isLeaving = move !== undefined && move.fromNodeId === ownerId;
  return {
    ...range,
    nodeId: isLeaving ? move.toNodeId : range.nodeId,
    replicaIds: hasReplicas ? copyIds : undefined,
    needsCopy: !hasReplicas,
    copyBytes: hasReplicas ? 0 : range.bytes,
    isBusy: range.isBusy || balanceWaitMs(copied) > 0 || move !== undefined,
    // The shard merges only ranges whose copies are on the same nodes.
    followsPrevious: range.followsPrevious && !hasReplicas,
    mayGoTo: (nodeId) => {
      const node = copies.cluster.nodes.get(nodeId);
      if (node === undefined || !range.mayGoTo(nodeId)) return false;
      const owner = copies.cluster.nodes.get(ownerId ?? "");
      if (owner === undefined || !mayTakeForBalance(owner, node)) return false;
      if (hasReplicas) return heirsOf(copies, view, copied).includes(node);
      if (targetWaitMs(copies, node) > 0) return false;
      return mayReceive(copies, copied, node, ownerId) && !copied.isDeletedAt(nodeId);
    },
  };
}
