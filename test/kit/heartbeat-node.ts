/**
 * A storage node that follows the six rules of heartbeat.proto and nothing else. Its clock, its
 * network and its store are ports, so virtual tests, the simulation and benchmarks can all run it.
 */

import { type Bytes, compareBytes, EMPTY_BYTES } from "../../src/common/base/bytes.ts";
import { compareEndKeys, spanContains } from "../../src/common/base/span.ts";
import { TICKETS_MAX } from "../../src/common/wire/limits.ts";
import {
  type Beat,
  type BeatAnswer,
  type NodeIdentity,
  type OwnedRange,
  type RangeUpdate,
} from "../../src/common/wire/streams/heartbeat.ts";

/** INVALID_ARGUMENT, NOT_FOUND, ALREADY_EXISTS, PERMISSION_DENIED and FAILED_PRECONDITION. */
const FINAL_STATUSES = new Set([3, 5, 6, 7, 9]);
const REDIAL_MS = 100;
const REDIAL_MS_MAX = 1_000;

export interface Line {
  send(beat: Beat): void;
  close(): void;
}

export interface LineEvents {
  onMessage(answer: BeatAnswer): void;
  onEnd(grpcStatus: number, message: string): void;
}

export type HeldRange = OwnedRange & { readonly keyspace: string };

export interface HeartbeatNodePorts {
  readonly identity: Partial<NodeIdentity> & { readonly nodeId: string };
  readonly nowMs: () => number;
  readonly after: (ms: number, run: () => void) => () => void;
  /** Returns a fraction. Without it, each pause between two streams is as long as it may be. */
  readonly random?: () => number;
  /** Opens a stream to the next server. `attempt` counts the streams before it. */
  readonly dial: (attempt: number, events: LineEvents) => Line;
  /** Checks and stores the epoch, and resolves to false if the check fails. */
  readonly take?: (range: HeldRange) => Promise<boolean>;
  /** Resolves when the range's running requests have ended. */
  readonly release?: (range: HeldRange) => Promise<void>;
  /** Adds the optional fields to a beat. */
  readonly amend?: (beat: Beat) => Beat;
  /** Called after each answer has been applied. */
  readonly onAnswer?: (answer: BeatAnswer) => void;
}

export class HeartbeatNode {
  readonly table = new Map<string, HeldRange[]>();
  readonly leases = new Map<string, number>();
  token: Bytes = EMPTY_BYTES;
  state: Beat["state"] = "running";
  /** "closed", "killed", or the message of a final error. */
  exit: string | undefined;
  streamCount = 0;
  /** How often a lease was extended only after its deadline had passed. */
  lapseCount = 0;
  readonly #ports: HeartbeatNodePorts;
  readonly #finished = new Map<HeldRange, "done" | "refused">();
  #line: Line | undefined;
  #isWaiting = false;
  #wantsBeat = false;
  #timeoutMs = 10_000;
  #timeoutMsMax = 30_000;
  #pauseMs = REDIAL_MS;
  #cancelTimer = (): void => {};

  constructor(ports: HeartbeatNodePorts) {
    this.#ports = ports;
    this.#setTimer(0, () => this.#beat());
  }

  get ranges(): HeldRange[] {
    return [...this.table.values()].flat();
  }

  get served(): HeldRange[] {
    return this.ranges.filter((range) => this.serves(range));
  }

  rangeOf(keyspace: string, key: Bytes): HeldRange | undefined {
    const ranges = this.table.get(keyspace) ?? [];
    const range = ranges[firstWhere(ranges, ({ span }) => compareEndKeys(span.endKey, key) > 0)];
    return range && spanContains(range.span, key) ? range : undefined;
  }

  deadlineOf({ lease, untilMs }: OwnedRange): number {
    return this.leases.get(lease) ?? untilMs;
  }

  serves(range: OwnedRange): boolean {
    const isUp = this.exit === undefined && this.state !== "stopped";
    return isUp && range.order === "serve" && this.isLeased(range);
  }

  isLeased(range: OwnedRange): boolean {
    return this.#ports.nowMs() < this.deadlineOf(range);
  }

  leave(state: "leaving" | "stopped" = "leaving"): void {
    if (this.state !== "stopped") this.state = state;
    this.hurry();
  }

  kill(exit = "killed"): void {
    this.exit ??= exit;
    this.#hangUp();
  }

