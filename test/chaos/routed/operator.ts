/** Grants what nobody owns, and all the while moves, takes, splits and merges ranges. */

import type { Prng } from "../../../src/common/base/prng.ts";
import { asCoordinationError } from "../../../src/library/client/errors.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { Client, Descriptor } from "../../../src/library/client/index.ts";
import { keyOfRank } from "../../../src/cli/demo/load.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { type NodeFaults, KEYSPACE } from "./node-faults.ts";

export const LEASE_MS = 3_000;
const LOOK_EVERY_MS = 200;
const ACT_CHANCE = 0.3;
const RANGES_ABOUT = 26;

export class Operator {
  /** What the directory has taken, by name. */
  readonly acts: Record<string, number> = {};
  readonly #client: Client;
  readonly #fleet: NodeFaults;
  readonly #prng: Prng;

  constructor(client: Client, fleet: NodeFaults, prng: Prng) {
    this.#client = client;
    this.#fleet = fleet;
    this.#prng = prng;
  }

  async prepare(): Promise<void> {
    const { keyspaces } = this.#client;
    const kind = { kind: "range", hashFunction: undefined, dataKind: "shared" } as const;
    const lease = { leaseDurationMs: LEASE_MS, renewIntervalMs: LEASE_MS / 3 };
    await keyspaces.createKeyspace({ name: KEYSPACE, leaseMode: "exclusive", ...kind, ...lease });
    const splitKeys = Array.from({ length: RANGES_ABOUT - 1 }, (_, at) => Uint8Array.of(98 + at));
    await keyspaces.defineRanges({ keyspace: KEYSPACE, splitKeys });
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const act = await this.#look().catch((error: unknown) => void asCoordinationError(error));
      if (act !== undefined) this.acts[act] = (this.acts[act] ?? 0) + 1;
      await delay(LOOK_EVERY_MS);
    }
  }

  async #look(): Promise<string | undefined> {
    const { ranges } = await this.#client.directory.listRanges({ keyspace: KEYSPACE });
    const all = ranges.map(({ descriptor }) => descriptor);
    const unowned = all.filter(({ owner }) => owner === undefined);
    const prng = this.#prng;
    if (unowned.length > 0) return this.#grant("ranges-granted", unowned, { onlyUnowned: true });
    if (!prng.chance(ACT_CHANCE)) return undefined;
    if (prng.chance(0.3)) return all.length > RANGES_ABOUT ? this.#merge(all) : this.#split();
    if (prng.chance(0.3)) return this.#grant("range-taken", [prng.pick(all)], { nowWhy: "chaos" });
    return this.#grant("range-handed-over", [prng.pick(all)], { handOver: true });
  }

  async #grant(act: string, ranges: readonly Descriptor[], how: object): Promise<string> {
    const items = ranges.map((range) => {
      const nodeId = this.#prng.pick(this.#fleet.wellNodeIds);
      return { ...expectedOf(range), nodeId, incarnation: undefined };
    });
    const { group } = ranges[0] as Descriptor;
    await this.#client.ownership.grant({ group, items, onlyUnowned: false, ...how });
    return act;
  }

  async #split(): Promise<string> {
    const splitKey = Buffer.from(keyOfRank(this.#prng.nextInteger(0, 675)));
    const { route } = await this.#client.directory.lookup({
      keyspace: KEYSPACE,
      key: splitKey,
      isPosition: true,
    });
    const { group } = route.descriptor;
    await this.#client.ownership.splitRange({
      group,
      range: expectedOf(route.descriptor),
      splitKey,
    });
    return "range-split";
  }

  async #merge(all: readonly Descriptor[]): Promise<string | undefined> {
    const pairs = all.flatMap((left, at) => {
      const right = all[at + 1];
      if (right === undefined || right.owner?.nodeId !== left.owner?.nodeId) return [];
      return [{ group: left.group, left: expectedOf(left), right: expectedOf(right) }];
    });
    if (pairs.length === 0) return undefined;
    await this.#client.ownership.mergeRanges(this.#prng.pick(pairs));
    return "ranges-merged";
  }
}
