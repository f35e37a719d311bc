/**
 * The turns of keys, for the ready store and for state (law 56, decision 0129). A request that may
 * write takes its keys' turns at its first read, and keeps each until its write is queued or its
 * handler ends. All other writes to those keys wait meanwhile, so none comes in between.
 *
 * A key has a line only while some request has its turn. A write to any other key passes at once.
 */

import { hasOpenCall } from "../request/call-chain.ts";
import { lostLease } from "./moving/write-fence.ts";
import { describeKey } from "./node-queue.ts";
import { Rejection } from "../request/context.ts";
import type { Writer } from "./writer.ts";
import type { RunningHandler } from "../request/running-handler.ts";

/** So often a waiting request checks its lease, its caller, and whether it is in a cycle. */
const LOOK_MS = 1_000;
/** A nested run waits so long for its own parent, which may await it in a way that is hidden. */
const PARENT_WAIT_MS_MAX = 10_000;

/** A request in the lines, or a write that belongs to no request. */
interface Party {
  readonly writer: Writer | undefined;
  /** The lines that it stands in. */
  readonly names: Set<string>;
  /** Called when its place in a line has changed. */
  readonly wakers: Set<() => void>;
}

export interface TurnRules {
  /** A nested run that its parent awaits shares the parent's turn. Otherwise it is a cycle. */
  readonly isShared: boolean;
  /** The remedy for a cycle. */
  readonly advice: string;
}

export class Turns {
  readonly #rules: TurnRules;
  /** By the name of the key's row. The first in a line has the turn. */
  readonly #lines = new Map<string, Party[]>();
  readonly #parties = new WeakMap<Writer, Party>();
  /** The waiting parties that a handler with a turn awaits. Only they can close a cycle. */
  readonly #awaited = new Set<Party>();

  constructor(rules: TurnRules) {
    this.#rules = rules;
  }

  get isEmpty(): boolean {
    return this.#lines.size === 0;
  }

  /**
   * Resolves when the request has the turn of `name`. Its first read joins the lines of all its
   * keys at once, so that any two requests stand in the same order in all of them.
   */
  async take(writer: Writer, name: string, allNames: () => readonly string[]): Promise<void> {
    const party = this.#partyOf(writer);
    const names = party.names.size === 0 ? allNames() : [name];
    const { handler } = writer;
    if (handler !== undefined) {
      handler.openCalls ??= new Set();
      handler.waitingChains = this.#chainsBehind.bind(this, party);
    }
    this.#join(party, names);
    await this.#wait(party, names);
  }

  /** Calls `queue` when no other request has the turn of one of the keys, and passes them on. */
  async write(
    writer: Writer | undefined,
    names: readonly string[],
    queue: () => Promise<void>,
  ): Promise<void> {
    const party = this.#partyOf(writer);
    while (names.some((name) => (this.#lines.get(name)?.[0] ?? party) !== party)) {
      this.#join(party, names);
      await this.#wait(party, names);
    }
    const written = queue();
    this.#leave(party, names);
    return await written;
  }

  #partyOf(writer: Writer | undefined): Party {
    const known = writer && this.#parties.get(writer);
    if (known !== undefined) return known;
    const party: Party = { writer, names: new Set(), wakers: new Set() };
    if (writer !== undefined) this.#parties.set(writer, party);
    if (writer?.handler?.hasEnded === false) {
      writer.handler.onEnd(() => this.#leave(party, party.names));
      writer.handler.onChain = wake.bind(undefined, party);
    }
    return party;
  }

  #chainsBehind(holder: Party): string[] {
    return [...this.#awaited]
      .filter((one) => this.#holdersBefore(one, one.names).includes(holder))
      .map((one) => handlerOf(one)?.chain ?? "");
  }

  /**
   * A nested run that its parent awaits goes ahead of that parent, and so shares its turn. Another
   * request that a holder awaits goes ahead of those that hold nobody up, if it has one key.
   */
  #join(party: Party, names: readonly string[]): void {
    const isNested = this.#rules.isShared && handlerOf(party)?.setting.parent !== undefined;
    const isUrgent = isAwaited(party) && names.length === 1 && party.names.size === 0;
    for (const name of names) {
      if (party.names.has(name)) continue;
      party.names.add(name);
      const line = this.#lines.get(name) ?? [];
      this.#lines.set(name, line);
      let at = isNested ? line.findIndex((one) => isBelow(party, one) && awaits(one, party)) : -1;
      if (at < 0 && isUrgent) at = line.findIndex((one, place) => place > 0 && isIdle(one));
      line.splice(at < 0 ? line.length : at, 0, party);
    }
  }

  #leave(party: Party, names: Iterable<string>): void {
    for (const name of names) {
      if (!party.names.delete(name)) continue;
      const line = this.#lines.get(name) ?? [];
      const at = line.indexOf(party);
      line.splice(at, 1);
      if (line[0] === undefined) this.#lines.delete(name);
      else if (at === 0) wake(line[0]);
    }
    wake(party);
  }

  /** Throws a Rejection, and leaves the lines, if the wait has no hope or no use. */
  async #wait(party: Party, names: readonly string[]): Promise<void> {
    const handler = handlerOf(party);
    for (let waitedMs = 0; ;) {
      const holders = this.#holdersBefore(party, names);
      // After a long wait the caller may have gone, and would never learn of the write.
      if (holders.length === 0 && (waitedMs === 0 || handler?.setting.isWanted() !== false)) return;
      // The store refuses the write of a request without a lease, so its turn protects nothing.
      const deposed = holders.find(hasLostLease);
      if (deposed !== undefined) {
        this.#leave(deposed, deposed.names);
        continue;
      }
      const objection = this.#objection(party, holders, waitedMs);
      if (objection !== undefined) {
        this.#leave(party, names);
        throw objection;
      }
      if (isAwaited(party)) this.#awaited.add(party);
      await new Promise<void>((resolve) => {
        const resume = (): void => {
          party.wakers.delete(resume);
          cancel?.();
          resolve();
        };
        const cancel = handler?.setting.timers.after(LOOK_MS, () => {
          waitedMs += LOOK_MS;
          resume();
        });
        party.wakers.add(resume);
      });
      if (party.wakers.size === 0) this.#awaited.delete(party);
    }
  }

