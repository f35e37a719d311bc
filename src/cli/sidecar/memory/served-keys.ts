/**
 * The keys that one process of a service has served, each with the epoch up to which its memory of
 * them is known to be current. Under a later epoch that memory is stale, unless the cluster's
 * records show that no other node has accepted the keys in between. A preloaded service counts
 * as having served all keys, so those without an epoch here are stale too.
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
  readonly #isPreloaded: boolean;

  constructor(isPreloaded = false) {
    this.#isPreloaded = isPreloaded;
  }

  /** Whether the process may have some of the keys in its memory. */
  remembers({ keyspace, span }: Tenure): boolean {
    return this.#isPreloaded || this.#marks.highWater(keyspace, span) > 0;
  }

  isStale(tenure: Tenure): boolean {
    const { epoch, keyspace, span } = tenure;
    if (this.#noted.get(span) === epoch) return false;
    return this.remembers(tenure) && this.#marks.lowWater(keyspace, span) < epoch;
  }

  /**
   * A preloaded process is about to start, and no other node can write these keys under these
   * epochs or earlier ones. That stays true, so the marks serve every later process too.
   */
  noteStart(tenures: readonly Tenure[]): void {
    for (const tenure of tenures) this.#mark(tenure);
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
      if (this.remembers(tenure) && !stale.some(({ span }) => spansOverlap(span, tenure.span)))
        this.#mark(tenure);
    }
  }

  #mark({ epoch, keyspace, span }: Tenure): void {
    this.#marks.apply(this.#marks.changeFor([{ keyspace, span, epoch }]));
  }
}
