/**
 * An admitted request whose response is streamed. The gate cannot hold such a response back until
 * its last check, so the proxy asks `isHeld` before every write, and is told when the range leaves.
 */

import type { Bytes } from "../../../base/bytes.ts";
import type { Clock } from "../../../client/ports.ts";
import type { JointAdmission } from "../../../fence/guard/admission.ts";
import type { RequestContext } from "../request.ts";
import type { RunningRequest, RunningRequests, Stream } from "./running-requests.ts";

export class Passage implements Stream {
  readonly position: Bytes;
  owner: RunningRequests | undefined;
  readonly context: RequestContext;
  /** Called when the range leaves. `isPlanned`: the lease still holds at this moment. */
  onCut: ((isPlanned: boolean) => void) | undefined;
  readonly #admission: JointAdmission;
  readonly #clock: Clock;
  readonly #request: RunningRequest;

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
    this.position = context.position;
    this.owner = request.places[0]?.list;
    request.stream = this;
  }

  get isHeld(): boolean {
    return this.owner !== undefined && this.#admission.assertStillHeld().ok;
  }

  /** From now on a hand-over does not wait for it, and cuts it instead (law 40). */
  yieldToHandOver(): void {
    this.#request.stopAwaiting(this.#clock.nowMs());
    this.#admission.finish();
  }

  /** This may run inside a step of the seat, so the proxy hears of it afterwards. */
  cut(): void {
    this.owner = undefined;
    queueMicrotask(() => this.onCut?.(this.#admission.assertStillHeld().ok));
  }

  end(): void {
    this.owner = undefined;
    this.onCut = undefined;
    this.#request.end(this.#clock.nowMs());
    this.#admission.finish();
  }
}
