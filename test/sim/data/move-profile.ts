/**
 * The profile behind `--moves`: a range is moved under load, and at one step of the move one
 * party is killed or frozen. Consecutive seeds go through every combination; the rest (how many
 * copies, how long the fault lasts, all delays) is drawn from the seed.
 */

import { Prng } from "../../../src/common/base/prng.ts";
import type { MoveRecord } from "../../../src/directory/machine/shard/moves/records.ts";
import type { RangeRecord } from "../../../src/directory/machine/shard/types.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { there } from "../../kit/there.ts";
import { must } from "../properties/must.ts";
import { checkAtRest } from "./checks/copy-checks.ts";
import { KEYSPACE, LEASE_MS, NODE_IDS } from "./layout.ts";
import { Load } from "./load.ts";
import type { Pacer } from "./pacer.ts";
import { SOURCE_KEEPS } from "./checks/properties.ts";
import type { DataWorld, Profile } from "./world.ts";

const STEPS = ["prepare", "copy", "catchUp", "handOver", "cutover", "settle", "cleanup"] as const;
const PARTIES = ["source", "destination", "replica", "leader"] as const;
const FAULTS = ["killed", "frozen"] as const;

export const CASES = PARTIES.flatMap((party) =>
  FAULTS.flatMap((fault) => STEPS.map((step) => ({ step, party, fault }))),
);

const HOT_KEYS = ["apple", "mango", "zebra"];
const COLD_KEYS = Array.from({ length: 20 }, (_, at) => `cold-${at}`);

export function moveProfile(seed: number): Profile {
  const chosen = there(CASES[seed % CASES.length]);
  const replicas = Prng.fromSeed(seed).nextInteger(chosen.party === "replica" ? 2 : 1, 3);
  return { options: { replicas }, run: (world) => new MoveRun(world, chosen).run() };
}

class MoveRun {
  readonly #case: (typeof CASES)[number];
  readonly #world: DataWorld;
  readonly #pacer: Pacer;
  #isWriting = true;

  constructor(world: DataWorld, chosen: (typeof CASES)[number]) {
    this.#case = chosen;
    this.#world = world;
    this.#pacer = world.pacer;
  }

  async run(): Promise<void> {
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
    world.links.slowMs.set(destination, this.#case.step === "catchUp" ? 150 : slowMs);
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
      const copied = world.diskOf(destination).store;
      await this.#pacer.until("the copy begins", 5, () => [...copied.entries(KEYSPACE)].length > 0);
      for (const padding of [2_000, 0]) {
        await this.#pacer.wait(
          Promise.all(COLD_KEYS.map((key) => load.write("append", key, { padding }))),
        );
      }
    }
    await this.#pacer.until("the move reaches its step", 1, () => reached() >= wanted);
    world.links.slowMs.set(destination, slowMs);
    const { moveId, step: struckAt } = there(this.#move);
    world.events.act(`fault at ${struckAt}`, `(${this.#case.party})`);
    const undo = await this.#strike({
      source,
      destination,
      replica: holders.findLast((id) => id !== source),
    });
    const healAtMs = world.nowMs + there([200, 1_500, 2 * LEASE_MS][world.between(0, 2)]);
    const watching = (isOver: () => boolean) => (): boolean => {
      this.#checkSource(load, moveId, source);
      return isOver();
    };
    await this.#pacer.until(
      "time passes",
      10,
      watching(() => world.nowMs >= healAtMs),
    );
    this.#pacer.inBackground(undo());
    await this.#pacer.until(
      "the move ends, and the range has all its copies",
      10,
      watching(() => this.#isAtRest),
    );

    this.#isWriting = false;
    await this.#pacer.wait(writers);
    await checkAtRest(world, load);
  }

  get #range(): RangeRecord {
    return there(this.#world.map.rangeOf(KEYSPACE, ""));
  }

  get #move(): MoveRecord | undefined {
    return this.#world.map.shards.get(SHARD)?.moves.of(this.#range.rangeId);
  }

  get #isAtRest(): boolean {
    const { acceptedEpoch, epoch, owner, replicas } = this.#range;
    const isServed = owner !== undefined && acceptedEpoch === epoch;
    const hasCopies = Math.max(1, replicas.length) === this.#world.options.replicas;
    return isServed && hasCopies && replicas.every(({ inSync }) => inSync) && !this.#move;
  }

  async #setUp(): Promise<Load> {
    const world = this.#world;
    const keyspace = await this.#pacer.wait(world.createKeyspace(KEYSPACE, { kind: "range" }));
    await this.#pacer.wait(Promise.all(NODE_IDS.map((id) => world.start(id))));
    const load = new Load(world, keyspace, await this.#pacer.wait(world.cadastre.routes(KEYSPACE)));
    await this.#pacer.until("the range has its copies", 10, () => this.#isAtRest);
    await this.#pacer.wait(
      Promise.all(COLD_KEYS.map((key) => load.write("append", key, { padding: 1_000 }))),
    );
    // Every node has checked in by now, so each can be a destination.
    await this.#pacer.wait(world.pass(1_100));
    return load;
  }

  async #keepAppending(load: Load, key: string): Promise<void> {
    while (this.#isWriting) {
      await load.write("append", key);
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
  #checkSource(load: Load, moveId: number, source: string): void {
    const move = this.#move;
    if (move?.moveId !== moveId || move.step === "cleanup") return;
    const wrong = load.wrongOn(source, this.#range, COLD_KEYS);
    must(!wrong, SOURCE_KEEPS, `${source} has deleted its copy during step ${move.step}`);
  }
}
