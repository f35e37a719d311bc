/**
 * What an operator does about the members of a cluster while it works: one server takes the place
 * of another, or one is added and one is removed. Every change is one command, run again until it
 * is through, as its manual says; now and then the operator's machine dies in the middle of it. One
 * change at a time. What was begun must be through soon after all is healed.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { delay } from "../../kit/processes/waiting.ts";
import type { Violation } from "../checks/violation.ts";

/** The cluster, as far as its members are concerned. */
export interface ChangingCluster {
  /** The members, and who is about to become one or has just been one. */
  readonly ids: readonly number[];
  readonly hasSpare: boolean;
  /** Starts a server that waits to be added; undefined: none is left. */
  startSpare(): Promise<{ readonly id: number; readonly grpc: string } | undefined>;
  /** Ends a server for good. */
  retire(id: number): Promise<void>;
  /** `cadastre cluster ...`; undefined: it is done, else what it says. Killed in the end. */
  operate(args: readonly string[], patienceMs: number): Promise<string | undefined>;
}

export interface MemberChangesOptions {
  readonly cluster: ChangingCluster;
  /** All is healed by then. */
  readonly healedAtMs: number;
  readonly say: (line: string) => void;
  readonly nowMs?: () => number;
  readonly sleep?: (ms: number) => Promise<void>;
}

/**
 * From the last healing until a change is through: a command that has hung since before it, and one
 * that elects, sends a snapshot and changes two groups, on a machine that has other work as well.
 */
export const CHANGE_MS = 30_000;
/** Before the healing; what begins later would mostly be done in peace. */
const LAST_BEGINNING_MS = 10_000;
const PATIENCE_MS = 15_000;
const AGAIN_MS = 300;
/** Some commands end in the middle of what they do. */
const DIES_CHANCE = 0.3;
const DIES_AFTER_MS = { min: 300, max: 3_000 } as const;
const DEAD_CHANCE = 0.4;
/** A removed server lives on for so long at most, and a dead one is missed for so long. */
const LINGERS_MS_MAX = 2_000;

export class MemberChanges {
  /** How many are through, by name. */
  readonly completed: Map<string, number> = new Map();
  readonly violations: Violation[] = [];
  readonly #options: MemberChangesOptions;
  readonly #nowMs: () => number;
  readonly #sleep: (ms: number) => Promise<void>;
  /** Ends when nobody is at work. */
  #turn: Promise<unknown> = Promise.resolve();
  /** Of the present change. */
  #begunAtMs = 0;
  /** The first harm has its turn however late: slow changes before it would crowd it out. */
  #isHarmOwed = true;

  constructor(options: MemberChangesOptions) {
    this.#options = options;
    this.#nowMs = options.nowMs ?? (() => performance.now());
    this.#sleep = options.sleep ?? delay;
  }

  /**
   * Another server takes the place of this one, which is dead already now and then. Answers what
   * was done.
   */
  replace(wanted: number, prng: Prng): Promise<string | undefined> {
    return this.#inTurn(async () => {
      const old = this.#present(wanted, prng);
      if (prng.chance(DEAD_CHANCE)) {
        await this.#options.cluster.retire(old);
        await this.#sleep(LINGERS_MS_MAX * prng.nextFraction());
      }
      return this.#replace(old, prng);
    });
  }

  /** The same after `harm`, which answers whether it has made that necessary. */
  replaceHarmed(
    wanted: number,
    harm: (id: number) => Promise<boolean>,
    prng: Prng,
  ): Promise<string | undefined> {
    const isOwed = this.#isHarmOwed;
    this.#isHarmOwed = false;
    return this.#inTurn(async () => {
      const old = this.#present(wanted, prng);
      if (!(await harm(old))) return undefined;
      // The harm is a fault like others: the healing is not before its end.
      this.#begunAtMs = this.#nowMs();
      return this.#replace(old, prng);
    }, isOwed);
  }

  /** The cluster grows by one voter, and shrinks by one. */
  addAndRemove(wanted: number, prng: Prng): Promise<string | undefined> {
    return this.#inTurn(async () => {
      const { cluster, say } = this.#options;
      const spare = await cluster.startSpare();
      if (spare === undefined) return undefined;
      say(`to be added: server ${spare.id}`);
      const isAdded = await this.#change(["add", spare.grpc, "--voter"], prng);
      if (!isAdded) return `server ${spare.id}: not added`;
      this.#count("server added");
      const gone = this.#present(wanted, prng);
      say(`to be removed: server ${gone}`);
      const what = `server ${spare.id} added, server ${gone} removed`;
      const isRemoved = await this.#change(["remove", String(gone)], prng);
      if (!isRemoved) return `${what}: not done`;
      this.#count("server removed");
      await this.#retireLater(gone, prng);
      return what;
    });
  }

  async #replace(old: number, prng: Prng): Promise<string | undefined> {
    const { cluster, say } = this.#options;
    const isDead = !cluster.ids.includes(old);
    const spare = await cluster.startSpare();
    if (spare === undefined) return undefined;
    const what = `server ${old}${isDead ? ", dead already," : ""} by server ${spare.id}`;
    say(`to be replaced: ${what}`);
    const isDone = await this.#change(["replace", String(old), spare.grpc], prng);
    if (!isDone) return `${what}: not done`;
    this.#count("server replaced");
    if (!isDead) await this.#retireLater(old, prng);
    return what;
  }

  /** When the one before is through; nothing, if there is no time or no server left. */
  #inTurn(run: () => Promise<string | undefined>, isOwed = false): Promise<string | undefined> {
    const { cluster, healedAtMs } = this.#options;
    const mine = this.#turn.then(() => {
      this.#begunAtMs = this.#nowMs();
      const isEarly = this.#begunAtMs < healedAtMs - LAST_BEGINNING_MS;
      return (isEarly || isOwed) && cluster.hasSpare ? run() : undefined;
    });
    this.#turn = mine.catch(() => {});
    return mine;
  }

  /** It may have gone while others had their turn. */
  #present(wanted: number, prng: Prng): number {
    const { ids } = this.#options.cluster;
    return ids.includes(wanted) ? wanted : prng.pick(ids);
  }

  /** The same command until it is done. */
  async #change(args: readonly string[], prng: Prng): Promise<boolean> {
    const { cluster, healedAtMs } = this.#options;
    let patienceMs = PATIENCE_MS;
    if (prng.chance(DIES_CHANCE)) {
      patienceMs = prng.nextInteger(DIES_AFTER_MS.min, DIES_AFTER_MS.max);
    }
    for (;;) {
      const failure = await cluster.operate(args, patienceMs);
      if (failure === undefined) return true;
      if (this.#nowMs() > Math.max(healedAtMs, this.#begunAtMs) + CHANGE_MS) {
        const what = `cluster ${args.join(" ")}: not done ${CHANGE_MS} ms after the healing`;
        this.violations.push({ check: "members", what: `${what}: ${failure}` });
        return false;
      }
      patienceMs = PATIENCE_MS;
      await this.#sleep(AGAIN_MS);
    }
  }

  async #retireLater(id: number, prng: Prng): Promise<void> {
    await this.#sleep(LINGERS_MS_MAX * prng.nextFraction());
    await this.#options.cluster.retire(id);
  }

  #count(what: string): void {
    this.completed.set(what, (this.completed.get(what) ?? 0) + 1);
  }
}
