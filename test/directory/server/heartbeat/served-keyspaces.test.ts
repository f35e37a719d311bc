// A Heartbeat node must choose its keyspaces, unless it is registered for all already (law 55).
import { expect, test } from "vitest";
import { LEASE_MS, Rig } from "./rig.ts";

const SILENT = { allKeyspaces: false };
const REFUSED = /names no keyspaces; list those that it serves in keyspaces, or set all_keyspaces/;

test.each([
  ["is new", undefined, REFUSED],
  ["had named its keyspace", { keyspaces: ["demo"] }, REFUSED],
  ["was registered for all", { allKeyspaces: true }, /^undefined$/],
])("a node that %s states no keyspaces", async (_, before, exit) => {
  const rig = await Rig.start();
  if (before !== undefined) {
    const first = rig.launch("a", { identity: { nodeId: "a", ...before } });
    await rig.pass(LEASE_MS);
    first.kill();
  }
  const earlier = rig.root.nodes.get("a")?.incarnation;
  const node = rig.launch("a", { identity: { nodeId: "a", ...SILENT } });
  await rig.pass(4 * LEASE_MS);
  expect(String(node.exit)).toMatch(exit);
  expect(rig.root.nodes.get("a")?.incarnation === earlier).toBe(exit === REFUSED);
});

test("a node that names a keyspace whose writes need two copies is refused", async () => {
  const rig = await Rig.start({}, { dataKind: "local", replicas: 3 });
  const node = rig.launch("a", { identity: { nodeId: "a", keyspaces: ["demo"], ...SILENT } });
  await rig.pass(LEASE_MS);
  expect(String(node.exit)).toContain(
    "node a is on Heartbeat, so it cannot replicate keyspace demo",
  );
});
