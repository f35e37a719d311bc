/**
 * The invariant about a keyspace's map as a whole. It is run by ../invariants.ts.
 */

import { assert } from "../../../base/assert.ts";
import { bytesEqual } from "../../../base/bytes.ts";
import { isValidSpan } from "../../../base/span.ts";
import type { Keyspace } from "../state.ts";

export function checkTiling(keyspace: Keyspace): void {
  let expected: Uint8Array | undefined = new Uint8Array(0);
  for (const [startKey, { record }] of keyspace.ranges.entries()) {
    assert(bytesEqual(startKey, record.startKey), "MS1: a range is found at its start");
    assert(isValidSpan(record), "MS1: no range is empty");
    const meets = expected !== undefined && bytesEqual(expected, startKey);
    assert(meets, "MS1: a range starts where the one before ends");
    expected = record.endKey;
  }
  assert(expected === undefined, "MS1: the last range ends at +inf");
}
