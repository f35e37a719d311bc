// Nodes that wait for their earlier processes. Each of their beats surveys every shard.

import { expect, test } from "vitest";
import { LEASE_MS, Rig } from "./rig.ts";

const SPAN_MS = 4_000;

test.each([
  ["one node tries once a second", 1, SPAN_MS / 1_000 + 1],
  ["a fleet tries no faster than new nodes register", 200, 100 + Math.ceil(SPAN_MS / 15)],
])("after a restart, %s", async (_, count, triesMax) => {
  const rig = await Rig.start({ count: 1 });
  const launchAll = () => Array.from({ length: count }, (__, at) => rig.launch(`n${at}`));
  const earlier = launchAll();
  await rig.clock.advance(3_000);
  const { revision } = rig.root;
  for (const node of earlier) node.kill();
  launchAll();
  await rig.clock.advance(SPAN_MS);
  const tries = rig.traffic.filter(({ answer }) => answer.notice.includes("earlier process"));
  expect(tries.length).toBeGreaterThanOrEqual(count);
  expect(tries.length).toBeLessThanOrEqual(triesMax);

  await rig.clock.advance(1.5 * LEASE_MS);
  const registered = [...rig.root.nodes.values()].filter((node) => node.incarnation > revision);
  expect(registered).toHaveLength(count);
});
