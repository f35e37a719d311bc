/**
 * Counts the reads that any copy of a range may answer, whether this node has answered them as a
 * replica or in its turn as the owner. A hand-over does not move that load, so reports keep it
 * apart from the load of the node's own ranges.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { Prng } from "../../../common/base/prng.ts";
import type { Descriptor } from "../../../common/wire/api.ts";
import { KeySampler, type Sample } from "./key-sampler.ts";
import type { SecretCheck } from "./secret-keys.ts";

export interface RangeReads {
  readonly group: GroupId;
  readonly keyspace: string;
  requests: number;
}

/** Both maps are by range id. */
export interface CountedReads {
  readonly ranges: ReadonlyMap<string, RangeReads>;
  readonly samples: ReadonlyMap<string, readonly Sample[]>;
}

export class ReplicaReadCounts {
  /** The sample only has to be independent of the workload, so any seed will do. */
  readonly #sampler = new KeySampler(Prng.fromSeed(1));
  #ranges = new Map<string, RangeReads>();

  count(descriptor: Descriptor, position: Bytes, key: Bytes, check?: SecretCheck): void {
    const { group, keyspace, rangeId } = descriptor;
    const known = this.#ranges.get(rangeId);
    if (known === undefined) this.#ranges.set(rangeId, { group, keyspace, requests: 1 });
    else known.requests++;
    if (this.#sampler.isDue()) this.#sampler.add(descriptor, position, key, check);
  }

  /** Returns the reads since the last call. */
  take(): CountedReads {
    const ranges = this.#ranges;
    this.#ranges = new Map();
    return { ranges, samples: this.#sampler.take() };
  }
}
