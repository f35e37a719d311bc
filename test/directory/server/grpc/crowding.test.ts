// When a server asks its clients for patience (decision 0092).
import { expect, test } from "vitest";
import { Crowding } from "../../../../src/directory/server/transport/grpc/crowding.ts";

test.each([
  { connections: 166, active: 1_000, patienceMs: undefined },
  { connections: 167, active: 1_000, patienceMs: 501 },
  { connections: 900, active: 500, patienceMs: undefined },
  { connections: 900, active: 501, patienceMs: 2_700 },
  { connections: 5_000, active: 501, patienceMs: 3_000 },
])("after one second with %j", ({ active, connections, patienceMs }) => {
  const crowding = new Crowding({ active: 7_000, idle: 90_000 });
  crowding.review(connections, { active: 7_000 + active, idle: 91_000 - active });
  expect(crowding.patienceMs).toBe(patienceMs);
});

test("one long turn does not count, and a quiet second ends it", () => {
  const crowding = new Crowding({ active: 0, idle: 0 });
  const asked = [
    [250, 0],
    [250, 750],
    [1_250, 750],
    [1_250, 1_000],
    [1_250, 1_750],
  ].map(([active = 0, idle = 0]) => {
    crowding.review(1_000, { active, idle });
    return crowding.patienceMs;
  });
  expect(asked).toEqual([undefined, undefined, 3_000, 3_000, undefined]);
});
