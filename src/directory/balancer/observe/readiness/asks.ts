/**
 * The hand-overs that a shard's leader has asked owners for in its term (law 40). An ask is only in
 * memory and records no successor, so the owner's renewals still count while it finishes its work.
 * If the target loads ranges early, the owner hears of the ask only after that load (law 54).
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import type { Owner, RangeRecord } from "../../../machine/shard/types.ts";
import type { MoveReason, Step } from "../../step.ts";
import { Setbacks } from "../setbacks.ts";
import { READINESS_TUNING as TUNING, type Report } from "./fitness.ts";

const ASKS_PER_TERM = 2 ** 28;
/** One ask is often followed by another, so the node keeps reporting quickly for so long. */
const LINGER_MS = 1_000;
/** After a withdrawn hand-over, the range is served for so long before its owner is asked again. */
const WITHDRAWN_MS = 2_000;

export interface Ask {
  readonly askId: number;
  readonly rangeId: string;
  readonly keyspaceId: number;
  readonly epoch: Epoch;
  /** A split or merge keeps the id and the epoch of the left range, but changes this. */
  readonly endKey: Bytes | undefined;
  readonly ownerId: string;
  /** undefined: the target became unfit, and the planner may name another. */
  to: Owner | undefined;
  /** The target was sick already when it was chosen. undefined: that has not been checked yet. */
  isLastResort: boolean | undefined;
  reason: MoveReason;
  /** "preparing": the target is loading the range, and the owner does not know of the ask. */
  state: "preparing" | "waiting" | "ready" | "proposed" | "recorded";
  /** When the owner last named the ask, or else when it was made. */
  heardAtMs: number;
  /** When its target was last found fit. */
  fitAtMs: number;
  refusalCount: number;
  /** undefined: the target was not asked to load the range, or the step was skipped. */
  preparation: Preparation | undefined;
}

export interface Preparation {
  readonly sinceMs: number;
  /** How long the target's load may run. */
  readonly limitMs: number;
  /** undefined: it has not ended. */
  tookMs: number | undefined;
}

export function isOptional({ reason }: Pick<Step, "reason">): boolean {
  return reason === "balance" || reason === "load";
}

function isPutTo({ ownerId, state }: Ask, nodeId: string): boolean {
  return ownerId === nodeId && state !== "preparing";
}

export class Asks {
  /** By range id. */
  readonly standing: Map<string, Ask> = new Map();
  /** By range id: when its recorded successor was found withdrawn. */
  readonly withdrawnAtMs: Map<string, number> = new Map();
  /** By range id: how many targets have died while they loaded it, and when the last one did. */
  readonly deaths: Map<string, { readonly count: number; readonly atMs: number }> = new Map();
  readonly #putOff = new Setbacks<Pick<Ask, "epoch" | "keyspaceId">>("handOver");
  /** By node: when an answer last listed an ask. */
  readonly #listedAtMs = new Map<string, number>();
  /** By target. Asks that have ended since are removed when the list is next read. */
  readonly #incoming = new Map<string, Ask[]>();
  #lastId: number;

  constructor(term: number) {
    this.#lastId = term * ASKS_PER_TERM;
  }

  /**
   * An ask that stands for the range keeps its id, so that the owner does not start again. The
   * range may be closed by then, so only a new ask waits for a preparation.
   */
  add(
    record: RangeRecord,
    reason: MoveReason,
    to: Owner,
    nowMs: number,
    preparation?: Preparation,
  ): void {
    const { endKey, epoch, keyspaceId, owner, rangeId } = record;
    if (this.withdrawnAtMs.has(rangeId)) return;
    const known = this.standing.get(rangeId) ?? {
      askId: ++this.#lastId,
      state: preparation ? ("preparing" as const) : ("waiting" as const),
      heardAtMs: nowMs,
      refusalCount: 0,
    };
    const subject = { rangeId, keyspaceId, epoch, endKey, ownerId: owner?.nodeId ?? "" };
    const ask = {
      ...known,
      ...subject,
      to,
      isLastResort: undefined,
      reason,
      fitAtMs: nowMs,
      preparation: this.standing.has(rangeId) ? undefined : preparation,
    };
    this.standing.set(rangeId, ask);
    if (ask.preparation) this.#incoming.set(to.nodeId, [...this.incomingAt(to.nodeId), ask]);
  }

