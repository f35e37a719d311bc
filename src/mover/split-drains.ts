/**
 * Splits that did not wait for the owner (law 38). The halves of a range replicate separately, so a
 * failover could keep one half of a write that was under way. The mover is therefore told of such a
 * split only when those writes have reached every member. Until then the old range serves both
 * halves, and sends each write in one batch.
 */

import type { Bytes } from "../base/bytes.ts";
import { spanContains } from "../base/span.ts";
import { limited, sleep } from "../client/wait.ts";
import type { Seat } from "../fence/seat.ts";
import type { EventRange, SeatEvent } from "../fence/seat-events.ts";
import type { Descriptor } from "../wire/api.ts";
import { overlap } from "./holding.ts";
import type { Mover } from "./mover.ts";
import type { ReplicatedRange } from "./owner/replicated-range.ts";
import type { MoverContext } from "./ports.ts";
import type { KeyRange } from "./range-mover.ts";

const LOOK_MS = 100;
/**
 * Longer than a client's default deadline. It ends the wait for a handler that hangs, and for a
 * member of an earlier release, which opens no session for the old bounds.
 */
const PATIENCE_MS = 30_000;
const LEASE_EVENTS: ReadonlySet<SeatEvent["kind"]> = new Set([
  "accepted",
  "held",
  "affine",
  "expired",
  "handingOver",
  "ended",
]);

type Reshaped = Extract<SeatEvent, { kind: "reshaped" }>;

interface Drain {
  readonly replicated: ReplicatedRange;
  readonly whole: EventRange;
  readonly atMs: Reshaped["atMs"];
  parts: readonly EventRange[];
  /** The last write across the parts has been made. */
  isSealed: boolean;
}

export interface SplitDrainsParts extends Pick<MoverContext, "stopped" | "timers" | "warn"> {
  readonly seat: Pick<Seat, "recordOf">;
}

export class SplitDrains {
  readonly #mover: Mover;
  readonly #with: SplitDrainsParts;
  /** By the range id of each part. */
  readonly #drains = new Map<string, Drain>();

  constructor(mover: Mover, parts: SplitDrainsParts) {
    this.#mover = mover;
    this.#with = parts;
    // One half may get another owner, which must not end the replication of both.
    mover.beforeSuperseded = (range) => {
      for (const [rangeId, { whole }] of this.#drains)
        if (overlap(whole, range)) this.#end(rangeId);
    };
  }

  /** The id under which the mover knows a range. */
  servedAs(rangeId: string): string {
    return this.#drains.get(rangeId)?.whole.rangeId ?? rangeId;
  }

  /** The keys around `key` that a new write may span. */
  rangeAt(replicated: ReplicatedRange, key: Bytes): KeyRange {
    const drain = this.#drains.get(replicated.descriptor.rangeId);
    if (drain?.isSealed !== true) return replicated.range;
    return drain.parts.find(({ span }) => spanContains(span, key)) ?? replicated.range;
  }

  /** Passes the seat's events on to the mover. */
  onEvent(event: SeatEvent): void {
    if (event.kind === "reshaped") return this.#onReshaped(event);
    if (event.kind === "stopped") this.#drains.clear();
    if (LEASE_EVENTS.has(event.kind) && "span" in event) this.#end(event.rangeId);
    this.#mover.onEvent(event);
  }

  /** Tells the mover of the split that made the range, if it has not been told yet. */
  #end(rangeId: string): void {
    const drain = this.#drains.get(rangeId);
    if (drain === undefined) return;
    const { atMs, parts, whole } = drain;
    for (const part of parts) this.#drains.delete(part.rangeId);
    this.#mover.onEvent({ kind: "reshaped", atMs, before: [whole], after: parts });
  }

  /** The seat no longer knows parts that were reshaped again, so the two changes become one. */
  #onReshaped({ after, atMs, before }: Reshaped): void {
    const drains = [...new Set(before.flatMap(({ rangeId }) => this.#drains.get(rangeId) ?? []))];
    const earlier = drains.flatMap((drain) => drain.parts);
    const isUnchanged = (part: EventRange): boolean =>
      before.every(({ rangeId }) => rangeId !== part.rangeId);
    const parts = [...earlier.filter(isUnchanged), ...after];
    const wholes = [
      ...drains.map(({ whole }) => whole),
      ...before.filter(({ rangeId }) => !this.#drains.has(rangeId)),
    ];
    for (const { rangeId } of earlier) this.#drains.delete(rangeId);
    const [whole] = wholes;
    const isSplit = before.length === 1 && after.every(({ epoch }) => epoch === whole?.epoch);
    const drain = isSplit && whole ? (drains[0] ?? this.#begin({ whole, parts, atMs })) : undefined;
    if (drain === undefined) {
      return this.#mover.onEvent({ kind: "reshaped", atMs, before: wholes, after: parts });
    }
    [drain.parts, drain.isSealed] = [parts, false];
    for (const { rangeId } of parts) this.#drains.set(rangeId, drain);
  }

  /** undefined: no write is under way, as after a split that the owner has agreed to. */
  #begin(split: Pick<Drain, "whole" | "parts" | "atMs">): Drain | undefined {
    const { parts, whole } = split;
    const replicated = this.#mover.replicatedAt(whole.keyspace, whole.span.startKey);
    if (replicated?.isReady !== true || replicated.members.fellows.length === 0) return undefined;
    const isLevel = replicated.members.fellows.every(
      (one) => one.acknowledged >= replicated.wroteAt,
    );
    if (isLevel && !this.#mover.handlers.areWritingAcross(parts)) return undefined;
    const drain = { ...split, replicated, isSealed: false };
    Promise.resolve()
      .then(() => this.#run(drain))
      .catch(this.#with.warn);
    return drain;
  }

  async #run(drain: Drain): Promise<void> {
    const { stopped, timers } = this.#with;
    const { replicated, whole } = drain;
    const isOn = (): boolean => this.#drains.get(whole.rangeId) === drain && !stopped.aborted;
    let sent: { readonly parts: Drain["parts"]; readonly done: Promise<boolean> } | undefined;
    for (let waitedMs = 0; isOn() && this.#canGoOn(drain) && waitedMs < PATIENCE_MS;) {
      drain.isSealed ||= !this.#mover.handlers.areWritingAcross(drain.parts);
      if (drain.isSealed && sent?.parts !== drain.parts) {
        sent = { parts: drain.parts, done: replicated.replicate(false) };
      }
      const ended = sent && (await limited(sent.done, timers, LOOK_MS, stopped));
      if (ended?.kind === "answered" && ended.value && sent?.parts === drain.parts) break;
      if (ended === undefined || ended.kind === "answered") {
        sent = undefined;
        await sleep(timers, LOOK_MS, stopped);
      }
      // A member that is down is removed, or it gets the whole write when it is back.
      if (replicated.members.fellows.every(({ link }) => link.isUp)) waitedMs += LOOK_MS;
    }
    if (isOn()) this.#end(whole.rangeId);
  }

  /** The old range cannot follow a part that gets other copies or another shard. */
  #canGoOn({ parts, replicated }: Drain): boolean {
    const records = parts.map(({ rangeId }) => this.#with.seat.recordOf(rangeId));
    const places = placesOf(replicated.descriptor);
    return (
      !replicated.hasEnded && records.every((one) => one && placesOf(one.descriptor) === places)
    );
  }
}

function placesOf({ group, replicas }: Descriptor): string {
  return JSON.stringify([group, replicas.map((one) => [one.nodeId, one.copyId, one.inSync])]);
}