  #holdersBefore(party: Party, names: Iterable<string>): Party[] {
    const holders: Party[] = [];
    for (const name of names) {
      const holder = party.names.has(name) ? this.#lines.get(name)?.[0] : undefined;
      if (holder !== undefined && holder !== party) holders.push(holder);
    }
    return holders;
  }

  #objection(party: Party, holders: readonly Party[], waitedMs: number): Rejection | undefined {
    const { writer } = party;
    const key = writer?.contexts[0];
    if (writer?.handler === undefined || key === undefined) return undefined;
    if (hasLostLease(party)) return lostLease();
    if (isAwaited(party) && this.#isInCycle(party, holders)) {
      const message =
        `the calls form a cycle: a handler that has read ${describeKey(key, writer)} awaits ` +
        `this write to it; ${this.#rules.advice}`;
      return new Rejection("INVALID", message, { metadata: { cause: "cycle" } });
    }
    const isStuck = waitedMs >= PARENT_WAIT_MS_MAX && holders.some((one) => isBelow(party, one));
    if (waitedMs === 0 || (!isStuck && writer.handler.setting.isWanted())) return undefined;
    const message = `the request waited for another one that has read ${describeKey(key, writer)}`;
    const reason = writer.hasWritten ? "UNCERTAIN" : "TRANSIENT";
    return new Rejection(reason, `${message}; try it again`, { retryAfterMs: 1 });
  }

  /** Whether one of the holders cannot go on before `party` has, as far as this store can see. */
  #isInCycle(party: Party, holders: readonly Party[]): boolean {
    const blocking = new Set(holders);
    for (const one of blocking) {
      if (one === party || awaits(one, party)) return true;
      for (const holder of this.#holdersBefore(one, one.names)) blocking.add(holder);
      if (!handlerOf(one)?.openCalls?.size) continue;
      for (const callee of this.#awaited) if (awaits(one, callee)) blocking.add(callee);
    }
    return false;
  }
}

function handlerOf({ writer }: Party): RunningHandler | undefined {
  return writer?.handler;
}

/** Whether a handler that has a turn awaits the party. */
function isAwaited(party: Party): boolean {
  return Boolean(handlerOf(party)?.chain);
}

/** Whether the party holds nobody up, and has no nested run that shares its turn. */
function isIdle(party: Party): boolean {
  return !isAwaited(party) && !handlerOf(party)?.openCalls?.size;
}

function wake({ wakers }: Party): void {
  for (const resume of wakers) resume();
}

function hasLostLease({ writer }: Party): boolean {
  return writer?.admission.assertStillHeld().ok === false;
}

function awaits(caller: Party, callee: Party): boolean {
  const openCalls = handlerOf(caller)?.openCalls;
  return openCalls !== undefined && hasOpenCall(handlerOf(callee)?.chain ?? "", openCalls);
}

/** Whether `party` is a nested run of `ancestor`, at any depth. */
function isBelow(party: Party, ancestor: Party): boolean {
  let above = handlerOf(party)?.setting.parent;
  while (above !== undefined && above !== handlerOf(ancestor)) above = above.setting.parent;
  return above !== undefined;
}
