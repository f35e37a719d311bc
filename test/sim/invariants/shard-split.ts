/**
 * The invariants of the parent and the child of a shard split. They are run by shard.ts.
 */

import { assert } from "../../../src/common/base/assert.ts";
import { bytesEqual } from "../../../src/common/base/bytes.ts";
import { spansOverlap } from "../../../src/common/base/span.ts";
import type { ShardState } from "../../../src/directory/machine/shard/state.ts";

export function checkSplits(state: ShardState): void {
  const { handedOn, inbound, keyspaces, origin, outbound } = state;
  checkSeal(state);
  for (const [at, span] of handedOn.entries()) {
    assert(span.group > (handedOn[at - 1]?.group ?? state.group), "MS38: children's ids rise");
    const held = keyspaces.get(span.keyspaceId)?.ranges.span;
    assert(!held || !spansOverlap(held, span), "MS38: no key that was handed on is held");
  }
  assert(!outbound || handedOn.length > 0, "MS38: a copy is kept only of a span that was fenced");
  assert(!inbound || (!origin && keyspaces.size === 0), "MS39: an unopened child holds no range");
  assert(!origin || origin.revision < state.revision, "MS39: a child is above its parent's fence");
}

function checkSeal({ keyspaces, moves, outbound, seal }: ShardState): void {
  if (seal === undefined) return;
  assert(outbound === undefined, "MS37: the previous split has ended");
  // The seal of an abandoned split may outlast its keyspace.
  const ranges = keyspaces.get(seal.keyspaceId)?.ranges;
  if (ranges === undefined) return;
  const first = ranges.containing(seal.startKey)?.record.startKey;
  assert(first !== undefined && bytesEqual(first, seal.startKey), "MS37: a range starts at a seal");
  const isMoving = moves
    .unfinished()
    .some((move) => move.keyspaceId === seal.keyspaceId && spansOverlap(move, seal));
  assert(!isMoving, "MS37: a sealed span has no unfinished move");
}