  hurry(): void {
    if (this.#wantsBeat || this.exit !== undefined) return;
    this.#wantsBeat = true;
    if (!this.#isWaiting) this.#setTimer(0, () => this.#beat());
  }

  #beat(): void {
    const { identity, nowMs } = this.#ports;
    const tickets = { done: [] as Bytes[], refused: [] as Bytes[] };
    for (const [{ ticket }, list] of this.#finished)
      if (tickets[list].length < TICKETS_MAX) tickets[list].push(ticket);
    const allKeyspaces = !identity.keyspaces?.length;
    const node = { addresses: [], zone: "", labels: {}, capacity: 0, allKeyspaces, ...identity };
    [this.#isWaiting, this.#wantsBeat] = [true, false];
    this.#setTimer(this.#timeoutMs, () => {
      this.#timeoutMs = Math.min(Math.ceil(1.5 * this.#timeoutMs), this.#timeoutMsMax);
      this.#redial();
    });
    const { state, token } = this;
    const beat = { node, token, state, clockMs: Math.floor(nowMs()), ...tickets };
    (this.#line ??= this.#dial()).send(this.#ports.amend?.(beat) ?? beat);
  }

  #dial(): Line {
    const line = this.#ports.dial(this.streamCount++, {
      onMessage: (answer) => {
        if (this.#line !== line) return;
        if (!answer.bell) this.#apply(answer);
        else if (!this.#isWaiting) this.hurry();
      },
      onEnd: (status, message) => {
        if (this.#line !== line) return;
        if (FINAL_STATUSES.has(status)) this.kill(message);
        else this.#redial();
      },
    });
    return line;
  }

  #redial(): void {
    this.#hangUp();
    this.#setTimer(this.#pauseMs * (this.#ports.random?.() ?? 1), () => this.#beat());
    this.#pauseMs = Math.min(2 * this.#pauseMs, REDIAL_MS_MAX);
  }

  #hangUp(): void {
    const line = this.#line;
    [this.#line, this.#isWaiting] = [undefined, false];
    this.#cancelTimer();
    line?.close();
  }

  #apply(answer: BeatAnswer): void {
    [this.#isWaiting, this.token, this.#timeoutMs] = [false, answer.token, answer.timeoutMs];
    [this.#pauseMs, this.#timeoutMsMax] = [REDIAL_MS, answer.timeoutMsMax];
    for (const [lease, untilMs] of Object.entries(answer.leases)) {
      const isOver = (this.leases.get(lease) ?? Infinity) <= this.#ports.nowMs();
      if (isOver && this.ranges.some((range) => range.lease === lease)) this.lapseCount++;
      this.leases.set(lease, untilMs);
    }
    for (const update of answer.updates) this.#replace(update);
    this.#setTimer(this.#wantsBeat ? 0 : answer.nextMs, () => this.#beat());
    if (answer.drained && this.state === "leaving") this.leave("stopped");
    if (answer.closed) this.kill("closed");
    this.#ports.onAnswer?.(answer);
  }

  #replace({ keyspace, ranges, span: { endKey, startKey } }: RangeUpdate): void {
    const all = this.table.get(keyspace) ?? [];
    this.table.set(keyspace, all);
    const from = firstWhere(all, ({ span }) => compareEndKeys(span.endKey, startKey) > 0);
    const to = firstWhere(all, ({ span }) => !!endKey && compareBytes(span.startKey, endKey) >= 0);
    const added = ranges.map((range) => ({ ...range, keyspace }));
    for (const old of all.splice(from, to - from, ...added)) this.#finished.delete(old);
    for (const range of added) if (range.order !== "serve") void this.#carryOut(range);
  }

  async #carryOut(range: HeldRange): Promise<void> {
    const { release, take } = this.#ports;
    const outcome = await (range.order === "take" ? take?.(range) : release?.(range));
    if (this.rangeOf(range.keyspace, range.span.startKey) !== range) return;
    this.#finished.set(range, outcome === false ? "refused" : "done");
    this.hurry();
  }

  #setTimer(ms: number, run: () => void): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#ports.after(ms, run);
  }
}

function firstWhere<T>(sorted: readonly T[], isPast: (item: T) => boolean): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isPast(sorted[middle] as T)) high = middle;
    else low = middle + 1;
  }
  return low;
}
