/**
 * What a split or a merge names of a range, so that it changes nothing but what was looked at: it
 * is refused when the range has another epoch or other bounds by now.
 */

import type { Descriptor, ExpectedRange } from "../../common/wire/api.ts";

export function expectedOf({ descriptorRevision, epoch, rangeId }: Descriptor): ExpectedRange {
  return { rangeId, expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
}
