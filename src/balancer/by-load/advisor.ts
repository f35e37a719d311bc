/**
 * Makes the load planner's picture of a keyspace from a shard's state and its leader's load
 * reports. It remembers what neither holds: when each range last changed owner, and which ranges
 * were on nodes that died.
 */

import type { Epoch } from "../../base/brands.ts";
import { bytesEqual, type Bytes } from "../../base/bytes.ts";
import { spanContains } from "../../base/span.ts";
import { balancingOf } from "../../machine/root/balancing.ts";
import { untrustedNodeId } from "../../machine/shard/grants/untrusted-marks.ts";
import type { Keyspace } from "../../machine/shard/state.ts";
import type { RangeRecord } from "../../machine/shard/types.ts";
import { heirsOf, mayReceive } from "../copies/rules.ts";
import { type CopiedRange, COPY_TUNING } from "../copies/types.ts";
import { copiesView, type LiveCopiesView } from "../copies/view.ts";
import { fitnessOf, suitsBalance, takesShare } from "../readiness/rules.ts";
import { eligibleNodes, mayTakeForBalance } from "../rules.ts";
import type { Step } from "../step.ts";
import { type ClusterView, type KeyspaceView, TUNING } from "../types.ts";
import type { ViewSource } from "../view.ts";
import { Parking } from "./parking.ts";
import { planByLoad } from "./planner.ts";
import type { LoadedRange, LoadPlan, Measured, Vector } from "./types.ts";

export interface LoadReader {
  /** See `LoadPicture.noise`. */
  readonly noise: Vector;
  /** undefined: the range's window is not full. */
  read(
    rangeId: string,
    ownerId: string,
    ageMs: number,
  ): (Measured & { readonly bytes: number }) | undefined;
}

/** How long an owner has to answer a request to split or merge, and how long its refusal counts. */
const ANSWER_MS = 30_000;
const REFUSAL_MS = 600_000;
const SPLIT_WITHIN_MS = 30_000;

interface Tenure {
  readonly epoch: Epoch;
  readonly nodeId: string;
  readonly sinceMs: number;
}

export class LoadAdvisor {
  readonly parking: Parking = new Parking();
  readonly #loads: LoadReader;
  /** By keyspace id, then by range id. */
  readonly #tenures = new Map<number, ReadonlyMap<string, Tenure>>();
  /** A command splits at one key, so the other keys of a split wait here for the owner's answer. */
  #splits: { keyspace: string; keys: readonly Bytes[]; untilMs: number }[] = [];

  constructor(loads: LoadReader) {
    this.#loads = loads;
  }

  /** `keyspaces` are all that are balanced by load. */
  observe(source: ViewSource, cluster: ClusterView, keyspaces: readonly Keyspace[]): void {
    const { nowMs, observations } = source;
    const earlier = new Map(this.#tenures);
    this.#tenures.clear();
    this.parking.expire(nowMs);
    this.#splits = this.#splits.filter(({ untilMs }) => nowMs < untilMs);
    for (const { ranges, terms } of keyspaces) {
      const tenures = new Map<string, Tenure>();
      let previous: Tenure | undefined;
      for (const { record } of ranges.values()) {
        const { descriptorRevision, epoch, owner, rangeId } = record;
        const known = earlier.get(terms.keyspaceId)?.get(rangeId);
        const last = known && cluster.nodes.get(known.nodeId);
        if (last !== undefined && last.health !== "up" && !last.isDraining) {
          this.parking.noteDeath(rangeId, last.nodeId, nowMs);
        }
        if (owner === undefined) continue;
        // The right half of a split has been with its owner as long as the left half.
        const same = known ?? (earlier.has(terms.keyspaceId) ? previous : undefined);
        const { nodeId } = owner;
        previous =
          same?.epoch === epoch && same.nodeId === nodeId
            ? same
            : { epoch, nodeId, sinceMs: nowMs - observations.ageMs(descriptorRevision, nowMs) };
        tenures.set(rangeId, previous);
      }
      this.#tenures.set(terms.keyspaceId, tenures);
    }
  }

  noteSplit(keyspace: string, keys: readonly Bytes[], nowMs: number): void {
    this.#splits.push({ keyspace, keys, untilMs: nowMs + SPLIT_WITHIN_MS });
  }

  /** Each range that still contains pending keys is split at the middle one. */
  nextSplits({ ranges, terms }: Keyspace): Step[] {
    const byRange = new Map<string, Bytes[]>();
    for (const key of this.#splits.flatMap((one) =>
      one.keyspace === terms.name ? one.keys : [],
    )) {
      const record = ranges.containing(key)?.record;
      if (!record?.owner || record.owner.wish || bytesEqual(record.startKey, key)) continue;
      byRange.set(record.rangeId, [...(byRange.get(record.rangeId) ?? []), key]);
    }
    return [...byRange].map(([rangeId, keys]) => {
      return { kind: "split", reason: "rest", rangeId, keys: keys.slice(keys.length >> 1) };
    });
  }

