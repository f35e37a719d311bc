import { expect, test } from "vitest";
import {
  Flow,
  review,
  REVIEW_MS,
} from "../../../../src/directory/server/transport/grpc/backpressure.ts";

test.each([
  { connections: 3, calls: 30, refused: 0 },
  { connections: 3, calls: 30, refused: 1 },
  { connections: 3, calls: 30, refused: 10 },
  { connections: 8, calls: 200, refused: 3 },
  { connections: 40, calls: 30, refused: 1 },
])("limits end with the flood, although the load %o goes on", ({ connections, ...after }) => {
  const flows = Array.from({ length: connections }, () => new Flow(() => {}));
  let nowMs = 0;
  const limitsAfter = (load: typeof after, forMs: number) => {
    for (const endMs = nowMs + forMs; nowMs < endMs; nowMs += REVIEW_MS) {
      for (const flow of flows) if (flow.streamsMax > 0) Object.assign(flow, load);
      review(flows, nowMs);
    }
    return flows.map(({ streamsMax }) => streamsMax);
  };
  expect(limitsAfter({ calls: 300, refused: 250 }, 1_000)).toContain(0);
  expect(limitsAfter(after, 15_000)).toEqual(flows.map(() => Infinity));
});
