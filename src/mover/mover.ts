/**
 * The mover: a storage node's part in moves and replication (SPEC.md). It follows the seat's
 * events, keeps a tenure for each owned range and a session for each received one, and tells the
 * request path when a handler may run and when its result may leave.
 */

import type { GroupId } from "../base/brands.ts";
import type { Bytes } from "../base/bytes.ts";
import { gapsIn, spansEqual } from "../base/span.ts";
import { limited, sleep } from "../client/wait.ts";
import type { FenceToken } from "../fence/guard/admission.ts";
import type { RangeCopies } from "../fence/group/hand-over.ts";
import type { Seat } from "../fence/seat.ts";
import type { EventRange, SeatEvent } from "../fence/seat-events.ts";
import type { KeyspaceRecord, RangeRecord } from "../wire/api.ts";
import { ArchiveService } from "./archive/archive-service.ts";
import { type CheckInParts, CheckIns } from "./check-in.ts";
import { CopyPace } from "./copy-pace.ts";
import { DamageWatch } from "./damage-watch.ts";
import { Handlers } from "./handlers.ts";
import { overlap } from "./holding.ts";
import type { Frame } from "./messages.ts";
import { Links } from "./owner/links.ts";
import { Reports } from "./owner/reports.ts";
import { type HandOverAsk, type HandOverEnd, KEPT, Tenure } from "./owner/tenure.ts";
import type { MoverContext } from "./ports.ts";
import type { KeyRange } from "./range-mover.ts";
import { currentAtMs, Owners } from "./replica/owners.ts";
import { Receiver } from "./replica/receiver.ts";
import { serveFrame, type Serving } from "./serving.ts";
import type { RangeSizes } from "./sizes.ts";
import { Delays } from "./slow/delays.ts";
import { SpanIndex } from "./span-index.ts";
import { swappedWarning } from "./store/emptied.ts";
import { probeRegularly } from "./store/health.ts";
import type { OpenStore } from "./store/open-store.ts";
import { Trails } from "./store/trail.ts";

const DRAIN_LOOK_MS = 2;

export interface MoverParts
  extends Omit<MoverContext, "owner" | "isBusy" | "trails" | "delays">, OpenStore {
  readonly seat: Seat;
  readonly keyspaces: {
    get(name: string): KeyspaceRecord | undefined;
    refresh(): void;
    whenFresh(): Promise<void>;
  };
  /** A range has become ready for requests. */
  readonly onReady: () => void;
  readonly sizes?: RangeSizes | undefined;
}

/** A key that a request uses, as spans see it. */
export interface UsedKey {
  readonly keyspace: string;
  readonly position: Bytes;
}

/** A read that may be served from this node's copy of a range. */
export interface ReplicaRead {
  readonly rangeId: string;
  readonly fenceToken: FenceToken;
  /** Ask again after the read: the copy may have been dropped meanwhile. */
  isValid(): boolean;
}

export class Mover implements RangeCopies {
  readonly handlers: Handlers;
  readonly archives: ArchiveService;
  /** Is called before the tenures in a range end because of a later owner. */
  beforeSuperseded: (range: KeyRange) => void = () => {};
  readonly #parts: MoverParts;
  readonly #context: CheckInParts;
  readonly #receiver: Receiver;
  readonly #owners: Owners;
  readonly #damage: DamageWatch;
  readonly #serving: Serving;
  readonly #tenures = new Map<string, Tenure>();
  readonly #byKey = new SpanIndex<Tenure>();
  /** The ranges that are being accepted under a grant that asks for no data. */
  readonly #needNoData = new Set<string>();
  /** By group. A shard split adds one. */
  readonly #checkIns = new Map<GroupId, CheckIns>();
  #storeError: string | undefined;
  #isSteppingDown = false;

