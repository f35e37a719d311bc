/**
 * The mover: a storage node's part in moves and replication (SPEC.md). It replicates each owned
 * range, keeps a session for each received one, and tells the request path when a handler may run
 * and when its result may leave.
 */

import { thinOut } from "../../common/base/collections/thin-out.ts";
import type { GroupId } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { sleep } from "../client/wait.ts";
import type { FenceToken } from "../fence/guard/admission.ts";
import type { RangeCopies } from "../fence/group/hand-over.ts";
import type { StoreSteps } from "../fence/lineage/store-steps.ts";
import type { OwnMeasures } from "../fence/load/own-measures.ts";
import type { RangeLookup } from "../fence/participant.ts";
import type { Seat } from "../fence/seat.ts";
import type { SeatEvent } from "../fence/seat-events.ts";
import type { Descriptor, KeyspaceRecord, RangeRecord } from "../../common/wire/api.ts";
import { ArchiveService } from "./archive/archive-service.ts";
import { type CheckInParts, CheckIns } from "./check-in.ts";
import { CopyPace } from "./copy-pace.ts";
import { DamageWatch } from "./damage-watch.ts";
import { Handlers } from "./handlers.ts";
import { isWhole, overlap } from "./holdings/holding.ts";
import type { Frame } from "./messages.ts";
import { Links } from "./owner/links.ts";
import { isOf, ReplicationParticipant } from "./owner/participant.ts";
import { Reports } from "./owner/reports.ts";
import {
  type HandOverAsk,
  type HandOverEnd,
  KEPT,
  ReplicatedRange,
} from "./owner/replicated-range.ts";
import { prepareSplit } from "./owner/splits.ts";
import type { MoverContext } from "./ports.ts";
import { type KeyRange, namespaceOf } from "./range-mover.ts";
import { currentAtMs, Owners } from "./replica/owners.ts";
import { Receiver } from "./replica/receiver.ts";
import { roomOf } from "./replica/room.ts";
import { serveFrame, type Serving } from "./serving.ts";
import { RangeSizes } from "./sizes.ts";
import { Delays } from "./slow/delays.ts";
import { StoreAcceptance } from "./store/acceptance.ts";
import { probeRegularly } from "./store/health.ts";
import type { OpenStore } from "./store/open-store.ts";
import { PositionLog } from "./store/positions.ts";
import { Trails } from "./store/trail.ts";

export interface MoverParts
  extends Omit<MoverContext, "owner" | "isBusy" | "trails" | "delays">, OpenStore {
  readonly seat: Seat;
  readonly ranges: RangeLookup;
  readonly keyspaces: {
    get(name: string): KeyspaceRecord | undefined;
    refresh(): void;
    whenFresh(): Promise<void>;
  };
  /** A range has become ready for requests. */
  readonly onReady: () => void;
  /** undefined: the node does not report its load. */
  readonly measures: OwnMeasures | undefined;
  /** The store as the application gave it. `store` also watches for its faults. */
  readonly ownStore: MoverContext["store"];
  readonly steps: StoreSteps | undefined;
}

/** A key that a request uses, as spans see it. */
export interface UsedKey {
  readonly keyspace: string;
  readonly position: Bytes;
}

/** All the stored keys that a read has seen. It need not wait for writes to other keys. */
export interface KeysRead {
  readonly store: object;
  readonly keys: readonly Bytes[];
}

/** A read that may be served from this node's copy of a range. */
export interface ReplicaRead {
  readonly descriptor: Descriptor;
  readonly fenceToken: FenceToken;
  /** Ask again after the read: the copy may have been dropped meanwhile. */
  isValid(): boolean;
}

export class Mover implements RangeCopies {
  readonly handlers: Handlers;
  readonly archives: ArchiveService;
  /** The owned ranges, which lie in the node's table. */
  readonly owned: ReplicationParticipant;
  /** undefined: the library keeps no records in the store. */
  readonly positions: PositionLog | undefined;
  readonly #parts: MoverParts;
  readonly #context: CheckInParts;
  /** The first copy of each keyspace whose record is being read. */
  readonly #unreadKeyspaces = new Set<{ readonly keyspace: string }>();
  readonly #receiver: Receiver;
  readonly #owners: Owners;
  readonly #damage: DamageWatch;
  readonly #serving: Serving;
  readonly #sizes: RangeSizes | undefined;
  /** By group. A shard split adds one. */
  readonly #checkIns = new Map<GroupId, CheckIns>();
  #storeError: string | undefined;
  #isSteppingDown = false;

