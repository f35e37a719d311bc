/**
 * What a log store is asked to do in one life, and what it must hold after each step of it. The
 * recorded process and the judge make the same script from its name; the store has no say in it.
 */

import { createHash } from "node:crypto";
import type { ServerId } from "../../../src/common/base/brands.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import type { Entry } from "../../../src/directory/raft/types.ts";
import type { DurableStep, LoadedReplica } from "../../../src/directory/replica/ports.ts";
import type { StoreIdentity } from "../../../src/directory/storage/log/records.ts";
import {
  describeReplicas,
  entryOf,
  hardStateOf,
  pointOf,
  positionOf,
  replicaOf,
  stepOf,
  StoreModel,
  type TestReplica,
} from "../../kit/conformance/log-steps.ts";

export const REPLICAS: readonly TestReplica[] = [replicaOf(0), replicaOf(1)];
export const IDENTITY: StoreIdentity = {
  clusterId: "a",
  serverId: 1 as ServerId,
  storeUuid: "one",
};

/** A seed, or the script in which deletions and synced writes wait for each other. */
export type ScriptName = number | "crowded";

export type Act =
  /** The first is written alone, the others gather behind it. Ends when all were told. */
  | { readonly kind: "submit"; readonly steps: readonly DurableStep[] }
  | { readonly kind: "letSecondPass" }
  | { readonly kind: "restart" };

/** What law 30 has a group remember outside its log: `index` is its last of this term, or 0. */
export interface Promised {
  readonly term: number;
  readonly votedFor: number | undefined;
  readonly index: number;
}

export interface Expected {
  readonly digest: string;
  /** By group. */
  readonly promised: readonly Promised[];
}

const BURSTS = 30;
const NOTHING: Promised = { term: 0, votedFor: undefined, index: 0 };

export class Script {
  readonly acts: Act[] = [];
  /** At place n: the store after n steps. */
  readonly expected: Expected[] = [];
  readonly #model = new StoreModel(REPLICAS);
  #promised = REPLICAS.map(() => NOTHING);

  constructor(name: ScriptName) {
    this.#note();
    if (name === "crowded") this.#crowd();
    else this.#draw(Prng.fromSeed(name));
  }

  #crowd(): void {
    const entries = Array.from({ length: 600 }, (_, at) => entryOf(at + 1, 1, ""));
    const base = positionOf(600, 1);
    const large = (index: number) => ({ entries: [entryOf(index, 1, "x".repeat(6_000))] });
    for (const burst of [
      [{ hardState: hardStateOf(1, 1, 600), entries }],
      [{ base, snapshot: pointOf(base) }, large(601)],
      [large(602)],
    ]) {
      this.acts.push({ kind: "submit", steps: burst.map((parts) => this.#take(stepOf(parts))) });
    }
  }

  #draw(prng: Prng): void {
    for (let burst = 1; burst <= BURSTS; burst++) {
      const length = prng.nextInteger(1, 4);
      const steps = Array.from({ length }, () => this.#take(this.#drawStep(prng)));
      this.acts.push({ kind: "submit", steps });
      if (prng.chance(0.25)) this.acts.push({ kind: "letSecondPass" });
      if (burst % 12 === 0) this.acts.push({ kind: "restart" });
    }
  }

  /** Most stay in their term: there the second record is late, and the log stands alone. */
  #drawStep(prng: Prng): DurableStep {
    for (;;) {
      const step = this.#model.randomStep(prng, () => {});
      const isNewTerm = (step.hardState?.term ?? 0) > (this.#promised[step.group]?.term ?? 0);
      if (isNewTerm && prng.chance(0.75)) continue;
      return { ...step, entries: step.entries.map((entry) => perhapsLarge(entry, prng)) };
    }
  }

  #take(step: DurableStep): DurableStep {
    this.#model.take({ ...step, entries: step.entries.map(abridged) });
    const before = this.#promised[step.group] ?? NOTHING;
    const { term, votedFor } = step.hardState ?? before;
    const ofTerm = [step.base, ...step.entries].map((at) => (at?.term === term ? at.index : 0));
    const index = Math.max(term === before.term ? before.index : 0, ...ofTerm);
    this.#promised = this.#promised.with(step.group, { term, votedFor, index });
    this.#note();
    return step;
  }

  #note(): void {
    this.expected.push({ digest: hashOf(this.#model.describe()), promised: this.#promised });
  }
}

/** Of all that replicas hold, as in `Expected`. */
export function digestOf(replicas: readonly LoadedReplica[]): string {
  const short = replicas.map((one) => ({ ...one, entries: one.entries.map(abridged) }));
  return hashOf(describeReplicas(short));
}

/** Some span sectors, some span LevelDB's blocks of 32 KiB. */
function perhapsLarge(entry: Entry, prng: Prng): Entry {
  if (entry.kind === "noop" || prng.chance(0.85)) return entry;
  const length = prng.nextInteger(500, prng.pick([5_000, 5_000, 70_000]));
  return { ...entry, payload: new Uint8Array(length).map(() => prng.nextUint32()) };
}

function abridged(entry: Entry): Entry {
  return { ...entry, payload: createHash("sha256").update(entry.payload).digest().subarray(0, 8) };
}

function hashOf(lines: readonly string[]): string {
  return createHash("sha256").update(lines.join("\n")).digest("hex");
}
