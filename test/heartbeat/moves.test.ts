// Moves of nodes that copy with their own tool (law 53).
import { expect, test } from "vitest";
import { CopyingRig } from "./copying-rig.ts";

test("a range moves with its data, and the source drops it after the settle time", async () => {
  const rig = await CopyingRig.withData();
  const b = await rig.joined("b");
  const move = await rig.move("g", "b");
  await move.reaches("settle", 300);
  await rig.write("g1", "second");
  expect([rig.servingId("g1"), rig.servingId("m1")]).toEqual(["b", "a"]);
  expect(rig.stores.get("a")?.rowCount).toBe(20);
  expect(await move.reaches("done")).toMatchObject({ reason: "" });
  expect([rig.stores.get("a")?.rowCount, b.store.rowCount]).toEqual([15, 5]);
  await rig.expectAllWrites();
});
