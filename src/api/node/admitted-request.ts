/**
 * The one record of a request from its admission to its end, whatever its transport. Its ranges
 * list it, the table of operations finds its earlier attempts, and the store checks its writes.
 */

import type { Epoch } from "../../base/brands.ts";
import type { Clock } from "../../client/ports.ts";
import type { JointAdmission } from "../../fence/guard/admission.ts";
import type { HeldRange } from "./life/held-range.ts";
import { RunningRequest } from "./life/running-requests.ts";
import type { Attempt } from "./operations.ts";
import type { RequestContext, Some } from "./request.ts";
import type { Writer } from "./writer.ts";

export interface AdmittedKeys {
  readonly admission: JointAdmission;
  readonly contexts: Some<RequestContext>;
  readonly ranges: readonly HeldRange[];
  /** The signals of the leases. A handler may replace those in its contexts. */
  readonly signals: readonly AbortSignal[];
}

export class AdmittedRequest extends RunningRequest implements Attempt, Writer {
  readonly admission: JointAdmission;
  readonly contexts: Some<RequestContext>;
  readonly ranges: readonly HeldRange[];
  readonly caller: string | undefined;
  name = "";
  epoch = 0 as Epoch;
  hasWritten = false;
  /** It would write to several ranges with replicas, so only an earlier attempt can answer it. */
  isParted = false;
  /** Called when a streamed response's range leaves. `isPlanned`: the lease still holds. */
  onCut: ((isPlanned: boolean) => void) | undefined;
  readonly #signals: readonly AbortSignal[];
  readonly #clock: Clock;

  constructor(keys: AdmittedKeys, caller: string | undefined, clock: Clock) {
    super(clock.nowMs());
    this.admission = keys.admission;
    this.contexts = keys.contexts;
    this.ranges = keys.ranges;
    this.caller = caller;
    this.#signals = keys.signals;
    this.#clock = clock;
  }

  /** The handler may have ended early, or too late for the range's last flush. */
  get isInterrupted(): boolean {
    return this.isCutOff || (this.isWatching && this.#signals.some(({ aborted }) => aborted));
  }

  /** A streamed response cannot be held back for a last check, so each of its writes asks this. */
  get mayStream(): boolean {
    return this.stream?.owner !== undefined && this.admission.assertStillHeld().ok;
  }

  beginStream(): void {
    const owner = this.ranges[0]?.requests;
    this.stream = { position: this.contexts[0].position, owner, cut: () => this.#cut() };
  }

  /** From now on a hand-over does not wait for the response, and cuts it instead (law 40). */
  yieldToHandOver(): void {
    this.stopAwaiting(this.#clock.nowMs());
    this.admission.finish();
  }

  /** Further calls do nothing. */
  finish(): void {
    if (this.stream !== undefined) this.stream.owner = this.onCut = undefined;
    this.end(this.#clock.nowMs());
    this.admission.finish();
  }

  /** This may run inside a step of the seat, so the proxy hears of it afterwards. */
  #cut(): void {
    if (this.stream !== undefined) this.stream.owner = undefined;
    queueMicrotask(() => this.onCut?.(this.admission.assertStillHeld().ok));
  }
}
