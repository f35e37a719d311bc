/**
 * What sound clients see while a fault lasts. They write, read and hand a range over at a steady
 * pace, with default options, and note how long each took.
 */

import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { AUTO } from "../actors/keyspaces.ts";
import type { OwnerProcess } from "../actors/owner.ts";
import type { Party } from "../actors/party.ts";
import type { SimWorld } from "../world.ts";

/** Its ranges are granted by hand. */
export const MANUAL = "space0";
export const ACTS = ["write", "read", "hand-over"] as const;
export type Act = (typeof ACTS)[number];

const CALL_EVERY_MS = 500;
const HAND_OVER_EVERY_MS = 2_000;
const LOOK_MS = 20;

export interface Sample {
  readonly act: Act;
  readonly startMs: number;
  /** Infinity while it is under way. */
  endMs: number;
  failure: string | undefined;
}

/** A grant that takes an entry of the log and changes nothing, since its range has an owner. */
export function emptyGrant({ operator }: SimWorld): ReturnType<typeof grantOf> {
  const [first] = operator.ranges;
  if (first === undefined) throw new Error("the operator has listed no range");
  return { ...grantOf(first.descriptor, "n1"), onlyUnowned: true };
}

function grantOf({ rangeId, epoch, descriptorRevision }: Descriptor, nodeId: string) {
  const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  const items = [{ rangeId, nodeId, incarnation: undefined, ...expected }];
  return { group: SHARD, items, onlyUnowned: false };
}

export class Probe {
  readonly samples: Sample[] = [];
  /** At each look, the share of the automatically placed keys that nobody served. */
  readonly unserved: { readonly atMs: number; readonly share: number }[] = [];
  readonly parties: readonly Party[];
  readonly #world: SimWorld;

  constructor(world: SimWorld) {
    this.#world = world;
    this.parties = [world.operator, world.surveyor, ...world.readers];
  }

  /** One range goes back and forth between the two nodes. */
  start(pair: readonly OwnerProcess[]): void {
    const { readers, surveyor } = this.#world;
    const request = emptyGrant(this.#world);
    const lookup = { keyspace: MANUAL, key: utf8ToBytes("a") };
    this.#every(surveyor, "write", () => surveyor.client.ownership.grant(request));
    for (const reader of readers) {
      this.#every(reader, "read", () => reader.client.directory.lookup(lookup));
    }
    this.#handOverForEver(pair).catch(this.#world.onBug);
    this.#lookAtKeys();
  }

  #lookAtKeys(): void {
    const { clock, samples } = this.#world;
    const served = this.#world.served();
    const keys = samples.all.filter(({ keyspace }) => keyspace === AUTO);
    const share = keys.filter(({ name }) => !served.has(name)).length / keys.length;
    this.unserved.push({ atMs: clock.nowMs(), share });
    clock.after(CALL_EVERY_MS, () => this.#lookAtKeys());
  }

  #every(party: Party, act: Act, call: () => Promise<unknown>): void {
    party.clock.after(CALL_EVERY_MS * (0.5 + party.prng.nextFraction()), () => {
      this.#every(party, act, call);
      this.#measure(act, call).catch(this.#world.onBug);
    });
  }

  async #measure(act: Act, call: () => Promise<unknown>): Promise<void> {
    const { clock, trace } = this.#world;
    const sample: Sample = { act, startMs: clock.nowMs(), endMs: Infinity, failure: undefined };
    this.samples.push(sample);
    try {
      await call();
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error;
      sample.failure = error.message;
    }
    sample.endMs = clock.nowMs();
    const tookMs = Math.round(sample.endMs - sample.startMs);
    trace.say(`probe: a ${act} took ${tookMs} ms ${sample.failure ?? ""}`);
  }

  async #handOverForEver(pair: readonly OwnerProcess[]): Promise<void> {
    const { operator } = this.#world;
    for (;;) {
      await operator.clock.passing(HAND_OVER_EVERY_MS);
      await this.#measure("hand-over", async () => {
        await operator.list();
        const range = operator.ranges.findLast(({ descriptor }) => descriptor.keyspace === MANUAL);
        const next = pair.find(({ nodeId }) => nodeId !== range?.descriptor.owner?.nodeId);
        if (range === undefined || next === undefined) throw new Error("nothing to hand over");
        const { rangeId } = range.descriptor;
        await operator.grant(range, next.nodeId, "handOver");
        // A grant that was refused or lost is seen at the next listing.
        await operator.list();
        const now = operator.ranges.find(({ descriptor }) => descriptor.rangeId === rangeId);
        if ((now?.successor ?? now?.descriptor.owner)?.nodeId !== next.nodeId) return;
        while (next.admitted(rangeId).length === 0) await operator.clock.passing(LOOK_MS);
      });
    }
  }
}
