/**
 * A uniform sample of the keys of a node's requests, small enough for one load report.
 */

import { type Bytes, bytesEqual, EMPTY_BYTES } from "../../../common/base/bytes.ts";
import { type Key, keyToBytes } from "../../../common/base/key.ts";
import type { Prng } from "../../../common/base/prng.ts";
import { REPORT_KEYS_MAX, SAMPLED_KEY_BYTES_MAX } from "../../../common/base/usage.ts";
import type { ReportLoadRequest } from "../../../common/wire/api.ts";

/** A sampled key. In a hash keyspace `key` is the position, and `name` what was hashed. */
export interface Sample {
  readonly rangeId: string;
  readonly key: Bytes;
  readonly name: Bytes | undefined;
}

export class KeySampler {
  readonly #prng: Prng;
  #samples: Sample[] = [];
  /** On average, one request in this many is sampled. */
  #stride = 1;
  #untilSample = 1;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** Call it once for each request, and {@link add} the key if it returns true. */
  isDue(): boolean {
    return --this.#untilSample === 0;
  }

  /** Gaps and thinning are random, so that a periodic workload cannot hide a key. */
  add(rangeId: string, key: Bytes, given: Key | undefined): void {
    // The caller may reuse its buffer.
    if (key.length <= SAMPLED_KEY_BYTES_MAX) {
      const bytes = given === undefined || given === key ? undefined : keyToBytes(given);
      const isNamed = bytes && bytes.length <= SAMPLED_KEY_BYTES_MAX && !bytesEqual(bytes, key);
      const name = isNamed ? new Uint8Array(bytes) : undefined;
      this.#samples.push({ rangeId, key: new Uint8Array(key), name });
    }
    while (this.#samples.length >= REPORT_KEYS_MAX) {
      this.#samples = this.#samples.filter(() => this.#prng.chance(0.5));
      this.#stride *= 2;
    }
    this.#untilSample = this.#prng.nextInteger(1, 2 * this.#stride - 1);
  }

  /** Returns the samples since the last call, by range id. */
  take(): Map<string, Sample[]> {
    const byRange = new Map<string, Sample[]>();
    for (const sample of this.#samples) {
      byRange.set(sample.rangeId, [...(byRange.get(sample.rangeId) ?? []), sample]);
    }
    this.#samples = [];
    this.#stride = this.#untilSample = 1;
    return byRange;
  }
}

/** The samples of one range, as a report lists them. */
export function listedKeys(
  samples: readonly Sample[] = [],
): Pick<ReportLoadRequest["ranges"][number], "keys" | "names"> {
  const hasNames = samples.some(({ name }) => name !== undefined);
  return {
    keys: samples.map(({ key }) => key),
    ...(hasNames && { names: samples.map(({ name }) => name ?? EMPTY_BYTES) }),
  };
}