  /** The asks whose ranges the node is loading, or has loaded. */
  incomingAt(nodeId: string): readonly Ask[] {
    const asks = this.#incoming.get(nodeId);
    if (asks === undefined) return [];
    const stands = (ask: Ask): boolean =>
      this.standing.get(ask.rangeId) === ask &&
      ask.preparation !== undefined &&
      ask.to !== undefined;
    const standing = asks.filter(stands);
    if (standing.length > 0) this.#incoming.set(nodeId, standing);
    else this.#incoming.delete(nodeId);
    return standing;
  }

  #notePrepared({ owner, preparedAskIds }: Report, nowMs: number): boolean {
    if (preparedAskIds === undefined) return false;
    const ids = new Set(preparedAskIds);
    let hasNews = false;
    for (const { askId, preparation } of this.incomingAt(owner.nodeId)) {
      if (preparation === undefined || preparation.tookMs !== undefined) continue;
      if (!ids.has(askId)) continue;
      preparation.tookMs = nowMs - preparation.sinceMs;
      hasNews = true;
    }
    // The next plan may have further ranges for the node.
    if (hasNews) this.expect(owner.nodeId, nowMs);
    return hasNews;
  }

  /** Returns whether any of the node's asks has been prepared, has become ready or was put off. */
  noteReport(report: Report, nowMs: number): boolean {
    const { handOvers, owner } = report;
    let hasNews = this.#notePrepared(report, nowMs);
    if (handOvers.length === 0) return hasNews;
    const states = new Map(handOvers.map(({ askId, state }) => [askId, state]));
    for (const ask of this.standing.values()) {
      const state = isPutTo(ask, owner.nodeId) ? states.get(ask.askId) : undefined;
      if (state === undefined || ask.state === "proposed" || ask.state === "recorded") continue;
      hasNews ||= state !== ask.state;
      ask.heardAtMs = nowMs;
      if (state === "putOff") this.putOff(ask, nowMs);
      else ask.state = state;
    }
    return hasNews;
  }

  /** The node's asks, and whether more are likely to follow. */
  listFor(nodeId: string, nowMs: number): { asks: readonly Ask[]; isBusy: boolean } {
    const asks = [...this.standing.values()].filter((ask) => isPutTo(ask, nodeId));
    if (asks.length > 0) this.expect(nodeId, nowMs);
    return { asks, isBusy: this.#listedAtMs.has(nodeId) };
  }

  /** Has the node report quickly for a moment. */
  expect(nodeId: string, nowMs: number): void {
    this.#listedAtMs.set(nodeId, nowMs);
  }

  /** Ends the ask. Only optional hand-overs wait for the delay. */
  putOff({ epoch, keyspaceId, preparation, rangeId }: Ask, nowMs: number): void {
    if (this.#putOff.of(rangeId)?.facts.epoch !== epoch) this.#putOff.clear(rangeId);
    // The next try repeats the target's load.
    this.#putOff.note(rangeId, { epoch, keyspaceId }, nowMs, preparation?.tookMs);
    this.standing.delete(rangeId);
  }

  putOffMs({ epoch, rangeId }: RangeRecord, nowMs: number): number | undefined {
    const last = this.#putOff.of(rangeId);
    return last?.facts.epoch === epoch ? Math.max(0, last.untilMs - nowMs) : undefined;
  }

  countsOf(keyspaceId: number, nowMs: number): Record<"preparing" | "standing" | "putOff", number> {
    const isOurs = (one: Pick<Ask, "keyspaceId">): boolean => one.keyspaceId === keyspaceId;
    const asks = [...this.standing.values()].filter(isOurs);
    const preparing = asks.filter(({ state }) => state === "preparing").length;
    return {
      preparing,
      standing: asks.length - preparing,
      putOff: [...this.#putOff.entries()].filter(
        ([, one]) => isOurs(one.facts) && nowMs < one.untilMs,
      ).length,
    };
  }

  prune(nowMs: number): void {
    for (const [rangeId, { atMs }] of this.deaths) {
      if (nowMs - atMs > TUNING.memoryMs) this.deaths.delete(rangeId);
    }
    // Reading a list drops the asks that have ended, also those of a target that has died.
    for (const nodeId of this.#incoming.keys()) this.incomingAt(nodeId);
    for (const [rangeId, atMs] of this.withdrawnAtMs) {
      if (nowMs - atMs >= WITHDRAWN_MS) this.withdrawnAtMs.delete(rangeId);
    }
    this.#putOff.prune(nowMs);
    for (const [nodeId, atMs] of this.#listedAtMs) {
      if (nowMs - atMs > LINGER_MS) this.#listedAtMs.delete(nodeId);
    }
  }
}