  /** Changes nothing, so it also serves as the dry run. */
  plan(source: ViewSource, cluster: ClusterView, keyspace: Keyspace, view: KeyspaceView): LoadPlan {
    const { keyspaceId } = keyspace.terms;
    const copies = view.hasLocalData ? copiesView(source) : undefined;
    const ranges: LoadedRange[] = [];
    let [movesUnderWay, bytesUnderWay] = [0, 0];
    let endKey: Bytes | undefined;
    for (const slot of keyspace.ranges.values()) {
      const { record } = slot;
      if (record.owner === undefined) continue;
      const copied = copies?.rangeOf(keyspace, slot);
      const plain = this.#rangeOf(source, record, record.owner, endKey);
      const range = copies && copied ? withCopies(plain, copies, view, copied) : plain;
      if (range.nodeId !== record.owner.nodeId) {
        movesUnderWay++;
        bytesUnderWay += range.copyBytes;
      }
      ranges.push(range);
      endKey = record.endKey;
    }
    const nodes = eligibleNodes(cluster, view)
      .filter(({ hasMover }) => hasMover === true || !view.hasLocalData)
      .filter((node) => takesShare(view, node))
      .map(({ capacity, isFlapping, nodeId, upMs }) => {
        const { room } = fitnessOf(view, { nodeId });
        return { nodeId, capacity, room, isSteady: !isFlapping && upMs >= TUNING.settleMs };
      });
    const { splitBytes } = balancingOf(source.root, keyspaceId);
    const { noise } = this.#loads;
    const plan = planByLoad({ nodes, ranges, noise, movesUnderWay, bytesUnderWay, splitBytes });
    const parked = this.parking.parked().flatMap((rangeId) => {
      const record = source.shard.rangesById.get(rangeId)?.record;
      const isParked = record?.keyspaceId === keyspaceId && record.owner === undefined;
      return isParked ? [{ kind: "parked", rangeId } as const] : [];
    });
    return { ...plan, findings: [...parked, ...plan.findings] };
  }

  #rangeOf(
    { nowMs, observations, readiness, shard }: ViewSource,
    record: RangeRecord,
    { nodeId, wish }: NonNullable<RangeRecord["owner"]>,
    previousEndKey: Bytes | undefined,
  ): LoadedRange {
    const { epoch, rangeId, startKey, successor } = record;
    const ageMs = observations.ageMs(record.descriptorRevision, nowMs);
    const tenure = this.#tenures.get(record.keyspaceId)?.get(rangeId);
    const wishMs = wish === undefined ? Infinity : observations.ageMs(wish.revision, nowMs);
    const isAsked = wish?.refusal === undefined && wishMs < ANSWER_MS;
    const load = this.#loads.read(rangeId, nodeId, ageMs);
    const splitKeys = (wishMs < REFUSAL_MS ? [] : (load?.splitKeys ?? [])).filter(
      (key) => spanContains(record, key) && !bytesEqual(key, startKey),
    );
    const known = readiness?.ofRange(record, nowMs) ?? {};
    const nextId = successor?.nodeId ?? known.askedForId;
    return {
      rangeId,
      nodeId: nextId ?? nodeId,
      load: load && { ...load, splitKeys },
      bytes: load?.bytes ?? 0,
      copyBytes: 0,
      residentMs: tenure?.epoch === epoch ? nowMs - tenure.sinceMs : ageMs,
      ageMs: Math.min(ageMs, wishMs),
      isBusy:
        isAsked ||
        nextId !== undefined ||
        Boolean(known.putOffMs) ||
        record.acceptedEpoch !== epoch,
      followsPrevious: previousEndKey !== undefined && bytesEqual(previousEndKey, startKey),
      mayGoTo: (to) =>
        to !== untrustedNodeId(shard, record) &&
        suitsBalance({ ...known, putOffMs: undefined }, { nodeId: to }),
    };
  }
}

/** A range with replicas goes only to one of them, by a hand-over. Any other moves its data. */
function withCopies(
  range: LoadedRange,
  copies: LiveCopiesView,
  view: KeyspaceView,
  copied: CopiedRange,
): LoadedRange {
  const { aborted, copyIds, move, ownerId } = copied;
  const hasReplicas = copyIds.length > 1;
  const hasFailed = aborted !== undefined && aborted.agoMs < COPY_TUNING.balanceRetryMs;
  const isLeaving = move !== undefined && move.fromNodeId === ownerId;
  return {
    ...range,
    nodeId: isLeaving ? move.toNodeId : range.nodeId,
    needsCopy: !hasReplicas,
    copyBytes: hasReplicas ? 0 : range.bytes,
    isBusy: range.isBusy || hasFailed || move !== undefined,
    // The shard merges only ranges whose copies are on the same nodes.
    followsPrevious: range.followsPrevious && !hasReplicas,
    mayGoTo: (nodeId) => {
      const node = copies.cluster.nodes.get(nodeId);
      if (node === undefined || !range.mayGoTo(nodeId)) return false;
      const owner = copies.cluster.nodes.get(ownerId ?? "");
      if (owner === undefined || !mayTakeForBalance(owner, node)) return false;
      if (hasReplicas) return heirsOf(copies, view, copied).includes(node);
      return mayReceive(copies, copied, node, ownerId) && !copied.isDeletedAt(nodeId);
    },
  };
}
