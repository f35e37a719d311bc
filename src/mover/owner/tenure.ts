/**
 * One range while this node owns it with the same bounds and epoch. The tenure records the data as
 * the node's own, keeps a follower for each copy in the range's record, and hands the range over.
 */

import type { GroupId, Revision } from "../../base/brands.ts";
import { limited, linkAborts, type LinkedAbort, sleep } from "../../client/wait.ts";
import type { RangeCopies } from "../../fence/group/hand-over.ts";
import type { Descriptor, RangeRecord } from "../../wire/api.ts";
import { gapsIn, type Holding } from "../holding.ts";
import type { MoverContext } from "../ports.ts";
import { type DataRange, isRangeMover, type KeyRange, namespaceOf } from "../range-mover.ts";
import { Follower, RETRY_MS } from "./follower.ts";

export type HandOverAsk = Parameters<RangeCopies["handOver"]>[1];
export type HandOverEnd = Awaited<ReturnType<RangeCopies["handOver"]>>;

/** How long a hand-over waits for the other replicas, so that they need no fresh copy after it. */
const BYSTANDERS_MS = 100;
const KEPT: HandOverEnd = { became: "kept", revision: 0 as Revision };

export class Tenure {
  readonly descriptor: Descriptor;
  readonly range: DataRange & KeyRange;
  /** Changes when a shard split takes the range. */
  group: GroupId;
  readonly #with: MoverContext;
  readonly #isLeaseHeld: () => boolean;
  readonly #ending: LinkedAbort;
  readonly #followers = new Map<string, Follower>();
  #replicas: Descriptor["replicas"];
  /** undefined: not recorded yet. */
  #holdings: readonly Holding[] | undefined;
  #started: Promise<void> = Promise.resolve();
  #isStarted = false;

  constructor(context: MoverContext, record: RangeRecord, isLeaseHeld: () => boolean) {
    const { descriptor, epochFloor } = record;
    const { keyspace, span } = descriptor;
    this.descriptor = descriptor;
    this.group = descriptor.group;
    this.range = { keyspace, span, namespace: namespaceOf({ keyspace, epochFloor }) };
    this.#with = context;
    this.#isLeaseHeld = isLeaseHeld;
    this.#ending = linkAborts(context.stopped);
    this.#replicas = descriptor.replicas;
  }

  get hasEnded(): boolean {
    return this.#ending.signal.aborted;
  }

  /** Handlers may run: the store's position at the takeover is recorded. */
  get isReady(): boolean {
    return this.#isStarted && !this.hasEnded;
  }

  /** Only ranges with local data have holdings and copies. */
  start(isLocal: Promise<boolean>): Promise<void> {
    this.#started = this.#start(isLocal);
    return this.#started;
  }

