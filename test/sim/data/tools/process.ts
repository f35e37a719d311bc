/** One process of a node that copies with its store's own tool, on a clock of its own. */

import { REVISION_INDEX_LIMIT } from "../../../../src/common/base/brands.ts";
import { bytesToHex } from "../../../../src/common/base/bytes.ts";
import type { Beat, BeatAnswer } from "../../../../src/common/wire/streams/heartbeat.ts";
import type { NodeActivity } from "../../../../src/common/wire/generated/messages.ts";
import {
  decodeToken,
  type Token,
} from "../../../../src/directory/server/features/heartbeat/token.ts";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { CopyingNode, type CopyingPorts, type CopyMessage } from "../../../kit/copying/node.ts";
import { HeartbeatNode, type Line, type LineEvents } from "../../../kit/heartbeat-node.ts";
import { there } from "../../../kit/there.ts";
import type { Admitted, Guarding } from "../../checkers/p16-one-owner.ts";
import type { Guards } from "../../heartbeats/guards.ts";
import type { Lines } from "../../heartbeats/lines.ts";
import { RATES } from "../../heartbeats/profile.ts";
import { show } from "../events.ts";
import type { DataWorld } from "../world.ts";
import type { ToolMachine } from "./machine.ts";

const IDLE_MS = 25;
/** Now and then a request outlasts a whole hand-over. */
const ACCESS_MS = [2, 2, 2, 6, 6, 40, 120];
const ACTIVITY_MS = 2_000;
const FREE_BYTES = 2 ** 40;
const ROW_BYTES = 100;

/** What all such nodes of a seed share. */
interface Surroundings {
  readonly keyspaces: readonly string[];
  readonly guards: Guards;
  readonly lines: Lines;
  readonly wires: { send(sender: ToolProcess, to: string, message: CopyMessage): Promise<boolean> };
  readonly stepMs: number;
  readonly catchUpMs: number;
  onFinalError(process: ToolProcess, reason: string): void;
}

export class ToolProcess implements Guarding {
  readonly name: string;
  readonly clock: ProcessClock;
  readonly node: CopyingNode;
  /** The incarnation, once the process has registered. */
  seat: Token | undefined;
  /** Since the last report of activity, by the range's id. */
  readonly requests = new Map<string, number>();
  readonly #world: DataWorld;
  readonly #nodes: Surroundings;
  readonly #machine: ToolMachine;
  /** When each copy may be listed as done, by its ticket. */
  readonly #dueMs = new Map<string, number>();
  #reportedMs: number;

  constructor(world: DataWorld, nodes: Surroundings, machine: ToolMachine) {
    const { nodeId, store } = machine;
    this.name = nodeId;
    this.#world = world;
    this.#nodes = nodes;
    this.#machine = machine;
    const time = { rate: world.prng.pick(RATES), startMs: world.between(0, 1_000_000) };
    this.clock = new ProcessClock(world.cluster.clock, time);
    this.#reportedMs = this.clock.nowMs();
    const first = world.between(0, 100);
    this.node = new CopyingNode({
      nodeId,
      store,
      identity: { keyspaces: nodes.keyspaces },
      pageSpans: first % 3 === 0 ? 2 : undefined,
      launch: (own) =>
        new HeartbeatNode({
          ...own,
          nowMs: () => this.clock.nowMs(),
          after: (ms, run) => this.clock.after(ms, run),
          dial: (attempt, listener) => this.#dial(first + attempt, listener),
          onAnswer: (answer) => {
            own.onAnswer?.(answer);
            this.#onAnswer(answer);
          },
        }),
      work: (step) => this.#work(step),
      send: (address, message) => nodes.wires.send(this, there(address.split(":")[0]), message),
      amend: (beat) => this.#amend(beat),
    });
  }

  get isDead(): boolean {
    return this.node.heartbeat.exit !== undefined;
  }

