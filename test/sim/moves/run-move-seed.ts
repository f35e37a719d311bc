/**
 * One seed of the move simulation: a range is moved under load, and at one step of the move one
 * party is killed or frozen. Consecutive seeds go through every combination; the rest (how many
 * copies, how long the fault lasts, all delays) is drawn from the seed.
 */

import type { MoveRecord } from "../../../src/machine/shard/moves/records.ts";
import type { RangeRecord } from "../../../src/machine/shard/types.ts";
import { there } from "../../there.ts";
import { must } from "../must.ts";
import { SeedFailure } from "../seed-failure.ts";
import { SHARD } from "../virtual-cluster.ts";
import { Appenders, MOVED_DATA } from "./appenders.ts";
import { KEYSPACE, MoveWorld } from "./move-world.ts";
import { Pacer } from "./pacer.ts";

const STEPS = ["prepare", "copy", "catchUp", "handOver", "cutover", "settle", "cleanup"] as const;
const PARTIES = ["source", "destination", "replica", "leader"] as const;
const FAULTS = ["killed", "frozen"] as const;

export const CASES = PARTIES.flatMap((party) =>
  FAULTS.flatMap((fault) => STEPS.map((step) => ({ step, party, fault }))),
);

const SOURCE_KEEPS = 33;
const MOVE_ENDS = 34;

const LEASE_MS = 3_000;
const NODE_IDS = ["a", "b", "c", "d", "e"];
const HOT_KEYS = ["apple", "mango", "zebra"];
const COLD_KEYS = Array.from({ length: 20 }, (_, at) => `cold-${at}`);

export interface MoveRun {
  /** The step that the move was at when the fault came. */
  readonly struckAt: string;
  readonly ended: string;
  readonly acknowledged: number;
  readonly virtualMs: number;
}

export function caseOf(seed: number): (typeof CASES)[number] {
  return there(CASES[seed % CASES.length]);
}

export async function runMoveSeed(seed: number): Promise<MoveRun> {
  try {
    return await new MoveSimulation(seed).run();
  } catch (error) {
    const { fault, party, step } = caseOf(seed);
    const what = `${error instanceof Error ? error.message : "?"} (${party} ${fault} at ${step})`;
    throw new SeedFailure({ seed, what, troubles: [] }, `seed ${seed}: ${what}`, error);
  }
}

class MoveSimulation {
  readonly #case: (typeof CASES)[number];
  readonly #world: MoveWorld;
  readonly #copies: number;
  readonly #pacer: Pacer;
  #isWriting = true;

  constructor(seed: number) {
    this.#case = caseOf(seed);
    this.#world = new MoveWorld(seed);
    this.#pacer = new Pacer(this.#world.cluster.clock, {
      onLate: (what) => {
        const state = JSON.stringify({ step: this.#move?.step, copies: this.#range.replicas });
        must(false, MOVE_ENDS, `${what}; ${state}`);
      },
    });
    this.#copies = this.#world.between(this.#case.party === "replica" ? 2 : 1, 3);
  }

