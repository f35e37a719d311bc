/**
 * The invariants about what a shard remembers of storage nodes, and when it may forget them. They
 * are run by shard.ts.
 */

import { assert } from "../../../src/common/base/assert.ts";
import type { NewestIncarnation, ShardState } from "../../../src/directory/machine/shard/state.ts";

export function checkIncarnations(
  before: ReadonlyMap<string, NewestIncarnation>,
  state: ShardState,
): void {
  for (const [nodeId, earlier] of before) {
    const now = state.incarnations.get(nodeId);
    if (now === undefined && earlier.incarnation <= state.registryFloor) continue;
    assert(now !== undefined, "MS18: an incarnation is remembered until the floor fences it");
    assert(now.incarnation >= earlier.incarnation, "MS18: an older one never opens a session");
    if (now.incarnation !== earlier.incarnation) continue;
    assert(now.isClosed || !earlier.isClosed, "MS19: what is closed stays closed");
    const sequence = now.lastRenewal?.sequence ?? 0;
    assert(sequence >= (earlier.lastRenewal?.sequence ?? 0), "MS19: renewals never go back");
  }
}
