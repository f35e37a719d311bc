// Lateness that all nodes share pauses a node's waits, and never begins them again (laws 50, 51).
import { expect, test } from "vitest";
import { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import { there } from "../../../kit/there.ts";
import { Fault } from "./fault.ts";
import { Scene } from "./scene.ts";

test("a grant that is never accepted ends, although the server keeps pausing", async () => {
  let server: ProcessClock | undefined;
  const scene = new Scene("heartbeat", { clockOf: (_id, at) => (server = new ProcessClock(at)) });
  await scene.create({ leaseMs: 10_000 });
  for (const id of "ab") await scene.start(id);
  await scene.pass(30_000);
  const fault = new Fault({ name: "ORDER_TAKE", way: "hangs" });
  await scene.start("x", fault);
  fault.isOn = true;
  await scene.pass(120_000, () => scene.keysOf("x").length > 0);
  expect(scene.keysOf("x")).not.toEqual([]);
  const [startMs, isTakenBack] = [scene.nowMs, () => scene.keysOf("x").length === 0];
  for (let pauses = 0; pauses < 6 && !isTakenBack(); pauses++) {
    await scene.cluster.result(there(server).block(3_200));
    await scene.pass(25_000, isTakenBack);
  }
  expect(scene.nowMs - startMs).toSatisfy((ms: number) => ms > 60_000 && ms < 90_000);
});
