/** The client's choice of a server. */

import { expect, test, vi } from "vitest";
import type { GroupId, MonotonicMs } from "../../src/common/base/brands.ts";
import { Prng } from "../../src/common/base/prng.ts";
import { Servers } from "../../src/library/client/servers.ts";
import { VirtualClock } from "../../src/testing/virtual/virtual-clock.ts";
import { refusal } from "../../src/common/wire/refusal.ts";

test("a server that failed only for a dead shard is preferred to a silent one (law 41)", () => {
  const servers = new Servers({
    endpoints: ["silent:1", "running:1"],
    channels: vi.fn(),
    clock: { nowMs: () => 0 as MonotonicMs },
    timers: new VirtualClock(),
    prng: Prng.fromSeed(1),
    onLost: () => {},
  });
  servers.noteFailure("silent:1", refusal("TRANSIENT", "no answer"));
  servers.noteFailure("running:1", refusal("TRANSIENT", "no leader", { metadata: { group: "1" } }));
  const picks = (group: number) =>
    new Set([1, 2].map(() => servers.pick({ group: group as GroupId, exclude: new Set() })));
  expect(picks(2)).toEqual(new Set(["running:1"]));
  expect(picks(1)).toEqual(new Set(["running:1", "silent:1"]));
});
