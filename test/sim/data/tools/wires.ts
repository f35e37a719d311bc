/**
 * The network of the copy tools, with the cuts and mishaps of `Links`. It remembers every message,
 * so that any of them can arrive again long after its sender has lost the range.
 */

import { spansOverlap } from "../../../../src/common/base/span.ts";
import type { CopyMessage } from "../../../kit/copying/node.ts";
import { show } from "../events.ts";
import { type DataWorld, inside } from "../world.ts";
import type { ToolMachine } from "./machine.ts";
import { short, type ToolProcess } from "./process.ts";

const NO_ANSWER_MS = 1_000;
const LATE_MS = [20, 200, 700, 4_000];

interface Receivers {
  readonly processes: ReadonlyMap<string, ToolProcess>;
  machineOf(id: string): ToolMachine;
}

export class Wires {
  /** This share of the batches that arrive is followed by a batch of an earlier copy. */
  echoShare = 0;
  readonly #world: DataWorld;
  readonly #nodes: Receivers;

  constructor(world: DataWorld, nodes: Receivers) {
    this.#world = world;
    this.#nodes = nodes;
  }

  send(sender: ToolProcess, to: string, message: CopyMessage): Promise<boolean> {
    const silence = sender.clock.passing(NO_ANSWER_MS).then(() => false);
    return Promise.race([inside(sender.clock, this.#carry(sender.name, to, message)), silence]);
  }

  /** An earlier copy reaches the node again, with or without its first message. */
  async replayCopy(to: string): Promise<void> {
    const { events, prng } = this.#world;
    const { store } = this.#nodes.machineOf(to);
    if (store.sent.length === 0) return;
    const { keyspace, stamp } = prng.pick(store.sent);
    const messages = store.sent.filter((one) => one.keyspace === keyspace && one.stamp === stamp);
    events.act("copy replayed", `${keyspace} ${short(stamp)} to ${to}`);
    for (const message of messages.slice(prng.pick([0, 1]))) {
      if (this.#nodes.machineOf(to).store !== store) return;
      await Promise.race([this.#deliver(to, message), this.#world.pass(NO_ANSWER_MS)]);
    }
  }

  async #carry(from: string, to: string, message: CopyMessage): Promise<boolean> {
    const world = this.#world;
    const { store } = this.#nodes.machineOf(to);
    // No connection outlasts the store at its end.
    const deliver = async (): Promise<boolean> =>
      this.#nodes.machineOf(to).store === store && (await this.#deliver(to, message));
    store.sent.push(message);
    if (!(await this.#cross(from, to))) return false;
    if (this.#befalls("repeated", from, to))
      world.pacer.inBackground(world.pass(world.prng.pick(LATE_MS)).then(deliver));
    const isTaken = await deliver();
    if (isTaken && message.kind === "rows" && world.prng.chance(this.echoShare))
      this.#echo(to, message);
    return (await this.#cross(to, from)) && isTaken;
  }

  #echo(to: string, { keyspace, span, stamp }: CopyMessage): void {
    const { events, pacer, prng } = this.#world;
    const earlier = this.#nodes
      .machineOf(to)
      .store.sent.filter((one) => one.kind === "rows" && one.keyspace === keyspace)
      .filter((one) => one.stamp < stamp && spansOverlap(one.span, span));
    if (earlier.length === 0) return;
    events.count("old batch amid a copy");
    pacer.inBackground(this.#deliver(to, prng.pick(earlier)));
  }

  async #deliver(to: string, message: CopyMessage): Promise<boolean> {
    const { events } = this.#world;
    const receiver = this.#nodes.processes.get(to);
    if (receiver === undefined || receiver.isDead) return false;
    const isTaken = await receiver.node.receive(message);
    events.count(`${message.kind} ${isTaken ? "taken" : "rejected"}`);
    events.detail(() => `copy ${show(message)} is ${isTaken ? "taken" : "rejected"}`);
    return isTaken;
  }

  /** Resolves to false if the connection is reset, and never if the message is lost. */
  async #cross(from: string, to: string): Promise<boolean> {
    const world = this.#world;
    await world.pass(world.between(0, 3));
    if (world.links.isCut(from, to) || this.#befalls("lost", from, to)) await new Promise(() => {});
    if (this.#befalls("late", from, to)) await world.pass(world.prng.pick(LATE_MS));
    return !this.#befalls("reset", from, to);
  }

  #befalls(mishap: "lost" | "late" | "reset" | "repeated", from: string, to: string): boolean {
    const isHit = this.#world.links.befalls(mishap, from, to);
    if (isHit) this.#world.events.count(`copy message ${mishap}`);
    return isHit;
  }
}
