/**
 * The storage nodes that a cache sends to: where each one is, and whether it answers. Ranges name
 * their node by a number, so a new address is one change however many ranges the node owns.
 */

import type { NodeAddresses } from "../../../../common/wire/api.ts";
import type { GroupId } from "../../../../common/base/brands.ts";

/** A storage node has answered nobody in this cache. */
export interface Silence {
  /** When the first unanswered request was sent, and when the last. */
  readonly sinceMs: number;
  lastMs: number;
  /** Before this the directory is not asked about any of the node's ranges. */
  askAtMs: number;
  /** The same, as long as a watch is heard. */
  watchedAskAtMs: number;
  /** When the node was last found to have lost a range, which puts its others in doubt too. */
  lostRangeAtMs: number;
  /** The node still owned a range when its lease would have been over, had it died. */
  hasOutlivedLease: boolean;
  /** A connection was refused, or another program has answered, so the node is not merely slow. */
  isGone: boolean;
}

export class Target {
  readonly nodeId: string;
  /** From 1; 0 once the cache has dropped it. */
  number: number;
  /** The newest word about them. */
  told: NodeAddresses | undefined;
  /** undefined: its last word is newer than any request that it has left unanswered. */
  silence: Silence | undefined;
  /** When it last responded. `answeredAtMs` also counts the requests that nobody waited for. */
  heardAtMs: number = -Infinity;
  #book: Targets;
  /** Of the last word of each shard. */
  readonly #toldAt = new Map<GroupId, number>();
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #turn = 0;

  constructor(nodeId: string, number: number, book: Targets) {
    this.#book = book;
    this.nodeId = nodeId;
    this.number = number;
  }

  /** The same list for as long as they are the same. Empty: not known. */
  get addresses(): readonly string[] {
    return this.#book.addresses[this.number] as readonly string[];
  }

  /** The one to try: the first, until that fails. */
  get address(): string | undefined {
    return this.#book.preferred[this.number];
  }

  /**
   * Answers whether the addresses have changed. An older word changes nothing. The words of two
   * shards have no order, but every change reaches every shard, so the last one heard is right.
   */
  learn(told: NodeAddresses, group?: GroupId): boolean {
    const known = this.told;
    const later = told.owner.incarnation - (known?.owner.incarnation ?? -1);
    const toldAt = group === undefined ? known?.revision : this.#toldAt.get(group);
    if ((later || told.revision - (toldAt ?? 0)) < 0) return false;
    if (group !== undefined) this.#toldAt.set(group, told.revision);
    this.told = told;
    if (later > 0) this.silence = undefined;
    if (told.addresses.join(" ") === this.addresses.join(" ")) return false;
    this.#book.addresses[this.number] = told.addresses;
    this.silence = undefined;
    this.#prefer(0);
    return true;
  }

  get answeredAtMs(): number {
    return this.#answeredAtMs;
  }

  /** A refusal is an answer, too: who is overloaded is not dead. */
  noteAnswer(nowMs: number): void {
    this.#answeredAtMs = nowMs;
    this.silence = undefined;
  }

  /** The node was not found at the address. Of many who say so, the first moves on to the next. */
  noteSilence(address: string, sentMs: number, patienceMs: number): void {
    if (sentMs < this.#answeredAtMs || address !== this.address) return;
    this.#prefer((this.#turn + 1) % this.addresses.length);
    const askAtMs = sentMs + patienceMs;
    this.silence ??= {
      sinceMs: sentMs,
      lastMs: sentMs,
      askAtMs,
      watchedAskAtMs: 0,
      lostRangeAtMs: -Infinity,
      hasOutlivedLease: false,
      isGone: false,
    };
    this.silence.lastMs = sentMs;
  }

  /** A node that has left has handed its ranges over, so the directory is asked once right away. */
  noteGone(): void {
    if (this.silence === undefined || this.silence.isGone) return;
    this.silence.isGone = true;
    this.silence.askAtMs = 0;
  }

  /** A request may still hold it, and must not see the node that gets its number. */
  detach(): void {
    [this.#book, this.number] = [new Targets(), 0];
  }

  #prefer(turn: number): void {
    this.#turn = turn;
    this.#book.preferred[this.number] = this.addresses[turn];
  }
}

export class Targets {
  /** By number, less one. undefined: the number is free. */
  readonly all: (Target | undefined)[] = [];
  /** By number, 0 being nobody: side by side, so that making a route reads no target. */
  nodeIds: (string | undefined)[] = [undefined];
  readonly addresses: (readonly string[])[] = [[]];
  readonly preferred: (string | undefined)[] = [undefined];
  /** The nodes that may be dropped. Any use takes a node out. */
  unused: Set<Target> | undefined;
  readonly #byId = new Map<string, Target>();
  readonly #free: number[] = [];

  get size(): number {
    return this.#byId.size;
  }

  find(nodeId: string): Target | undefined {
    return this.#byId.get(nodeId);
  }

  of(nodeId: string): Target {
    let target = this.#byId.get(nodeId);
    if (target === undefined) {
      const number = this.#free.pop() ?? this.all.length + 1;
      target = new Target(nodeId, number, this);
      this.preferred[number] = undefined;
      this.nodeIds[number] = nodeId;
      this.addresses[number] = [];
      this.all[number - 1] = target;
      this.#byId.set(nodeId, target);
    }
    this.unused?.delete(target);
    return target;
  }

  /** No row may name them. `nodeIds` is replaced, because older routes still read the old one. */
  drop(targets: readonly Target[]): void {
    this.nodeIds = [...this.nodeIds];
    for (const target of targets) {
      const { nodeId, number } = target;
      this.all[number - 1] = this.nodeIds[number] = this.preferred[number] = undefined;
      this.addresses[number] = [];
      this.#byId.delete(nodeId);
      this.#free.push(number);
      target.detach();
    }
  }
}
