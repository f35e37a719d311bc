/**
 * One process of a Heartbeat node, on a clock of its own. Every key that it serves counts as having
 * a running request, which ends only with the range's release or deadline.
 *
 * A clone gets no requests and gives nothing up, because the cluster cannot tell whose word it
 * hears until the two have diverged (law 13).
 */

import type { BeatAnswer } from "../../../src/common/wire/streams/heartbeat.ts";
import type { Owner } from "../../../src/directory/machine/shard/types.ts";
import { decodeToken, type Token } from "../../../src/directory/server/features/heartbeat/token.ts";
import type { EpochMap } from "../../../src/library/fence/epochs/epoch-map.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";
import {
  HeartbeatNode,
  type HeldRange,
  type Line,
  type LineEvents,
} from "../../kit/heartbeat-node.ts";
import { there } from "../../kit/there.ts";
import type { SampleKeys } from "../actors/keyspaces.ts";
import type { Admitted, Guarding } from "../checkers/p16-one-owner.ts";
import { ONE_OWNER } from "../data/checks/properties.ts";
import { show } from "../data/events.ts";
import { must } from "../properties/must.ts";
import type { Lines, LineWorld } from "./lines.ts";

const WORK_MS = [0, 1, 1, 20, 20, 300, 2_000];
const REFUSED_SHARE = 0.04;

export interface ProcessWorld extends LineWorld {
  readonly samples: SampleKeys;
  readonly rates: readonly number[];
  /** Called after each answer, since nothing else lets a process admit more. */
  readonly look: (process: HeartbeatProcess) => void;
}

/** What outlives a node's processes. */
export interface Machine {
  readonly nodeId: string;
  readonly epochs: EpochMap;
  /** Whether the node takes an epoch of a keyspace. It never changes its mind. */
  readonly verdicts: Map<string, boolean>;
  starts: number;
}

export class HeartbeatProcess implements Guarding {
  readonly name: string;
  readonly machine: Machine;
  readonly clock: ProcessClock;
  readonly node: HeartbeatNode;
  readonly isClone: boolean;
  /** It is a clone, or has had one. */
  isTwofold: boolean;
  token: Token | undefined;
  server = 0;
  readonly #world: ProcessWorld;
  readonly #lines: Lines;
  /** The order under which each sample key was last seen, while a request for it runs. */
  readonly #running = new Map<string, HeldRange["order"]>();
  readonly #released = new WeakSet<HeldRange>();

  constructor(world: ProcessWorld, lines: Lines, machine: Machine, original?: HeartbeatProcess) {
    const [{ prng }, { nodeId }] = [world, machine];
    [this.#world, this.#lines, this.machine] = [world, lines, machine];
    this.name = `${nodeId}#${++machine.starts}`;
    const startMs = original?.clock.nowMs() ?? prng.nextInteger(0, 1_000_000);
    this.clock = new ProcessClock(world.clock, { rate: prng.pick(world.rates), startMs });
    const first = prng.nextInteger(0, 100);
    this.node = new HeartbeatNode({
      identity: { nodeId, addresses: [`${nodeId}:1`] },
      nowMs: () => this.clock.nowMs(),
      after: (ms, run) => this.clock.after(ms, run),
      dial: (attempt, listener) => this.#dial(first + attempt, listener),
      take: (range) => this.#take(range),
      release: (range) => this.#release(range),
      onAnswer: (answer) => this.#onAnswer(answer),
    });
    this.isClone = this.isTwofold = original !== undefined;
    if (original === undefined) return;
    original.isTwofold = true;
    [this.node.token, this.token] = [original.node.token, original.token];
  }

  get isDead(): boolean {
    return this.node.exit !== undefined;
  }

  /** The incarnation, once the process has registered. */
  get seat(): Owner | undefined {
    return this.token?.incarnation ? this.token : undefined;
  }

  admitted(): Admitted[] {
    const { clock, node } = this;
    if (this.isDead || this.isClone || node.state === "stopped") return [];
    return this.#world.samples.all.flatMap(({ key, keyspace, name }) => {
      const [range, before] = [node.rangeOf(keyspace, key), this.#running.get(name)];
      this.#running.delete(name);
      if (range === undefined) return [];
      const { epoch, order } = range;
      const remainingMs = (node.deadlineOf(range) - clock.nowMs()) / clock.rate;
      const drains = order === "release" && before !== undefined && !this.#released.has(range);
      if (remainingMs <= 0 || (order !== "serve" && !drains)) return [];
      if (before === "release" && !drains) this.#world.events.count("release called off");
      this.#running.set(name, order);
      return { name, rangeId: name, epoch, remainingMs };
    });
  }

  admits(name: string): boolean {
    return this.admitted().some((one) => one.name === name);
  }

  #dial(turn: number, listener: LineEvents): Line {
    const { events, onBug, serverIds } = this.#world;
    const id = there(serverIds()[turn % serverIds().length]);
    this.server = id;
    events.say(`${this.name} dials server ${id}`);
    const enter = (run: () => void): void =>
      this.clock.enter(() => {
        try {
          run();
        } catch (error) {
          onBug(error);
        }
      });
    return this.#lines.dial(this.machine.nodeId, id, {
      onMessage: (answer) => {
        if (answer.bell) events.count("bell");
        enter(() => listener.onMessage(answer));
      },
      onEnd: (status, reason) => enter(() => listener.onEnd(status, reason)),
    });
  }

  async #take(range: HeldRange): Promise<boolean> {
    const [{ events, prng }, { epochs, verdicts }] = [this.#world, this.machine];
    await this.#work();
    const name = `${range.keyspace}@${range.epoch}`;
    const isTaken = verdicts.get(name) ?? !(this.#lines.noise && prng.chance(REFUSED_SHARE));
    verdicts.set(name, isTaken);
    if (isTaken) epochs.apply(epochs.changeFor([range]));
    events.count(isTaken ? "take" : "refusal");
    return isTaken;
  }

  async #release(range: HeldRange): Promise<void> {
    await this.#work();
    this.#released.add(range);
    this.#world.events.count("release");
    this.admitted();
  }

  #work(): Promise<void> {
    if (this.isClone) return new Promise(() => {});
    return this.clock.passing(this.#lines.noise ? this.#world.prng.pick(WORK_MS) : 1);
  }

  #onAnswer({ leases, notice, token, updates }: BeatAnswer): void {
    const { events, look } = this.#world;
    const before = this.token?.cursors;
    this.token = there(decodeToken(token));
    for (const { group, view } of this.token.cursors) {
      const edition = before?.find((one) => one.group === group)?.view.edition;
      if (edition && edition !== view.edition) events.count("lease renamed");
      if (view.listing !== undefined) events.count("page");
    }
    events.say(`${this.name} at ${this.clock.nowMs().toFixed(0)} gets ${show(leases)} ${notice}`);
    for (const { keyspace, ranges, span } of updates) {
      const words = ranges.map(({ epoch, lease, order, span: { endKey, startKey }, untilMs }) => {
        if (untilMs > 0) events.count("own deadline");
        const isStored = this.machine.epochs.lowWater(keyspace, { startKey, endKey }) >= epoch;
        const what = `${this.name} is to serve epoch ${epoch}, which it has not stored`;
        must(order !== "serve" || isStored, ONE_OWNER, what);
        return [order, startKey, endKey, epoch, lease || untilMs];
      });
      events.say(`${this.name} has in ${keyspace} ${show(span)}: ${show(words)}`);
    }
    look(this);
  }
}