  admitted(): Admitted[] {
    const { heartbeat } = this.node;
    return this.#nodes.guards.samples.all.flatMap(({ key, keyspace, name }) => {
      const range = heartbeat.rangeOf(keyspace, key);
      if (range === undefined || !heartbeat.serves(range)) return [];
      const remainingMs = (heartbeat.deadlineOf(range) - this.clock.nowMs()) / this.clock.rate;
      return { name, rangeId: name, epoch: range.epoch, remainingMs };
    });
  }

  admits(name: string): boolean {
    return this.admitted().some((one) => one.name === name);
  }

  #dial(turn: number, listener: LineEvents): Line {
    const { cluster, pacer } = this.#world;
    const enter = (run: () => void): void => this.clock.enter(() => pacer.check(run));
    return this.#nodes.lines.dial(this.name, there(cluster.ids[turn % cluster.ids.length]), {
      onMessage: (answer) => enter(() => listener.onMessage(answer)),
      onEnd: (status, reason) =>
        enter(() => {
          const wasDead = this.isDead;
          listener.onEnd(status, reason);
          if (this.isDead && !wasDead) this.#nodes.onFinalError(this, reason);
        }),
    });
  }

  async #work(step: Parameters<CopyingPorts["work"]>[0]): Promise<void> {
    const { prng } = this.#world;
    const usualMs = step === "access" ? prng.pick(ACCESS_MS) : this.#nodes.stepMs;
    const workMs = prng.nextFraction() * (usualMs + this.#machine.slowMs);
    await this.clock.passing(step === "idle" ? IDLE_MS : workMs);
    if (this.isDead) await new Promise(() => {});
  }

  #amend(beat: Beat): Beat {
    const machine = this.#machine;
    const failing = machine.isUnready ? this.node.heartbeat.served : [];
    const unready = failing.map(({ epoch, id = "" }) => ({ id, epoch, why: "its store fails" }));
    if (unready.length > 0) this.#world.events.count("unready sent");
    const amended = { ...beat, done: this.#dueTickets(beat), unready, activity: this.#activity() };
    if (beat.stored !== undefined) machine.listingBeat = amended;
    return amended;
  }

  /** A cautious node catches up for a while before it lists a copy as done. */
  #dueTickets({ clockMs, copies = [], done }: Beat): Beat["done"] {
    const names = copies.map(({ ticket }) => bytesToHex(ticket));
    for (const name of names)
      if (!this.#dueMs.has(name)) this.#dueMs.set(name, clockMs + this.#nodes.catchUpMs);
    return done.filter((ticket) => clockMs >= (this.#dueMs.get(bytesToHex(ticket)) ?? 0));
  }

  #activity(): NodeActivity | undefined {
    const { isFull, sendsActivity, store } = this.#machine;
    const elapsedMs = Math.floor(this.clock.nowMs() - this.#reportedMs);
    if (!sendsActivity || elapsedMs < ACTIVITY_MS) return undefined;
    this.#reportedMs = this.clock.nowMs();
    const ranges = this.node.heartbeat.ranges.map((range) => {
      const { id = "" } = range;
      const requests = this.requests.get(id) ?? 0;
      const storedBytes = ROW_BYTES * store.rows(range).length;
      return { id, requests, networkBytes: ROW_BYTES * requests, storedBytes };
    });
    this.requests.clear();
    this.#world.events.count("activity sent");
    const disk = { freeBytes: isFull ? 0 : FREE_BYTES, storedBytes: ROW_BYTES * store.rowCount };
    return { elapsedMs, ranges, maxRequestsPerSecond: 0, ...disk };
  }

  #onAnswer({ drops = [], notice, token, updates }: BeatAnswer): void {
    const { events } = this.#world;
    const read = there(decodeToken(token));
    this.seat = read.incarnation ? read : undefined;
    if (notice !== "") events.detail(() => `notice ${this.name}: ${notice}`);
    for (const { keyspace, ranges, span } of updates) {
      const words = ranges.map(({ copy, epoch, order, span: { endKey, startKey } }) => {
        const sent = copy ? [copy.nodeId, short(copy.stamp)] : [];
        return [order, startKey, endKey, short(epoch), ...sent];
      });
      events.say(`${this.name} has in ${keyspace} ${show(span)}: ${show(words)}`);
    }
    for (const { keyspace, span, stamp } of drops)
      events.say(`${this.name} is to drop ${keyspace} ${show(span)} under ${short(stamp)}`);
    this.#nodes.guards.check([this]);
  }
}

/** An epoch or a stamp as its generation and its index. */
export function short(stamp: number): string {
  return `${Math.floor(stamp / REVISION_INDEX_LIMIT)}.${stamp % REVISION_INDEX_LIMIT}`;
}
