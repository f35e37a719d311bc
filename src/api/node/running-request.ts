/**
 * The one record of a request from its admission to its end, whatever its transport. Its ranges
 * list it, the table of operations finds its earlier attempts, and the store checks its writes.
 */

import type { Epoch } from "../../base/brands.ts";
import type { Link } from "../../base/linked-list.ts";
import type { Clock } from "../../client/ports.ts";
import type { JointAdmission } from "../../fence/guard/admission.ts";
import type { RunningRequests } from "./life/running-requests.ts";
import type { Attempt } from "./operations.ts";
import type { RangeEntry } from "./ranges/range-entry.ts";
import type { RequestContext, Some } from "./request.ts";
import type { Writer } from "./writer.ts";

export class RunningRequest implements Attempt, Writer {
  readonly admission: JointAdmission;
  readonly caller: string | undefined;
  readonly startMs: number;
  /** The admitter adds a context, a range and a signal for each key. */
  readonly contexts = [] as unknown as Some<RequestContext> & RequestContext[];
  readonly ranges: RangeEntry[] = [];
  /** The signals of the leases. A handler may replace those in its contexts. */
  readonly signals: AbortSignal[] = [];
  /** A request with several keys, or one whose range was split, is listed by several ranges. */
  readonly places: { readonly list: RunningRequests; readonly link: Link }[] = [];
  name = "";
  epoch = 0 as Epoch;
  hasWritten = false;
  /** It would write to several ranges with replicas, so only an earlier attempt can answer it. */
  isParted = false;
  /** A hand-over waits for this request. */
  isAwaited = true;
  /** The application has begun to release the range, so the result may miss its last flush. */
  isCutOff = false;
  /** The handler has read its signal, so it may have returned early because of it. */
  isWatching = false;
  /** While a response is streamed: the list of the range that contains its key, and may cut it. */
  streamOwner: RunningRequests | undefined;
  /** Called when a streamed response's range leaves. `isPlanned`: the lease still holds. */
  onCut: ((isPlanned: boolean) => void) | undefined;
  readonly #clock: Clock;

  constructor(admission: JointAdmission, caller: string | undefined, clock: Clock) {
    this.admission = admission;
    this.caller = caller;
    this.startMs = clock.nowMs();
    this.#clock = clock;
  }

  /** The handler may have ended early, or too late for the range's last flush. */
  get isInterrupted(): boolean {
    return this.isCutOff || (this.isWatching && this.signals.some(({ aborted }) => aborted));
  }

  /** A streamed response cannot be held back for a last check, so each of its writes asks this. */
  get mayStream(): boolean {
    return this.streamOwner !== undefined && this.admission.assertStillHeld().ok;
  }

  /** This may run inside a step of the seat, so the proxy hears of it afterwards. */
  cutStream(): void {
    this.streamOwner = undefined;
    queueMicrotask(() => this.onCut?.(this.admission.assertStillHeld().ok));
  }

  /** From now on a hand-over does not wait for the request, and cuts its stream (law 40). */
  yieldToHandOver(): void {
    if (!this.isAwaited) return;
    this.isAwaited = false;
    for (const { list } of this.places) list.noteEnd(this, this.#clock.nowMs());
    this.admission.finish();
  }

  /** Further calls do nothing. */
  finish(): void {
    this.streamOwner = this.onCut = undefined;
    for (const { link } of this.places) link.remove();
    this.yieldToHandOver();
  }
}
