/**
 * An admitted request whose response is streamed. The gate cannot hold such a response back until
 * its last check, so the proxy asks `isHeld` before every write, and is told when the range leaves.
 */

import type { Link, LinkedList } from "../../../base/linked-list.ts";
import type { Clock } from "../../../client/ports.ts";
import type { JointAdmission } from "../../../fence/guard/admission.ts";
import type { RequestContext } from "../request.ts";
import type { RunningRequest } from "./running-requests.ts";

export class Passage {
  readonly context: RequestContext;
  /** Called when the range leaves. `isPlanned`: the lease still holds at this moment. */
  onCut: ((isPlanned: boolean) => void) | undefined;
  readonly #admission: JointAdmission;
  readonly #clock: Clock;
  #request: RunningRequest | undefined;
  #link: Link | undefined;
  #isOver = false;

  constructor(
    context: RequestContext,
    admission: JointAdmission,
    request: RunningRequest,
    clock: Clock,
  ) {
    this.context = context;
    this.#admission = admission;
    this.#request = request;
    this.#clock = clock;
  }

  get isHeld(): boolean {
    return !this.#isOver && this.#admission.assertStillHeld().ok;
  }

  /** Moves it to the list of the range that contains its key now. */
  listIn(list: LinkedList<Passage>): void {
    this.#link?.remove();
    this.#link = list.push(this);
  }

  /** From now on a hand-over does not wait for it, and cuts it instead (law 40). */
  yieldToHandOver(): void {
    this.#request?.end(this.#clock.nowMs());
    this.#request = undefined;
    this.#admission.finish();
  }

  /** This may run inside a step of the seat, so the proxy hears of it afterwards. */
  cut(): void {
    this.#isOver = true;
    this.#link?.remove();
    queueMicrotask(() => this.onCut?.(this.#admission.assertStillHeld().ok));
  }

  end(): void {
    this.#isOver = true;
    this.onCut = undefined;
    this.#link?.remove();
    this.yieldToHandOver();
  }
}
