/**
 * Surveyors: they split ranges and merge neighbours, and mostly ask the owners first, while
 * everybody else goes on.
 */

import { concatBytes, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { Descriptor } from "../../../src/common/wire/api.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { Administrator } from "./administrator.ts";

/** About so many ranges a keyspace comes to have. */
const RANGES = 7;

export class Surveyor extends Administrator {
  async act(): Promise<void> {
    const { prng } = this;
    const { keyspaces } = this.samples;
    if (keyspaces.length === 0) return;
    const { ranges } = await this.client.directory.listRanges({ keyspace: prng.pick(keyspaces) });
    const all = ranges.map(({ descriptor }) => descriptor);
    const pairs = all.flatMap((left, at) => {
      const right = all[at + 1];
      return right !== undefined && sameNode(left, right) ? [{ left, right }] : [];
    });
    const atOnce = prng.chance(0.4);
    if (pairs.length > 0 && prng.chance(all.length / (2 * RANGES))) {
      const { left, right } = prng.pick(pairs);
      const both = { left: expectedOf(left), right: expectedOf(right) };
      await this.client.ownership.mergeRanges({ group: SHARD, ...both, atOnce });
      return;
    }
    const descriptor = prng.pick(all);
    const { keyspace, span } = descriptor;
    // Almost always inside; now and then there is nothing to split.
    const between = concatBytes(span.startKey, utf8ToBytes("5"));
    const inner = this.samples.within(keyspace, span).map(({ key }) => key);
    const splitKey = prng.pick([between, ...inner]);
    const range = expectedOf(descriptor);
    await this.client.ownership.splitRange({ group: SHARD, range, splitKey, atOnce });
  }
}

function sameNode(a: Descriptor, b: Descriptor): boolean {
  return a.owner?.nodeId === b.owner?.nodeId;
}