  async run(): Promise<MoveRun> {
    const world = this.#world;
    const load = await this.#setUp();
    const writers = Promise.all(HOT_KEYS.map((key) => this.#keepAppending(load, key)));
    this.#pacer.inBackground(writers);
    const { owner, replicas } = this.#range;
    const source = there(owner).nodeId;
    const holders = [source, ...replicas.map(({ nodeId }) => nodeId)];
    const destination = there(NODE_IDS.find((id) => !holders.includes(id)));
    // A slow destination lags, which is when a wrong cutover or failover loses writes.
    const slowMs = world.between(0, 1) * world.between(20, 40);
    world.slowMs.set(destination, this.#case.step === "catchUp" ? 150 : slowMs);
    const {
      descriptorRevision: expectedDescriptorRevision,
      epoch: expectedEpoch,
      rangeId,
    } = this.#range;
    const range = { rangeId, expectedEpoch, expectedDescriptorRevision };
    const settleMs = world.between(300, 1_500);
    const { moves } = world.cadastre.client;
    this.#pacer.inBackground(moves.startMove({ ...range, toNodeId: destination, settleMs }));

    const wanted = STEPS.indexOf(this.#case.step);
    const reached = (): number => STEPS.findIndex((step) => step === this.#move?.step);
    if (this.#case.step === "catchUp") {
      // The owner reports this step only if it lasts, so the snapshot needs a backlog behind it.
      const copied = there(world.stores.get(destination));
      await this.#pacer.until("the copy begins", 5, () => [...copied.entries(KEYSPACE)].length > 0);
      for (const padding of [2_000, 0]) {
        await this.#pacer.wait(Promise.all(COLD_KEYS.map((key) => load.append(key, padding))));
      }
    }
    await this.#pacer.until("the move reaches its step", 1, () => reached() >= wanted);
    world.slowMs.set(destination, slowMs);
    const { moveId, step: struckAt } = there(this.#move);
    const undo = await this.#strike({
      source,
      destination,
      replica: holders.findLast((id) => id !== source),
    });
    const healAtMs = this.#nowMs + there([200, 1_500, 2 * LEASE_MS][world.between(0, 2)]);
    const watching = (isOver: () => boolean) => (): boolean => {
      this.#checkSource(load, moveId, source);
      return isOver();
    };
    await this.#pacer.until(
      "time passes",
      10,
      watching(() => this.#nowMs >= healAtMs),
    );
    this.#pacer.inBackground(undo());
    await this.#pacer.until(
      "the move ends, and the range has all its copies",
      10,
      watching(() => this.#isAtRest),
    );

    this.#isWriting = false;
    await this.#pacer.wait(writers);
    await this.#checkData(load);
    const { step: ended } = (await this.#pacer.wait(moves.getMove({ moveId }))).move;
    return { struckAt, ended, acknowledged: load.acknowledgedCount, virtualMs: this.#nowMs };
  }

  get #nowMs(): number {
    return this.#world.cluster.clock.nowMs();
  }

  get #range(): RangeRecord {
    const [keyspace] = this.#world.shard.keyspaces.values();
    const [slot] = there(keyspace).ranges.values();
    return there(slot).record;
  }

  get #move(): MoveRecord | undefined {
    return this.#world.shard.moves.of(this.#range.rangeId);
  }

  get #isAtRest(): boolean {
    const { acceptedEpoch, epoch, owner, replicas } = this.#range;
    const isServed = owner !== undefined && acceptedEpoch === epoch;
    const hasCopies = Math.max(1, replicas.length) === this.#copies;
    return isServed && hasCopies && replicas.every(({ inSync }) => inSync) && !this.#move;
  }

  async #setUp(): Promise<Appenders> {
    const world = this.#world;
    const replicas = this.#copies > 1 ? { replicas: this.#copies } : {};
    const options = { kind: "range", data: "local", placement: "auto", ...replicas } as const;
    await this.#pacer.wait(
      world.cadastre.ensureKeyspace(KEYSPACE, { ...options, leaseMs: LEASE_MS }),
    );
    await this.#pacer.wait(Promise.all(NODE_IDS.map((id) => world.start(id))));
    const load = new Appenders(world, await this.#pacer.wait(world.cadastre.routes(KEYSPACE)));
    await this.#pacer.until("the range has its copies", 10, () => this.#isAtRest);
    await this.#pacer.wait(Promise.all(COLD_KEYS.map((key) => load.append(key, 1_000))));
    // Every node has checked in by now, so each can be a destination.
    await this.#pacer.wait(world.pass(1_100));
    return load;
  }

  async #keepAppending(load: Appenders, key: string): Promise<void> {
    while (this.#isWriting) {
      await load.append(key);
      // A slow destination must be able to catch up.
      const isMoving = this.#move !== undefined && this.#case.step !== "catchUp";
      await this.#world.pass(this.#world.between(0, isMoving ? 30 : 300));
    }
  }

  async #strike(nodes: Record<string, string | undefined>): Promise<() => Promise<void>> {
    const { fault, party } = this.#case;
    const world = this.#world;
    if (party !== "leader") return world.strikeNode(there(nodes[party]), fault);
    return world.strikeServer(await world.cluster.leader(SHARD), fault);
  }

  /** Until a move has settled, its source has the data, so that the move can be reversed. */
  #checkSource(load: Appenders, moveId: number, source: string): void {
    const move = this.#move;
    if (move?.moveId !== moveId || move.step === "cleanup") return;
    const isWhole = load.isAllIn(there(this.#world.stores.get(source)), COLD_KEYS);
    must(isWhole, SOURCE_KEEPS, `${source} has deleted its copy during step ${move.step}`);
  }

  /** Every key takes one more write, which shows its whole value. Then every copy has all. */
  async #checkData(load: Appenders): Promise<void> {
    const served = await this.#pacer.wait(Promise.all(load.keys.map((key) => load.append(key))));
    must(served.every(Boolean), MOVE_ENDS, "the range is not served after the move");
    for (const { inSync, nodeId } of this.#range.replicas) {
      const hasAll = load.isAllIn(there(this.#world.stores.get(nodeId)));
      must(hasAll || !inSync, MOVED_DATA, `${nodeId} is in sync, and lacks an acknowledged write`);
    }
    load.checkOneWriter();
  }
}
