/**
 * The configurations along a replica's log: the newest is in force from its append on, committed or
 * not, and goes with its entry when that is truncated (Raft §6). What stands at or below the
 * snapshot is folded into the one that the snapshot carries.
 */

import { assert } from "../../../common/base/assert.ts";
import type { LogIndex } from "../../../common/base/brands.ts";
import { bytesToConfiguration, type Configuration } from "../configuration.ts";
import type { Entry } from "../types.ts";

export interface PlacedConfiguration {
  /** Of its entry; of the snapshot, or 0, for the first. */
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

export class ConfigurationHistory {
  /** Ascending by index. Never empty: the first is in force where the snapshot stands. */
  #placed: PlacedConfiguration[];

  constructor(first: PlacedConfiguration) {
    this.#placed = [first];
  }

  /** In force: the last of the log. */
  get current(): PlacedConfiguration {
    return this.#placed.at(-1) as PlacedConfiguration;
  }

  /** In force at an index, which is not below the snapshot. */
  at(index: LogIndex): PlacedConfiguration {
    const { current } = this;
    if (current.index <= index) return current;
    const found = this.#placed.findLast((placed) => placed.index <= index);
    assert(found !== undefined, "what lies below the snapshot is not asked for");
    return found;
  }

  /** In force at an index, which is not below the snapshot, or at a later one. Never empty. */
  from(index: LogIndex): readonly PlacedConfiguration[] {
    const first = this.at(index);
    return this.#placed.filter((placed) => placed.index >= first.index);
  }

  /** Entries that continue the log. The form of what they hold was checked where they came in. */
  note(entries: readonly Entry[]): void {
    for (const { kind, index, payload } of entries) {
      if (kind !== "configuration") continue;
      assert(index > this.current.index, "configurations follow the log");
      const decoded = bytesToConfiguration(payload);
      assert(decoded.ok, "an entry of a configuration holds a well-formed one");
      this.#placed.push({ index, configuration: decoded.value });
    }
  }

  /** The log lost its entries from here on. */
  truncated(fromIndex: LogIndex): void {
    this.#placed = this.#placed.filter((placed, at) => at === 0 || placed.index < fromIndex);
  }

  /** The snapshot stands here now. */
  folded(index: LogIndex): void {
    this.#placed = [...this.from(index)];
  }

  /** A snapshot takes the place of the log. */
  reset(first: PlacedConfiguration): void {
    this.#placed = [first];
  }

  get all(): readonly PlacedConfiguration[] {
    return this.#placed;
  }

  clone(): ConfigurationHistory {
    const copy = new ConfigurationHistory(this.current);
    copy.#placed = [...this.#placed];
    return copy;
  }
}