  constructor(parts: MoverParts) {
    const { keyspaces, seat, tail } = parts;
    const { incarnation, nodeId } = seat;
    const pace = new CopyPace(parts.clock);
    this.handlers = new Handlers(tail, pace);
    const isBusy = (range: KeyRange): boolean => this.handlers.areUsing(range);
    const trails = new Trails(parts.limits.trailBytes);
    const delays = new Delays(parts.clock, parts.copyTimeoutMs, parts.probes);
    const context = { ...parts, owner: { nodeId, incarnation }, isBusy, trails, delays };
    this.#parts = parts;
    this.#context = {
      ...context,
      pace,
      links: new Links(context),
      reports: new Reports(context),
      replicas: (keyspace) => keyspaces.get(keyspace)?.replicas ?? 1,
      minInSync: (keyspace) => keyspaces.get(keyspace)?.minInSync ?? 1,
      storeError: () => this.#storeError,
      loss: () => this.#damage.loss,
      tenures: () => this.#tenures.values(),
      refreshKeyspaces: () => keyspaces.refresh(),
      isGrantedAfter: (range, revision) =>
        seat.holds().some((hold) => hold.epoch > revision && overlap(hold, range)),
      endCopies: (range, revision) => this.#receiver.endBefore(range, revision),
      retire: (range, revision) => {
        this.#receiver.end(range, range.namespace);
        this.#endBefore(range, revision + 1, range.namespace);
      },
    };
    const tenureOf = (rangeId: string): Tenure | undefined => this.#tenures.get(rangeId);
    this.archives = new ArchiveService({ ...context, handlers: this.handlers, tenureOf });
    this.#owners = new Owners(context);
    /** The keyspaces of received copies, whose records a read from such a copy needs. */
    const received = new Set<string>();
    this.#receiver = new Receiver(context, (range, epoch) => {
      this.#endBefore(range, epoch);
      if (!received.has(range.namespace)) keyspaces.refresh();
      received.add(range.namespace);
    });
    const ends = { receiver: this.#receiver, owners: this.#owners, archives: this.archives };
    this.#serving = { ...this.#context, ...ends, byKey: this.#byKey };
    this.#damage = new DamageWatch(this.#serving, () => this.#tellShards());
  }

  /** Runs until the node stops. */
  start(groups: readonly GroupId[]): void {
    const { isSwapped, probes, seat, stopped, timers, warn } = this.#parts;
    // The application adds its listener when `join` has resolved.
    void sleep(timers, 0, stopped).then(() => {
      if (isSwapped) warn(swappedWarning(seat.nodeId));
      this.#damage.warn();
    });
    for (const group of groups) this.#checkInsOf(group);
    this.#context.links
      .run(
        () => this.#tellShards(),
        (why) => this.#stepDown(({ members }) => members.stepDownSlow(why)),
      )
      .catch(warn);
    probeRegularly(this.#context, {
      probes,
      isInUse: (namespace) =>
        [...this.#tenures.values()].some(({ range }) => range.namespace === namespace),
      onVerdict: (error) => this.#onStoreVerdict(error),
      onProbed: () => this.#damage.look(),
      onApplied: (holding) => this.#receiver.end(holding),
    }).catch(warn);
  }

  announce(group: GroupId): Promise<void> {
    return this.#checkInsOf(group).announce();
  }

  async prepare(group: GroupId, records: readonly RangeRecord[]): Promise<void> {
    for (const { descriptor, mustHoldEpoch } of records) {
      if (mustHoldEpoch === 0) this.#needNoData.add(descriptor.rangeId);
    }
    if (this.#checkInsOf(group).isAnnounced) return;
    const { keyspaces } = this.#parts;
    await keyspaces.whenFresh();
    const hasReplicas = records.some(
      ({ descriptor }) => (keyspaces.get(descriptor.keyspace)?.replicas ?? 1) > 1,
    );
    if (hasReplicas) await this.announce(group);
  }

  sayLeaving(): Promise<void> {
    return this.#owners.sayLeaving();
  }

  /** Serves another node's frame. */
  serve(frame: Frame, callerId: string | undefined): Promise<Frame> {
    return serveFrame(this.#serving, frame, callerId);
  }

  onEvent(event: SeatEvent): void {
    const { kind } = event;
    if (kind === "held" || kind === "expired" || kind === "affine" || kind === "handingOver") {
      this.#tenures.get(event.rangeId)?.onLease(kind === "held");
    }
    if (kind === "accepted" || kind === "held") this.#begin(event);
    else if (kind === "renewed") this.#checkInsOf(event.group);
    else if (kind === "sessionOpened") this.#checkInsOf(event.group).wake();
    else if (kind === "ended") this.#end(event.rangeId);
    else if (kind === "stopped") for (const id of this.#tenures.keys()) this.#end(id);
    else if (kind === "reshaped") {
      const unserved = event.before.filter(
        (old) => this.#tenures.get(old.rangeId)?.hasEnded ?? true,
      );
      for (const { rangeId } of event.before) this.#end(rangeId);
      // A range with keys that were not being served begins when it has been accepted.
      const heirs = event.after.filter((heir) => !unserved.some((old) => overlap(old, heir)));
      for (const heir of heirs) this.#begin(heir);
    }
  }

  onRecord({ descriptor }: RangeRecord): void {
    const tenure = this.#tenures.get(descriptor.rangeId);
    if (tenure === undefined || !isOf(tenure, descriptor)) return;
    tenure.update(descriptor);
    this.#checkIns.get(descriptor.group)?.onRange(tenure);
  }

  async handOver(record: RangeRecord, ask: HandOverAsk): Promise<HandOverEnd> {
    this.onRecord(record);
    return (await this.#tenures.get(record.descriptor.rangeId)?.handOver(record, ask)) ?? KEPT;
  }

  isReady(rangeId: string, isWrite: boolean): boolean {
    const tenure = this.#tenures.get(rangeId);
    return tenure?.isReady === true && !(isWrite && tenure.isSplitting());
  }

  tenureAt(keyspace: string, position: Bytes): Tenure | undefined {
    return this.#byKey.at(keyspace, position);
  }

  /** See `Tenure.obstacle`. */
  obstacle(rangeId: string, isWrite: boolean): string | undefined {
    return this.#tenures.get(rangeId)?.obstacle(isWrite);
  }

  /** A handler has thrown, which may be the first sign of a failing store. */
  suspectStore(): void {
    this.#parts.probes.suspect();
  }

  /**
   * Whether every in-sync copy has all that the store has for the ranges. Reads need this too: they
   * may have seen a write that a failover would lose.
   */
  async replicate(ranges: readonly KeyRange[], isWrite: boolean): Promise<boolean> {
    for (const { keyspace, span } of ranges) {
      // A split or merge ends a tenure, and the next ones take over the wait.
      for (let failed: Tenure | undefined; ;) {
        const tenures = this.#byKey.overlapping(keyspace, span);
        const isOwned =
          gapsIn(
            span,
            tenures.map((one) => one.span),
          ).length === 0;
        if (!isOwned || (failed !== undefined && tenures.includes(failed))) return false;
        failed = undefined;
        for (const tenure of tenures)
          if (!failed && !(await tenure.replicate(isWrite))) failed = tenure;
        if (failed === undefined) break;
      }
    }
    return true;
  }

  /**
   * Holds back a replicated range's writes until its split is decided, and returns whether the
   * running ones have reached every copy. The halves replicate separately, so a failover could keep
   * part of a write that was still under way.
   */
  async drainForSplit(rangeId: string, drainMs: number): Promise<boolean> {
    const { clock, seat, stopped, timers } = this.#parts;
    const tenure = this.#tenures.get(rangeId);
    if (tenure === undefined || tenure.members.fellows.length === 0) return true;
    tenure.isSplitting = () => {
      const wish = seat.recordOf(rangeId)?.wish;
      return wish !== undefined && wish.refusal === undefined;
    };
    const endMs = clock.nowMs() + drainMs;
    while (this.handlers.areWriting(tenure.range)) {
      if (clock.nowMs() >= endMs || stopped.aborted) return false;
      await sleep(timers, DRAIN_LOOK_MS, stopped);
    }
    const ended = await limited(tenure.replicate(false), timers, drainMs, stopped);
    return ended.kind === "answered" && ended.value;
  }

  /** undefined: there is no complete copy here that is known to be so recent. */
  readReplica({ keyspace, position }: UsedKey, maxStalenessMs: number): ReplicaRead | undefined {
    const session = this.#receiver.forRead(keyspace, position);
    if (session === undefined) return undefined;
    const oldestMs = this.#context.clock.nowMs() - maxStalenessMs;
    const isValid = (): boolean =>
      this.#receiver.isLive(session) && currentAtMs(session) >= oldestMs;
    const { descriptor, epochFloor, span } = session;
    const { clusterId } = this.#context.client;
    const fenceToken = { keyspace, span, epoch: descriptor.epoch, epochFloor, clusterId };
    return isValid() ? { rangeId: descriptor.rangeId, fenceToken, isValid } : undefined;
  }

  #checkInsOf(group: GroupId): CheckIns {
    const known = this.#checkIns.get(group);
    if (known !== undefined) return known;
    const checkIns = new CheckIns(this.#context, group);
    this.#checkIns.set(group, checkIns);
    checkIns.run().catch(this.#parts.warn);
    return checkIns;
  }

  #tellShards(): void {
    for (const checkIns of this.#checkIns.values()) checkIns.wake();
  }

  #onStoreVerdict(error: string | undefined): void {
    const { warn } = this.#parts;
    if ((error === undefined) !== (this.#storeError === undefined)) {
      this.#storeError = error;
      this.#context.delays.isStoreFailing = error !== undefined;
      this.#tellShards();
      if (error !== undefined)
        warn(new Error(`${error}; its ranges go to their in-sync replicas until it works again`));
    }
    if (error !== undefined) this.#stepDown((tenure) => tenure.stepDown(error));
  }

  #stepDown(leave: (tenure: Tenure) => Promise<unknown>): void {
    if (this.#isSteppingDown) return;
    this.#isSteppingDown = true;
    Promise.all([...this.#tenures.values()].filter(({ hasEnded }) => !hasEnded).map(leave))
      .finally(() => (this.#isSteppingDown = false))
      .catch(this.#parts.warn);
  }

  #begin(range: EventRange): void {
    const { keyspaces, onReady, seat, warn } = this.#parts;
    const { keyspace, rangeId, span } = range;
    const known = this.#tenures.get(rangeId);
    const record = seat.recordOf(rangeId);
    if (record === undefined || (known !== undefined && isOf(known, range))) return;
    const needsNoData = this.#needNoData.has(rangeId);
    this.#end(rangeId);
    for (const old of this.#byKey.overlapping(keyspace, span)) this.#end(old.descriptor.rangeId);
    this.#receiver.end(range);
    const tenure = new Tenure(this.#context, record, () => seat.isHeld(keyspace, span.startKey));
    this.#tenures.set(rangeId, tenure);
    this.#byKey.add(keyspace, tenure);
    const isLocal = keyspaces.whenFresh().then(() => keyspaces.get(keyspace)?.dataKind === "local");
    const tell = (): void => this.#checkIns.get(tenure.members.group)?.onRange(tenure);
    tenure.start(isLocal, needsNoData).then(onReady).then(tell, warn);
    this.#parts.sizes?.begin(tenure, () => keyspaces.get(keyspace));
  }

  #end(rangeId: string): void {
    const tenure = this.#tenures.get(rangeId);
    this.#needNoData.delete(rangeId);
    if (tenure === undefined) return;
    tenure.end();
    this.#parts.sizes?.end(rangeId);
    this.#tenures.delete(rangeId);
    this.#byKey.delete(tenure.range.keyspace, tenure);
  }

  /** The seat may not know yet. The tenure stays listed, so that it is not begun again. */
  #endBefore({ keyspace, span }: KeyRange, epoch: number, namespace?: string): void {
    this.beforeSuperseded({ keyspace, span });
    for (const tenure of this.#byKey.overlapping(keyspace, span)) {
      const isMeant = namespace === undefined || namespace === tenure.range.namespace;
      if (isMeant && tenure.descriptor.epoch < epoch) tenure.end();
    }
  }
}

function isOf({ descriptor }: Tenure, range: Pick<EventRange, "epoch" | "span">): boolean {
  return descriptor.epoch === range.epoch && spansEqual(descriptor.span, range.span);
}
