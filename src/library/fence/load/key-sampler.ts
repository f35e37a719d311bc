/**
 * A uniform sample of the keys of a node's requests, small enough for one load report.
 */

import { type Bytes, bytesEqual, EMPTY_BYTES, utf8ToBytes } from "../../../common/base/bytes.ts";
import { type Key, keyToBytes } from "../../../common/base/key.ts";
import type { Prng } from "../../../common/base/prng.ts";
import { REPORT_KEYS_MAX, SAMPLED_KEY_BYTES_MAX } from "../../../common/base/usage.ts";
import type { Descriptor, ReportLoadRequest } from "../../../common/wire/api.ts";
import { distinctLength, keyDigest, keyStart, type SecretCheck } from "./secret-keys.ts";

/** A sampled key. In a hash keyspace `key` is the position, and `name` what was hashed. */
export interface Sample {
  readonly descriptor: Descriptor;
  readonly key: Bytes;
  readonly name: Bytes | undefined;
  readonly isHashed: boolean;
  /** undefined: the request does not show where its key came from. */
  readonly isSecret: boolean | undefined;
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
  add(descriptor: Descriptor, key: Bytes, given: Key = key, check?: SecretCheck): void {
    // The caller may reuse its buffer.
    if (key.length <= SAMPLED_KEY_BYTES_MAX) {
      const bytes = keyToBytes(given);
      const isHashed = !bytesEqual(bytes, key);
      const isSecret = check?.(bytes);
      // Only the digest of a secret is reported, so a long one, such as a JWT, has a name too.
      const isNamed = isHashed && (isSecret === true || bytes.length <= SAMPLED_KEY_BYTES_MAX);
      const name = isNamed ? new Uint8Array(bytes) : undefined;
      this.#samples.push({ descriptor, key: new Uint8Array(key), name, isHashed, isSecret });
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
      const { rangeId } = sample.descriptor;
      byRange.set(rangeId, [...(byRange.get(rangeId) ?? []), sample]);
    }
    this.#samples = [];
    this.#stride = this.#untilSample = 1;
    return byRange;
  }
}

/**
 * The samples of one range, as a report lists them. In one of the `secretKeyspaces`, a key of
 * unknown origin counts as a secret.
 */
export function listedKeys(
  secretKeyspaces: ReadonlySet<string>,
  samples: readonly Sample[] = [],
): Pick<ReportLoadRequest["ranges"][number], "keys" | "names"> {
  let length: number | undefined;
  const shown = samples.map((sample): Pick<Sample, "key" | "name"> => {
    const { descriptor, isSecret = secretKeyspaces.has(descriptor.keyspace) } = sample;
    const { isHashed, key, name } = sample;
    if (!isSecret) return sample;
    if (isHashed) return { key, name: name && utf8ToBytes(keyDigest(name)) };
    length ??= distinctLength(samples.map((one) => one.key));
    const start = keyStart(key, length, descriptor.span.startKey);
    return { key: start, name: utf8ToBytes(keyDigest(key)) };
  });
  // The start of a range may be longer than a report allows.
  const listed = shown.filter(({ key }) => key.length <= SAMPLED_KEY_BYTES_MAX);
  const hasNames = listed.some(({ name }) => name !== undefined);
  return {
    keys: listed.map(({ key }) => key),
    ...(hasNames && { names: listed.map(({ name }) => name ?? EMPTY_BYTES) }),
  };
}