  /** Follows the copies of a newer record. */
  update(replicas: Descriptor["replicas"]): void {
    this.#replicas = replicas;
    const holdings = this.#holdings;
    if (holdings === undefined || this.hasEnded) return;
    const others = replicas.filter(({ nodeId }) => nodeId !== this.#with.owner.nodeId);
    const copies = new Map(others.map((copy) => [`${copy.nodeId}/${copy.copyId}`, copy]));
    for (const [name, follower] of this.#followers) {
      if (copies.has(name)) continue;
      follower.end();
      this.#followers.delete(name);
    }
    const { descriptor, range } = this;
    const [isLeaseHeld, ended] = [this.#isLeaseHeld, this.#ending.signal];
    const followed = { descriptor, range, holdings, isLeaseHeld, ended, group: () => this.group };
    for (const [name, copy] of copies) {
      const known = this.#followers.get(name);
      const follower = known ?? new Follower(this.#with, followed, copy);
      this.#followers.set(name, follower);
      follower.isAwaited ||= copy.inSync;
      if (known === undefined) follower.run().catch(this.#with.warn);
    }
  }

  /** Whether every copy that may become the owner has all writes so far. False: this has ended. */
  async replicate(): Promise<boolean> {
    await this.#started;
    const awaited = [...this.#followers.values()].filter(({ isAwaited }) => isAwaited);
    await Promise.all(awaited.map((follower) => follower.flush()));
    return this.isReady;
  }

  /**
   * The guard has closed. The successor confirms that it has everything, and one entry in the log
   * then moves the range. Once that was requested, only its outcome can reopen the range here.
   */
  async handOver({ isIdle, revision, successorId }: HandOverAsk): Promise<HandOverEnd> {
    const { isBusy, stopped, timers } = this.#with;
    // After a shard split the seat starts over in the new group, and ignores this attempt.
    const { group } = this;
    await this.#started;
    const followers = [...this.#followers.values()];
    const successor = followers.find(({ nodeId }) => nodeId === successorId);
    if (successor === undefined) return KEPT;
    if (!isIdle || isBusy(this.range)) {
      successor.fail("requests at the owner did not finish in time, and could still write");
      return KEPT;
    }
    const others = followers.filter((one) => one !== successor && one.isAwaited);
    const levelled = Promise.all(others.map((one) => one.confirm()));
    const [confirmed] = await Promise.all([
      successor.confirm(),
      limited(levelled, timers, BYSTANDERS_MS),
    ]);
    if (confirmed === undefined) return KEPT;
    const report = { event: "confirmed", handOverRevision: revision, ...confirmed } as const;
    while (!stopped.aborted && group === this.group) {
      const answer = await successor.report(report, stopped);
      const refused = answer?.refused[0];
      if (refused === "WRONG_GROUP" && this.hasEnded) break;
      if (answer !== undefined && refused !== "SESSION_CLOSED" && refused !== "WRONG_GROUP") {
        if (refused === "NO_SUCCESSOR" || refused === "NOT_FOUND") return KEPT;
        return { became: refused ? "over" : "handedOver", revision: answer.header.revision };
      }
      await sleep(timers, RETRY_MS, stopped);
    }
    return { became: "over", revision };
  }

  end(): void {
    this.#ending.abort();
    this.#ending.release();
    for (const follower of this.#followers.values()) follower.end();
  }

  async #start(isLocal: Promise<boolean>): Promise<void> {
    const { holdings, timers, warn } = this.#with;
    while ((await isLocal) && this.#holdings === undefined && !this.hasEnded) {
      try {
        this.#holdings = await holdings.locked(this.range, () => this.#claim());
      } catch (error) {
        warn(error);
        await sleep(timers, 10 * RETRY_MS, this.#ending.signal);
      }
    }
    this.#isStarted = true;
    this.update(this.#replicas);
  }

  /** Records the data as this node's own, and where in its log that began. */
  async #claim(): Promise<readonly Holding[]> {
    const { holdings, owner, store, wasBypassed } = this.#with;
    const { range } = this;
    const { epoch } = this.descriptor;
    const known = holdings.within(range);
    if (known.some((one) => one.epoch > epoch)) this.end();
    if (this.hasEnded) return [];
    const end = isRangeMover(store) && (await store.changes(range, Number.MAX_SAFE_INTEGER, 1));
    const since = { epoch, position: end ? end.position : 0 };
    const fresh = { ...range, role: "owner", epoch, since } as const;
    // No replica would have stayed in sync if a process without a mover had accepted the range.
    const isAlone = !this.#replicas.some(({ inSync, nodeId }) => inSync && nodeId !== owner.nodeId);
    for (const holding of known) {
      const { namespace, role, span, version } = holding;
      const isSame = namespace === range.namespace && !(isAlone && wasBypassed(holding));
      if (isSame && role === "owner") {
        if (holding.epoch < epoch) await holdings.write({ ...holding, epoch });
      } else {
        const base = isSame && role === "copy" ? version : undefined;
        await holdings.write({ ...fresh, span, version: base });
      }
    }
    const spans = known.map(({ span }) => span);
    for (const span of gapsIn(range.span, spans)) await holdings.write({ ...fresh, span });
    return holdings.within(range);
  }
}
