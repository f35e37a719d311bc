/**
 * The invariant about a keyspace's map as a whole. It is run by shard.ts.
 */

import { assert } from "../../../src/common/base/assert.ts";
import { bytesEqual } from "../../../src/common/base/bytes.ts";
import { compareEndKeys, isValidSpan } from "../../../src/common/base/span.ts";
import type { Keyspace } from "../../../src/directory/machine/shard/state.ts";

export function checkTiling(keyspace: Keyspace): void {
  let expected: Uint8Array | undefined = keyspace.ranges.span.startKey;
  for (const [startKey, { record }] of keyspace.ranges.entries()) {
    assert(bytesEqual(startKey, record.startKey), "MS1: a range is found at its start");
    assert(isValidSpan(record), "MS1: no range is empty");
    const meets = expected !== undefined && bytesEqual(expected, startKey);
    assert(meets, "MS1: a range starts where the one before ends");
    expected = record.endKey;
  }
  assert(
    compareEndKeys(expected, keyspace.ranges.span.endKey) === 0,
    "MS1: the last range ends where the shard's span does",
  );
}
