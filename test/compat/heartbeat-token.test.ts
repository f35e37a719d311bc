// A node on `Heartbeat` keeps its token while the servers are upgraded or rolled back.
import { expect, test } from "vitest";
import { SUPPORTED_VERSION } from "../../src/common/base/cluster-version.ts";
import * as today from "../../src/directory/server/process/server-core.ts";
import { LEASE_MS, Rig, startsOf } from "../heartbeat/rig.ts";
import { moduleOf, releasedBuild } from "../kit/processes/builds.ts";
import { holding } from "../server/held-cluster.ts";

const build = await releasedBuild("0.5.0");
const released = moduleOf<typeof today>(build, "server/process/server-core.js");

test("a node that joined servers of 0.5.0 serves through an upgrade and a rollback", async () => {
  let coreOf: ReturnType<typeof holding> = () => released.createServerCore;
  const rig = await Rig.start({ coreOf: (id) => coreOf(id) });
  const node = await rig.owner("a", ["", "m"]);
  const { incarnation } = rig.root.nodes.get("a") ?? {};
  expect(node.token[0]).toBe(1);

  async function restartAll(next: typeof coreOf, version: number): Promise<void> {
    coreOf = next;
    for (const id of rig.ids) {
      rig.crash(id);
      rig.restart(id);
      await rig.pass(LEASE_MS);
    }
    expect(rig.root.version).toBe(version);
    expect(node.exit).toBeUndefined();
    expect(startsOf(node)).toEqual(["", "m"]);
    expect(rig.root.nodes.get("a")?.incarnation).toBe(incarnation);
  }

  const held = holding(() => 6);
  await restartAll(held, 6);
  await restartAll(() => released.createServerCore, 6);
  await restartAll(() => today.createServerCore, SUPPORTED_VERSION);
});

test("servers of 0.5.0 and of this release answer for each other's shards", async () => {
  const coreOf = (id: number) => (id % 2 === 0 ? released : today).createServerCore;
  const rig = await Rig.start({ count: 5, coreOf });
  for (const [holders, at, key] of [
    [[2, 4, 5], 1, "g"],
    [[1, 3, 5], 2, "m"],
  ] as const) {
    await rig.answer(rig.move(1, holders));
    await rig.settled();
    const node = await rig.owner(key, [key], { at: [at] });
    await rig.pass(2 * LEASE_MS);
    expect([startsOf(node), node.lapseCount]).toEqual([[key], 0]);
  }
});
