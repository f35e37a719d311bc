/**
 * The checker of law 54: properties 71 to 73. It learns how a range has changed its owner from the
 * causes in an operator's watch, so it does not rely on what the servers tell the successor.
 */

import { spansEqual } from "../../../../../src/common/base/span.ts";
import type { RangeChange } from "../../../../../src/common/wire/rpcs/watch.ts";
import type { IncomingRange, OwnedRange } from "../../../../../src/index.ts";
import { must } from "../../../properties/must.ts";
import { FEW_PREPARATIONS, SAME_HAND_OVER, UNUSED_IS_ABORTED } from "../../checks/properties.ts";
import { show } from "../../events.ts";
import { KEYSPACE } from "../../layout.ts";
import type { DataWorld, NodeProcess } from "../../world.ts";

const RUNNING_MAX = 4;

/** One call of an `incoming` listener. */
export interface Preparation {
  readonly name: string;
  readonly process: NodeProcess;
  readonly range: IncomingRange;
  /** The range's epoch in the map when the call began. */
  readonly epoch: number;
  isRunning: boolean;
  /** The epoch of the `acquired` call that got the result. */
  usedInEpoch?: number;
  /** That call has thrown. */
  isSpoiled?: boolean;
}

interface Grant {
  readonly nodeId: string;
  /** The change that took the range from its last owner, or the grant itself if that did. */
  readonly end: RangeChange;
}

export class IncomingChecks {
  readonly #world: DataWorld;
  readonly #isLocal: boolean;
  /** Those whose listener runs, or whose result is neither used nor called off. */
  readonly #open = new Set<Preparation>();
  /** Those that were used in an epoch whose grant the watch has yet to show. */
  readonly #unproven = new Set<Preparation>();
  /** By range id and epoch. */
  readonly #grants = new Map<string, Grant>();

  constructor(world: DataWorld, isLocal: boolean) {
    this.#world = world;
    this.#isLocal = isLocal;
  }

