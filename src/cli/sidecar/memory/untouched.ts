/**
 * The ranges that nobody has served since before a preloaded service first started, so that the
 * first instance needs no restart. An unchanged descriptor proves that until the join. From there
 * to the grant we rely on the accepted epoch, but only briefly, because an operator can lower it.
 */

import { generationOf } from "../../../common/base/brands.ts";
import { spansEqual } from "../../../common/base/span.ts";
import type { RangeRecord } from "../../../common/wire/api.ts";
import type { Clock } from "../../../library/client/ports.ts";

const JOIN_MS = 5_000;

export class Untouched {
  readonly #records = new Map<string, RangeRecord>();
  readonly #clock: Clock;
  readonly #untilMs: number;

  /** `before` was listed before the service's start, and `now` just before the join. */
  constructor(before: readonly RangeRecord[], now: readonly RangeRecord[], clock: Clock) {
    const revisions = new Map(
      before.map(({ descriptor }) => [descriptor.rangeId, descriptor.descriptorRevision]),
    );
    for (const record of now) {
      const { descriptorRevision, owner, rangeId } = record.descriptor;
      if (owner === undefined && revisions.get(rangeId) === descriptorRevision)
        this.#records.set(rangeId, record);
    }
    this.#clock = clock;
    this.#untilMs = clock.nowMs() + JOIN_MS;
  }

  /** Whether no other node has served the keys of this grant. */
  covers({ acceptedEpoch, descriptor }: RangeRecord): boolean {
    const known = this.#records.get(descriptor.rangeId);
    if (known?.acceptedEpoch !== acceptedEpoch || this.#clock.nowMs() > this.#untilMs) return false;
    const { descriptorRevision, span } = known.descriptor;
    const isRestored =
      generationOf(descriptorRevision) !== generationOf(descriptor.descriptorRevision);
    return !isRestored && spansEqual(span, descriptor.span);
  }
}
