/**
 * The keyspaces of the simulation and the keys that are looked at: the first of each range that
 * there is at first, and some at which ranges are split.
 */

import { type Bytes, bytesToHex, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { type Span, spanContains } from "../../../src/common/base/span.ts";

/** Ranges begin at the empty key and at these. */
export const SPLIT_KEYS = ["d", "h", "m", "r"] as const;

/** Placed by the cluster. Operators also grant, split and merge in the first one. */
export const AUTO = "auto";
export const AUTO_LOCAL = "auto-local";

/** Inside of some of them. */
const INNER_KEYS = ["f", "p"] as const;

/** One key of a range, under a name. */
export interface SampleKey {
  readonly keyspace: string;
  readonly key: Bytes;
  readonly name: string;
}

export function sampleKey(keyspace: string, startKey: Bytes): SampleKey {
  return { keyspace, key: startKey, name: `${keyspace}/${bytesToHex(startKey)}` };
}

/** The keys that are known to everybody. */
export class SampleKeys {
  readonly all: SampleKey[] = [];
  readonly keyspaces: string[] = [];
  /** A span is asked about after every event of who holds it. */
  #bySpan = new WeakMap<Span, { readonly keyspace: string; readonly keys: readonly SampleKey[] }>();

  add(keyspace: string, splitKeys: readonly string[] = SPLIT_KEYS): void {
    this.keyspaces.push(keyspace);
    this.addKeys(keyspace, splitKeys);
  }

  /** Of a keyspace that operators leave alone. */
  addKeys(keyspace: string, splitKeys: readonly string[] = SPLIT_KEYS): void {
    this.#bySpan = new WeakMap();
    for (const start of new Set(["", ...splitKeys, ...INNER_KEYS])) {
      this.all.push(sampleKey(keyspace, utf8ToBytes(start)));
    }
  }

  named(name: string): SampleKey {
    const sample = this.all.find((one) => one.name === name);
    if (sample === undefined) throw new Error(`no sample key ${name}`);
    return sample;
  }

  within(keyspace: string, span: Span): readonly SampleKey[] {
    const known = this.#bySpan.get(span);
    if (known?.keyspace === keyspace) return known.keys;
    const keys = this.all.filter((one) => one.keyspace === keyspace && spanContains(span, one.key));
    this.#bySpan.set(span, { keyspace, keys });
    return keys;
  }
}
