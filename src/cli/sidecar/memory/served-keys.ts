/**
 * The keys that one process of a service has served, each with the epoch up to which its memory of
 * them is known to be current. Under a later epoch that memory is stale, unless the cluster's
 * records show that no other node has accepted the keys in between.
 */

import { type Epoch, generationOf, type Revision } from "../../../common/base/brands.ts";
import { spansOverlap } from "../../../common/base/span.ts";
import { EpochMap } from "../../../library/fence/epochs/epoch-map.ts";
import type { RememberedEpoch } from "../../../library/fence/epochs/epochs.ts";
import type { Reshaped } from "../../../library/fence/participant.ts";

/** Some keys under one epoch. */
export type Tenure = Pick<RememberedEpoch, "keyspace" | "span" | "epoch">;

export class ServedKeys {
  readonly #marks = new EpochMap();
  /** All requests of a range share its span, so most of them need no search. */
  readonly #noted = new WeakMap<Tenure["span"], Epoch>();

  isStale({ epoch, keyspace, span }: Tenure): boolean {
    if (this.#noted.get(span) === epoch) return false;
    const marks = this.#marks;
    return marks.highWater(keyspace, span) > 0 && marks.lowWater(keyspace, span) < epoch;
  }

  /** The process gets a request for keys that are not stale. */
  noteRequest(tenure: Tenure): void {
    if (this.#noted.get(tenure.span) === tenure.epoch) return;
    this.#noted.set(tenure.span, tenure.epoch);
    this.#mark(tenure);
  }

  /** `acceptedEpoch` is the last one under which any node could serve the keys. */
  noteGrant(tenure: Tenure, acceptedEpoch: Epoch): void {
    const known = this.#marks.lowWater(tenure.keyspace, tenure.span);
    // A restore begins a new generation, and has forgotten the owners since its backup.
    const [from, to] = [known, tenure.epoch].map((one) => generationOf(one as number as Revision));
    if (known > 0 && known === acceptedEpoch && from === to) this.#mark(tenure);
  }

  /** A merge raises the epoch of some keys, although they have not left. */
  noteReshaping({ after, before }: Reshaped<Tenure>): void {
    const stale = before.filter((part) => this.isStale(part));
    for (const tenure of after) {
      const isServed = this.#marks.highWater(tenure.keyspace, tenure.span) > 0;
      if (isServed && !stale.some(({ span }) => spansOverlap(span, tenure.span)))
        this.#mark(tenure);
    }
  }

  #mark({ epoch, keyspace, span }: Tenure): void {
    this.#marks.apply(this.#marks.changeFor([{ keyspace, span, epoch }]));
  }
}
