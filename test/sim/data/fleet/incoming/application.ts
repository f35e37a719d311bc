/**
 * A fleet's application that serves from memory, and writes through to a shared store. `incoming`
 * copies a range's rows, and `acquired` refreshes only rows of that copy that are known to have
 * changed. So a copy that is used for the wrong hand-over loses acknowledged writes (property 31).
 */

import { type Bytes, bytesToUtf8, utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { failed } from "../../../../../src/common/base/result.ts";
import { type Span, spanContains } from "../../../../../src/common/base/span.ts";
import type { Claim, IncomingRange, OwnedRange, StorageNode } from "../../../../../src/index.ts";
import { localRefusal } from "../../../../../src/library/client/errors.ts";
import { onAbort } from "../../../../../src/library/client/wait.ts";
import type { OtherNodes } from "../../load.ts";
import { type DataWorld, inside, type NodeProcess } from "../../world.ts";
import { IncomingChecks, type Preparation } from "./checks.ts";

/** How the `incoming` listener of one process behaves. */
export const LISTENERS = ["quick", "slow", "throws", "hangs", "ignores its signal"] as const;
type Listener = (typeof LISTENERS)[number];

const LOAD_MS = 30;
const CATCH_UP_MS = 2;
/** Beyond the time that a listener is given. */
const OVERDUE_MS = 90_000;

export interface ApplicationOptions {
  readonly isReplicated: boolean;
  /** The store learns which rows have changed only from their owner's `releasing` or `lost`. */
  readonly flushes: boolean;
}

interface Row {
  readonly value: string;
  readonly version: number;
}

interface Copy {
  readonly preparation: Preparation;
  readonly rows: ReadonlyMap<string, Row>;
}

const ABSENT: Row = { value: "", version: 0 };

export class Application implements OtherNodes {
  readonly checks: IncomingChecks;
  /** Until this is set, no listener is slow, so that the fleet's events keep their time limits. */
  mayBeSlow = false;
  /** Whether `acquired` sometimes throws when it has got a copy. */
  maySpoil = false;
  /** Called as a listener returns its copy, and as an owner flushes a range. */
  onPrepared: (preparation: Preparation) => void = () => {};
  onFlushed: (nodeId: string, rangeId: string) => void = () => {};
  readonly #world: DataWorld;
  readonly #options: ApplicationOptions;
  readonly #keys: readonly string[];
  readonly #store = new Map<string, Row>();
  /** By key: the latest version of which a catch-up can know. */
  readonly #announced = new Map<string, number>();
  readonly #memories = new WeakMap<NodeProcess, Map<string, Row>>();

  constructor(world: DataWorld, keys: readonly string[], options: ApplicationOptions) {
    this.#world = world;
    this.#keys = keys;
    this.#options = options;
    this.checks = new IncomingChecks(world, options.isReplicated);
  }

  keysIn(span: Span): string[] {
    return this.#keys.filter((key) => spanContains(span, utf8ToBytes(key)));
  }

  /** With local data the mover has the rows, and only the `incoming` listener is added. */
  attach(process: NodeProcess, node: StorageNode): void {
    const { events, prng } = this.#world;
    const listener = prng.pick([...LISTENERS, "quick", "slow", undefined] as const);
    events.say(`the incoming listener of ${process.id}: ${listener ?? "none"}`);
    if (listener !== undefined) {
      // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
      node.on("incoming", (range) => this.#prepare(process, listener, range));
      if (this.#options.isReplicated) events.count("incoming listener with local data");
    }
    if (this.#options.isReplicated) return;
    const memory = new Map<string, Row>();
    this.#memories.set(process, memory);
    // oxlint-disable-next-line typescript/no-misused-promises -- A node awaits its listeners.
    node.on("acquired", (range) => this.#acquire(process, memory, range));
    node.on("lost", ({ span }) => {
      // An owner whose lease has lapsed can still release the range, without a `releasing`.
      this.#announce(span);
      for (const key of this.keysIn(span)) memory.delete(key);
    });
    node.on("stopped", () => this.checks.onStopped(process));
    if (this.#options.flushes) node.on("releasing", (range) => this.#flush(process, range));
  }

  has(): boolean {
    return !this.#options.isReplicated;
  }

  valueOn(_nodeId: string, stored: Bytes): string {
    return this.#rowOf(bytesToUtf8(stored) ?? "").value;
  }

  async access(claim: Claim, stored: Bytes, change?: (found: string) => string) {
    const process = this.#world.processes.get(claim.nodeId ?? "");
    const memory = process && this.#memories.get(process);
    if (process?.node === undefined || memory === undefined)
      return failed(localRefusal("LOST_AUTHORITY", "it is down"));
    const { clock, node } = process;
    const key = bytesToUtf8(stored) ?? "";
    const handler = (): string => {
      const found = (memory.get(key) ?? ABSENT).value;
      if (change === undefined) return found;
      const row = { value: change(found), version: this.#rowOf(key).version + 1 };
      memory.set(key, row);
      this.#store.set(key, row);
      if (!this.#options.flushes) this.#announced.set(key, row.version);
      return found;
    };
    await inside(clock, Promise.resolve());
    return await node.run(claim, handler, { readOnly: change === undefined });
  }

  async #prepare(process: NodeProcess, listener: Listener, range: IncomingRange): Promise<Copy> {
    const preparation = this.checks.onCalled(process, range);
    const rows = new Map(this.keysIn(range.span).map((key) => [key, this.#rowOf(key)]));
    try {
      const isAsDrawn = this.mayBeSlow || listener === "throws";
      await this.#work(process, isAsDrawn ? listener : "quick", range.signal);
      this.onPrepared(preparation);
      return { preparation, rows };
    } finally {
      this.checks.onEnded(preparation);
    }
  }

  async #work({ clock }: NodeProcess, listener: Listener, signal: AbortSignal): Promise<void> {
    const world = this.#world;
    world.events.count(`incoming ${listener}`);
    if (listener === "ignores its signal")
      return clock.passing(world.prng.pick([500, 3_000, 3_000, 25_000, OVERDUE_MS]));
    const aborted = new Promise<void>((resolve) => onAbort(signal, resolve));
    const loadMs = listener === "slow" ? world.between(1_000, 8_000) : world.between(0, LOAD_MS);
    await (listener === "hangs" ? aborted : Promise.race([aborted, clock.passing(loadMs)]));
    signal.throwIfAborted();
    if (listener === "throws") throw new Error("the store cannot be read");
  }

  async #acquire({ clock }: NodeProcess, memory: Map<string, Row>, range: OwnedRange) {
    const { events, prng } = this.#world;
    const copy = range.prepared as Copy | undefined;
    if (copy === undefined) {
      events.count("acquired unprepared");
      await clock.passing(LOAD_MS);
      for (const key of this.keysIn(range.span)) memory.set(key, this.#rowOf(key));
      return;
    }
    this.checks.onUsed(copy.preparation, range);
    await clock.passing(CATCH_UP_MS);
    if (this.maySpoil && prng.chance(0.05)) {
      this.checks.onSpoiled(copy.preparation);
      throw new Error("the catch-up has failed");
    }
    for (const [key, row] of copy.rows) {
      const isStale = row.version < (this.#announced.get(key) ?? 0);
      if (isStale) events.count("stale row caught up");
      memory.set(key, isStale ? this.#rowOf(key) : row);
    }
  }

  #flush({ id }: NodeProcess, { rangeId, span }: OwnedRange): void {
    this.#announce(span);
    this.onFlushed(id, rangeId);
  }

  #announce(span: Span): void {
    for (const key of this.keysIn(span)) this.#announced.set(key, this.#rowOf(key).version);
  }

  #rowOf(key: string): Row {
    return this.#store.get(key) ?? ABSENT;
  }
}