  constructor(parts: MoverParts) {
    const { keyspaces, measures, ownStore, seat, steps, tail } = parts;
    const { incarnation, nodeId } = seat;
    const pace = new CopyPace(parts.clock);
    this.handlers = new Handlers(tail, pace);
    const isBusy = (range: KeyRange): boolean => this.handlers.areUsing(range);
    const trails = new Trails(parts.limits.trailBytes);
    const delays = new Delays(parts.clock, parts.copyTimeoutMs, parts.probes);
    const context = { ...parts, owner: { nodeId, incarnation }, isBusy, trails, delays };
    const owned = new ReplicationParticipant({
      ...parts,
      handlers: this.handlers,
      start: (record, needsNoData) => this.#startRange(record, needsNoData),
      onEnded: (replicated) => this.#sizes?.end(replicated),
    });
    this.owned = owned;
    this.#sizes = measures && new RangeSizes(measures, { ...parts, owned, store: ownStore });
    this.#parts = parts;
    const acceptance = new StoreAcceptance({
      ...context,
      checkIn: (group) => this.#checkInsOf(group).call(),
      onAccepted: () => {
        steps?.onStoreAccepted();
        this.#tellShards();
      },
    });
    const isOwn = (): boolean => acceptance.isOwn;
    this.positions = tail && steps && new PositionLog({ ...context, tail, steps, isOwn });
    this.#context = {
      ...context,
      pace,
      links: new Links(context),
      reports: new Reports(context),
      replicas: (keyspace) => keyspaces.get(keyspace)?.replicas ?? 1,
      minInSync: (keyspace) => keyspaces.get(keyspace)?.minInSync ?? 1,
      storeError: () => this.#storeError,
      loss: () => this.#damage.loss,
      acceptance,
      room: roomOf(context),
      owned,
      refreshKeyspaces: () => keyspaces.refresh(),
      onGeneration: (generation) => this.positions?.noteGeneration(generation),
      isGrantedAfter: (range, revision) =>
        seat.holds().some((hold) => hold.epoch > revision && overlap(hold, range)),
      endCopies: (range, revision) => this.#receiver.endBefore(range, revision),
      retire: (range, revision) => {
        this.#receiver.end(range, range.namespace);
        owned.endBefore(range, revision + 1, range.namespace);
      },
    };
    const rememberImport = ({ group, keyspace }: Descriptor): Promise<void> =>
      this.#checkInsOf(group).rememberImport(keyspace);
    const archiving = { handlers: this.handlers, owned, rememberImport };
    this.archives = new ArchiveService({ ...context, ...archiving });
    this.#owners = new Owners(context);
    /** The keyspaces of received copies, whose records a read from such a copy needs. */
    const received = new Map<string, true>();
    this.#receiver = new Receiver(this.#context, (range, epoch) => {
      owned.endBefore(range, epoch);
      if (received.has(range.namespace)) return;
      keyspaces.refresh();
      this.#unreadKeyspaces.add(range);
      void keyspaces.whenFresh().then(() => this.#unreadKeyspaces.delete(range));
      thinOut(received, (namespace) => parts.holdings.wasErased(namespace));
      received.set(range.namespace, true);
    });
    const ends = { receiver: this.#receiver, owners: this.#owners, archives: this.archives };
    this.#serving = { ...this.#context, ...ends };
    this.#damage = new DamageWatch(this.#serving, () => this.#tellShards());
  }

  /** Runs until the node stops. */
  start(groups: readonly GroupId[]): void {
    const { probes, stopped, timers, warn } = this.#parts;
    // The application adds its listener when `join` has resolved.
    void sleep(timers, 0, stopped).then(() => {
      const { warning } = this.#context.acceptance;
      if (warning !== undefined) warn(new Error(warning));
      this.#damage.warn();
    });
    for (const group of groups) this.#checkInsOf(group);
    this.#context.links
      .run(
        () => this.#tellShards(),
        (why) => this.#stepDown(({ members }) => members.stepDownSlow(why)),
      )
      .catch(warn);
    this.#context.room?.run(this.#receiver).catch(warn);
    this.positions?.run().catch(warn);
    probeRegularly(this.#context, {
      probes,
      isInUse: (namespace) => this.owned.hasRangeIn(namespace),
      onVerdict: (error) => this.#onStoreVerdict(error),
      onProbed: () => this.#damage.look(),
      onApplied: (holding) => this.#receiver.end(holding),
    }).catch(warn);
  }

  announce(group: GroupId): Promise<void> {
    return this.#checkInsOf(group).announce();
  }

  async prepare(group: GroupId, records: readonly RangeRecord[]): Promise<void> {
    for (const record of records) this.owned.onAccepting(record);
    if (this.#checkInsOf(group).isAnnounced) return;
    const { keyspaces } = this.#parts;
    await keyspaces.whenFresh();
    const hasReplicas = records.some(
      ({ descriptor }) => (keyspaces.get(descriptor.keyspace)?.replicas ?? 1) > 1,
    );
    if (hasReplicas) await this.announce(group);
  }

  objectTo(
    group: GroupId,
    records: readonly RangeRecord[],
  ): Promise<ReadonlyMap<string, string>> | undefined {
    const { acceptance } = this.#context;
    if (acceptance.isOwn || records.length === 0) return undefined;
    return acceptance.objectToGrants(group, records);
  }

  sayLeaving(): Promise<void> {
    return this.#owners.sayLeaving();
  }

  /** Serves another node's frame. */
  serve(frame: Frame, callerId: string | undefined): Promise<Frame> {
    return serveFrame(this.#serving, frame, callerId);
  }

  onEvent(event: SeatEvent): void {
    if (event.kind === "renewed") this.#checkInsOf(event.group);
    else if (event.kind === "sessionOpened") this.#checkInsOf(event.group).wake();
  }

  onRecord({ descriptor }: RangeRecord): void {
    const replicated = this.owned.get(descriptor.rangeId);
    if (replicated === undefined || !isOf(replicated, descriptor)) return;
    replicated.update(descriptor);
    this.#checkIns.get(descriptor.group)?.onRange(replicated);
  }

  async handOver(record: RangeRecord, ask: HandOverAsk): Promise<HandOverEnd> {
    this.onRecord(record);
    return (await this.owned.get(record.descriptor.rangeId)?.handOver(record, ask)) ?? KEPT;
  }

  /** A handler has thrown, which may be the first sign of a failing store. */
  suspectStore(): void {
    this.#parts.probes.suspect();
  }

  /**
   * Whether every in-sync copy has all that the store has for the ranges. Reads need this too: they
   * may have seen a write that a failover would lose.
   */
  async replicate(
    ranges: readonly KeyRange[],
    isWrite: boolean,
    read?: KeysRead,
  ): Promise<boolean> {
    const readKeys = read?.store === this.#parts.ownStore ? read.keys : undefined;
    for (const range of ranges) {
      // A split or merge ends a range, and the next ones take over the wait.
      for (let failed: ReplicatedRange | undefined; ;) {
        const owned = this.owned.covering(range);
        if (owned === undefined || (failed !== undefined && owned.includes(failed))) return false;
        failed = undefined;
        for (const replicated of owned)
          if (!failed && !(await replicated.replicate(isWrite, readKeys))) failed = replicated;
        if (failed === undefined) break;
      }
    }
    return true;
  }

  /** Whether the range's running writes have reached every copy in time, so that it may split. */
  async prepareSplit(rangeId: string, limitMs: number): Promise<boolean> {
    const whole = this.owned.get(rangeId);
    if (whole === undefined) return true;
    return prepareSplit({ ...this.#parts, handlers: this.handlers }, whole, limitMs);
  }

  /** undefined: there is no complete copy here that is known to be so recent. */
  readReplica({ keyspace, position }: UsedKey, maxStalenessMs: number): ReplicaRead | undefined {
    const session = this.#receiver.forRead(keyspace, position);
    if (session === undefined) return undefined;
    // The key may have been hashed with no record, or with that of a deleted keyspace.
    for (const range of this.#unreadKeyspaces) if (range.keyspace === keyspace) return undefined;
    const oldestMs = this.#context.clock.nowMs() - maxStalenessMs;
    const isValid = (): boolean =>
      this.#receiver.isLive(session) && currentAtMs(session) >= oldestMs;
    const { descriptor, epochFloor, span } = session;
    const { clusterId } = this.#context.client;
    const fenceToken = { keyspace, span, epoch: descriptor.epoch, epochFloor, clusterId };
    return isValid() ? { descriptor, fenceToken, isValid } : undefined;
  }

  /** Whether the store has a complete copy of the range, however old. */
  hasCopyOf({ descriptor: { keyspace, span }, epochFloor }: RangeRecord): boolean {
    const namespace = namespaceOf({ keyspace, epochFloor });
    return isWhole(span, this.#parts.holdings.overlapping({ namespace, span }));
  }

  /** Whether another node has an in-sync copy of the owned key, and so shares such reads. */
  sharesReads({ keyspace, position }: UsedKey): boolean {
    const { seat } = this.#parts;
    const rangeId = this.owned.at(keyspace, position)?.descriptor.rangeId;
    const replicas = seat.recordOf(rangeId ?? "")?.descriptor.replicas ?? [];
    return replicas.some(({ inSync, nodeId }) => inSync && nodeId !== seat.nodeId);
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
    if (error !== undefined) this.#stepDown((replicated) => replicated.stepDown(error));
  }

  #stepDown(leave: (replicated: ReplicatedRange) => Promise<unknown>): void {
    if (this.#isSteppingDown) return;
    this.#isSteppingDown = true;
    Promise.all(this.owned.all().flatMap((one) => (one.hasEnded ? [] : leave(one))))
      .finally(() => (this.#isSteppingDown = false))
      .catch(this.#parts.warn);
  }

  #startRange(record: RangeRecord, needsNoData: boolean): ReplicatedRange {
    const { keyspaces, onReady, seat, warn } = this.#parts;
    const { keyspace, span } = record.descriptor;
    this.#receiver.end({ keyspace, span });
    const isHeld = (): boolean => seat.isHeld(keyspace, span.startKey);
    const replicated = new ReplicatedRange(this.#context, record, isHeld);
    const isLocal = keyspaces.whenFresh().then(() => keyspaces.get(keyspace)?.dataKind === "local");
    const tell = (): void => this.#checkIns.get(replicated.members.group)?.onRange(replicated);
    replicated.start(isLocal, needsNoData).then(onReady).then(tell, warn);
    this.#sizes?.begin(replicated);
    return replicated;
  }
}
