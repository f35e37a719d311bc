// A ledger application under faults, whichever way it has joined. Each request adds one entry with
// a name of its own, so the entries show how often it has taken effect.
import { expect } from "vitest";
import { Prng } from "../../../../../src/common/base/prng.ts";
import { CoordinationError } from "../../../../../src/index.ts";
import type { Cadastre, KeyspaceOptions, StorageNode } from "../../../../../src/index.ts";
import { expectedOf } from "../../../../../src/library/client/expected-range.ts";
import { World } from "../../../../kit/virtual/world.ts";
import { there } from "../../../../kit/there.ts";

export const KEYSPACE = "ledger";
export const ACCOUNTS = Array.from({ length: 12 }, (_, at) => `account-${at}`);
const CALLERS = 8;
const FAULT_GAP_MS = 9_000;

export type Fault = "join" | "stop" | "crash" | "split" | "outage";
export type Outcome = "acknowledged" | "notApplied" | "unknown";
export type Send = (account: string, entry: string) => Promise<Outcome>;

export interface Member extends Pick<StorageNode, "leave" | "abandon"> {}

export interface Way {
  readonly terms: KeyspaceOptions;
  /** Default: all of them. */
  readonly faults?: readonly Fault[];
  /** The longest pause of a caller between two requests. Default: 300 ms. */
  readonly pauseMs?: number;
  /** Default: 1. */
  readonly effectsOfRequest?: number;
  /** The application has ensured its keyspace on `cadastre`, and joins without further options. */
  join(cadastre: Cadastre, id: string): Promise<Member>;
  caller(cadastre: Cadastre): Promise<Send>;
  /** Default: `database`. */
  entries?(): Promise<string[]>;
}

export class Ledger extends World {
  readonly prng: Prng;
  /** The shared database's entries by account. */
  readonly database = new Map<string, string[]>(ACCOUNTS.map((account) => [account, []]));
  isDatabaseDown = false;
  /** The faults are over, and every request must be served. */
  isCalm = false;
  readonly crashed = new Set<string>();
  readonly outcomes = new Map<string, Outcome>();
  readonly #members = new Map<string, Member>();
  readonly #done: Fault[] = [];
  #joinCount = 0;

  constructor(seed: number) {
    super();
    this.prng = Prng.fromSeed(seed);
  }

  /** Most steps are quick. A few outlast a client's first repeat, and some a drain. */
  work(): Promise<void> {
    const isSlow = this.prng.chance(0.03);
    return this.pass(isSlow ? this.prng.nextInteger(1_000, 8_000) : this.prng.nextInteger(1, 300));
  }

  /** A handler's whole work. The database records no operation ids. */
  async append(account: string, entry: string): Promise<void> {
    await this.work();
    there(this.database.get(account)).push(entry);
    await this.work();
  }

  /** Returns what is wrong. */
  async check(way: Way): Promise<string[]> {
    // Another service has a keyspace without nodes, which ours must not take.
    await this.cadastre.ensureKeyspace("other", { partitions: 2, data: "none" });
    for (let count = 0; count < 3; count++) await this.#join(way);
    const send = await way.caller(this.cadastre);
    await this.pass(FAULT_GAP_MS);
    let isOver = false;
    const call = async (caller: number): Promise<void> => {
      for (let count = 0; !isOver; count++) {
        const entry = `${caller}.${count}`;
        this.outcomes.set(entry, await send(this.prng.pick(ACCOUNTS), entry));
        await this.pass(this.prng.nextInteger(50, way.pauseMs ?? 300));
      }
    };
    const callers = Array.from({ length: CALLERS }, (_, caller) => call(caller));
    const faults = way.faults ?? ["join", "stop", "crash", "split"];
    for (const left = [...faults, ...faults]; left.length > 0;) {
      await this.pass(FAULT_GAP_MS);
      await this.#inject(way, there(left.splice(left.indexOf(this.prng.pick(left)), 1)[0]));
    }
    await this.pass(2 * FAULT_GAP_MS);
    isOver = true;
    await Promise.all(callers);
    this.isCalm = true;
    for (const account of ACCOUNTS) {
      const outcome = await send(account, `last.${account}`);
      expect(outcome, `${account} after ${this.#done.join()}`).toBe("acknowledged");
      this.outcomes.set(`last.${account}`, outcome);
    }
    return await this.#judge(way);
  }

  async leaveAll(): Promise<void> {
    await Promise.all([...this.#members.values()].map((member) => member.leave()));
  }

  async #judge(way: Way): Promise<string[]> {
    await this.pass(2 * FAULT_GAP_MS);
    const entries = (await way.entries?.()) ?? [...this.database.values()].flat();
    // A request with several effects names them "entry/1", "entry/2" and so on.
    const byRequest = Map.groupBy(entries, (entry) => there(entry.split("/")[0]));
    const wrong: string[] = [];
    for (const [entry, outcome] of this.outcomes) {
      const effects = byRequest.get(entry) ?? [];
      const expected = {
        acknowledged: way.effectsOfRequest ?? 1,
        notApplied: 0,
        unknown: effects.length,
      };
      if (new Set(effects).size < effects.length || effects.length !== expected[outcome])
        wrong.push(`${entry} was ${outcome}, with the effects [${effects.join()}]`);
    }
    const { ranges } = await this.cadastre.client.directory.listRanges({ keyspace: "other" });
    if (ranges.some(({ descriptor }) => descriptor.epoch > 0)) wrong.push("other had an owner");
    const acknowledged = [...this.outcomes.values()].filter((one) => one === "acknowledged");
    expect(acknowledged.length).toBeGreaterThan(Math.max(100, this.outcomes.size / 2));
    return wrong;
  }

  async #inject(way: Way, fault: Fault): Promise<void> {
    this.#done.push(fault);
    if (fault === "split") return await this.#split();
    if (fault === "join") return await this.#join(way);
    if (fault === "outage") {
      // A new node makes the balancer ask for hand-overs, whose flushes fail.
      this.isDatabaseDown = true;
      await this.#join(way);
      await this.pass(5 * FAULT_GAP_MS);
      this.isDatabaseDown = false;
      return;
    }
    const [id, member] = this.prng.pick([...this.#members]);
    this.#members.delete(id);
    if (fault === "crash") this.crashed.add(id);
    await (fault === "crash" ? member.abandon() : member.leave());
    await this.#join(way);
    // The copies of a node that is gone must be rebuilt before the next one goes.
    if (way.terms.replicas !== undefined) await this.pass(4 * FAULT_GAP_MS);
  }

  async #join(way: Way): Promise<void> {
    const [id, cadastre] = [`n${++this.#joinCount}`, this.cluster.connect()];
    await cadastre.ensureKeyspace(KEYSPACE, { partitions: 8, ...way.terms });
    this.#members.set(id, await way.join(cadastre, id));
  }

  /** An operator asks for it, and the owner may refuse. */
  async #split(): Promise<void> {
    const { directory, ownership } = this.cadastre.client;
    const { descriptor } = this.prng.pick(
      (await directory.listRanges({ keyspace: KEYSPACE })).ranges,
    );
    const splitKey = Buffer.concat([descriptor.span.startKey], 8);
    splitKey[0] = there(splitKey[0]) + 8;
    const request = { group: descriptor.group, range: expectedOf(descriptor), splitKey };
    await ownership.splitRange({ ...request, atOnce: false }).catch(outcomeOf);
  }
}

export function outcomeOf(error: unknown): Outcome {
  if (!(error instanceof CoordinationError)) throw error;
  return error.outcome;
}
