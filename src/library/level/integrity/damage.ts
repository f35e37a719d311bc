/**
 * The record of what a store has lost. It is the file DAMAGE beside LevelDB's own, because it must
 * be durable before LevelDB opens them and wipes out the evidence.
 *
 * Values within **lost** bounds may be missing or stale, and are not read unless they were written
 * since. A **suspect** value can be read, but its witness and the library's records may be wrong.
 */

import path from "node:path";
import { bool, decode, encode, list, struct, text, uint } from "../../../common/base/codec.ts";
import { crc32c } from "../../../common/base/crc32c.ts";
import { readBytesIfPresent } from "../../../common/disk/paths.ts";
import { replaceFile } from "./files.ts";
import {
  ALL_BOUNDS,
  type Bounds,
  boundsOverlap,
  seal,
  unseal,
  USER_BOUNDS,
  witnessName,
} from "../layout.ts";

const FILE = "DAMAGE";
const FORMAT = 1;

interface Damaged extends Bounds {
  /** Rises with each finding. A write since the finding carries a number that is no lower. */
  readonly serial: number;
  readonly isLost: boolean;
}

interface State {
  readonly format: number;
  serial: number;
  what: string;
  damaged: readonly Damaged[];
  /** The serial of the last finding that may have cost log records or receipts. */
  recordsSerial: number;
  /** The change log has yet to be started afresh. */
  isLogDamaged: boolean;
  /** Rotten rows that are accounted for. One whose name is rotten may be impossible to delete. */
  ignored: readonly string[];
}

const STATE = struct<State>({
  format: uint,
  serial: uint,
  what: text,
  damaged: list(struct<Damaged>({ gte: text, lt: text, serial: uint, isLost: bool })),
  recordsSerial: uint,
  isLogDamaged: bool,
  ignored: list(text),
});

export class DamageRecord {
  readonly #dir: string;
  readonly #state: State;
  readonly #ignored: Set<string>;
  #saving: Promise<void> = Promise.resolve();
  #isQueued = false;

  private constructor(dir: string, state: State) {
    this.#dir = dir;
    this.#state = state;
    this.#ignored = new Set(state.ignored);
  }

  static async load(dir: string): Promise<DamageRecord> {
    const stored = await readBytesIfPresent(path.join(dir, FILE));
    const bytes = stored && unseal(FILE, stored);
    if (bytes !== stored && (bytes?.[0] ?? 0) > FORMAT) {
      throw new Error(`its file ${FILE} was written by a later release`);
    }
    const read = bytes && decode(STATE, bytes);
    if (read?.ok === true) return new DamageRecord(dir, read.value);
    const none = { serial: 0, what: "", damaged: [], recordsSerial: 0, isLogDamaged: false };
    const record = new DamageRecord(dir, { format: FORMAT, ...none, ignored: [] });
    if (stored !== undefined) record.add(`a file ${FILE} that cannot be read`, [ALL_BOUNDS]);
    return record;
  }

  /** The latest finding. */
  get what(): string {
    return this.#state.what;
  }

  get serial(): number {
    return this.#state.serial;
  }

  get recordsSerial(): number {
    return this.#state.recordsSerial;
  }

  get isLogDamaged(): boolean {
    return this.#state.isLogDamaged;
  }

  get isEmpty(): boolean {
    return this.#state.damaged.length === 0;
  }

  levelOf(bounds: Bounds): "lost" | "suspect" | undefined {
    const found = this.#state.damaged.filter((one) => boundsOverlap(one, bounds));
    if (found.length === 0) return undefined;
    return found.some(({ isLost }) => isLost) ? "lost" : "suspect";
  }

  /** The serial of the last finding that lost this row. 0: none did. */
  lostAt(name: string): number {
    let latest = 0;
    for (const { gte, isLost, lt, serial } of this.#state.damaged) {
      if (isLost && name >= gte && name < lt) latest = Math.max(latest, serial);
    }
    return latest;
  }

  /** Where the first lost part of the bounds begins. undefined: none is lost. */
  firstLost(bounds: Bounds): string | undefined {
    const lost = this.#state.damaged.filter((one) => one.isLost && boundsOverlap(one, bounds));
    return lost.length === 0 ? undefined : lost.map(({ gte }) => gte).reduce(earlier);
  }

  isIgnored(name: string, stored: Buffer): boolean {
    return this.#ignored.has(rowId(name, stored));
  }

  ignore(name: string, stored: Buffer): void {
    this.#ignored.add(rowId(name, stored));
  }

  /** Takes a finding. Nothing here is durable before `save`. */
  add(what: string, lost: readonly Bounds[]): void {
    const state = this.#state;
    // With the wall clock, the serial also rises when this record is lost.
    const serial = Math.max(state.serial + 1, Date.now());
    const added = lost
      .filter((one) => boundsOverlap(one, USER_BOUNDS))
      .map(({ gte, lt }) => ({ gte: later(gte, USER_BOUNDS.gte), lt: earlier(lt, USER_BOUNDS.lt) }))
      .map((one) => ({ ...one, serial, isLost: true }));
    const hasRecords = lost.some(({ gte }) => gte < USER_BOUNDS.gte);
    if (hasRecords) [state.recordsSerial, state.isLogDamaged] = [serial, true];
    if (hasRecords || lost.some(({ lt }) => lt > witnessName(USER_BOUNDS.gte))) {
      added.push({ ...USER_BOUNDS, serial, isLost: false });
    }
    [state.serial, state.what, state.damaged] = [serial, what, [...state.damaged, ...added]];
  }

  onLogRestarted(): void {
    this.#state.isLogDamaged = false;
  }

  /** What was lost within the bounds up to a serial can be read as it is, and stays suspect. */
  acceptLoss(bounds: Bounds, serial: number): void {
    this.#remove(bounds, serial);
    this.#state.damaged = [...this.#state.damaged, { ...bounds, serial, isLost: false }];
  }

  /** Forgets the findings within the bounds up to a serial, and saves that. */
  async clear(bounds: Bounds, serial: number): Promise<void> {
    this.#remove(bounds, serial);
    await this.save();
  }

  #remove(bounds: Bounds, serial: number): void {
    this.#state.damaged = this.#state.damaged.flatMap((one) => {
      if (one.serial > serial || !boundsOverlap(one, bounds)) return [one];
      const sides = [
        { ...one, lt: bounds.gte },
        { ...one, gte: bounds.lt },
      ];
      return sides.filter(({ gte, lt }) => gte < lt);
    });
  }

  /** Concurrent callers share one write. */
  save(): Promise<void> {
    if (this.#isQueued) return this.#saving;
    this.#isQueued = true;
    const write = (): Promise<void> => {
      this.#isQueued = false;
      const bytes = encode(STATE, { ...this.#state, ignored: [...this.#ignored] });
      return replaceFile(this.#dir, FILE, seal(FILE, bytes));
    };
    this.#saving = this.#saving.then(write, write);
    return this.#saving;
  }
}

function earlier(a: string, b: string): string {
  return a < b ? a : b;
}

function later(a: string, b: string): string {
  return a > b ? a : b;
}

function rowId(name: string, stored: Buffer): string {
  return `${crc32c(Buffer.from(name))}/${crc32c(stored)}`;
}
