/** Arbitrary requests and answers of the RPCs in problems.proto. */

import fc from "fast-check";
import type { Words } from "./arbitraries-moves.ts";

export function problemSamples({ group, header, name }: Words) {
  return {
    reportUnreachable: {
      request: fc.record({ group, nodeId: name, address: name, why: fc.string() }),
      answer: fc.record({ header, isLeader: fc.boolean() }),
    },
  };
}