  /** The preparations whose results may still be used. A killed process aborts no signal. */
  get pending(): Preparation[] {
    return [...this.#open].filter((one) => !one.process.clock.isKilled && isPending(one));
  }

  async watch(): Promise<void> {
    const ends = new Map<string, RangeChange>();
    const frames = this.#world.cadastre.client.watch({ keyspace: KEYSPACE, everyRevision: true });
    for await (const frame of frames) {
      if (frame.kind !== "changes") continue;
      for (const change of frame.revisions.flatMap(({ changes }) => changes)) {
        if (change.after === undefined) continue;
        const before = change.before?.descriptor;
        const { epoch, owner, rangeId } = change.after.descriptor;
        if (before?.owner !== undefined && (owner === undefined || epoch !== before.epoch))
          ends.set(rangeId, change);
        if (owner === undefined || epoch === before?.epoch) continue;
        const end = ends.get(rangeId) ?? change;
        this.#grants.set(`${rangeId} ${epoch}`, { nodeId: owner.nodeId, end });
      }
      for (const one of this.#unproven) this.#checkRelease(one);
    }
  }

  onCalled(process: NodeProcess, range: IncomingRange): Preparation {
    const { events, map, pacer } = this.#world;
    const { rangeId, signal } = range;
    pacer.check(() => map.check());
    const epoch = map.rangesOf(KEYSPACE).find((one) => one.rangeId === rangeId)?.epoch ?? 0;
    const name = `the preparation of ${rangeId} on ${process.id} in epoch ${epoch}`;
    const preparation: Preparation = { name, process, range, epoch, isRunning: true };
    events.say(`${name} begins`);
    this.#open.add(preparation);
    const count = [...this.#open].filter((one) => one.process === process && one.isRunning).length;
    if (count === RUNNING_MAX) events.count("four preparations at once");
    this.#demand(count <= RUNNING_MAX, FEW_PREPARATIONS, `${process.id} runs ${count} listeners`);
    this.#demand(!this.#isLocal, FEW_PREPARATIONS, `${name} is of local data`);
    this.#demand(!signal.aborted, UNUSED_IS_ABORTED, `${name} begins with an aborted signal`);
    signal.addEventListener("abort", () => this.#onAborted(preparation));
    return preparation;
  }

  onEnded(preparation: Preparation): void {
    preparation.isRunning = false;
    this.#review(preparation);
  }

  onUsed(preparation: Preparation, { epoch, rangeId, span }: OwnedRange): void {
    const { name, range, usedInEpoch } = preparation;
    const isSame = rangeId === range.rangeId && spansEqual(span, range.span);
    const other = `${name} was for ${show(range.span)}, and is used for ${show(span)}`;
    this.#world.events.say(`${name} is used in epoch ${epoch}`);
    this.#world.events.count("preparation used");
    this.#demand(isSame, SAME_HAND_OVER, other);
    this.#demand(usedInEpoch === undefined, SAME_HAND_OVER, `${name} is used twice`);
    this.#demand(!range.signal.aborted, SAME_HAND_OVER, `${name} is used after its abort`);
    preparation.usedInEpoch = epoch;
    this.#unproven.add(preparation);
    this.#checkRelease(preparation);
    this.#review(preparation);
  }

  /** The `acquired` call that got the result throws, so the signal must abort after all. */
  onSpoiled(preparation: Preparation): void {
    this.#world.events.count("preparation spoiled");
    preparation.isSpoiled = true;
    this.#open.add(preparation);
  }

  onStopped(process: NodeProcess): void {
    const left = this.pending.find((one) => one.process === process);
    this.#demand(left === undefined, UNUSED_IS_ABORTED, `${left?.name} outlasts its node`);
  }

  get isAtRest(): boolean {
    return this.pending.length + this.#unproven.size === 0;
  }

  demandRest(): void {
    const [left] = this.pending;
    must(left === undefined, UNUSED_IS_ABORTED, `${left?.name} is neither used nor aborted`);
    const [unproven] = this.#unproven;
    must(unproven === undefined, SAME_HAND_OVER, `${unproven?.name} is used without a grant`);
  }

  #onAborted(preparation: Preparation): void {
    const { isRunning, isSpoiled, name, range, usedInEpoch } = preparation;
    this.#world.events.say(`${name} is aborted: ${(range.signal.reason as Error).message}`);
    this.#world.events.count(`preparation aborted ${isRunning ? "while running" : "afterwards"}`);
    const isInUse = usedInEpoch !== undefined && isSpoiled !== true;
    this.#demand(!isInUse, UNUSED_IS_ABORTED, `${name} is aborted although it was used`);
    this.#review(preparation);
  }

  #review(preparation: Preparation): void {
    if (!preparation.isRunning && !isPending(preparation)) this.#open.delete(preparation);
  }

  /** A listener that began only after the release has missed no owner, and is accepted too. */
  #checkRelease(preparation: Preparation): void {
    const { epoch, name, process, range, usedInEpoch } = preparation;
    const grant = this.#grants.get(`${range.rangeId} ${usedInEpoch}`);
    if (grant === undefined) return;
    this.#unproven.delete(preparation);
    const { before, cause } = grant.end;
    const lastEpoch = before?.descriptor.epoch ?? Infinity;
    const successorId = before?.successor?.nodeId ?? "nobody";
    const isToNode = grant.nodeId === process.id && successorId === process.id;
    const what = `${name} is used after epoch ${lastEpoch} was ${cause} for ${successorId}`;
    this.#demand(cause === "released" && lastEpoch <= epoch && isToNode, SAME_HAND_OVER, what);
  }

  /** The library would swallow an exception of a listener. */
  #demand(condition: boolean, property: number, what: string): void {
    this.#world.pacer.check(() => must(condition, property, what));
  }
}

function isPending({ isSpoiled, range, usedInEpoch }: Preparation): boolean {
  return !range.signal.aborted && (usedInEpoch === undefined || isSpoiled === true);
}
