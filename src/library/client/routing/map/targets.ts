/**
 * The storage nodes that a cache sends to: where each one is, and whether it answers. Ranges name
 * their node by a number, so a new address is one change however many ranges the node owns.
 */

import { defined } from "../../../../common/base/assert.ts";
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
}

export class Target {
  readonly nodeId: string;
  /** From 1. */
  readonly number: number;
  /** The newest word about them. */
  told: NodeAddresses | undefined;
  /** undefined: its last word is newer than any request that it has left unanswered. */
  silence: Silence | undefined;
  readonly #book: Targets;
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
    };
    this.silence.lastMs = sentMs;
  }

  #prefer(turn: number): void {
    this.#turn = turn;
    this.#book.preferred[this.number] = this.addresses[turn];
  }
}

export class Targets {
  /** By number, less one. */
  readonly all: Target[] = [];
  /** By number, 0 being nobody: side by side, so that making a route reads no target. */
  readonly nodeIds: (string | undefined)[] = [undefined];
  readonly addresses: (readonly string[])[] = [[]];
  readonly preferred: (string | undefined)[] = [undefined];
  readonly #byId = new Map<string, Target>();

  find(nodeId: string): Target | undefined {
    return this.#byId.get(nodeId);
  }

  of(nodeId: string): Target {
    let target = this.#byId.get(nodeId);
    if (target === undefined) {
      target = new Target(nodeId, this.all.length + 1, this);
      this.preferred.push(undefined);
      this.nodeIds.push(nodeId);
      this.addresses.push([]);
      this.all.push(target);
      this.#byId.set(nodeId, target);
    }
    return target;
  }

  at(number: number): Target {
    return defined(this.all[number - 1], "a range names a known node");
  }
}
